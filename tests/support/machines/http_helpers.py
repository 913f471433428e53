"""Helpers for the tests of the HTTP pages; split from test_metrics.py."""

import urllib.error
import urllib.request

from net import SLOW


def web(process):
    """Where it answers, as its log tells."""
    return process.wait_log(r"-- +http (\S+) ")[1]


def get(process, path, method="GET", data=None):
    """Status, headers and body."""
    request = urllib.request.Request(f"http://{web(process)}{path}", method=method, data=data)
    try:
        with urllib.request.urlopen(request, timeout=30 * SLOW) as answer:
            return answer.status, answer.headers, answer.read().decode()
    except urllib.error.HTTPError as answer:
        with answer:
            return answer.code, answer.headers, answer.read().decode()

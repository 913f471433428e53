"""The ways in which a web server can end its answer to a query. Real servers are in
tests/soak/soak_web_servers.py."""

import contextlib
import re
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from journal_host import JournalHost
from net import wait_until
from web_office import CUT, office  # noqa: F401

OK = b"HTTP/1.1 200 OK\r\n"
EMPTY = b"HTTP/1.1 204 No Content\r\n"
BAD_HEADER = "the program gave no valid answer: bad HTTP header\n"
CHUNKS = b"Transfer-Encoding: Chunked\r\n\r\n"
TEA = b"2;a=b\r\nte\r\n1\r\na\r\n0\r\nSum: 1\r\n\r\n"
FULL = 65536
LONG = "the program has succeeded, but its answer exceeds 64 KiB; write a log to stderr\n"
# An answer, and its data, its stderr, and whether it is truncated
WHILE_OPEN = [
    (OK + CHUNKS + TEA, "tea", "", False),
    (OK + b"Content-Length: 1\r\n" + CHUNKS + TEA, "tea", "", False),
    (b"HTTP/1.1 100 Continue\r\n\r\n" + OK + b"Content-Length: 3\r\n\r\ntea", "tea", "", False),
    (EMPTY + b"Content-Length: 3\r\n\r\ntea", "tea", "", False),
    (EMPTY + b"Content-Length: 0\r\n\r\n", "", "", False),
    (EMPTY + CHUNKS + TEA, "tea", "", False),
    (OK + b"Content-Length: 0\r\nContent-Length: 3\r\n" + CHUNKS + TEA, "tea", "", False),
    (OK + b"Content-Length: 3\r\nContent-Length: 2\r\n\r\ntea", "", BAD_HEADER, False),
    (b"HTTP/1.1 404 Not Found\r\n" + CHUNKS + TEA, "tea", "HTTP status 404\n", False),
    (OK + CHUNKS + b"1\r\nx\r\n" * FULL + b"0\r\n\r\n", "x" * FULL, "", False),
    (OK + CHUNKS + b"ffffffff\r\n" + b"x" * (FULL + 1), "x" * FULL, LONG, True),
    (OK + CHUNKS + b"tea\r\n", "", "the program's answer has a malformed chunk\n", False),
    (b"HTTP/1.1 102 Busy\r\n\r\n" * 1000, "", BAD_HEADER, False),
]
THEN_CLOSED = [
    (b"", "", "the program gave no answer\n", False),
    (OK, "", CUT, False),
    (EMPTY, "", CUT, False),
    (EMPTY + b"Content-Length: 3\r\n\r\n", "", "", False),
    (EMPTY + CHUNKS, "", "", False),
    (b"HTTP/1.1 304 Not Modified\r\nContent-Length: 3\r\n\r\n", "", "HTTP status 304\n", False),
    (EMPTY + b"Content-Length: 4\r\n\r\ntea", "", CUT, False),
    (EMPTY + CHUNKS + b"3\r\n", "", CUT, False),
    (OK + b"Content-Length: 4\r\n\r\ntea", "", CUT, False),
    (OK + CHUNKS + b"3\r\ntea\r\n", "", CUT, False),
    (OK + CHUNKS + b"ffffffff\r\n" + b"x" * FULL, "", CUT, False),
    (b"HTTP/1.0 200 OK\n\ntea", "tea", "", False),
    (b"HTTP/1.0 500 Failed\r\n\r\nno tea", "no tea", None, False),  # as the library fails
]


@pytest.mark.sanitize
def test_only_a_whole_answer_is_ok_and_a_failure_names_its_cause(office):  # noqa: F811
    with socket.socket(socket.AF_UNIX) as server, ThreadPoolExecutor(1) as pool:
        server.bind(office.path)
        server.listen()
        server.settimeout(60)
        for row in WHILE_OPEN + THEN_CLOSED:
            answer, data, errors, truncated = row
            asking = pool.submit(office.price)
            with server.accept()[0] as link:
                request = link.recv(1000)
                assert request.startswith(b"POST /price HTTP/1.1\r\n")
                assert b"\r\nConnection: close\r\n" in request
                assert re.search(rb"\r\nSeedpeer-Within-Ms: [1-9][0-9]*\r\n", request)
                with contextlib.suppress(ConnectionError):  # the daemon may have read enough
                    link.sendall(answer)
                if row in THEN_CLOSED:
                    link.close()
                got = asking.result()
            assert got["result"] == ("ok" if errors == "" else "failed")
            assert got["status"] == (0 if errors in ("", LONG) else 1)
            assert (got["data"], got.get("stderr", ""), got["truncated"]) == (
                data, errors or "", truncated)


def test_a_204_waits_for_its_body_as_long_as_the_asker_can(office):  # noqa: F811
    def ask(wait, body):
        asking = pool.submit(office.run, "query", "price", "--wait", wait)
        wait_until(lambda: asking.done() or select.select([server], [], [], 0)[0])
        if asking.done():
            return asking.result()
        with server.accept()[0] as link:
            with contextlib.suppress(ConnectionError):
                link.recv(1000)
                link.sendall(EMPTY + b"Content-Length: 6\r\n\r\n")
                time.sleep(0.6)
                link.sendall(body)
            return asking.result()

    with socket.socket(socket.AF_UNIX) as server, ThreadPoolExecutor(1) as pool:
        server.bind(office.path)
        server.listen()
        assert b"oolong" in ask("60", b"oolong").stdout
        wait_until(lambda: ask("2", b"").returncode == 0)  # a pause of this machine fails one


def test_check_warns_of_a_word_after_the_socket(net, seed):
    host = JournalHost(net, queries__price="unix:/run/office.sock /api/price",
                       queries__stock='"unix:/run/head office.sock"')
    done = host.run("check")
    assert done.returncode == 0 and b"stock" not in done.stderr
    assert b"[queries] price ignores the words after its socket" in done.stderr


@pytest.mark.parametrize("options", [[], ["--no-cancel"]])
def test_the_headers_tell_how_long_the_asker_waits(office, options):  # noqa: F811
    with ThreadPoolExecutor(1) as pool, socket.socket(socket.AF_UNIX) as server:
        server.bind(office.path)
        server.listen()
        server.settimeout(60)
        pool.submit(office.run, "query", "price", "--wait", "30", *options)
        with server.accept()[0] as link:
            request = link.recv(1000)
    assert 1000 < int(re.search(rb"\r\nSeedpeer-Within-Ms: (\d+)\r\n", request)[1]) < 40000
    assert (b"\r\nSeedpeer-No-Cancel: yes\r\n" in request) == bool(options)

"""--confirm of an import, with a member that is still receiving it."""

import json
import socket
import time

import pytest
from journal_host import JournalHost
from net import wait_until
from query_helpers import send
from value_host import as_import, base64_of, record


def receiver(net, has, replaced=()):
    """Returns a host, and the Looks at a member that has key number n if has(n).

    For the numbers in `replaced`, the member has a newer write instead.
    """
    def dispatch(link, got):
        if got.type == "Liveliness":
            send(link, "Liveliness Reply", nonce=got["nonce"], neighbors=0, queries=True,
                 long_queries=True, **fake.who)
        if got.type != "Look":
            return
        keys = [got["key"], *got.fields.get("keys", "").split()]
        looks.append(keys)
        numbers = [int(key[2:]) for key in keys]
        held = [has(n) for n in numbers]
        further = {"winner": "1" * 32} if numbers[0] in replaced else {}
        if held[1:] and all(held) and not any(n in replaced for n in numbers[1:]):
            further["states"] = "n" * len(held[1:])
        send(link, "View", **fake.who, time=1, count=0, peers=[], has_value=held[0], **further)

    looks = []
    net.start_seeds(1)
    host = JournalHost(net).up()
    wait_until(net.known)
    fake = net.fake()
    fake.answer = dispatch
    assert fake.register(net.seeds[0], about="far role=far")["reachable"]
    return host, looks


def confirm(host, count, *options):
    return host.run("put", "--json", "--confirm", "--tag", "role=far", *options,
                    input=as_import({f"k.{n:05}": "x" for n in range(count)})).returncode


def delegate(host, count, flags, wait, stamp_bytes=32):
    """Asks through the daemon, as the command does for a user without the key."""
    stamps = base64_of(b"".join(record(b"k.%05d" % n, bytes(stamp_bytes)) for n in range(count)))
    deadline = int(1000 * (time.clock_gettime(time.CLOCK_BOOTTIME) + wait))
    command = f"relay flags {flags}\n{deadline}\n1\n0\nrole=far\n\n{stamps}"
    with socket.socket(socket.AF_UNIX) as control, control.makefile() as answer:
        control.settimeout(100)
        control.connect(str(host.directory / "run" / f"peer-{host.port}.sock"))
        control.sendall(json.dumps({"command": command}).encode() + b"\n")
        return json.loads(answer.readline())["status"]


@pytest.mark.parametrize("stamp_bytes, status", [(16, 1), (31, 1), (32, 0), (33, 0)])
def test_a_delegated_stamp_needs_an_id_and_a_digest(net, stamp_bytes, status):
    host, looks = receiver(net, lambda n: True)
    assert delegate(host, 1, "w", 60, stamp_bytes) == status
    assert bool(looks) == (status == 0)


@pytest.mark.slow
@pytest.mark.parametrize("ask, options, stalls_at, status", [
    (confirm, (), 60, 0), (confirm, ("--wait", "3"), 60, 1), (confirm, (), 2, 1),
    (delegate, ("ww", 10), 60, 0), (delegate, ("w", 3), 60, 1),
], ids=["default", "given", "stalled", "delegated default", "delegated given"])
def test_progress_extends_only_the_default_wait(net, ask, options, stalls_at, status):
    def has(n):
        asked.append(time.monotonic())
        return n < min(5 * (asked[-1] - asked[0]), stalls_at)

    asked = []
    host, _ = receiver(net, has)
    assert ask(host, 60, *options) == status


def test_questions_return_to_groups_after_they_overtake_the_transfer(net):
    def has(n):
        return n not in late or late.remove(n)

    late = {100, 1500}
    host, looks = receiver(net, has)
    assert confirm(host, 3000, "--wait", "60") == 0
    assert not late and sum(len(keys) == 1 for keys in looks) < 200


def test_newer_writes_do_not_cost_a_failed_group_each(net):
    replaced = range(150, 6000, 150)
    host, looks = receiver(net, lambda n: True, replaced)
    assert confirm(host, 6000, "--wait", "60") == 0
    returns_to_groups = sum(len(a) == 1 and len(b) > 1 for a, b in zip(looks, looks[1:]))
    assert returns_to_groups < len(replaced) / 2

"""The operator's view of posts: `to posts show`, and their metrics."""

import json
import re

import pytest
from http_helpers import get
from machine_helpers import as_input, gather, machine
from net import free_port, wait_until
from post_batches import OLDEST, deliver, post_id
from shifted_clock import ShiftedClock

QUEUE = "posts,log,office,queue.db"
CHOOSY = "sh -c 'case $(cat) in *oops*) exit 65 ;; *down*) exit 75 ;; esac'"
AGE = "seedpeer_post_queue_age_seconds"


def office(net, name="office", **settings):
    """It sends posts to itself. The name `log` has no handler, so those posts wait."""
    net.start_seeds(1)
    host = machine(net, name, http__listen=f"127.0.0.1:{free_port('127.0.0.1')}",
                   hooks__post_retry_for="1h", **{"queries__post/Readings": CHOOSY}, **settings)
    host.env = {**host.env, "DISK_SHIM_FILE": QUEUE}
    return host


def post(host, *words, machine="office", **how):
    done = host.run("post", "log", f"--machine={machine}", "--wait=60", *words, **how)
    assert done.returncode == 0, done.stderr


def show(host, words="log office", status=0):
    done = host.run("to", "posts", "show", *words.split())
    assert done.returncode == status, done
    return done.stdout


def drain(host):
    """Returns the lines that a handler of `log` gets."""
    file = host.directory / "log"
    host.restart(**{"queries__post/log": f"file:{file}"})
    post(host, "--confirm", input=b"")
    return file.read_bytes().splitlines(keepends=True)


def samples(host, metric):
    """Maps the label values of each sample, joined by a blank, to its number."""
    found = re.findall(rf"^{metric}{{(.*)}} (\d+)$", get(host.process, "/metrics")[2], re.M)
    return {" ".join(labels.split('"')[1::2]): int(value) for labels, value in found}


@pytest.mark.sanitize
def test_show_prints_what_the_handler_gets_later_and_no_control_character(net):
    host, = gather(net, office(net))
    post(host, "lost")
    assert host.run(*"to posts drop log office".split()).returncode == 0
    post(host, input=b"\x1b[2J and some text\n\xff\0\n\xc2\x9b and some text\n")
    host.restart()
    post(host, input=as_input(map(str, range(120))))
    shown = show(host)
    assert re.fullmatch(rb"[ -~\n]+", shown) and shown.count(b"after_gap") == 1
    assert show(host) == shown and host.status()["posts_waiting"] == 123
    assert shown.splitlines(keepends=True) == drain(host)[:100]
    assert show(host) == b""
    post(host, "--confirm", "handled")
    host.restart(**{"queries__post/log": "false"})
    post(host, "waits")
    line = json.loads(show(host))
    assert line["data"] == "waits" and "after_gap" not in line


def test_show_prints_100_posts_of_32_kib(net):
    host, = gather(net, office(net))
    post(host, input=(b"\xff" * 32768 + b"\n") * 101)
    assert show(host).splitlines(keepends=True) == drain(host)[:100]


def test_show_prints_rejected_posts_with_their_senders(net):
    host = office(net, "posts").up()  # `to posts` could also mean this machine
    assert deliver(host, 1, 4, b"oops 1", flags=OLDEST) == (1, 5)
    assert deliver(host, 2, 0, b"oops 2", sender="till") == (2, 1)
    assert [json.loads(line) for line in show(host, "readings @rejected").splitlines()] == [
        {"id": post_id(1, 5).hex(), "machine": "shop", "time_ms": 5, "data": "oops 1",
         "after_gap": True},
        {"id": post_id(2, 1).hex(), "machine": "till", "time_ms": 1, "data": "oops 2"}]
    assert show(host, "other @rejected", status=1) == b"there is no such queue\n"
    for words in "", "readings", "a/b office", "readings @rejected 5":
        assert b"posts show NAME MACHINE" in show(host, words, status=2)


def test_show_reports_a_failing_disk_instead_of_an_empty_queue(net):
    host, = gather(net, office(net, faulty_disk=True))
    post(host, "kept")
    host.down()
    with host.disk("read", 1):
        assert b"kept" not in show(host.up(), status=1)
    assert b"kept" in show(host)


@pytest.mark.slow
def test_a_stalled_disk_holds_up_neither_show_nor_the_metrics(net):
    host, = gather(net, office(net, faulty_disk=True))
    post(host, "first")
    with host.disk("stall"):
        stalled = host.pipeline("post", "log", "second", "--machine=office", "--wait=100")
        wait_until(lambda: b"its disk" in host.run(*"to posts show log office".split()).stdout, 60)
        assert samples(host, AGE)["log office"] >= 5
    assert stalled.wait() == 0 and show(host).count(b"\n") == 2


@pytest.mark.sanitize
def test_each_handler_counts_a_post_once_and_only_in_its_metrics(net):
    host = office(net, queries__uptime="true")
    host.set(**{"queries__post/lines": f"file:{host.directory}/lines"})
    host.up()
    assert samples(host, "seedpeer_posts_handled_total") == {"readings": 0, "lines": 0}
    for _ in "first", "repeated":
        assert deliver(host, 1, 0, b"a", b"oops") == (1, 2)
        assert deliver(host, 2, 0, b"a", b"b", b"c", name="lines") == (2, 3)
    assert deliver(host, 1, 2, b"b") == (1, 3)
    assert deliver(host, 1, 3, b"down").startswith("failed")
    assert deliver(host, 3, 0, b"a", name="unknown").startswith("no-handler")
    (host.directory / "lines").unlink()
    (host.directory / "lines").mkdir()
    assert deliver(host, 2, 3, b"d", name="lines").startswith("failed")
    assert samples(host, "seedpeer_posts_handled_total") == {"readings": 2, "lines": 3}
    assert samples(host, "seedpeer_posts_rejected_total") == {"readings": 1, "lines": 0}
    assert "readings" not in json.dumps(host.status())
    host.reload(**{"queries__post/lines": ""})
    assert samples(host, "seedpeer_posts_handled_total") == {"readings": 2}


def test_the_age_is_that_of_the_first_waiting_post_also_with_a_wrong_date(net):
    clock = ShiftedClock(net.directory)
    host = office(net, **{"queries__post/log": "sh handler"})
    (host.directory / "handler").write_text('[ -e ok ] && ! grep -q second')
    host.env = clock.env
    gather(net, host)
    post(host, "first")
    clock.set(date=5000)
    post(host, "second")
    host.restart()
    assert 5000 <= samples(host, AGE)["log office"] < 5200
    (host.directory / "ok").touch()
    wait_until(lambda: samples(host, AGE)["log office"] < 200, 60)
    clock.set(date=-90000, uptime=300)
    assert 300 <= samples(host, AGE)["log office"] < 500
    (host.directory / "handler").write_text("cat")
    wait_until(lambda: samples(host, AGE) == {"log office": 0}, 90)

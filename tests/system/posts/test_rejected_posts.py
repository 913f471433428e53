"""[hooks] post_retry_for, and receipts. unit/core/posts/test_post_search.c has the decisions."""

import errno
import re
import socketserver
import tempfile
import time

import pytest
from machine_helpers import as_input, gather, machine
from net import PEER, wait_until
from post_batches import (OLDEST, answer, batch, collected, deliver, miss_turn, offer, post_id,
                          wake_waiting_batches)
from shifted_clock import ShiftedClock
from sinks import Recorder, rejected, retry_rejected, serving

KEY = "queries__post/readings"
CHOOSY = """batch=$(cat)
[ -e corrected ] || case $batch in
*oops*) echo not a number >&2; exit 65 ;;
*crash*) kill -KILL $$ ;;
*down*) echo no database >&2; exit 75 ;;
*hang*) touch hanging; exec sleep 100 ;;
esac
printf '%s\\n' "$batch" >>readings
"""
# Ends a search after progress: it fails on the first offer behind a lone bad post, if an earlier
# offer has shown that their batch goes on.
PARTIAL = """cat >offer; exec <offer
! rm once 2>/dev/null || { touch cut; exit 75; }
sed '$d' offer | grep -q oops && touch inside
grep -qv oops offer || mv inside once
"""
# Holds the run for a lone post with "gateN" until open_gate().
GATED = """cat >offer; exec <offer
if [ "$(wc -l <offer)" = 1 ] && gate=$(grep -o 'gate[0-9]' offer); then
    touch $gate.reached; until [ -e $gate.open ]; do sleep 0.02; done
fi
"""
# Stores posts one by one, with receipts.
ONE_BY_ONE = """while IFS='"' read -r _ _ _ id rest; do
    case $rest in *oops*) echo not a number >&2; exit 65 ;; esac
    echo seedpeer-stored "$id"
done
"""
OTHER = {"queries__post/other": "true"}
QUEUE = "posts,readings,@rejected:9d41c7e05b36a8f2,queue.db"


def collector(net, script=CHOOSY, name="office", **settings):
    net.start_seeds(1)
    host = machine(net, name, **{KEY: "sh handler", "hooks__post_retry_for": "100ms", **settings})
    host.env = {**host.env, "DISK_SHIM_FILE": QUEUE}
    (host.directory / "handler").write_text(script)
    return host


def correct(host):
    (host.directory / "corrected").touch()


def follow_doctor(host):
    done = host.run("doctor")
    command = re.search("wrong .* run '(to posts .*?)'", " ".join(done.stdout.decode().split()))
    assert done.returncode != 0 and host.run(*command[1].split()).returncode == 0
    host.wait_status(posts_waiting=0)


def shifted_clock(net, host):
    """Returns a function that puts the host's monotonic clock so many seconds ahead."""
    clock = ShiftedClock(net.directory)
    host.env = clock.env
    return lambda seconds: clock.set(uptime=seconds)


def await_gate(host, number):
    wait_until((host.directory / f"gate{number}.reached").exists)


def open_gate(host, number):
    """The run at that gate lasts longer than the shortest turn."""
    await_gate(host, number)
    time.sleep(0.25)
    (host.directory / f"gate{number}.open").touch()


def begin_search(host, *posts):
    """Returns the connection of a batch of run 1, whose first post is bad and at gate 1.

    A post of run 9 is rejected first. That creates the queue of rejected posts, whose syncs
    could otherwise use up the 10 s that a search may take."""
    assert deliver(host, 9, 0, b"oops") == (9, 1)
    conn = offer(host, batch(1, 0, b"oops gate1", *posts))
    await_gate(host, 1)
    return conn


def line_up(host, data):
    """Returns the connection of a batch, once that waits for the handler."""
    before = host.status()["open_callers"]
    conn = offer(host, data)
    wait_until(lambda: host.status()["open_callers"] <= before)  # a batch in line is exempt
    time.sleep(0.05)
    return conn


@pytest.mark.sanitize
def test_a_rejected_post_is_kept_once_and_unchanged(net):
    host, = gather(net, collector(net))
    for _ in "first", "after a crash that loses the mark":
        assert deliver(host, 1, 4, b"oops", flags=OLDEST) == (1, 5)
        host.process.wait_log(f"readings from shop: set aside {post_id(1, 5).hex()} .*65")
        host.process.wait_log("not a number")
        host.process.kill()
        for path in host.directory.glob("state/collected*"):
            path.unlink()
        gather(net, host)
    assert host.ask("to", "posts")[0].items() >= {
        "machine": "@rejected", "waiting": 1, "cause": "refused"}.items()
    retry_rejected(host)
    wait_until(lambda: rejected(host) == host.status()["posts_waiting"] == 1, 30)
    correct(host)
    follow_doctor(host)
    assert [collected(host, field) for field in ("id", "machine", "time_ms", "after_gap")] == [
        [post_id(1, 5).hex()], ["shop"], [5], [True]]


def test_the_mark_waits_until_the_post_is_synced(net):
    host = collector(net, "printf '%500s' 'a long complaint' >&2; exit 65", faulty_disk=True).up()
    assert deliver(host, 1, 0, b"oops") == (1, 1)
    with host.disk("errno", errno.ENOSPC):
        assert "cannot set a rejected post aside" in deliver(host, 1, 1, b"oops")
        host.process.wait_log(r"readings from shop: \w+: cannot set a rejected post aside")
    with host.power_loss_after():
        assert deliver(host, 1, 1, b"oops") == (1, 2)
    assert rejected(host.up()) == 2


def test_rejected_posts_are_reported_once_their_file_is_readable_again(net):
    host = collector(net, faulty_disk=True).up()
    assert deliver(host, 1, 0, b"oops") == (1, 1)
    host.down()
    with host.disk("read", 1):
        assert host.up().ask("to", "posts")[0]["cause"] == "disk"
    wait_until(lambda: rejected(host) == 1, 60)


def test_a_full_queue_holds_up_the_sender_until_it_is_dropped(net):
    host = collector(net, "exit 65", gossip__store_bytes="1MiB").up()
    for seq in range(32):
        assert deliver(host, 1, seq, b"x" * 32768) == (1, seq + 1)
    assert "@rejected is full" in deliver(host, 1, 32, b"x")
    assert host.run("to", "posts", "drop", "readings", "@rejected").returncode == 0
    assert not list(host.directory.glob("state/posts*"))
    assert deliver(host, 1, 32, b"x") == (1, 33)


def test_a_full_queue_is_retried_in_order_behind_other_posts_but_overfills_only_once(net):
    host, = gather(net, collector(net, gossip__store_bytes="256K", gossip__max_data="8K"))
    large = [f"oops{n}".ljust(32768, ".") for n in range(16)]

    def fill(first):
        for seq in range(first, first + 8):
            assert deliver(host, 1, seq, large[seq].encode()) == (1, seq + 1)
        assert "@rejected is full" in deliver(host, 2, 0, b"oops")

    assert host.run("post", "readings", "--machine=office", "down").returncode == 0
    fill(0)
    retry_rejected(host)
    fill(8)
    done = host.run(*"to posts move readings @rejected readings office".split())
    assert done.returncode == 1 and b"store_bytes" in done.stdout
    correct(host)
    assert host.run("post", "readings", "--machine=office", "--confirm", "--wait=90",
                    input=b"").returncode == 0
    follow_doctor(host)
    assert collected(host) == ["down", *large]


@pytest.mark.sanitize
def test_a_search_lets_another_sender_in_and_keeps_its_batch(net):
    host = collector(net, GATED + CHOOSY).up()
    search = begin_search(host, b"a", b"oops", b"b")
    other = line_up(host, batch(2, 0, b"other"))
    open_gate(host, 1)
    assert (answer(other), answer(search)) == ((2, 1), (1, 4))
    assert (collected(host), rejected(host)) == (["other", "a", "b"], 1 + 2)


def test_a_failure_in_a_later_turn_is_answered_with_the_mark(net):
    host = collector(net, GATED + CHOOSY).up()
    search = begin_search(host, b"down")
    open_gate(host, 1)
    assert answer(search) == (1, 1)


def test_a_turn_is_as_long_as_the_run_for_a_slow_sender(net):
    host = collector(net, GATED + CHOOSY)
    shift = shifted_clock(net, host)
    search = begin_search(host.up(), b"oops gate3", b"a")
    slow = line_up(host, batch(2, 0, b"gate2"))
    open_gate(host, 1)
    await_gate(host, 2)
    shift(9)
    open_gate(host, 2)
    await_gate(host, 3)
    late = line_up(host, batch(3, 0, b"late"))
    open_gate(host, 3)
    assert [answer(conn) for conn in (search, slow, late)] == [(1, 3), (2, 1), (3, 1)]
    assert collected(host) == ["gate2", "a", "late"]


def test_a_search_that_gets_no_further_turn_is_answered_with_the_mark(net):
    host = collector(net, GATED + CHOOSY, **OTHER)
    shift = shifted_clock(net, host)
    search = begin_search(host.up(), b"gate2")
    with line_up(host, batch(1, 1, b"gate2")):
        open_gate(host, 1)
        await_gate(host, 2)
        shift(31)
        wake_waiting_batches(host)
        assert answer(search) == (1, 1)
        open_gate(host, 2)


@pytest.mark.sanitize
def test_a_paused_search_skips_what_a_repeat_has_handled(net):
    host = collector(net, GATED + CHOOSY).up()
    search = begin_search(host, b"a", b"b")
    repeat = line_up(host, batch(1, 1, b"a"))
    open_gate(host, 1)
    assert answer(repeat) == answer(search) == (1, 2)
    assert collected(host) == ["a"]


def test_a_paused_search_ends_if_the_marks_cannot_tell_what_a_repeat_has_handled(net):
    host = collector(net, GATED + CHOOSY, faulty_disk=True)
    host.env["DISK_SHIM_FILE"] = "collected.db"
    search = begin_search(host.up(), b"gate2")
    repeat = line_up(host, batch(1, 1, b"gate2"))
    open_gate(host, 1)
    await_gate(host, 2)
    with host.disk("errno", errno.ENOSPC):
        open_gate(host, 2)
        assert answer(repeat) == (1, 2) and "collected.db" in answer(search)
    assert collected(host) == ["gate2"]


@pytest.mark.parametrize("has_file", [True, False])
def test_the_system_log_gets_ten_rejections_of_each_handler_and_the_file_all(net, has_file):
    settings = {"log__directory": "logs" if has_file else "stderr"}
    host = collector(net, ONE_BY_ONE, **{"queries__post/other": "sh handler"}, **settings)
    script = 'JOURNAL_STREAM=$(stat -Lc %d:%i /proc/self/fd/2) exec "$@"'
    daemon = host.start(["sh", "-c", script, "-", PEER], "daemon")
    wait_until(net.known)
    posts, seq = [b"oops"] * 12 + [b"a", b"b", b"oops"], 0
    while seq < len(posts):
        _, seq = deliver(host, 1, seq, *posts[seq:])
    assert deliver(host, 2, 0, b"oops", name="other") == (2, 1)
    assert daemon.ends() == 0

    def counts(text):
        parts = "readings from shop: set aside", "readings: not a number", "other from shop: set"
        return [text.count(part) for part in parts]

    everything = [13, 14, 1]  # the run that stores "b" names the reason too
    if not has_file:
        assert counts(daemon.err()) == everything
    else:
        file, = host.directory.rglob("*.log")
        assert (counts(daemon.err()), counts(file.read_text())) == ([10, 10, 1], everything)


def test_unknown_failures_set_aside_one_post_for_each_success(net):
    host = collector(net).up()
    wait_until(lambda: [deliver(host, run, 0, b"crash") for run in (1, 2)] and rejected(host))
    answers = [deliver(host, run, 0, b"crash") for run in (1, 2)]
    assert answers.count("failed: ") == 1
    assert deliver(host, 3, 0, b"a") == (3, 1)
    wait_until(lambda: [deliver(host, run, 0, b"crash") for run in (1, 2)] == [(1, 1), (2, 1)])


def test_receipts_need_no_setting_and_echoed_data_is_none(net):
    receipt = f"seedpeer-stored {post_id(1, 1).hex()}"
    host = collector(net, "cat; exit 65", hooks__post_retry_for="no").up()
    assert deliver(host, 1, 0, f"\n{receipt}\n".encode()).startswith("failed")
    (host.directory / "handler").write_text(f"echo {receipt}; exit 65")
    assert deliver(host, 1, 0, b"a", b"b", b"c") == (1, 1)
    assert host.ask("to", "posts") == []


def test_a_hang_after_progress_makes_the_other_posts_of_its_batch_rest(net):
    script = f"echo seedpeer-stored {post_id(1, 1).hex()}; [ ! -e hanging ] || exit 0; "
    # The first output overfills the pipe, so the timeout has begun before `hanging` exists.
    script += "head -c 70000 /dev/zero; touch hanging; while echo; do sleep 0.02; done"
    host = collector(net, script, **OTHER)
    shift = shifted_clock(net, host)
    with offer(host.up(), batch(1, 0, b"a", b"b")) as first:
        wait_until((host.directory / "hanging").exists)
        assert miss_turn(host, batch(2, 0, b"c"), shift) == "busy: "
        shift(301)
        assert answer(first) == (1, 1)
    assert "other senders go first" in deliver(host, 1, 1, b"b")
    assert deliver(host, 2, 0, b"c") == (2, 1)


def test_a_socket_rejects_with_its_http_status(net):
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        host = collector(net, **{KEY: f"unix:{folder}/socket"}).up()
        assert deliver(host, 1, 0, b"!422").startswith("no-handler")
        with serving(socketserver.UnixStreamServer(f"{folder}/socket", Recorder)):
            assert deliver(host, 1, 0, b"a", b"!422") == (1, 2)
            assert deliver(host, 1, 2, b"!503") == "failed: HTTP status 503\n"
    assert rejected(host) == 1
    host.process.wait_log("post/readings.* reason")


@pytest.mark.slow
@pytest.mark.sanitize
def test_a_stop_during_a_search_keeps_its_mark_and_blames_no_post(net):
    host = collector(net).up()
    with offer(host, batch(1, 0, b"a", b"oops", b"hang", b"b")):
        wait_until((host.directory / "hanging").exists)
        assert host.process.ends(seconds=30) == 0
    assert deliver(host.up(), 1, 0) == (1, 2)
    assert (collected(host), rejected(host)) == (["a"], 1)


@pytest.mark.sanitize
def test_partial_marks_in_a_stream_are_no_failure_but_what_follows_one_is(net):
    office, shop = gather(net, collector(net, PARTIAL + CHOOSY), machine(net, "shop"))
    lines = [f"{'oops' * (n % 150 == 70)}{n}".ljust(1000, ".") for n in range(600)]
    post = ["post", "readings", "--machine=office"]
    assert shop.run(*post, "--confirm", "--wait=90", input=as_input(lines)).returncode == 0
    assert collected(office) == [line for line in lines if "oops" not in line]
    assert (office.directory / "cut").exists()
    assert rejected(office) == 4 and "status 75" not in shop.process.synced_log()
    assert shop.run(*post, "oops", "down").returncode == 0
    wait_until(lambda: "no database" in shop.ask("to", "posts")[0]["trouble"], 30)


def test_a_machine_named_rejected_gets_its_posts_and_can_reject_some(net):
    host, = gather(net, collector(net, name="@rejected"))
    post, tagged = ["post", "readings", "--confirm", "--wait=60"], QUEUE.split(",")[2]
    assert host.run(*post, "--machine=@rejected", "oops", "a").returncode == 0
    host.restart()
    assert host.run(*post, "--machine=@rejected", "b").returncode == 0
    assert host.run(*post, f"--machine={tagged}", "c").returncode == 1
    assert {queue["machine"] for queue in host.ask("to", "posts")} == {"@rejected", tagged}
    correct(host)
    follow_doctor(host)
    assert collected(host) == ["a", "b", "oops"]

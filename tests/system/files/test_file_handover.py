"""A small upload goes to a distant neighbor over the link (R29)."""

import base64
from concurrent.futures import ThreadPoolExecutor

import client
import noise
import pytest
from compression_helpers import make_distant
from file_source import File, ask, send
from net import wait_until
from value_host import ValueHost, single, value_link, values_frame

pytestmark = pytest.mark.sanitize

RELEASE = 1800


def distant_host(net, **options):
    net.start_seeds(1)
    host = make_distant(ValueHost(net, **options))
    host.env.update(LINE_IS_IDLE="yes", ROUND_TRIP_MS="4000")  # so no question times out
    return host.up()


def neighbor(host, **fields):
    """Returns the link of a mock that serves no files, and acknowledges all records."""
    fake = host.net.fake()
    otherwise = fake.answer

    def answer(link, got):
        if got.type == "Values" and got.fields.get("serial"):
            send(link, "Values", number=1, taken=got["serial"])
        elif got.type == "Sums":
            send(link, "Sums", round=1, complete=True)
            send(link, "Values", number=1, round=got["round"])
        otherwise(link, got)

    fake.answer = answer
    return fake.link(host.listen, graft=False, **client.VALUE_OFFERS, **fields)


def upload(host, file, name="x"):
    """Returns whether the command reports a copy on a neighbor."""
    done = host.run("upload", "-", name, input=file.data)
    assert done.returncode == 0, done.stderr
    return b"queued on this machine" not in done.stderr


def reply(link, state):
    got = link.wait("Get File")
    send(link, "File", number=got["number"], state=state)
    return got.fields


def hand(link, file, data=b""):
    send(link, "Get File", file=file.ref, number=7, data=base64.b64encode(data).decode())
    got = link.wait("File")
    assert got["number"] == 7
    return got["state"]


def announce(host, file):
    link = value_link(host)
    link.send_bytes(values_frame(file.record()))
    link.ping()
    return link


@pytest.mark.parametrize("state", ["whole", "fetching", "no-room"])
def test_one_neighbor_gets_the_content_and_only_whole_counts_as_a_copy(net, state):
    host, file = distant_host(net), File(20000)
    old = neighbor(host)
    unwilling, taker, late = (neighbor(host, release=RELEASE) for _ in range(3))
    with ThreadPoolExecutor() as pool:
        copied = pool.submit(upload, host, file)
        reply(unwilling, "skipped")
        assert "data" not in reply(taker, "fetching")
        content = taker.wait("Get File")
        reply(late, "whole")  # it answers an earlier question
        send(taker, "File", number=content["number"], state=state)
        assert copied.result() == (state == "whole")
    assert (content["file"], base64.b64decode(content["data"])) == (file.ref, file.data)
    assert not any(link.seen("Get File") for link in (old, unwilling, taker, late))


@pytest.mark.slow
def test_a_relayed_writer_refers_other_machines_to_the_taker(net):
    net.set_key(noise.make_key())
    host, file = distant_host(net, peer__name="shop", store__use_relay="yes"), File(20000)
    taker = neighbor(host, release=RELEASE)
    with ThreadPoolExecutor() as pool:
        copied = pool.submit(upload, host, file)
        reply(taker, "fetching")
        reply(taker, "whole")
        assert copied.result()
    with client.Conn(host.listen) as conn:
        ask(conn, "Get File", file=file.ref)
        assert ask(conn, "Get File", file=file.ref, next=True, wait=True)["state"] == "busy"


def test_one_handover_runs_at_a_time(net):
    host = distant_host(net)
    taker = neighbor(host, release=RELEASE)
    with ThreadPoolExecutor() as pool:
        first = pool.submit(upload, host, File(100))
        reply(taker, "fetching")
        content = taker.wait("Get File")
        assert not upload(host, File(200), "y") and not taker.seen("Get File")
        send(taker, "File", number=content["number"], state="whole")
        assert first.result()


def test_a_neighbor_stores_only_the_right_content_of_a_known_file(net):
    host, file = single(net), File(20000)
    assert hand(value_link(host), file, file.data) == "unknown"
    link = announce(host, file)
    for wrong in b"", file.data[:-1], bytes(file.size), file.data * 2:
        assert hand(link, file, wrong) == "fetching"
    assert not file.path(host).exists()
    assert hand(link, file, file.data) == "whole"
    assert file.path(host).read_bytes() == file.data
    host.wait_status(files_missing=0, files_received_bytes=file.size)


@pytest.mark.parametrize("setting, state", [({"store__keep_files": "none"}, "skipped"),
                                            ({"store__files_rate": "1M"}, "busy")])
def test_a_neighbor_s_settings_apply(net, setting, state):
    host, file = single(net, **setting), File(20000)
    assert hand(announce(host, file), file, file.data) == state
    assert not file.path(host).exists()


def test_a_neighbor_answers_whole_only_after_its_sync_and_reads_its_link_meanwhile(net):
    net.start_seeds(1)
    host, file = ValueHost(net, faulty_disk=True), File(20000)
    host.env["DISK_SHIM_FILE"] = "tmp-"
    link = announce(host.up(), file)
    with host.disk("sync", 1):
        assert hand(link, file, file.data) == file.state(host) == "fetching"
    with host.disk("stall"):
        send(link, "Get File", file=file.ref, number=8, data=base64.b64encode(file.data).decode())
        wait_until(lambda: list(file.path(host).parent.glob("tmp-*")))
        link.ping()
        assert hand(link, file) == "fetching"
    assert link.wait("File").fields.items() >= {"number": 8, "state": "whole"}.items()


def test_require_signed_refuses_a_link_without_an_identity(net):
    host = single(net, security__sign="yes", security__require_signed="yes")
    file = File(20000).put(host)
    assert hand(value_link(host, values=False), file) == "skipped"

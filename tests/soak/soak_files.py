"""Files under faults, and on slow and long lines. Run by `scripts/soak.sh files`."""

import os
import time

import bad_days_fleet
import pytest
from file_faults import run_trial
from file_fleet import content_id
from net import wait_until
from releases import released  # noqa: F401

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
MB, MIB = 1_000_000, 1 << 20


def test_200_uploads_under_faults(net, figures, released):  # noqa: F811
    figures(run_trial(net, 200, default_seed=time.time(), released=released))


@pytest.fixture
def machines(net):
    with bad_days_fleet.network(net) as network:
        machines = bad_days_fleet.create(net, network)
        for machine in machines:
            machine.up()
        bad_days_fleet.wait_linked(machines)
        yield machines


def upload(machine, size):
    data = os.urandom(size)
    done = machine.run("upload", "-", "sample", input=data)
    assert done.returncode == 0, done.stderr
    return data


def received(machine):
    return machine.status()["files_received_bytes"]


def wait_whole(machine, data):
    wait_until((machine.state / "files" / content_id(data)).exists, 60, "the file is whole")
    assert machine.holds(data)


@pytest.mark.parametrize("kbits, least", [(32, 10), (128, 90)])
def test_a_slow_line_carries_content_and_values(machines, figures, kbits, least):
    alpha, *_, edge = machines
    edge.hosts.limit_line(edge.number, f"{kbits}kbit", f"{kbits}kbit")
    upload(alpha, 2 * MB)
    began, delays = time.monotonic(), []
    while time.monotonic() < began + 45:
        time.sleep(4)
        written = time.monotonic()
        assert alpha.run("put", "app.small", str(written)).returncode == 0
        wait_until(lambda: edge.file("app.small") == str(written), 30, "the value arrives")
        delays.append(time.monotonic() - written)
    rate = edge.ask("files")[0]["held"] * 8 / 1000 / (time.monotonic() - began)
    lost = [link for machine in machines for link in machine.lost_links()]
    figures(f"at {kbits} kbit/s: {rate:.0f} kbit/s of content, {len(lost)} links lost, "
            f"a small value takes at most {max(delays):.1f} s")
    assert rate >= least and not lost and max(delays) <= 6


@pytest.mark.skipif(not os.access("/dev/net/tun", os.R_OK | os.W_OK), reason="needs /dev/net/tun")
def test_a_long_line_is_filled(machines, figures):
    alpha, *_, edge = machines
    edge.hosts.delay_line(edge.number, 300, loss_percent=0)
    began = time.monotonic()
    wait_whole(edge, upload(alpha, 24 * MB))
    seconds = time.monotonic() - began
    figures(f"24 MB at a round trip of 600 ms: {seconds:.1f} s")
    assert seconds <= 26


def half_fetched(machines):
    alpha, *_, edge = machines
    edge.hosts.limit_line(edge.number, "20mbit", "20mbit")
    data = upload(alpha, 24 * MB)
    wait_until(lambda: received(edge) > len(data) / 2, 60, "half of it has arrived")
    return edge, data


def test_a_reset_repeats_little(machines, figures):
    edge, data = half_fetched(machines)
    edge.hosts.cut([edge.number], verdict="reject with tcp reset")
    wait_until(edge.lost_links, 30, "the connections are reset")
    assert not edge.holds(data)
    edge.hosts.heal()
    wait_whole(edge, data)
    share = received(edge) / len(data) - 1
    on_line = edge.hosts.line_bytes(edge.number) / len(data)
    figures(f"repeated after a reset: {share:.1%}; with headers, the line carried {on_line:.0%}")
    assert share <= 0.05 and on_line <= 1.2


def test_a_kill_repeats_little(machines, figures):
    edge, data = half_fetched(machines)
    edge.process.kill()
    part = (edge.state / "files" / f"{content_id(data)}.part").read_bytes()
    before = sum(1024 for at in range(0, len(part), 1024) if any(part[at:at + 1024]))
    edge.up()
    wait_whole(edge, data)
    repeated = (before + received(edge) - len(data)) / MIB
    figures(f"repeated after a kill: {repeated:.1f} MiB")
    assert repeated <= 4

"""Restarts consumers in a network that has seen more runs than its tables hold."""

import time

import bad_days_fleet
import client
import pytest
import years
from net import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
EARLY, RUNS = 400, 66_000


def publish(machine, numbers, topic):
    """Adds a run with one message for each number."""
    now = int(time.time() * 1000)
    with years.old_neighbor(machine.address(), history=False) as link:
        link.send("Have", ranges=[], all=True)
        for part in years.parts(numbers, 250):
            link.send_bytes(b"".join(client.frame({"topic": topic, **client.message(
                "Message", origin=f"10.77.2.{i % 100 + 1}:{4000 + i // 100}", incarnation=now,
                seq=1, time=now, data=str(i))}) for i in part))
            link.ping(60)


def read(machine):
    done = machine.run("receive", "--since-last", "--wait=5", "--set", "peer.state_dir=reader",
                       timeout=100)
    assert done.returncode == 0, done.stderr
    return sorted(map(int, done.stdout.split()))


def wait_hooks(machines, number):
    for machine in machines:
        wait_until(lambda: str(number) in machine.file("messages").split(), 200,
                   f"the hook of {machine.name} has run for {number}")


def test_a_rolling_restart_beside_an_absent_machine(net, figures):
    with bad_days_fleet.network(net) as hosts:
        machines = bad_days_fleet.create(net, hosts, bad_days_fleet.NAMES[:3])
        alpha, beta, absent = machines
        for machine in machines:
            machine.configure({"hooks.message_topic": "commands"})
            machine.up()
        bad_days_fleet.wait_linked(machines)
        publish(alpha, range(EARLY), "commands")
        wait_hooks(machines, EARLY - 1)
        assert read(alpha) == list(range(EARLY))
        absent.down()
        for part in years.parts(range(EARLY, RUNS), RUNS // 2):
            publish(alpha, part, "sales")
            assert read(alpha) == list(part)
        for machine in alpha, beta:
            machine.down()
            machine.up()
        absent.up()
        bad_days_fleet.wait_linked(machines)
        printed = read(alpha)
        publish(alpha, [RUNS], "commands")
        wait_hooks(machines, RUNS)
        printed += read(alpha)
        hooked = [len(machine.file("messages").split()) - EARLY - 1 for machine in machines]
        figures(f"repeats after {RUNS} runs: {len(printed) - 1} printed, {hooked} by hooks")
        assert (printed, hooked) == ([RUNS], [0, 0, 0])

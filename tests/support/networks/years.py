"""Gives a network of bad_days_fleet.py the traces of five years, in seconds."""

import json
import time

import client
from file_fleet import content_id
from net import wait_until
from old_messages import DAY_MS, old_neighbor
from shifted_clock import ShiftedClock
from value_host import record, values_frame

SHOPS = 100
LIFE_MS = 5 * 365 * DAY_MS


class Uptime:
    """The time since boot of these machines' daemons, which must not run yet."""

    def __init__(self, net, machines):
        self.clock = ShiftedClock(net.directory)
        for machine in machines:
            machine.daemon_env = self.clock.env

    def advance_to(self, days):
        self.clock.set(uptime=days * DAY_MS // 1000)


def parts(items, size):
    return (items[i:i + size] for i in range(0, len(items), size))


def reports(numbers):
    """Returns the keys of the shops' daily reports."""
    return [f"file~reports/shop-{i % SHOPS:03}/day-{i // SHOPS:06}.csv" for i in numbers]


def pushes(count):
    """Returns the keys that past pushes of the target `site` have used."""
    return [f"{prefix}.site.{10**15 + i}" for i in range(count)
            for prefix in ("seedpeer.deploy.release", "file~seedpeer.deploy.content")]


def come_and_go(machine, keys):
    """Writes and deletes the keys. Files get the content of one report."""
    (machine.directory / "report").write_text("sales")
    machine.prepare("upload", "report")
    for part in parts(keys, 3000):
        for fields in {"data": f"5 {content_id(b'sales')}"}, {"deleted": True}:
            lines = "".join(json.dumps({"key": key, **fields}) + "\n" for key in part)
            machine.prepare("put", "--json", input=lines.encode(), timeout=100)


def retire_machines(machine, count):
    """Adds the marks that `peer forget` leaves."""
    with old_neighbor(machine.address(), **client.VALUE_OFFERS) as link:
        link.send_bytes(values_frame(*(record(b"$till-%d" % i, deleted=1) for i in range(count))))


def add_runs(machines, count):
    """Adds runs of the shops with a message each, from five years to a day old.
    The messages have expired, so they are stored but run no hooks."""
    now = int(time.time() * 1000)
    total = machines[0].status()["store_messages"] + count
    runs = [(f"10.77.2.{i % SHOPS + 1}:4000", DAY_MS + LIFE_MS * (count - 1 - i) // count)
            for i in range(count)]
    with old_neighbor(machines[0].address()) as link:
        link.send("Have", ranges=[], all=True)
        for part in parts(runs, 250):
            link.send("Have", ranges=[], ages=[[at, now - age, 0, 1, age] for at, age in part])
            link.send_bytes(b"".join(client.frame(client.message(
                "Message", origin=at, incarnation=now - age, seq=1, time=now - age, data="sale",
                ttl=1000)) for at, age in part))
            link.ping()
    for machine in machines:
        wait_until(lambda: machine.status().get("store_messages") == total, 90,
                   f"{machine.name} has the old messages")

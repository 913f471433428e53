"""Posts for a machine whose release knows none, and its handler in an older configuration."""

import sys

import noise
import pytest
from machine_helpers import gather, machine
from net import wait_until
from post_batches import collected
from releases import VERSIONS, only

OLDER = VERSIONS[:VERSIONS.index("0.12.0") + 1]
HANDLER = "[queries]\npost/readings = file:/var/log/seedpeer/readings.jsonl\n"
NAMES = ["a", "logs", "name", "tags", "key", "state", "network", "sign"]
OPEN = [sys.executable, "-Bc", "import seedpeer; seedpeer.Peer().close()"]


@pytest.mark.parametrize("released, relayed", [*((old, False) for old in OLDER),
                                               *((old, True) for old in OLDER[5:])],
                         indirect=["released"])
def test_posts_run_nothing_and_wait_for_the_upgrade(net, released, relayed):
    def knows(setting):
        return net.run(old, "--set", setting, "--print-config").returncode == 0

    def post(*data):
        return shop.run("post", "readings", *data, "--machine=office").returncode

    def trouble():
        return shop.ask("to", "posts")[0]["trouble"]

    old = str(released / "bin/peer")
    net.set_up(1)
    net.set_key(noise.make_key())
    net.seed(0)
    assert not knows("queries.ping=true") and not knows("queries.post/readings=true")
    shop, = gather(net, machine(net, "shop"))
    settings = ["peer.name=office", *["peer.relay=yes"] * relayed,
                *(f"{key}={value}" for key, value in net.common.items()),
                *(f"queries.{name}=touch ran" for name in ("readings", "post", "seedpeer.post"))]
    office = net.start([old, "-l", f"{net.host}:0",
                        *(f"--set={text}" for text in settings if knows(text))], "old")
    shop.wait_status(neighbors=1)
    wait_until(lambda: len(net.known()) == 2 or relayed)
    assert post("a") == 0
    reason = "too old" if knows("peer.name=office") else "no member is named office"
    wait_until(lambda: reason in trouble(), 60)
    if knows("queries.a=true"):  # the sender is still welcome
        wait_until(lambda: shop.ask("query", "ping", "--machine=office"))
    shop.wait_status(posts_waiting=1, neighbors=1)
    assert office.ends() == 0 and not (net.directory / "ran").exists()
    office = machine(net, "office", **{"queries__post/readings": "tee -a readings"}).up()
    assert post("b", "--confirm", "--wait=60") == 0
    assert collected(office) == ["a", "b"]


@only(*OLDER[1:])
def test_a_released_library_opens_beside_a_handler(net, released):
    """Those that refuse the key ignore the variable."""
    net.start_seeds(1)
    env = {"PYTHONPATH": str(released / "bin/lib")}
    done = net.run(*OPEN, env={**env, "SEEDPEER_POST_HANDLER_READINGS": "file:/a"})
    assert (done.returncode, done.stderr) == (0, b"")
    others = "".join(f"post/{name} = unix:/run/a\n" for name in NAMES)
    net.config.write_text(net.config.read_text() + HANDLER + others)
    done = net.run(*OPEN, env=env)
    assert (done.returncode == 0) == (released.name in OLDER[4:]), done.stderr

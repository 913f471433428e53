"""Kills of a daemon among lone messages. Run by `scripts/soak.sh journal`."""

import collections
import json
import random
import time

import pytest
from journal_host import JournalHost, numbered
from local_host import KEY
from lone_messages import LonePublisher, LoneReader
from net import BIN, wait_until
from releases import NEW, OLD, released  # noqa: F401

pytestmark = pytest.mark.slow
KILLS = 200


@pytest.mark.parametrize("library,daemon", [(NEW, NEW), (OLD, NEW), (NEW, OLD)])
def test_kills_among_lone_messages(net, figures, released, library, daemon):  # noqa: F811
    """Every tenth kill also hits the neighbor, which may lose what it has not committed."""
    directories = {NEW: BIN, OLD: released / "bin"}
    program, chance = str(directories[daemon] / "peer"), random.Random(1)
    net.set_key(KEY)
    net.start_seeds(1)
    other, host = JournalHost(net, "other").up(), JournalHost(net).up(program=program)
    readers = LoneReader(host), LoneReader(other)
    publisher = LonePublisher(host, library=directories[library] / "lib")
    publisher.begin("trickle", 10**9)

    def publishes():
        status = host.status()
        return status["neighbors"] == 1 and status["published"] > 0
    for kill in range(KILLS):
        wait_until(publishes, 60, "the daemon publishes")
        time.sleep(chance.uniform(0.02, 0.15))
        host.process.kill()
        if kill % 10 == 9:
            other.process.kill()
            other.up()
        host.up(program=program)
    assert publisher.flush() == "ok"
    lines = numbered("m", json.loads(publisher.process.lines()[0]))
    publisher.send("last")
    for reader in readers:
        reader.wait_count(len(lines) + 1)
        wait_until(lambda: "last" in reader.texts(), 30, "the last message")
        counts = collections.Counter(map(str, reader.texts()))
        assert counts == collections.Counter([*lines, "last"])
    figures(f"{KILLS} kills, {library} library, {daemon} daemon: {len(lines)} lone messages, "
            "0 lost, 0 twice")

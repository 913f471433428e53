"""Peers of 0.1.0 forward topics, print every message, and accept the signatures."""

import itertools
import json
import re
from subprocess import PIPE

from net import wait_until
from releases import NEW, OLD, only

TOPICS = [".".join(words) for n in range(1, 5) for words in itertools.product("ab", repeat=n)]
FILTERS = {"a.b.a.b": r"a\.b\.a\.b", "a.*.*.b": r"a\..\..\.b", "b.>": r"b\..+",
           "*.a *.*.b.>": r".\.a|.\..\.b\..", ">": ".+"}


def texts(peer):
    return sorted(json.loads(line)["data"] for line in peer.lines())


@only("0.1.0")
def test_each_filter_gets_its_messages_and_old_peers_get_all(net, releases):
    net.set_up(1, security__require_signed="yes")
    releases.seed(OLD, 0)
    old = [releases.peer(OLD, "--receive", "--json") for _ in range(3)]
    speaker = releases.peer(NEW, stdin=PIPE,
                            settings={"security.sign": "yes", "peer.state_dir": "state"})
    net.wait_connected([speaker, *old], 30)
    speaker.say("send none\n" + "".join(f"send -t {topic} {topic}\n" for topic in TOPICS))
    wait_until(lambda: all(texts(peer) == sorted([*TOPICS, "none"]) for peer in old), 30)
    speaker.ends()  # from here on only the old peers have the messages
    new = {form: releases.peer(NEW, "--receive", "--json",
                               *(f"--topic={pattern}" for pattern in patterns.split()))
           for patterns, form in FILTERS.items()}
    net.wait_connected([*old, *new.values()], 30)
    for form, peer in new.items():
        wait_until(lambda: peer.status()["delivered"] == len(TOPICS) + 1, 30)
        wait_until(lambda: texts(peer) == sorted(t for t in TOPICS if re.fullmatch(form, t)))

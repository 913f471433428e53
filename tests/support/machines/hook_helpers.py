"""Helpers for the tests of hooks that survive a restart."""

import client
from net import SLOW, wait_until
from timers import DIALED

# Logs the first word of a message or a member event, then waits while hold.WORD exists.
HOOK = """read -r word rest
word=${word:-$SEEDPEER_EVENT:$SEEDPEER_MEMBER_NAME}
echo $$ >pid
echo $word >>ran
while [ -e hold.$word ]; do sleep 0.02; done
"""


def start(net, *options, env=None, **settings):
    """Starts the daemon with the hook."""
    (net.directory / "hook").write_text(HOOK)
    (net.directory / "ran").write_text("")
    return net.peer(*options, wait=True, env=env, settings={
        "peer.state_dir": "state", "hooks.message": "sh hook", "hooks.timeout": "1h",
        **{key.replace("__", "."): value for key, value in settings.items()}})


def keeper(net, name="keeper"):
    """Starts a daemon with a journal, and waits until the seed lists it. A daemon that starts
    before that finds no neighbor, and runs its hooks without one."""
    return net.peer(wait=True, settings={"peer.state_dir": name, **DIALED})


def handle(net, other, *words):
    """Publishes the words, and waits until the hook has run for them."""
    publisher(net, other)(*words)
    expect(net, " ".join(words))


def expect_only(net, peer, other, words=""):
    """Checks that the hook has run for only these words when a new message reaches it."""
    net.wait_connected([peer, other])
    expect(net, words)  # a new message could overtake them
    publisher(net, other)("new")
    expect(net, f"{words} new")


def stop(*daemons):
    for daemon in daemons:
        assert daemon.ends() == 0


def expect(net, words):
    """The hook has run for exactly these words since the last start."""
    def ran():
        return (net.directory / "ran").read_text().split()
    wait_until(lambda: len(ran()) >= len(words.split()), what=words)
    assert ran() == words.split()


def publisher(net, peer):
    """Returns say(text, **fields), which waits until the peer has the message."""
    fake = net.fake()
    link = fake.link(peer.address, 20 * SLOW)

    def say(*texts, **fields):
        before = peer.status()["delivered"]
        for text in texts:
            link.send_bytes(client.frame(fake.next_message(text, **fields)))
        wait_until(lambda: peer.status()["delivered"] >= before + len(texts))
    return say

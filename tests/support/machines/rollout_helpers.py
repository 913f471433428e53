"""Machines with a value hook and a query, and an operator with or without the key."""

import json
import re

from local_host import KEY
from machine_helpers import gather, machine
from net import PEER, SLOW, wait_until

# Both note their start in `began`, and wait while `hold` exists.
HOOK = r"""data=$(cat); echo "$SEEDPEER_VALUE_KEY=$data" >>began
while [ -e hold ]; do sleep 0.02; done
case $data in bad) printf 'no \033[2J\ngood' >&2; exit 3; esac
[ ! -e broken ]
"""
QUERY = """echo query >>began; echo "+${PWD##*/}" >>../trace
while [ -e hold ]; do sleep 0.02; done
echo "-${PWD##*/}" >>../trace; [ ! -e broken ]
"""


def fleet(net, **machines):
    """Starts a keyed network. Each argument is a machine's name, with its settings."""
    net.set_up(1)
    net.set_key(KEY)
    net.seed(0)
    return gather(net, *(with_hook(net, name, **more) for name, more in machines.items()))


def with_hook(net, name, **settings):
    host = machine(net, name, **{"hooks__value": "/bin/sh hook.sh", "hooks__value_keys": "app.>",
                                 "queries__q": "/bin/sh query.sh", "hooks__timeout": "10m",
                                 **settings})
    (host.directory / "hook.sh").write_text(HOOK)
    (host.directory / "query.sh").write_text(QUERY)
    (host.directory / "began").touch()
    return host


def began(host):
    return (host.directory / "began").read_text().split()


def wait_began(host, entry):
    wait_until(lambda: entry in began(host), 30, f"{entry} has begun")


def hold(host):
    """Makes the host's programs wait, until the returned function is called."""
    (host.directory / "hold").touch()
    return (host.directory / "hold").unlink


class Command:
    """`peer`, running on a host."""

    def __init__(self, host, has_key, *options, **how):
        self.process = host.start([PEER, *options], "operator", has_key=has_key, expect=None, **how)

    def end(self):
        """Waits for it, and returns its status and a sorted "NAME RESULT" for each JSON line."""
        status = self.process.wait(90 * SLOW)
        return status, sorted(f"{name} {row['result']}" for name, row in self.rows().items())

    def rows(self):
        return {row["name"]: row for row in map(json.loads, self.process.out().splitlines())}

    def texts(self):
        """Waits for it, and returns its status, stdout without the ages of failures, and stderr."""
        return (self.process.wait(90 * SLOW),
                re.sub(r" for \d+ s", "", self.process.out().decode()), self.process.err())

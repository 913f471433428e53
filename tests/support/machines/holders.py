"""Helpers for the tests of the holders of names."""

import json
import shutil

import noise
from machine_helpers import is_listed
from net import SEED, wait_until
from reserved import line_of


def start_seeds(net, count=1, period="1s"):
    """Starts keyed seeds that save their tables. Their members renew soon."""
    net.set_up(count, seed__period=period, seed__state_dir=str(net.directory / "seeds"))
    net.set_key(noise.make_key())
    return [net.seed(i) for i in range(count)]


def tell_seed(net, *words, seed=0):
    return net.run(SEED, "-c", str(net.config), "--to", net.names[seed], *words)


def holders(net, seed=0):
    """Returns the seed's table as {name: identity}."""
    done = tell_seed(net, "holders", "--json", seed=seed)
    assert done.returncode == 0, done.stderr
    return {row["name"]: row["identity"] for row in map(json.loads, done.stdout.splitlines())}


def replace(net, *words, seed=0):
    done = tell_seed(net, "replace", *words, seed=seed)
    assert done.returncode == 0, done.stdout + done.stderr


def identity_of(host):
    return line_of(host).split()[1]


def wait_heard(host, name, holder):
    """Waits until the daemon has saved that the running host `holder` has the name."""
    line, path = f"\n{name} {identity_of(holder)} ", host.directory / "state/names"
    wait_until(lambda: path.exists() and line in path.read_text())


def start_listed(net, host):
    host.up()
    wait_until(lambda: is_listed(net, host.listen))
    return host


def reboot(host):
    """Restarts the daemon as if in a later boot than its identity's first."""
    host.down()
    path = host.directory / "state/first-boot"
    key, boot = path.read_text().split()
    path.write_text(f"{key} {'0' * len(boot)}\n")
    return host.up()


def reinstall(net, host):
    host.down()
    shutil.rmtree(host.directory / "state")
    return start_listed(net, host)


def refusal(name):
    return (f"the name {name} belongs to another machine; if that was replaced, "
            f"run 'seedpeer-seed --to replace {name}' on a server")

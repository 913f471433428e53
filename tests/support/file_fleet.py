"""Machines whose value hook takes files."""

from machine_helpers import verdicts
from net import SLOW

HOOKED = {"hooks__value_keys": "file~> app.>"}


def put(host, name, data, *options):
    """Puts a file, and returns the status and the results of the options."""
    return verdicts(host.run("put", f"file~{name}", "--file", "-", f"--wait={30 * SLOW}",
                             *options, *["--json"] * bool(options), input=data))


def contents(host):
    """Returns the paths of the content that is whole on this machine."""
    return list(host.directory.glob("state/files/" + "?" * 64))

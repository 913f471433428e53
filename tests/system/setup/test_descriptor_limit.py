"""A daemon raises its soft limit of descriptors, but not for its children."""

import json
import resource

from net import wait_until
from value_host import ValueHost

SOFT, HARD = 100, 1000


def test_the_daemon_gets_the_hard_limit_and_its_commands_the_original_one(net):
    net.start_seeds(1)
    host = ValueHost(net, hooks__value="/bin/sh limit.sh", queries__limit="/bin/sh limit.sh")
    (host.directory / "limit.sh").write_text("echo $(ulimit -Sn) $(ulimit -Hn) | tee -a runs\n")
    host.prefix[:0] = ["prlimit", f"--nofile={SOFT}:{HARD}"]
    host.up()
    assert resource.prlimit(host.process.pid, resource.RLIMIT_NOFILE) == (HARD, HARD)
    host.put({"a": "1"})
    host.wait_runs(f"{SOFT} {HARD}")
    wait_until(net.known)
    assert host.ask("--query", "limit")[0]["data"] == f"{SOFT} {HARD}\n"
    done = host.run("--doctor", "--json")
    finding, = (row for row in map(json.loads, done.stdout.splitlines())
                if row["about"] == "descriptors")
    assert finding["finding"] == "ok" and finding["text"].startswith(f"{HARD} allowed")

"""Programs on a machine without a daemon, beyond the two that max_per_host admits."""

import json

import pytest
from bad_days_fleet import NAMES, create, network, wait_linked
from net import wait_until

pytestmark = pytest.mark.hosts
COUNT = 200
RESUME = ["--receive", "--json", "--ordered", "--since-last", "--set", "peer.state_dir=marks"]


def test_the_third_program_gets_what_only_daemons_hold(net):
    with network(net, NAMES[:3]) as hosts:
        *servers, bare = create(net, hosts, NAMES[:3])
        bare.configure({"peer.listen": "0.0.0.0:0"})
        for server in servers:
            server.up()
        wait_linked(servers)
        assert servers[0].run("--send", input=b"first\n").returncode == 0
        assert bare.run(*RESUME, "--count=1").returncode == 0
        siblings = [bare.pipeline("--receive", settings={"gossip.store_messages": 50})
                    for _ in range(2)]
        wait_until(lambda: all(sibling.lines() for sibling in siblings), 20)
        wait_until(lambda: all(server.status().get("neighbors") == 3 for server in servers), 20)
        assert servers[0].run("--send", input=b"line\n" * (COUNT - 1) + b"last\n").returncode == 0
        wait_until(lambda: all(b"last" in sibling.lines() for sibling in siblings), 20)

        third = bare.pipeline(*RESUME)
        wait_until(lambda: any(b'"last"' in line for line in third.lines()), 20)
        assert [json.loads(line).get("seq") for line in third.lines()] == [*range(2, COUNT + 2)]
        assert all(server.status()["neighbors"] <= 3 for server in servers)

        assert servers[0].run("--send", input=b"later\n").returncode == 0
        wait_until(lambda: all(b"later" in sibling.lines() for sibling in siblings), 20)

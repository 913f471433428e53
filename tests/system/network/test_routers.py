"""`relay = auto` behind real masquerading routers."""

import pytest
from net import wait_until
from routers import all_answer, shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]


def test_auto_relays_unless_the_port_is_forwarded(net):
    with shops(net, 2, 2) as (network, servers, (first, second, forwarded, beside)):
        network.forward_port(forwarded.number, forwarded.port)
        for till in forwarded, first, second, beside:
            till.up()
        for till in first, second, beside:
            wait_until(till.is_relayed, 30, f"{till.name} is relayed")
        for asker in servers[0], first:
            wait_until(lambda: all_answer(asker, 7), 30, f"all answer {asker.name}")
        for machine in *servers, forwarded:
            assert machine.status()["address"] == machine.address()


def test_a_clone_does_not_answer_for_the_machine_whose_name_it_has(net):
    with shops(net, 1, 2) as (_, _, (original, clone)):
        clone.configure({"peer.name": original.name})
        for count, till in enumerate((original, clone), 1):
            till.up()
            wait_until(till.is_relayed, 30, "it is relayed")
            wait_until(lambda: sum(m["address"].startswith("[febf:")
                                   for m in till.ask("members")) == count, 30, "it is listed")
        clone.run("query", "echo", "x")
        assert original.file("queries") == clone.file("queries") == "x"

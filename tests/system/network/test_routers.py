"""`use_relay = auto` behind real masquerading routers."""

import hosts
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


def test_a_shop_works_after_a_restart_without_its_line(net):
    """The tills were linked only to servers, and one returns with another address."""
    with shops(net, 1, 2) as (network, servers, tills):
        for till in tills:
            till.up()
        wait_until(lambda: all("\nlan " in till.file("state/memory") for till in tills), 30)
        for till in tills:
            till.down()
        network.cut([tills[0].number])
        hosts.run([*tills[1].prefix[:-3], "ip", "-batch", "-"],
                  "address flush dev wire\naddress add 192.168.1.77/24 dev wire\n"
                  f"route replace default via 192.168.1.254 {hosts.CUBIC}")
        for till in tills:
            till.up()
        wait_until(lambda: all(till.status()["neighbors"] for till in tills), 40, "they meet")
        for till, other in tills, tills[::-1]:
            name = till.name
            (till.directory / "sales").write_text(name)
            for words in ("send", name), ("put", name, "2"), ("upload", "sales", f"{name}.sales"):
                assert till.run(*words, "--wait=20").returncode == 0
            wait_until(lambda: name in other.file("messages") and other.get(name) == "2")
            assert other.run("download", f"{name}.sales", "copy", "--wait=20").returncode == 0
            assert other.file("copy") == name
        network.heal()
        wait_until(lambda: all(till.name in servers[0].file("messages") for till in tills), 60)

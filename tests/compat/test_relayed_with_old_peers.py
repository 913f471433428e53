"""Relayed machines beside a seed and a daemon that know no relay."""

import noise
import pytest
from machine_helpers import machine, ping
from net import wait_until
from releases import only
from value_host import ValueHost


@pytest.mark.slow
@only("0.5.0")
def test_a_relayed_machine_works_and_dies_beside_an_old_seed_and_daemon(net, released):
    net.set_up(3)
    net.set_key(noise.make_key())
    seeds = [net.seed(0), net.seed(1)]
    old_seed = net.start([str(released / "bin" / "seed"), *seeds[0].argv[1:-1], net.names[2]],
                         "old-seed")
    old_seed.address = net.seeds[2]
    net.wait_answer(old_seed)
    old = machine(net, "old", ValueHost).up(program=str(released / "bin" / "peer"))
    server = machine(net, "server").up()
    shop = machine(net, "shop", ValueHost, peer__relay="yes").up()
    everyone = (0, ["old ok", "server ok", "shop ok"])
    wait_until(lambda: ping(shop) == ping(server) == everyone, 30)
    for _ in range(10):  # some try the old seed first
        assert ping(server) == everyone
    shop.succeeds("put", "a", "1", "--confirm", "--expect=3")
    old.put({"b": "2"})
    shop.wait_values({"a": "1", "b": "2"})
    shop.process.kill()
    wait_until(lambda: any(seed.log_has(r"lost \[febf") for seed in seeds), 30)

"""A seed's name with addresses of two families, or with a wrong one (R1)."""

import re

import bad_days_fleet
import pytest
from hosts import ROUTER, run
from net import SEED, holds, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.hosts]

MOUNT = 'for f in hosts host.conf; do mount --bind "$0/$f" /etc/$f; done; exec "$@"'
SEEDS, SHOP, SILENT = range(3), 3, 4


def ipv6(i):
    return f"2001:db8::{i + 1}"


class NamedSeedsSite:
    """Three servers with seeds, and a relayed shop, which has a hosts file of its own."""

    def __init__(self, net, network):
        self.network = network
        run(["sh", "-ec", "echo 1 >/proc/sys/net/ipv6/conf/all/forwarding"])
        for i in range(network.n):
            run(["ip", "-batch", "-"], f"address add fe80::1/64 dev wire{i} nodad\n"
                f"route add {ipv6(i)} dev wire{i}")
            run([*network.prefix(i), "ip", "-batch", "-"],
                f"address add {ipv6(i)} dev wire nodad\nroute add default via fe80::1 dev wire")
        network.names = [f"host-{i}.test" for i in range(network.n)]
        network.wrapper = ["unshare", "-m", "sh", "-ec", MOUNT, str(net.directory)]
        self.write(net.directory, self.dual())
        *self.servers, self.shop, _ = bad_days_fleet.create(net, network)
        self.servers[0].up()
        network.wrapper[-1] = str(self.shop.directory)
        self.shop.prefix = [*network.prefix(SHOP), "env", "-C", self.shop.name]
        self.shop.configure({"store.use_relay": "yes"})

    def dual(self):
        return [(address, i) for i in SEEDS for address in (ipv6(i), self.network.address(i))]

    def write(self, directory, records):
        (directory / "host.conf").write_text("multi on\n")
        (directory / "hosts").write_text("".join(
            f"{address} {name}\n" for address, i in records
            for name in (f"host-{i}.test", "seeds.test")))

    def resolve(self, records):
        self.write(self.shop.directory, records)

    def use_entries(self, *names):
        path = self.shop.directory / "config.ini"
        path.write_text(re.sub(r"(\w+ = \S+:5345\n)+", "".join(
            f"s{i} = {name}:5345\n" for i, name in enumerate(names)), path.read_text()))

    def start(self):
        """Starts the shop's daemon with an empty log."""
        for path in self.shop.directory.glob("logs/clients/*"):
            path.unlink()
        self.shop.up()

    def proven(self, name):
        return self.shop.file(f"state/addresses-{name}@seed").split()[2:]

    def tunnels(self):
        """Returns the addresses at which seeds have begun to relay to this run."""
        return set(re.findall(r"relay +\[?([\w.:]+)\]?:5345 +seed \S+ relays to",
                              self.shop.process.synced_log()))

    def shop_answers(self):
        done = self.servers[0].run("query", "ping", "--machine", self.shop.name, "--wait=5")
        return done.returncode == 0


@pytest.fixture
def site(net):
    with bad_days_fleet.network(net) as network:
        yield NamedSeedsSite(net, network)


@pytest.mark.parametrize("one_name", [False, True])
@pytest.mark.parametrize("broken", ["ipv4", "ipv6"])
def test_it_uses_the_family_that_works(site, broken, one_name):
    def works(i):
        return ipv6(i) if broken == "ipv4" else site.network.address(i)
    site.resolve(site.dual())
    if one_name:
        site.use_entries("seeds.test")
    site.network.drop(f'iifname "wire{SHOP}" meta nfproto {broken}')
    listed = site.shop.run("list", "--set=control.directory=/nonexistent", "--set=peer.state_dir=")
    assert listed.returncode == 0, listed.stderr
    site.start()
    wait_until(lambda: site.tunnels() == set(map(works, SEEDS)), 40)
    wait_until(site.shop_answers)
    assert site.proven("seeds.test" if one_name else "host-0.test")[0] in map(works, SEEDS)

    def keeps_the_family():
        site.shop.down()
        dropped = site.network.dropped()
        assert site.shop.run("list").returncode == 0
        site.start()
        wait_until(lambda: len(site.tunnels()) == 3)
        return broken == "ipv4" or site.network.dropped() == dropped
    assert any(keeps_the_family() for _ in range(3))  # a pause makes it try both


def test_a_silent_seed_does_not_change_the_family(site):
    site.resolve(site.dual())
    site.use_entries("seeds.test")
    site.network.drop(f'oifname "wire2" ip6 daddr {ipv6(2)}')
    site.start()
    site.shop.process.wait_log("does not relay to this peer: timed out")
    wait_until(lambda: len(site.tunnels()) >= 2)
    assert site.tunnels() == {ipv6(0), ipv6(1)}


@pytest.mark.parametrize("one_name", [False, True])
@pytest.mark.parametrize("wrong", ["0.0.0.0", ROUTER, "silent"])
def test_a_wrong_answer_does_not_erase_the_address(site, wrong, one_name):
    right = [site.network.address(i) for i in SEEDS]
    name = "seeds.test" if one_name else "host-0.test"
    site.resolve(zip(right, SEEDS))
    if one_name:
        site.use_entries(name)
    site.start()
    wait_until(lambda: len(site.tunnels()) == 3)
    site.shop.down()

    site.network.cut([SILENT])
    site.resolve((site.network.address(SILENT) if wrong == "silent" else wrong, i) for i in SEEDS)
    for _ in "the first start", "and the next":
        site.start()
        wait_until(lambda: site.tunnels() == set(right), 40)
        wait_until(site.shop_answers)
        site.shop.process.wait_log(f"{name}: no seed answers at its new address")
        assert site.shop.ask("--to", str(site.shop.port), "reach")[0]["names"] is False
        site.shop.down()
    assert f"{name}: no seed answers at its new address" in site.shop.run("doctor").stdout.decode()


def test_one_stopped_seed_does_not_hide_the_others_behind_a_wrong_answer(site):
    right = [site.network.address(i) for i in SEEDS]
    site.resolve(zip(right, SEEDS))
    site.use_entries("seeds.test")
    site.start()
    wait_until(lambda: len(site.tunnels()) == 3)
    site.shop.down()
    assert site.servers[0].seed.ends() == 0
    site.resolve([(ROUTER, 0)])
    site.start()
    wait_until(lambda: site.tunnels() == set(right[1:]), 40)
    assert site.servers[1].seed.ends() == 0
    site.shop.process.wait_log("seed s0/2 does not relay to this peer")
    opened = site.shop.process.synced_log().count("seed s0/2 relays to")
    site.servers[1].start([SEED, "--log-dir", "logs", site.servers[1].name], "seed")
    wait_until(lambda: site.shop.process.synced_log().count("seed s0/2 relays to") > opened, 40)


def test_a_new_address_replaces_the_old_once_a_seed_authenticates_there(site):
    old, new = site.network.address(1), site.network.address(2)
    site.use_entries("host-0.test")
    site.resolve([(old, 0)])
    site.start()
    wait_until(lambda: site.proven("host-0.test") == [old])
    site.shop.down()
    site.resolve([(new, 0)])
    site.start()
    wait_until(lambda: site.proven("host-0.test") == [new])
    assert wait_until(site.tunnels) == {new}
    site.shop.down()
    site.resolve([(ROUTER, 0)])
    assert site.servers[2].seed.ends() == 0
    done = site.shop.run("doctor")
    assert f"{ROUTER}:5345: connection refused" in done.stdout.decode(), "the name's own address"
    assert f"{old}:5345" not in done.stdout.decode()


def test_a_tunnel_follows_a_moved_seed_while_the_old_one_runs(site):
    def leads_to_a_seed(address):
        site.resolve([(address, 0)])
        return site.shop.ask("--to", str(site.shop.port), "reach")[0]["names"]

    def stays(moves):
        holds(lambda: site.shop.process.synced_log().count("has moved") == moves, 0.5)
    old, new = site.network.address(1), site.network.address(2)
    site.shop.configure({"liveness.interval": "100ms"})
    site.use_entries("host-0.test")
    site.resolve([(old, 0)])
    site.start()
    wait_until(lambda: site.tunnels() == {old})
    assert not leads_to_a_seed(ROUTER)
    stays(moves=0)

    wait_until(lambda: leads_to_a_seed(new))
    wait_until(lambda: site.tunnels() == {old, new})
    wait_until(site.shop_answers)
    holds(lambda: "line ended" not in site.servers[1].seed.synced_log(), 0.5)
    assert site.shop.ask("--to", str(site.shop.port), "status")[0]["relay_lines"] == 1
    assert "does not relay" not in site.shop.process.synced_log()

    wait_until(lambda: leads_to_a_seed(old))
    stays(moves=1)  # answers that alternate must not cause endless dials


def test_a_refused_key_does_not_lead_back_to_the_former_address(site):
    """An excluded seed may still run there, and accept the old key."""
    old, new = site.network.address(1), site.servers[2]
    site.use_entries("host-0.test")
    site.resolve([(old, 0)])
    site.start()
    wait_until(lambda: site.proven("host-0.test") == [old])
    site.shop.down()
    assert new.seed.ends() == 0
    new.configure(new.key_file("other", new.run("--genkey").stdout.decode().strip()))
    new.start([SEED, "--log-dir", "logs", new.name], "seed")
    site.resolve([(site.network.address(2), 0)])
    wait_until(lambda: b"no key in common" in site.shop.run("doctor").stdout)
    assert site.shop.run("list").returncode != 0


def test_reach_tries_a_moved_name_before_it_calls_it_wrong(site):
    site.use_entries(site.network.address(0), "host-1.test")
    site.resolve([(site.network.address(1), 1)])
    site.start()
    wait_until(lambda: site.proven("host-1.test"))
    wait_until(site.shop_answers)
    site.resolve([(site.network.address(2), 1)])
    assert site.shop.ask("--to", str(site.shop.port), "reach")[0]["names"] is True


def test_a_host_returns_to_its_own_address_if_the_routes_source_fails(site):
    """The route to the second seed prefers a source address that leads nowhere."""
    def is_listed():
        return f"{site.network.address(SHOP)}:" in site.shop.run("list").stdout.decode()
    second = site.servers[1]
    site.resolve([])
    site.shop.configure({"store.use_relay": "auto"})
    site.use_entries(site.network.address(0), site.network.address(1))
    run([*site.network.prefix(SHOP), "ip", "-batch", "-"], "address add 10.78.0.1 dev wire\n"
        f"route add {site.network.address(1)} via {ROUTER} src 10.78.0.1")
    assert second.seed.ends() == 0
    site.start()
    wait_until(is_listed)
    site.shop.process.wait_log("s1 does not answer")
    second.start_seed()
    # The seed also recovers the entry from the first seed, so being listed proves nothing.
    wait_until(lambda: f"Register {site.network.address(SHOP)}:" in second.seed.synced_log(), 60)

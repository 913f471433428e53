"""Edges get their own keys from notices, and running machines change their roles."""

import contextlib
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from deploy_fleet import Outcome
from deploy_operator import signal_family
from edge_fleet import edge_address
from exclusion import ExclusionSite, assert_refusal
from net import wait_until
from noise import EdgeKey


def assert_roles(site, edges=(), full=()):
    """Asserts that these machines have the key for their role, under the newest network key."""
    network = site.first.key()
    assert network != site.first_key and len(network.split()) == 1
    assert [host.key() for host in edges] == [EdgeKey(network, host.name).line for host in edges]
    assert [host.key() for host in full] == [network] * len(full)


def wait_address(site, host, address):
    """Waits until the first machine lists that name once, as live, and with this address."""
    def listed():
        return [(row["address"], row.get("absent", False))
                for row in site.first.ask("members", "--all") if row["name"] == host.name]
    wait_until(lambda: listed() == [(address, False)])


def wait_promotion(site, host):
    """A new full member is relayed, and has a seed test its own address. On loopback, it stays
    relayed whatever the test finds."""
    wait_address(site, host, edge_address(host.name).removesuffix("1") + str(host.port))
    wait_until(lambda: f"{host.listen} incarnation 1," in site.first.seed.log_text())


@contextlib.contextmanager
def overtaken_conversion(site, shop):
    """Runs the block when only the server has its new key. Yields the future of `rekey`."""
    signal_family(shop.agent.pid, signal.SIGSTOP)
    with ThreadPoolExecutor() as pool:
        try:
            command = pool.submit(site.rekey, "--edge", "--machine", shop.name)
            wait_until(lambda: site.first.key() != site.first_key
                       and shop.status()["neighbors"] == 0)
            yield command
        finally:
            signal_family(shop.agent.pid, signal.SIGCONT)


def texts(host):
    return [row["data"] for row in host.ask("--to", str(host.port), "messages")]


def site_with_edges(net, *names):
    site = ExclusionSite(net, "alpha", start=False)
    for name in names:
        site.add(name, edge=True)
    site.boot()
    return site


@pytest.mark.sanitize
def test_a_machine_becomes_an_edge_and_a_full_member_without_a_restart(net):
    site = ExclusionSite(net, "alpha", "shop", "till", peer__tags="role=shop")
    alpha, shop, till = site.hosts
    for host, *words in (shop, "send", "hi"), (shop, "put", "bun", 90), (till, "put", "tea", 250):
        assert host.peer(*words).returncode == 0
    wait_until(lambda: texts(alpha) and alpha.get("bun") and alpha.get("tea"))
    assert alpha.peer("to", "publishers", 0).stdout.split() == []

    done = site.rekey("--edge", "--tag", "role=shop", "--full", "till")
    done.expect("1 applied applied applied")
    assert "alpha stays a full member, because it runs a seed" in done.stderr
    assert "on shop have lately published messages and written values" in done.stderr
    assert "till" not in done.stderr
    assert_roles(site, [shop], [till])
    wait_address(site, shop, edge_address("shop"))
    assert shop.peer("put", "bun", "1").returncode == 1

    for done in site.machines(), site.rekey().expect("0 applied applied applied"):
        assert [row.get("edge") for row in done.rows] == [None, True, None]
    assert_roles(site, [shop], [till])

    site.rekey("--full", "shop").expect("0 applied applied applied")
    wait_promotion(site, shop)
    done = site.rekey("--edge", "--machine", "till").expect("0 applied applied applied")
    assert "on till have lately written values" in done.stderr
    assert_roles(site, [till], [shop])
    shop.put("cake", "400")
    wait_until(lambda: (alpha.get("cake"), till.get("cake")) == ("400", "400"))


@pytest.mark.slow
def test_a_conversion_leaves_out_what_it_would_cut_off(net):
    site = ExclusionSite(net, "alpha", "beta", "off", "shop", seeds=2)
    _, beta, off, shop = site.hosts
    for reason, *words in (("--edge needs --machine", "--edge"), ("need --edge", "--tag", "a=b"),
                           ("did you mean shop?", "--edge", "--machine", "Shop"),
                           ("no named machine", "--edge", "--tag", "a=b"),
                           ("no machine is named shpo", "--full", "shpo")):
        site.assert_refused(reason, "rekey", *words)
    assert_refusal(site.submit("", "--full", "shop"), "a signed draft takes no")
    site.power_off(off)

    with site.unchanged():
        done = site.rekey("--edge", "--machine", "beta", "--machine", "off").expect("1")
    assert "beta stays a full member, because it runs a seed" in done.stderr
    assert "off stays a full member, because it is absent" in done.stderr

    draft = site.draft("rekey", "--edge", "--machine", "off", "--machine", "shop", "--force")
    done = site.submit(site.sign(draft)).expect("1 applied applied absent applied")
    assert "off becomes an edge" in done.stderr and "lately" not in done.stderr
    assert site.draft("rekey", "--edge", "--machine", "off")
    off.boot()
    site.wait_applied()
    assert_roles(site, [off, shop], [beta])

    for name in "127.0.0.1", "bare":
        host = site.add(name)
        host.write("key", beta.key())
        host.up()
        wait_address(site, host, host.listen)
    with site.unchanged():
        done = site.rekey("--edge", "--machine", "127.0.0.1", "--machine", "bare").expect("1")
    assert "it is the host of a seed" in done.stderr and "it has no working agent" in done.stderr


@pytest.mark.slow
def test_a_conversion_leaves_no_copy_of_a_private_key_that_the_shop_wrote(net):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    shop.put("seedpeer.edge.shop.pin", "1234")
    shop.put("seedpeer.edge.till.pin", "secret")
    assert shop.peer("send", "arrived").returncode == 0
    wait_until(lambda: alpha.get("seedpeer.edge.till.pin") and texts(alpha))
    with site.unchanged():
        done = site.rekey("--edge", "--machine", "shop").expect("1")
    assert "shop stays a full member, because it has written private keys" in done.stderr

    assert alpha.peer("put", "seedpeer.edge.till.pin", "secret", "--confirm").returncode == 0
    site.rekey("--edge", "--machine", "shop").expect("0 applied applied")
    wait_until(lambda: not shop.ask("values", "seedpeer.edge.*.pin")[1:])
    assert shop.status()["unacknowledged"] == 0
    assert not list(shop.directory.rglob("values.dropped"))


@pytest.mark.slow
def test_a_conversion_waits_until_the_server_has_announced_the_last_messages(net):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    assert shop.peer("send", "arrived").returncode == 0
    wait_until(lambda: texts(alpha))
    with overtaken_conversion(site, shop) as command:
        alpha.process.send_signal(signal.SIGSTOP)
        try:
            signal_family(shop.agent.pid, signal.SIGCONT)
            wait_until(lambda: " queued " in (shop.get("seedpeer.deploy.machine.shop") or ""))
        finally:
            alpha.process.send_signal(signal.SIGCONT)
    command.result().expect("0 applied applied")


@pytest.mark.slow
def test_a_private_write_that_a_conversion_overtakes_is_reported_and_kept(net):
    site = ExclusionSite(net, "alpha", "shop")
    shop = site.hosts[1]
    with overtaken_conversion(site, shop) as command:
        shop.put("seedpeer.edge.till.pin", "secret")
    assert "shop keeps writes in values.dropped" in command.result().expect(
        "1 applied applied").stderr
    assert "secret" in next(shop.directory.rglob("values.dropped")).read_text()


@pytest.mark.slow
def test_a_message_that_a_conversion_overtakes_is_reported_and_kept(net):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    with overtaken_conversion(site, shop) as command:
        wait_until(lambda: shop.peer("send", "late", "--wait", "0.2")
                   and shop.status()["unacknowledged"] > 0)
    assert "shop has queued messages" in command.result().expect("1 applied applied").stderr
    assert_roles(site, [shop])

    site.rekey("--full", "shop").expect("0 applied applied")
    wait_until(lambda: "late" in texts(alpha))


@pytest.mark.slow
def test_an_edge_stays_one_when_it_is_excluded_or_was_never_online(net):
    site = site_with_edges(net, "lost", "shop")
    alpha, lost, shop = site.hosts
    site.power_off(shop)
    assert site.draft("rekey", "--edge", "--machine", "shop")
    shop.boot()
    site.wait_applied()
    box = site.add("box", edge=True)
    net.run("ssh-keygen", "-qted25519", "-N", "", "-C", "box", "-f", box.directory / "machine-key")
    old = lost.key()

    site.exclude("lost").expect("0 applied excluded applied")
    assert_roles(site, [shop])
    assert lost.key() == old
    lost.halt()

    done = site.rekey(*(f"--keep={host.name}={host.public_key()}" for host in (lost, box)))
    done.expect("1 applied absent absent applied")
    assert "box is kept as an edge" in done.stderr and "lost is kept as an edge" in done.stderr
    for host in lost, box:
        assert host.deploy("refresh", "--state", "agent").returncode == 0
    assert_roles(site, [shop, lost, box])


@pytest.mark.sanitize
def test_an_edge_obeys_a_full_member_but_commands_nobody_until_it_is_one(net):
    site = site_with_edges(net, "shop")
    alpha, shop = site.hosts
    alpha.wait_agent(shop)
    target, source = site.target("menu", stay_connected="yes"), site.source("tea")

    site.push(target, source, "--machine", "shop").expect("0 applied")
    assert (site.root / "menu").read_text() == "tea"
    done = site.run("echo $MACHINE", "--machine", "shop").expect("0 ok")
    assert done["shop"]["output"] == "shop\n"
    assert alpha.deploy("check", "--machine", "shop").returncode == 0

    signed = "--sign", site.key
    for words in (("status",), ("check",), ("machines",), ("run", "true", "--all", *signed),
                  ("push", target, source, *signed), ("rekey", "--since", "now", *signed)):
        done = Outcome(shop.deploy(*words)).expect("1")
        assert "this machine is an edge" in done.stderr and "such as alpha" in done.stderr, words

    site.rekey("--full", "shop").expect("0 applied applied")
    wait_promotion(site, shop)
    assert Outcome(shop.deploy("machines", "--json")).summary == "0 applied applied"

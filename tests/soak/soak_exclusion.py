"""Exclusions with a seed that moves, and with wrong clocks. Run by `scripts/soak.sh exclusion`."""

import signal

import pytest
from deploy_operator import signal_family
from exclusion import ExclusionSite
from net import ms

pytestmark = pytest.mark.slow


def test_a_machine_finds_the_notice_after_the_name_of_the_seed_has_moved(net, names):
    site = ExclusionSite(net, "alpha", "beta", "shop", start=False)
    alpha, beta, shop = site.hosts
    moved = site.work / "moved"
    net.config.write_text(net.config.read_text().replace(net.host, "moving.test"))
    for host in site.hosts:
        host.env = names | {"NAME_MOVED": str(moved)}
        host.prefix += [f"{name}={value}" for name, value in host.env.items()]
        host.set()
    site.boot()
    signal_family(shop.agent.pid, signal.SIGSTOP)
    try:
        assert site.rekey(wait=ms(100)).status == 1
        site.wait_applied(alpha, beta)
        alpha.halt()
        moved.touch()
        beta.seed_name = alpha.seed_name
        beta.start_seed()
    finally:
        signal_family(shop.agent.pid, signal.SIGCONT)
    site.wait_applied(beta, shop, on=beta)
    assert shop.key() == alpha.key() != site.first_key


def test_wrong_clocks_do_not_hold_up_a_notice(net, clock):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    clock(400 * 86400)
    site.rekey(env=clock.env).expect("0 applied applied")
    key = shop.key()
    clock(-400 * 86400)
    shop.stop_agent()
    shop.start_agent(env=clock.env)
    site.assert_refused("after --since", "rekey", env=clock.env)
    site.rekey().expect("0 applied applied")
    assert alpha.key() == shop.key() != key

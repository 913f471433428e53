"""`join` and `refresh` with a key that the seeds no longer accept."""

import contextlib
import socket
import threading
import time

import pytest
from exclusion import ExclusionSite, new_network_key
from net import PEER, free_port, wait_until, within
from new_machine import NewMachine, address, version_1


def join_file(key, *seeds):
    return version_1(*(f"seed {seed}" for seed in seeds), f"key {key}")


def update(host, text):
    return host.net.run(*host.prefix, PEER, "-c", "config.ini", "join", "-", "--update", input=text)


def assert_update_refused(host, text, cause):
    before = host.key(), host.file("config.ini")
    done = update(host, text)
    assert done.returncode == 78 and cause in done.stderr.decode(), done.stderr
    assert (host.key(), host.file("config.ini")) == before


def lone_seed(net):
    """Returns a machine whose seed runs, and one that has the same key and runs nothing."""
    site = ExclusionSite(net, "alpha", "shop", start=False)
    site.first.start_seed()
    return site.hosts


def test_join_fails_if_the_seeds_that_answer_refuse_the_key(net):
    _, shop = lone_seed(net)
    assert_update_refused(shop, join_file(new_network_key(), *net.seeds, address()), "is outdated")
    shop.write("key", new_network_key())
    assert_update_refused(shop, join_file(shop.key(), *net.seeds), "is outdated")


def test_a_proxy_that_closes_before_the_greeting_refuses_no_key(net):
    def close_all():
        with contextlib.suppress(OSError):
            while True:
                listener.accept()[0].close()
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", free_port("127.0.0.1"))))
        seed, thread = "%s:%d" % listener.getsockname(), threading.Thread(target=close_all)
        thread.start()
        stack.callback(thread.join)
        stack.callback(listener.shutdown, socket.SHUT_RDWR)
        newcomer(net, [seed]).set_up("join", "-", input=join_file(new_network_key(), seed))


def dropping_seed(stack):
    """Returns a listener whose full backlog drops further connections."""
    listener = stack.enter_context(
        socket.create_server(("127.0.0.1", free_port("127.0.0.1")), backlog=0))
    stack.enter_context(socket.create_connection(listener.getsockname()))
    return listener


def newcomer(net, seeds):
    machine = NewMachine(net, "m")
    machine.home.mkdir()
    machine.config.write_text(
        "[seeds]\n" + "".join(f"node{i} = {seed}\n" for i, seed in enumerate(seeds, 1)) +
        f"[security]\nkey_file = {machine.key}\n")
    return machine


@pytest.mark.slow
def test_seeds_that_drop_packets_hardly_delay_join_if_one_answers(net):
    _, shop = lone_seed(net)
    with contextlib.ExitStack() as stack:
        seeds = net.seeds + ["%s:%d" % dropping_seed(stack).getsockname() for _ in range(12)]
        machine, text = newcomer(net, seeds), join_file(shop.key(), *seeds)
        with within(4.5):  # it would wait 5 s for them, or 6 s for one after the other
            machine.set_up("join", "-", input=text)


@pytest.mark.slow
def test_join_awaits_the_refusal_of_a_seed_that_is_slow_to_connect(net):
    def refuse_late():
        time.sleep(1.2)
        listener.accept()[0].close()  # it filled the backlog
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as connection:
                    connection.recv(4096)
    with contextlib.ExitStack() as stack:
        listener = dropping_seed(stack)
        seed, thread = "%s:%d" % listener.getsockname(), threading.Thread(target=refuse_late)
        thread.start()
        stack.callback(thread.join)
        stack.callback(listener.shutdown, socket.SHUT_RDWR)
        newcomer(net, [seed]).refuses("is outdated", "join", "-",
                                      input=join_file(new_network_key(), seed))


@pytest.mark.slow
@pytest.mark.sanitize
def test_update_repairs_a_running_machine_with_an_old_key_seed_and_notice(net):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    site.rekey().expect("0 applied applied")
    shop.halt()
    site.rekey().expect("1 applied absent")
    retired = net.seeds[0].replace("127.0.0.1", "127.0.0.2")
    shop.write("config.ini", shop.file("config.ini").replace(net.seeds[0], retired), 0o644)
    shop.boot()
    rights = shop.key_path().stat().st_mode

    done = update(shop, alpha.join_file().encode())
    assert done.returncode == 0 and b"Reloaded the peer" in done.stdout, done.stderr
    site.wait_applied().expect("0 applied applied")
    site.assert_circle([alpha, shop])
    wait_until(lambda: shop.file("notice") == alpha.file("notice"), 30)
    assert (shop.key(), shop.key_path().stat().st_mode) == (alpha.key(), rights)


@pytest.mark.slow
def test_a_seed_that_keeps_the_old_key_does_not_win_a_machine_back(net):
    site = ExclusionSite(net, "alpha", "lost", "shop", seeds=2)
    _, _, shop = site.hosts
    site.exclude("lost").expect("0 applied excluded applied")
    old = join_file(site.first_key, *net.seeds)
    assert_update_refused(shop, old, "is outdated")
    shop.halt()
    (shop.directory / "notice").unlink()
    assert_update_refused(shop, old, "different key")


@pytest.mark.slow
@pytest.mark.parametrize("with_notice", [False, True])
def test_refresh_fails_while_the_seeds_refuse_the_key(net, with_notice):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    if with_notice:
        site.rekey().expect("0 applied applied")
    assert shop.deploy("refresh").returncode == 0
    for host in shop, alpha:
        host.halt()
    alpha.write("key", new_network_key())
    assert shop.deploy("refresh").returncode == 69
    alpha.start_seed()
    done = shop.deploy("refresh")
    assert done.returncode == 1 and b"the seeds refuse the key" in done.stderr, done.stderr
    assert b"or the seed is out of threads or descriptors" in done.stderr

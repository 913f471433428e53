"""A name's posts go only to its holder, and come only from it."""

from holders import (holders, reboot, refusal, reinstall, replace, start_listed, start_seeds,
                     wait_heard)
from machine_helpers import gather, machine, switch_off
from net import wait_until
from post_batches import collected
from reserved import CONFIRM, HANDLERS, line_of, new_office, post, reserve, wait_trouble

# A daemon with too few neighbors would otherwise keep asking the seeds, and so hear the holders.
NO_RETRIES = {f"overlay__{key}": "1h" for key in ("repair_first", "repair", "repair_max")}


def faults(host):
    return " ".join(str(finding) for finding in host.diagnosis("names")
                    if "wrong" in finding.values())


def open_pair(net, **seeds):
    """Both machines hold their names."""
    start_seeds(net, **seeds)
    shop, office = gather(net, machine(net, "shop"), new_office(net))
    reboot(shop)
    wait_until(lambda: set(holders(net)) == {"shop", "office"})
    return shop, office


def test_a_kept_connection_ends_when_the_name_is_given_away(net):
    """A new collector also gets the posts that the shop has kept."""
    shop, office = open_pair(net)
    post(shop, "a", *CONFIRM)
    twin = start_listed(net, new_office(net, "twin"))
    replace(net, "office", twin.ask("to", "identity")[0]["key"])
    wait_heard(shop, "office", twin)
    post(shop, "b", *CONFIRM)
    assert (collected(office), collected(twin)) == (["a"], ["a", "b"])
    assert refusal("office") in faults(shop)
    switch_off(net, twin)
    post(shop, "c")
    wait_trouble(shop, refusal("office"))
    assert collected(office) == ["a"]


def test_the_replacement_of_a_sender_counts_before_the_collector_renews(net):
    shop, office = open_pair(net, period="1h")
    office.restart()
    wait_heard(office, "shop", shop)
    reinstall(net, shop)
    post(shop, "a")
    wait_trouble(shop, "on the collector, " + refusal("shop"))
    assert not collected(office)
    assert shop.run("to", "check-names").returncode == 1
    replace(net, "shop")
    post(shop, "b", *CONFIRM)
    assert collected(office) == ["a", "b"] and not faults(shop)


def test_a_replaced_machine_finds_no_fault_before_it_renews(net):
    start_seeds(net, period="1h")
    shop = start_listed(net, machine(net, "shop", **NO_RETRIES))
    replace(net, "shop")
    reinstall(net, shop)
    wait_until(lambda: shop.run("to", "check-names").returncode == 1)
    replace(net, "shop")
    wait_until(lambda: shop.run("to", "check-names").returncode == 0, 15)


def test_a_collector_without_holders_asks_for_them_also_after_doctor(net):
    seed, = start_seeds(net, period="1h")
    shop, office = gather(net, machine(net, "shop", **NO_RETRIES),
                          machine(net, "office", **HANDLERS, **NO_RETRIES))
    replace(net, "shop")
    reinstall(net, shop).wait_status(machines=2)
    office.down()
    (office.directory / "state/names").unlink()
    seed.kill()
    assert office.up().run("to", "check-names").returncode == 0
    net.seed(0)
    post(shop, "a")
    wait_until(lambda: collected(office) or refusal("shop") in str(shop.ask("to", "posts")), 60)
    assert not collected(office)


def set_aside(office, sender, data):
    office.reload(hooks__post_retry_for="1s", **{"queries__post/readings": "sh -c 'exit 65'"})
    post(sender, data, *CONFIRM)
    office.reload(**HANDLERS)


def move(host, words):
    return host.run("to", "posts", "move", *words.split())


def test_a_rejected_post_that_is_tried_again_keeps_its_sender(net):
    shop, office = open_pair(net)
    wait_heard(office, "shop", shop)
    set_aside(office, shop, "a")
    assert move(office, "readings @rejected readings office").returncode == 0
    post(office, "b", *CONFIRM)
    assert collected(office, "machine") == ["shop", "office"]


def test_only_the_own_rejected_posts_move_to_another_collector(net):
    """Also if they have waited in an ordinary queue meanwhile."""
    shop, office = open_pair(net)
    archive = start_listed(net, machine(net, "archive", **HANDLERS))
    wait_heard(office, "shop", shop)
    set_aside(office, office, "own")
    assert move(office, "readings @rejected readings archive").returncode == 0
    wait_until(lambda: collected(archive) == ["own"])
    set_aside(office, office, "first")
    set_aside(office, shop, "second")
    refusals = [move(office, "readings @rejected readings archive")]
    assert move(office, "readings @rejected parked office").returncode == 0
    refusals.append(move(office, "parked office readings archive"))
    for done in refusals:
        assert done.returncode == 1 and b"rejected posts of other machines" in done.stdout
    assert move(office, "parked office readings office").returncode == 0
    post(office, "last", *CONFIRM)
    assert collected(office) == ["first", "second", "last"]
    assert collected(office, "machine") == ["office", "shop", "office"]
    assert collected(archive) == ["own"]


def test_a_large_rejected_post_at_the_front_prevents_the_move(net):
    shop, office = open_pair(net)
    start_listed(net, machine(net, "archive", **HANDLERS))
    wait_heard(office, "shop", shop)
    set_aside(office, shop, "x" * 50000)
    set_aside(office, office, "own")
    office.restart()
    assert move(office, "readings @rejected readings archive").returncode == 1
    assert move(office, "readings @rejected readings office").returncode == 0
    post(office, "last", *CONFIRM)
    assert collected(office) == ["x" * 50000, "own", "last"]
    assert collected(office, "machine") == ["shop", "office", "office"]


def test_a_rejected_post_that_has_been_handled_prevents_no_move(net):
    shop, office = open_pair(net)
    archive = start_listed(net, machine(net, "archive", **HANDLERS))
    wait_heard(office, "shop", shop)
    set_aside(office, shop, "a")
    assert move(office, "readings @rejected readings office").returncode == 0
    post(office, "b", *CONFIRM)
    office.reload(hooks__post_retry_for="1h", **{"queries__post/readings": "false"})
    post(office, "stuck")
    assert move(office, "readings office readings archive").returncode == 0
    wait_until(lambda: collected(archive) == ["stuck"])


def test_the_own_posts_under_the_name_of_another_move_to_another_collector(net):
    shop, office = open_pair(net)
    archive = start_listed(net, machine(net, "archive", **HANDLERS))
    switch_off(net, office)
    till = start_listed(net, machine(net, "till", peer__name="shop"))
    post(till, "misnamed")
    till.restart(peer__name="till")
    wait_heard(till, "shop", shop)
    assert move(till, "readings office readings archive").returncode == 0
    wait_until(lambda: collected(archive, "machine") == ["till"])


def test_a_rejected_post_under_a_reserved_name_stays_on_its_collector(net):
    start_seeds(net)
    shop, office, _ = gather(net, machine(net, "shop"), new_office(net),
                             machine(net, "archive", **HANDLERS))
    reserve(office, line_of(shop))
    set_aside(office, shop, "a")
    done = move(office, "readings @rejected readings archive")
    assert done.returncode == 1 and b"rejected posts of other machines" in done.stdout


def test_a_replaced_collector_moves_no_rejected_post_to_its_successor(net):
    shop, office = open_pair(net)
    wait_heard(office, "shop", shop)
    set_aside(office, shop, "a")
    twin = start_listed(net, new_office(net, "twin"))
    replace(net, "office", twin.ask("to", "identity")[0]["key"])
    wait_heard(office, "office", twin)
    done = move(office, "readings @rejected readings office")
    assert done.returncode == 1 and b"rename it" in done.stdout
    office.restart(peer__name="old")
    wait_until(lambda: move(office, "readings @rejected readings old").returncode == 0)
    wait_until(lambda: collected(office, "machine") == ["shop"])


def test_a_rejected_post_keeps_a_name_that_is_given_away_after_its_move(net):
    """The archive gets its handler only once both ends know the holder."""
    start_seeds(net)
    shop, office, archive = gather(net, machine(net, "shop"), new_office(net),
                                   machine(net, "archive"))
    set_aside(office, shop, "a")
    assert move(office, "readings @rejected readings archive").returncode == 0
    replace(net, "shop")
    for host in office, archive:
        wait_heard(host, "shop", shop)
    archive.restart(**HANDLERS)
    wait_trouble(office, refusal("shop"))
    assert not collected(archive)
    assert move(office, "readings archive readings office").returncode == 0
    post(office, "b", *CONFIRM)
    assert collected(office, "machine") == ["shop", "office"]


def test_only_posts_under_the_name_of_another_take_the_new_name(net):
    shop, office = open_pair(net)
    wait_heard(office, "shop", shop)
    till = start_listed(net, machine(net, "till", peer__name="shop"))
    post(till, "misnamed")
    wait_trouble(till, refusal("shop"))
    switch_off(net, office)
    post(shop, "own")
    till.restart(peer__name="till")
    shop.restart(peer__name="branch")
    office.up()
    for host in till, shop:
        post(host, "later", *CONFIRM)
    assert sorted(zip(collected(office, "machine"), collected(office))) == [
        ("branch", "later"), ("shop", "own"), ("till", "later"), ("till", "misnamed")]

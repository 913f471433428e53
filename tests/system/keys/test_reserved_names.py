"""A reserved name's posts and queries go only to its identity, and its posts come only from it."""

import os
import shutil
import signal
import sys

import pytest
from api_host import ApiHost
from exclusion import ExclusionSite, next_second
from machine_helpers import claims_unique, gather, is_listed, machine, ping, switch_off
from net import BIN, SLOW, freeze, wait_until
from post_batches import collected
from reserved import (CONFIRM, HANDLERS, STRANGER, ask_price, line_of, new_office, post, reserve,
                      start_keyed_seed, wait_trouble)

OK, REFUSED = (0, ["office ok"]), (1, ["office refused"])
PROGRAM = """import seedpeer
with seedpeer.Peer({"receive": False}) as peer:
    print(*(m.result for m in peer.query("price", "tea", machine="office", timeout=60).members))
"""


@pytest.fixture
def pair(net):
    start_keyed_seed(net)
    return gather(net, machine(net, "shop", ApiHost, http__queries="yes"), new_office(net))


def start_listed(net, host):
    host.up()
    wait_until(lambda: is_listed(net, host.listen))
    return host


def call(shop):
    _, answer = shop.call("POST", "/v1/queries?name=price&machine=office&wait=25", b"tea")
    return [member["result"] for member in answer["members"]]


def got_nothing(host):
    return not any((host.directory / name).exists() for name in ("readings", "asked"))


@pytest.mark.sanitize
def test_a_namesake_gets_nothing_while_the_machine_is_up_frozen_or_off(net, pair):
    shop, office = pair
    reserve(shop, line_of(office))
    twin = start_listed(net, new_office(net, "twin"))
    post(shop, "a", *CONFIRM)
    assert ask_price(shop) == OK and call(shop) == call(shop) == ["ok"]

    freeze(office.process.pid)
    post(shop, "b")
    shop.call("POST", "/v1/queries?name=price&machine=office&wait=1", b"tea")
    office.process.send_signal(signal.SIGCONT)

    switch_off(net, office)
    post(shop, "c")
    wait_trouble(shop, "this office has another identity")
    assert line_of(twin).split()[1] not in shop.ask("to", "posts")[0]["trouble"]
    assert ask_price(shop) == REFUSED and call(shop) == ["refused"]
    if SLOW == 1:  # Python cannot load a library with a sanitizer
        assert net.run(*shop.prefix, sys.executable, "-Bc", PROGRAM,
                       env={"PYTHONPATH": str(BIN / "lib")}).stdout == b"refused\n"
    office.up()
    post(shop, "d", *CONFIRM)
    assert collected(office) == list("abcd") and got_nothing(twin)


def test_the_winner_is_dialed_without_the_seeds_until_it_loses_its_line(net, pair):
    shop, office = pair
    seed = net.processes[0]
    reserve(shop, line_of(office))
    twin = start_listed(net, new_office(net, "twin"))
    wait_until(lambda: not claims_unique(office.listen))  # until then, no call needs a winner
    assert call(shop) == call(shop) == ["ok"]
    freeze(seed.pid)
    answers = call(shop)
    seed.send_signal(signal.SIGCONT)
    assert answers == ["ok"] and got_nothing(twin)
    (office.directory / "asked").unlink()
    reserve(shop, line_of(twin))
    assert call(shop) == ["ok"] and got_nothing(office)


def test_two_proven_daemons_leave_no_winner_and_get_no_posts(net, pair):
    shop, office = pair
    second, twin = (start_listed(net, new_office(net, folder)) for folder in ("second", "twin"))
    reserve(shop, line_of(office) + line_of(second))
    wait_until(lambda: call(shop) == ["ok", "ok"])
    assert call(shop) == ["ok", "ok"]
    post(shop, "a")
    wait_trouble(shop, "2 members have that name")
    assert got_nothing(twin)


def test_a_proof_counts_only_for_its_own_name(pair):
    shop, office = pair
    reserve(shop, f"{line_of(shop)}office {STRANGER}")
    freeze(office.process.pid)  # so that the shop's proof comes first
    answers = ping(shop, "--wait=2")
    office.process.send_signal(signal.SIGCONT)
    assert answers[0] == 1 and answers[1][0] == "office unreachable"


def test_a_pipeline_may_share_a_reserved_name(net, pair):
    shop, office = pair
    reserve(shop, line_of(office))
    pipeline = net.peer("--receive", settings={"peer.name": "office"}, wait=True)
    wait_until(lambda: pipeline.address in net.known())
    post(shop, "a", *CONFIRM)
    assert ask_price(shop) == (0, ["office ok", "office skipped"])


@pytest.mark.parametrize("end", [0, 1], ids=["sender", "collector"])
def test_a_changed_list_applies_to_the_next_batch_of_a_kept_connection(pair, end):
    shop, office = pair
    right = line_of(pair[1 - end])
    reserve(pair[end], right)
    post(shop, "a", *CONFIRM)
    reserve(pair[end], f"{right.split()[0]} {STRANGER}\n")
    sender = shop.pipeline("post", "readings", "b", "--machine=office", *CONFIRM)
    wait_trouble(shop, "another identity")
    assert collected(office) == ["a"]
    reserve(pair[end], right)
    assert sender.wait(60) == 0 and collected(office) == ["a", "b"]


def test_a_changed_list_ends_a_backlog_in_flight(pair):
    shop, office = pair
    gate, runs = office.directory / "gate", office.directory / "runs"
    gate.touch()
    (office.directory / "handler").write_text(
        "wc -l >>runs; while [ -e gate ] && [ $(wc -l <runs) = 9 ]; do sleep .1; done")
    office.reload(**{"queries__post/readings": "sh handler"})
    post(shop, input=(b"x" * 30000 + b"\n") * 300)
    wait_until(lambda: runs.exists() and len(runs.read_text().split()) == 9, 60)
    reserve(shop, f"office {STRANGER}")
    gate.unlink()
    wait_trouble(shop, "another identity")
    assert sum(map(int, runs.read_text().split())) < 150


def test_a_collector_tries_the_rejected_posts_of_a_listed_sender_again(pair):
    shop, office = pair
    for host in pair:
        reserve(host, line_of(shop) + line_of(office))
    office.reload(hooks__post_retry_for="1s", **{"queries__post/readings": "sh -c 'exit 65'"})
    post(shop, "a", *CONFIRM)
    office.reload(**HANDLERS)
    assert office.run(*"to posts move readings @rejected readings office".split()).returncode == 0
    post(office, "b", *CONFIRM)
    assert collected(office, "machine") == ["shop", "office"]


def test_each_query_sees_the_file_as_it_is_now(pair):
    shop, office = pair
    right, path = line_of(office), shop.directory / "reserved-names"
    assert call(shop) == ["ok"]  # its kept connection has no proof
    for change, result in [
        (lambda: path.write_text(right), "ok"),
        (lambda: path.write_text(f"office {STRANGER}\n"), "refused"),
        (lambda: path.write_text(""), "refused"),
        (lambda: path.write_text("#" * (1 << 20) + "\n" + right), "refused"),
        (lambda: path.write_text(right), "ok"),
        (lambda: path.chmod(0), "refused"),
        (path.unlink, "ok"),
        (lambda: path.symlink_to("elsewhere"), "refused"),
        (lambda: path.write_text(right), "ok"),
        (lambda: path.write_text(f"office {STRANGER}\n"), "refused"),
        (path.unlink, "ok"),
        (lambda: os.mkfifo(path), "refused"),
    ]:
        change()
        assert call(shop) == [result]
        assert office.ask("query", "ping", "--machine=shop")
        assert call(shop) == [result]
    assert shop.run("put", "a", "b", *CONFIRM).returncode == 0


def test_the_list_may_be_beside_the_key(net, pair):
    shop, office = pair
    (net.directory / "reserved-names").write_text(f"office {STRANGER}")
    assert ask_price(shop) == REFUSED
    path = reserve(shop, line_of(office))
    assert ask_price(shop) == OK
    path.unlink()

    secrets = net.directory / "secrets"
    secrets.mkdir()
    (secrets / "reserved-names").write_text("# none")
    shop.reload(security__key_file=shutil.copy(net.directory / "key", secrets))
    wait_until(lambda: shop.ask("to", "reserved") == [{"path": f"{secrets}/reserved-names",
                                                       "entries": 0}])
    secrets.chmod(0)
    answers = call(shop)
    secrets.chmod(0o700)
    assert answers == ["refused"] and call(shop) == ["ok"]

    (secrets / "reserved-names").unlink()
    assert call(shop) == ["ok"]
    secrets.chmod(0)
    answers = call(shop)
    secrets.chmod(0o700)
    assert answers == ["ok"]


@pytest.mark.parametrize("has_list", [False, True])
def test_a_failing_folder_stops_queries_only_if_it_had_a_list(net, has_list):
    start_keyed_seed(net)
    vault = net.directory / "vault"
    vault.mkdir()
    if has_list:
        (vault / "reserved-names").write_text("# none")
    office, = gather(net, machine(net, "office", ApiHost, http__queries="yes", **HANDLERS,
                                  security__key_file=shutil.copy(net.directory / "key", vault)))
    shutil.rmtree(vault)
    vault.symlink_to("vault")
    assert call(office) == ["refused" if has_list else "ok"]


@pytest.mark.root
def test_a_list_of_another_user_counts_unless_all_may_write_to_its_folder(net):
    start_keyed_seed(net)
    office, = gather(net, new_office(net))
    os.chown(reserve(office, ""), 4321, 4321)
    assert ask_price(office) == REFUSED
    office.directory.chmod(0o1777)
    assert ask_price(office) == OK
    reserve(office, "")
    assert ask_price(office) == REFUSED


def test_doctor_checks_the_own_line_and_the_command_only_the_file(net):
    start_keyed_seed(net)
    office, = gather(net, new_office(net))
    key = office.ask("to", "identity")[0]["key"]
    assert office.run("to", "reserved").returncode == 1 and not office.diagnosis("names")
    for text, status, finding, words in [
        (f"office {key}\nformer {key}", 0, "ok", "2 entries, including office"),
        (f"shop {STRANGER}", 0, "ok", "none for office"),
        (f"office {STRANGER}", 0, "wrong", "another identity"),
        (f"ofice {key}", 0, "wrong", "another name"),
        ("\noffice", 1, "wrong", "reserved-names:2: expected NAME KEY"),
    ]:
        reserve(office, text)
        found, = office.diagnosis("names")
        assert found["finding"] == finding and words in found["text"]
        assert office.run("to", "reserved").returncode == status
        assert line_of(office) == f"office {key}\n"


@pytest.mark.parametrize("name", ["identity", "reserved", "check-names"])
def test_a_daemon_may_have_the_name_of_a_command(net, name):
    net.start_seeds(1)
    host = machine(net, name).up()
    assert host.ask("to", name, "self")[0]["name"] == name
    done = host.run("to", "identity")
    assert done.returncode == 1 and b"a network key" in done.stdout


@pytest.mark.parametrize("count", [3, 90])
def test_both_ends_log_what_a_replaced_collector_lacks(net, count):
    net.start_seeds(1)
    shop, office = gather(net, machine(net, "shop", gossip__store_bytes=4 << 20), new_office(net))
    post(shop, *CONFIRM, input=(b"x" * 30000 + b"\n") * count)
    post(shop, "last", *CONFIRM)
    assert "lacks" not in shop.process.synced_log()
    switch_off(net, office)
    office = new_office(net, "new").up()
    post(shop, "new", *CONFIRM)
    switch_off(net, shop, office)
    again = len(collected(office)) - 1
    assert f"sending {again} again" in shop.process.log_text()
    assert (f"up to {count + 1 - again} cannot" in shop.process.log_text()) == (count > 3)
    assert ("readings from shop: there is a gap" in office.process.log_text()) == (count > 3)


@pytest.mark.slow
def test_exclude_and_rekey_warn_of_a_taken_name_and_need_no_usable_list(net):
    site = ExclusionSite(net, "alpha", "beta", "lost")
    alpha, beta, lost = site.hosts
    reserve(alpha, "")
    stolen, since = lost.public_key(), next_second()
    assert b"warning" not in alpha.deploy("rekey", "--since=now", "--draft").stderr
    beta.halt()
    lost.halt()
    lost.set(peer__name="beta")
    lost.boot()
    wait_until(lambda: lost.public_key() not in (stolen, "-")
               and lost.public_key() in alpha.file("known-machines"), 30)
    for order in (["exclude", "lost"], ["rekey"]):
        site.assert_refused("beta already has another key", *order, since=since)
        late = alpha.deploy(*order, "--since=now", "--draft", "--force")
        assert f"repeat this with --keep beta={beta.public_key()}" in late.stderr.decode()
    site.exclude("lost", "--force", since=since, wait=1)
    site.wait_key(alpha)

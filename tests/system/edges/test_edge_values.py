"""Values on edges: refused writes, private keys, newer values, lost tables, changes of role."""

import json
import shutil

import client
import pytest
from edge_fleet import EdgeFleet
from net import wait_until
from value_host import WITH_HOOK, as_import, base64_of, record

OWN, OTHER = "seedpeer.edge.shop1.", "seedpeer.edge.shop2."


def upload(host, name, content, *options):
    return host.succeeds("upload", "-", name, *options, input=content)


def files_with(host, *secrets):
    """The files under the machine's state_dir that contain one of the secrets."""
    found = []
    for path in host.journal.parent.rglob("*"):
        try:
            found += [path.name for secret in secrets if secret in path.read_bytes()]
        except OSError:
            continue
    return found


def stopped_state(host):
    """Stops the daemon, and returns the completeness that values.db records."""
    host.down()
    return host.query("SELECT complete FROM state")


def write_key(host, line):
    (host.directory / "key").write_text(line + "\n")


def full_shop(fleet):
    """Returns a server, and shop1 as a full member that knows it."""
    alpha, shop = fleet.server(), fleet.server("shop1", **WITH_HOOK)
    fleet.settle()
    return alpha, shop


def test_an_edges_daemon_writes_only_its_agents_keys_within_their_limit(net):
    fleet = EdgeFleet(net)
    alpha, shop = fleet.server(), fleet.edge()
    fleet.settle()
    for key in "tea", OWN + "pin", "seedpeer.deploy.agent.alpha":
        shop.fails(1, "post", "put", key, "1")
    assert shop.call("PUT", "/v1/values/tea", b"1")[0] == 403
    shop.fails(1, "post", "put", "--json",
               input=as_import({"seedpeer.deploy.agent.shop1": "1", "tea": "1"}))
    assert shop.status()["rejected"]["read_only"] == 5
    assert shop.rows(">") == []

    reports = [(f"seedpeer.deploy.result.app{i}.shop1", "x" * 60000) for i in range(18)]
    shop.put(dict(reports[:16]))  # the server may need more than the second that this waits
    wait_until(lambda: len(alpha.rows("seedpeer.deploy.result.>")) == 16)
    assert shop.put(dict(reports[16:17])) == ""
    shop.fails(1, "1 MiB", "put", *reports[17])
    assert len(alpha.rows("seedpeer.deploy.result.>")) == 17
    assert alpha.status()["rejected"]["edge"] == 0


def test_a_server_logs_the_edge_whose_records_it_refuses(net):
    fleet = EdgeFleet(net)
    alpha, _ = fleet.server(), fleet.edge("shop2")
    fleet.settle()
    link = fleet.link_as("shop1", alpha)
    records = record(b"tea", b"1") + record(b"seedpeer.deploy.agent.shop1", b"1")
    link.send_bytes(client.frame({"type": "Values", "number": 1, "records": base64_of(records)}))
    wait_until(lambda: alpha.status()["rejected"]["edge"] == 1)
    assert [row["key"] for row in alpha.rows(">")] == ["seedpeer.deploy.agent.shop1"]
    alpha.process.wait_log("not its own")


@pytest.mark.sanitize
def test_a_private_value_file_or_folder_reaches_only_its_edge(net):
    fleet = EdgeFleet(net)
    alpha = fleet.server()
    shop1, shop2 = (fleet.edge(name, **WITH_HOOK) for name in ("shop1", "shop2"))
    fleet.settle()
    menu = alpha.directory / "menu"
    menu.mkdir()
    (menu / "today").write_text("secret soup")

    assert b"2 of 2" in alpha.succeeds("put", OTHER + "pin", "secret pin", "--confirm",
                                       "--all").stderr
    assert b"2 of 2" in upload(alpha, OTHER + "cert", b"secret cert", "--confirm", "--all").stderr
    assert b"2 of 2" in alpha.succeeds("upload", "--mirror", "menu", OTHER + "menu", "--confirm",
                                       "--all").stderr
    assert b"shop1" not in alpha.succeeds("put", OTHER + "pin", "secret", "--applied").stdout
    mixed = {OTHER + "a": "1", OWN + "a": "2", OTHER + "b": "3", "tea": "4", OTHER + "c": "5"}
    for how in "--applied", "--confirm":
        done = alpha.succeeds("put", "--json", how, "--all", input=as_import(mixed))
        assert b"shop1" in done.stdout and b"shop2" in done.stdout
    alpha.succeeds("applied", "--all")
    # The last of these keys is hidden from shop1.
    assert b"2 of 2" in alpha.succeeds("applied", OWN + "a", OTHER + "c", "--all").stderr

    assert sorted(shop1.runs()) == [OWN + "a 2", "tea 4"]
    assert shop1.values() == {OWN + "a": "2", "tea": "4"}
    assert shop1.rows(OTHER + ">", "file~>") == [] and files_with(shop1, b"secret") == []
    (shop1.directory / "m").mkdir()
    for task in (("get", OTHER + "pin", "--default", "0"), ("values", "tea", OTHER + "pin"),
                 ("download", OTHER + "cert", "-"), ("download", "--mirror", OTHER + "menu", "m")):
        shop1.fails(69, "private to another machine", *task)
    assert shop1.call("GET", f"/v1/values/{OTHER}pin")[0] == 403
    shop1.fails(1, "", "get", OWN + "pin")
    assert shop2.succeeds("download", OTHER + "cert", "-").stdout == b"secret cert"
    (shop2.directory / "menu").mkdir()
    shop2.succeeds("download", "--mirror", OTHER + "menu", "menu")
    assert (shop2.directory / "menu/current/today").read_text() == "secret soup"

    assert "not known" in alpha.put({"seedpeer.edge.shop3.pin": "1"})
    assert "not known" not in alpha.put({OWN + "pin": "1"})
    assert b"not known" not in alpha.succeeds("delete", "seedpeer.edge.shop3.pin").stderr


@pytest.mark.slow
def test_a_restored_server_takes_the_newer_values_of_an_edge(net):
    fleet = EdgeFleet(net)
    alpha, shop = fleet.server(), fleet.edge()
    fleet.settle()
    alpha.put({"tea": "250", "old": "1"})
    alpha.down()
    backup = shutil.copy(alpha.journal, net.directory / "backup")
    alpha.up().put({"tea": "260", OWN + "pin": "1"})
    alpha.succeeds("delete", "old")
    upload(alpha, "menu", b"soup", "--confirm", "--all")
    alpha.fails(69, "only on an edge", "values", "--newer")
    alpha.down()
    wait_until(lambda: shop.status()["value_links"] == 0)
    shop.gives_up("no link to a full member", "values", "--newer")
    shutil.copy(backup, alpha.journal)
    alpha.up()

    listing = shop.succeeds("values", "--newer")
    assert listing.stdout.decode() == f"old deleted\n{OWN}pin = 1\ntea = 260\n"
    assert b"files are newer too" in listing.stderr
    assert shop.succeeds("to", "newer-values").stdout.startswith(b"4, the last of them file~menu ")
    alpha.succeeds("put", "--json", input=shop.succeeds("values", "--newer", "--json").stdout)
    alpha.succeeds("delete", "file~menu")
    shop.wait_status(values_newer=0)
    assert alpha.values() == {"tea": "260", OWN + "pin": "1"}
    assert shop.succeeds("values", "--newer").stderr == b""


@pytest.mark.slow
def test_a_lost_table_is_complete_only_when_the_operator_says_so(net):
    fleet = EdgeFleet(net)
    alpha, shop = fleet.server(), fleet.edge()
    fleet.settle()
    alpha.succeeds("put", "tea", "250", "--confirm", "--all")
    shop.restart()  # Its registration now says that its table is complete.
    alpha.succeeds("put", "tea", "260", "--confirm", "--all")
    alpha.down()
    alpha.journal.unlink()
    alpha.up()
    new = fleet.edge("shop2")

    alpha.succeeds("put", "--json", input=shop.succeeds("values", "--newer", "--json").stdout)
    wait_until(lambda: b"to complete" in alpha.run("get", "cake", "--wait", "1").stderr, 60)
    new.gives_up("incomplete too", "get", "cake")
    refusal = new.run("to", "complete")
    assert refusal.returncode == 1 and b"is an edge" in refusal.stdout
    alpha.succeeds("to", "complete")
    new.wait_values({"tea": "260"})
    assert stopped_state(alpha) == 1


def test_a_table_that_has_refused_values_cannot_be_declared_complete(net):
    fleet = EdgeFleet(net)
    alpha, small = fleet.server(), fleet.server("beta", store__max_values="128K")
    fleet.settle()
    small.wait_status(values_complete=1)
    alpha.put({f"big{i}": "x" * 60000 for i in range(10)})
    small.wait_status(values_complete=0)
    refusal = small.run("to", "complete")
    assert refusal.returncode == 1 and b"max_values" in refusal.stdout
    assert small.status()["values_complete"] == 0


@pytest.mark.sanitize
def test_a_conversion_erases_the_private_keys_of_others_and_its_reversal_fetches_them(net):
    fleet = EdgeFleet(net)
    alpha, shop = full_shop(fleet)
    alpha.put({OTHER + "pin": "secret 1"})
    alpha.put({OWN + "pin": "mine", "seedpeer.deploy.agent.alpha": "secret 2"})
    for content in b"secret 3", b"secret 4":
        upload(alpha, OTHER + "cert", content, "--confirm", "--all")
    alpha.succeeds("applied", "--all")
    assert len(files_with(shop, b"secret 3", b"secret 4")) == 2
    for suffix in "damaged-1", "damaged-1-wal":
        shop.journal.with_name(f"values.db.{suffix}").write_text("secret 5")
    foreign = shop.journal.with_name("values.db.foreign-1")
    foreign.write_text("of another network")

    write_key(shop, fleet.edge_key("shop1").line)
    shop.reload()
    wait_until(lambda: files_with(shop, b"secret", OTHER.encode()) == [])
    assert shop.values() == {OWN + "pin": "mine"} and foreign.exists()
    wait_until(lambda: shop.runs()[-1] == OTHER + "pin deleted")
    assert shop.succeeds("values", "--newer").stdout == b""

    alpha.down()
    write_key(shop, fleet.key)
    shop.reload()
    shop.wait_status(values_complete=0)
    alpha.up()
    shop.wait_status(values_complete=1)
    assert shop.values() == alpha.values() == {OWN + "pin": "mine", OTHER + "pin": "secret 1"}
    assert shop.succeeds("download", OTHER + "cert", "-").stdout == b"secret 4"


def test_a_conversion_keeps_the_writes_that_no_other_machine_has(net):
    fleet = EdgeFleet(net)
    alpha, shop = full_shop(fleet)
    alpha.succeeds("put", OTHER + "old", "secret", "--confirm", "--all")
    alpha.down()
    shop.put({"tea": "260", OTHER + "pin": "1234", "seedpeer.deploy.agent.alpha": "secret"})
    write_key(shop, fleet.edge_key("shop1").line)
    shop.reload()
    shop.process.wait_log("may exist nowhere else")
    dropped = shop.journal.with_name("values.dropped")
    wait_until(dropped.exists)
    assert json.loads(dropped.read_text())["key"] == OTHER + "pin"
    wait_until(lambda: files_with(shop, b"secret", b"1234") == [dropped.name])

    alpha.up()
    for lines in dropped.read_bytes(), shop.succeeds("values", "--newer", "--json").stdout:
        alpha.succeeds("put", "--json", input=lines)
    assert alpha.lookup(["tea", OTHER + "pin"]) == {"tea": "260", OTHER + "pin": "1234"}


def cut_off_with_another_shop(fleet):
    """Returns a stopped server, and shop1 as a full member whose only neighbor is a till."""
    alpha, shop, till = fleet.server(), fleet.server("shop1"), fleet.server("till")
    fleet.settle()
    shop.succeeds("send", "arrived")
    wait_until(lambda: b"arrived" in alpha.succeeds("to", "messages").stdout)
    alpha.down()
    shop.wait_status(neighbors=1)
    return alpha, shop, till


@pytest.mark.slow
@pytest.mark.parametrize("takes_key", ["reload", "restart"])
def test_a_conversion_keeps_what_only_another_shop_has_acknowledged(net, takes_key):
    fleet = EdgeFleet(net)
    alpha, shop, till = cut_off_with_another_shop(fleet)
    shop.succeeds("send", "stranded")
    shop.succeeds("put", OTHER + "pin", "1234")
    shop.wait_status(unacknowledged=0)
    till.wait_values({OTHER + "pin": "1234"})
    till.down()
    write_key(shop, fleet.edge_key("shop1").line)
    getattr(shop, takes_key)()

    dropped = shop.journal.with_name("values.dropped")
    wait_until(dropped.exists)
    assert json.loads(dropped.read_text())["key"] == OTHER + "pin"
    shop.wait_status(unacknowledged=2)
    alpha.up()
    shop.wait_status(unacknowledged=1)


@pytest.mark.slow
def test_a_change_of_role_while_the_daemon_is_stopped_takes_effect_at_its_start(net):
    fleet = EdgeFleet(net)
    alpha, shop = full_shop(fleet)
    alpha.put({OTHER + "pin": "secret", "tea": "250"})
    upload(alpha, OTHER + "cert", b"secret", "--confirm", "--all")
    alpha.down()
    shop.down()
    # Content without a record, as after a crash that followed the deletion of its row.
    shop.sql("DELETE FROM records WHERE key LIKE '$file:%'")
    write_key(shop, fleet.edge_key("shop1").line)
    shop.up()
    wait_until(lambda: files_with(shop, b"secret") == [])
    assert stopped_state(shop) == -3
    assert shop.up().status()["values_complete"] == 1
    shop.down()

    write_key(shop, fleet.key)
    for _ in range(2):
        assert shop.up().status()["values_complete"] == 0
        assert stopped_state(shop) == -2
    alpha.up()
    shop.up()
    shop.wait_values({OTHER + "pin": "secret", "tea": "250"})

"""The commands of docs/edges.md work, and so do the recipes for edges on other pages."""

import configparser
import os
import re
import shutil
from pathlib import Path

import chain
import pytest
from deploy_fleet import DEPLOY
from edge_fleet import EdgeFleet
from examples import unwrapped
from exclusion import ExclusionSite, next_second
from net import PEER, wait_until

pytestmark = pytest.mark.slow

DOCS = Path(__file__).parents[3] / "docs"
INVITING = ["Inviting a machine", "A hundred boxes from one image"]
RUNNING = ["Converting a running fleet", "Private keys", "A stolen box"]
REPAIRING = ["A restored server", "A lost table"]
SETTING = "A setting that differs by machine"


def sections(page):
    text = unwrapped((DOCS / f"{page}.md").read_text(encoding="utf-8"))
    return dict(part.split("\n", 1) for part in re.split(r"(?m)^#+ ", text)[1:])


def commands(heading, page="edges"):
    return re.findall(r"(?m)^    # (.*)", sections(page)[heading])


def settings(heading, page):
    """Returns the section's first block of settings, as {"hooks.value": ...}."""
    block = re.search(r"(?m)^    \[.*\n(?:    .*\n)+", sections(page)[heading])[0]
    ini = configparser.ConfigParser(interpolation=None)
    ini.read_string(re.sub("(?m)^    ", "", block))
    return {f"{name}.{key}": value for name in ini for key, value in ini[name].items()}


class Typist:
    """Types commands as on the machine whose configuration is in the folder of that name. Each
    program gets that file with -c, so `join` never sets up the test's own host."""

    def __init__(self, net):
        self.net, self.tools = net, net.directory / "tools"
        self.tools.mkdir()
        here = f'cd "{net.directory}/$ON" &&'
        for name, script in {"ssh": 'export ON=$1; shift; exec "$@"',
                             "seedpeer-deploy": f'{here} exec "{DEPLOY}" -c config.ini "$@"',
                             "seedpeer-peer": f'{here} exec "{PEER}" -c config.ini "$@"'}.items():
            (self.tools / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.tools / name).chmod(0o755)

    def type(self, command, on="alpha"):
        """Returns all that the command prints. It must succeed."""
        done = self.net.run("bash", "-eo", "pipefail", "-c", f"exec 2>&1; cd {on}; {command}",
                            env={"ON": on, "PATH": f"{self.tools}:{os.environ['PATH']}"},
                            timeout=90)
        assert done.returncode == 0, (command, done.stdout)
        return done.stdout.decode()


def shown(heading):
    """Returns the first line of output in that section."""
    return re.search(r"(?m)^    ([^#].*)", sections("edges")[heading])[1]


def test_every_section_with_commands_has_a_test():
    assert list(filter(commands, sections("edges"))) == [
        *INVITING, *RUNNING, *REPAIRING]


def test_a_box_joins_with_its_invitation(net):
    fleet, ann = EdgeFleet(net), Typist(net)
    fleet.server(up=False)
    (invite,), (invite_many, join) = map(commands, INVITING)
    assert invite.startswith(commands("Machines behind NAT", "nat")[0])
    for box in "shop7", "box":
        (net.directory / box).mkdir()
    assert shown(INVITING[0]) in ann.type(invite)
    ann.type(invite_many.replace("seq 100", "seq 6 7"))
    shutil.copy(net.directory / "alpha/shop7.join", net.directory / "box")
    ann.type(join, on="box")
    assert not (net.directory / "box/shop7.join").exists()
    for box in "shop7", "box":
        assert (net.directory / box / "key").read_text().strip() == fleet.edge_key("shop7").line
        assert "\ntags = role=shop\n" in (net.directory / box / "config.ini").read_text()


def test_shops_are_converted_get_their_own_settings_and_one_is_excluded(net):
    site, ann = ExclusionSite(net, "alpha", start=False), Typist(net)
    shop7, shop8 = (site.add(name, peer__tags="role=shop") for name in ("shop7", "shop8"))
    site.boot()
    safe = next_second()
    (one, others, undo), (put,), (exclude,) = (
        [command.replace("~/.ssh/id_ed25519", str(site.key)).replace("2026-12-20T18:00Z", safe)
         for command in commands(heading)] for heading in RUNNING)

    def edges():
        return [row["name"] for row in site.machines().rows if row.get("edge")]

    ann.type(one)
    assert edges() == ["shop7"]
    ann.type(others)
    assert edges() == ["shop7", "shop8"]

    hook = {key.replace(".", "__"): value.replace("/srv/app", ".")
            for key, value in settings(SETTING, "rollouts").items()}
    for shop in shop7, shop8:
        shop.reload(**hook)
    ann.type(put)
    assert shop7.get("seedpeer.edge.shop7.tariff") == "0.31"
    assert shop8.peer("get", "seedpeer.edge.shop7.tariff").returncode == 69
    ann.type(commands(SETTING, "rollouts")[0].replace("0.31", "0.32"))
    assert (shop7.file("tariff"), shop8.file("tariff")) == ("0.32", None)
    ann.type("seedpeer-peer delete seedpeer.edge.shop7.tariff --applied")
    assert shop7.file("tariff") == ""

    ann.type(undo)
    assert edges() == ["shop8"]
    assert re.search("(?m)^shop7 +excluded", ann.type(exclude))


def test_a_server_that_has_lost_its_table_takes_the_values_of_an_edge(net):
    fleet, ann = EdgeFleet(net), Typist(net)
    alpha, shop = fleet.server(), fleet.edge("shop7")
    fleet.settle()
    alpha.succeeds("put", "price.tea", "250", "--confirm", "--expect", "2")
    alpha.down()
    for file in alpha.directory.rglob("values.db*"):
        file.unlink()
    alpha.up()
    shop.wait_status(values_newer=1)
    alpha.gives_up("to complete", "values")
    (take,), (complete,) = map(commands, REPAIRING)
    ann.type(take)
    assert ann.type(complete).strip() == shown(REPAIRING[1])
    assert ann.type("seedpeer-peer values") == "price.tea = 250\n"
    shop.wait_status(values_newer=0)


@pytest.mark.usefixtures("seedpeer")
def test_the_office_books_the_sales_of_an_edge_under_its_proven_name(net):
    fleet = EdgeFleet(net)
    office, shop = fleet.server("office", up=False), fleet.edge("shop7")
    office.configure(settings("Running them as services", "examples/shop") | chain.OFFICE)
    office.up()
    fleet.settle()
    with chain.programs_end(net):
        chain.start(office, "office", ".", expect=None)
        ask = "query", "price", "tea", "--machine=office"
        wait_until(lambda: b"ok  250" in shop.run(*ask).stdout)
        till = chain.start(shop, "till", "another-shop", ".", expect=None)
        till.prompt("tea", "^sale 1 is at the office\n", 30)
        assert chain.sql(office.directory / "office.db", "SELECT shop, item, cents FROM sales") == [
            ("shop7", "tea", 250)]

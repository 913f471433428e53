"""The page of a network with edges."""

import pytest
from edge_fleet import EdgeFleet
from page_helpers import OVERLAPS, count, with_page

ROW = "all('#rows tr').find(row => row.cells[0].textContent === arguments[0])"


def cell(page, name, column):
    return page.run(f"return {ROW}.querySelector('[data-name={column}]').textContent", name)


@pytest.mark.parametrize("size", [(1280, 860), (390, 780)], ids=["desktop", "phone"])
def test_a_stuck_edge_is_easy_to_find_among_a_hundred(page, mock, size, tmp_path):
    server = mock(3)
    network = server.network
    edges = network.add_edges(100)
    page.open(server.url, size)
    page.shows("#counts", "3 full members, 100 edges")
    assert page.run(f"return {count('#concerns li', 0)}")
    assert page.text(".labeled .name") == "server1 server2 server3"
    assert [cell(page, name, "Neighbors") for name in ("server1", "shop2")] == [
        "2, and 34 edges", "server2"]

    network.links = {link for link in network.links if edges[41] not in link}
    network.peers[edges[41]]["no_place"] = True
    network.peers[edges[6]].update(up=False, why="no answer")
    network.peers[edges[76]]["newer_values"] = True
    page.wait(count("#concerns li", 3))
    page.driver.save_screenshot(str(tmp_path / "edges.png"))
    assert page.text("#concerns button") == (
        "shop7 is unreachable shop42 is an edge without a link "
        "shop77 has newer values than its full member")
    assert page.text(".labeled:is(.failing, .silent) .name") == (
        "shop7 unreachable shop42 no link shop77 newer values")
    assert page.run(OVERLAPS) == []
    page.click("#concerns", "without a link")
    assert "no full member has a free place" in page.text("#sentence")
    assert page.text("#rows th") == "shop42"


def test_an_edge_is_on_the_server_that_reports_it(page, net):
    settings, url = with_page(net)
    fleet = EdgeFleet(net)
    alpha = fleet.server(up=False)
    alpha.configure(settings)
    alpha.up()
    fleet.edge("shop1")
    fleet.settle()
    page.open(url)
    page.shows("#counts", "1 full member, 1 edge, 1 link")
    page.click("#rows", "shop1")
    page.shows("#sentence", "Linked to alpha. Listed by node1.")
    assert page.text("#sentence").startswith("shop1 (edge)")
    assert page.run(f"return {count('#concerns li', 0)}")
    page.say("hello")
    page.shows("#sentence", "reached 2 of 2 peers")

"""An honest edge gets its work done within the limits on its connections."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from edge_fleet import EdgeFleet
from file_source import File
from journal_host import QUEUED
from net import wait_until


@pytest.mark.slow
def test_more_queues_than_connections_take_turns(net):
    fleet = EdgeFleet(net)
    sales, names = net.directory / "sales", [f"till{i}" for i in range(16)]
    alpha = fleet.server(**{f"queries__post/{name}": f"file:{sales}" for name in names})
    shop = fleet.edge()
    fleet.settle()
    posted = []

    def post(name):
        status, answer = shop.call("POST", f"/v1/posts?name={name}&machine=alpha", name.encode())
        assert status == 200, answer
        return name

    # On a busy machine, the first calls of a round can end before its last ones begin.
    while alpha.status()["rejected"]["edge_limit"] == 0:
        with ThreadPoolExecutor(len(names)) as pool:  # a new queue takes many syncs
            posted += pool.map(post, names)
        posted += map(post, names)  # also on the calls that were closed
        wait_until(lambda: sales.exists() and sales.read_text().count("\n") == len(posted))
    posts = map(json.loads, sales.read_text().splitlines())
    assert sorted(post["data"] for post in posts) == sorted(posted)
    assert shop.status()["neighbors"] == 1


@pytest.mark.slow
def test_an_edge_is_no_source_and_its_copy_acknowledges_no_upload(net):
    fleet = EdgeFleet(net)
    alpha, shop = fleet.server(), fleet.edge()
    fleet.settle()
    files = [File() for _ in range(4)]
    for number, file in enumerate(files):
        assert QUEUED in alpha.succeeds("upload", "-", f"film{number}",
                                        input=file.data).stderr.decode()
    for file in files:
        file.arrives(shop)

    alpha.down()
    files[0].path(alpha).unlink()
    relayed = fleet.seeds[0].status()["relay_bytes"]
    alpha.up()
    shop.wait_status(neighbors=1)
    alpha.fails(69, "no machine is sending", "download", "film0", "-", "--wait", "2")
    assert fleet.seeds[0].status()["relay_bytes"] == relayed, "the server has called the edge"

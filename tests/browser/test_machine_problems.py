"""The page lists the problems of machines, and spares relayed ones while it is untouched."""

from machine_helpers import gather, machine
from net import PEER, wait_until
from page_helpers import count, with_page

STATUS = "all('#status')[0].textContent"
PROBLEMS = {"low_disk": "is low on disk space", "lacks_files": "is missing files",
            "failing_message_hook": "has a failing message hook",
            "failing_query": "has a failing query", "full_disk": "has a full disk"}


def queue(cause):
    return [{"name": "sales", "machine": "office", "cause": cause}]


def test_a_refused_post_of_a_relayed_machine_has_its_queue_collector_and_cause(page, net):
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    settings, url = with_page(net)
    net.start_seeds(1)
    office = machine(net, "office")
    office.configure(settings)
    gather(net, office)
    shop = machine(net, "shop", store__use_relay="yes").up()
    shop.wait_status(machines=2, values_complete=1)
    assert shop.run("post", "nohandler", "1", "--machine", "office").returncode == 0
    page.open(url)
    page.click("#concerns", "shop has stuck posts")
    said = "stuck posts: queue {name} for {machine}, {cause} (".format(**shop.ask("to", "posts")[0])
    assert "queue nohandler for office, refused" in said
    page.shows("#sentence", f"shop has {said}")
    page.click("#rows", "shop")
    assert page.text("#sentence").startswith("shop (relayed)")
    assert f"It has {said}" in page.text("#sentence")
    page.press("ESCAPE")
    assert shop.run("to", "posts", "drop", "nohandler", "office").returncode == 0
    page.wait(f"{count('.peer.failing', 0)} && all('#back')[0].hidden")
    assert "stuck" not in page.text("#sentence")


def test_dead_seeds_are_not_counted_and_have_details(page, net):
    settings, url = with_page(net)
    seeds = net.start_seeds(2)
    net.peer(settings=settings, wait=True)
    page.open(url)
    page.shows("#counts", ", 2 seeds")
    seeds[0].kill()
    page.shows("#counts", ", 1 of 2 seeds")
    page.click("#concerns", "Seed node1")
    page.shows("#sentence", f"Seed node1 at {seeds[0].address} is unreachable: connection refused. "
                            "1 other seed is reachable.")
    seeds[1].kill()
    page.shows("#counts", ", 0 of 2 seeds")
    page.shows("#sentence", "No seed is reachable.")


def test_each_problem_names_its_machine(page, mock):
    server = mock(8)
    for peer, flag in zip(server.network.peers.values(), PROBLEMS):
        peer.update({"name": flag, flag: True})
    page.open(server.url)
    for name, text in PROBLEMS.items():
        page.wait(f"all('#concerns')[0].textContent.includes('{name} {text}')")


def test_each_cause_of_a_failing_queue_is_explained(page, mock):
    causes = ["absent", "refused", "failed", "full", "disk"]
    server = mock(2)
    server.network.peers[server.network.address(1)].update(
        name="shop", failing_queues=[queue(cause)[0] for cause in causes])
    page.open(server.url)
    page.click("#rows", "shop")
    for cause in causes:
        assert f"queue sales for office, {cause} (" in page.text("#sentence")


def test_stuck_posts_and_a_full_disk_are_seen_with_and_without_a_click(page, mock):
    server = mock(4)
    kiosk, shop, till, _ = server.network.peers.values()
    kiosk.update(name="kiosk", failing_queues=queue("full"))
    shop.update(name="shop", low_disk=True, full_disk=True, lacks_files=True)
    till.update(name="till", failing_queues=queue("absent"))
    page.open(server.url)
    page.wait(count(".peer.failing", 2))
    assert sorted(page.run("return all('.peer.failing').map(peer => peer.textContent)")) == [
        "!kiosk posts stuck", "!shop disk full"]
    assert page.text("#rows .bad") == "up, posts stuck up, disk full"
    for name, said in (("kiosk", "It has stuck posts: queue sales for office, full ("),
                       ("till", "an absent collector: queue sales for office, absent ("),
                       ("shop", "It has a full disk. It is missing files. For more, run")):
        page.click("#rows", name)
        assert said in page.text("#sentence")
    kiosk.update(failing_queues=[])
    page.wait(count(".peer.failing", 1))
    shop.update(up=False)
    page.wait(count(".peer.failing", 0))


def test_an_untouched_page_accepts_an_old_picture_only_with_relayed_machines(page, mock):
    server = mock(3)
    page.open(server.url)
    page.wait(count(".peer.up", 3))
    page.run("const now = Date.now; Date.now = () => now() + 61000")
    polls = server.paths.count("/map")
    wait_until(lambda: server.paths.count("/map") >= polls + 3)
    page.wait(f"{STATUS} === 'live'")
    server.network.peers[server.network.address(1)]["relayed"] = True
    page.wait(f"/^as of .+, 3 min ago$/.test({STATUS})")
    page.press("ESCAPE")
    page.wait(f"{STATUS} === 'live'")

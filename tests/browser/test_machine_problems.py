"""The page lists the problems of machines, and spares relayed ones while it is untouched."""

from net import wait_until
from page_helpers import count

STATUS = "all('#status')[0].textContent"
PROBLEMS = {"low_disk": "is low on disk space", "lacks_files": "is missing files",
            "failing_message_hook": "has a failing message hook",
            "failing_query": "has a failing query", "full_disk": "has a full disk",
            "stuck_posts": "has stuck posts",
            "waiting_posts": "has posts for an absent collector"}


def test_each_problem_names_its_machine(page, mock):
    server = mock(8)
    for peer, flag in zip(server.network.peers.values(), PROBLEMS):
        peer.update({"name": flag, flag: True})
    page.open(server.url)
    for name, text in PROBLEMS.items():
        page.wait(f"all('#concerns')[0].textContent.includes('{name} {text}')")


def test_stuck_posts_and_a_full_disk_are_seen_with_and_without_a_click(page, mock):
    server = mock(4)
    kiosk, shop, till, _ = server.network.peers.values()
    kiosk.update(name="kiosk", stuck_posts=True)
    shop.update(name="shop", low_disk=True, full_disk=True, lacks_files=True)
    till.update(name="till", waiting_posts=True)
    page.open(server.url)
    page.wait(count(".peer.failing", 2))
    assert sorted(page.run("return all('.peer.failing').map(peer => peer.textContent)")) == [
        "!kiosk posts stuck", "!shop disk full"]
    assert page.text("#rows .bad") == "up, posts stuck up, disk full"
    for name, said in (("kiosk", "It has stuck posts. Linked"),
                       ("shop", "It has a full disk. It is missing files. Linked")):
        page.run("all('#rows button').find(b => b.textContent == arguments[0]).click()", name)
        assert said in page.text("#sentence")
    kiosk.update(stuck_posts=False)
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

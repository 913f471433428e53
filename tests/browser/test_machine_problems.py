"""The page lists the problems of machines, and spares relayed ones while it is untouched."""

from net import wait_until
from page_helpers import count

STATUS = "all('#status')[0].textContent"
PROBLEMS = {"low_disk": "is low on disk space", "lacks_files": "is missing files",
            "failing_message_hook": "has a failing message hook",
            "failing_query": "has a failing query"}


def test_each_problem_names_its_machine(page, mock):
    server = mock(5)
    for peer, flag in zip(server.network.peers.values(), PROBLEMS):
        peer.update({"name": flag, flag: True})
    page.open(server.url)
    for name, text in PROBLEMS.items():
        page.wait(f"all('#concerns')[0].textContent.includes('{name} {text}')")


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

"""The page shows failed value hooks, and tables that differ."""

from machine_helpers import gather, machine
from page_helpers import CONTRAST, count, with_page
from value_host import ValueHost

CELLS = "all('#rows td[data-name=Values]')"
SAME = {"failed": 0, "waiting": 0, "same": True}


def cells(page):
    return page.run(f"return {CELLS}.map(cell => [cell.textContent, cell.className])")


def test_a_failed_hook_is_a_problem_until_it_is_repaired(page, net, tmp_path):
    settings, url = with_page(net)
    net.start_seeds(1)
    hook = "sh -c 'if grep -q bad; then echo OUTPUT; exit 3; fi'"
    hosts = [machine(net, "db1", ValueHost, hooks__value=hook, hooks__value_keys="app.conf"),
             machine(net, "web1", ValueHost), machine(net, "web2", ValueHost, hooks__value=hook)]
    hosts[0].configure(settings)
    gather(net, *hosts)
    hosts[1].put({"app.conf": "bad", "app.cert": "bad"})
    for dark in False, True:
        page.open(url, (1280, 1000), dark)
        page.wait("all('#concerns')[0].textContent.includes("
                  "'db1 (1 key) and web2 (2 keys) have a failed value hook')")
        page.wait(f"{CELLS}.map(cell => cell.textContent).join('|') === "
                  "'1 failed|same|same, 2 failed'")
        assert [style for _, style in cells(page)] == ["bad", "", "bad"]
        assert sorted(page.run("return all('.peer.failing').map(peer => peer.textContent)")) == [
            "!db1 hook failed", "!web2 hook failed"]
        assert page.run(CONTRAST) >= 4.5
        page.driver.save_screenshot(str(tmp_path / f"failed-{'dark' if dark else 'light'}.png"))
    hosts[1].put({"app.conf": "1", "app.cert": "1"})
    page.wait("!all('#concerns')[0].textContent.includes('hook')")
    page.wait(count(".peer.failing", 0))


def test_only_a_lasting_difference_is_marked(page, mock):
    network = mock(3)
    _, second, third = network.network.peers.values()
    page.open(network.url)
    page.wait(count(".peer.up", 3))
    assert not page.run(f"return {CELLS}[0].getClientRects().length")
    page.run("window.time = Date.now(); Date.now = () => window.time")

    def show(same, text, style, later_ms):
        """Waits for the answers before and after the page's clock has advanced."""
        for step_ms in 0, later_ms:
            page.run("window.time += arguments[0]", step_ms)
            waiting = third.get("values", SAME)["waiting"] + 1
            second["values"] = {**SAME, "same": same}
            third["values"] = {**SAME, "waiting": waiting}
            page.wait(f"{CELLS}[2].textContent === 'same, {waiting} waiting'")
        assert cells(page)[:2] == [["", ""], [text, style]]
        assert page.text("#concerns") == ""
    show(False, "updating", "", 4000)
    show(True, "same", "", 0)
    show(False, "updating", "", 4000)
    show(False, "different", "bad", 1000)
    assert page.run(f"return {CELLS}[0].getClientRects().length")

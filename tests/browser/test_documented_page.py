"""The page and the nginx locations of docs/http.md."""

import pytest
from api_host import NGINX, documented_proxy, examples, linked
from net import wait_until


@pytest.mark.skipif(not NGINX, reason="nginx is not installed")
def test_each_message_appears_once_across_a_crash_and_a_reload(page, net):
    def shown_until(last):
        page.wait(f"all('li').some(item => item.textContent === '{last}')")
        return page.text("li")

    def refusals():
        return nginx.err().count("Connection refused")

    host, other = linked(net)
    (net.directory / "index.html").write_text('<link rel="icon" href="data:,">'
                                              + examples("html")[0])
    nginx, address = documented_proxy(net, host, f"root {net.directory};")

    def publish(text):
        assert other.run("send", "--topic", "news", "--wait", "60", text).returncode == 0

    publish("1")
    page.open(f"http://{address}/")
    assert shown_until("1") == "1"
    page.driver.get("about:blank")
    publish("2")
    page.open(f"http://{address}/")  # its URL for the stream keeps the id of message 1
    assert shown_until("2") == "2"

    host.process.kill()
    wait_until(refusals, what="the browser retries while the daemon is down")
    host.up().wait_status(neighbors=1)
    publish("3")
    assert shown_until("3") == "2 3"

    host.process.kill()
    before = refusals()
    page.driver.refresh()
    wait_until(lambda: refusals() > before)
    host.up().wait_status(neighbors=1)
    publish("4")
    assert shown_until("4") == "4"
    page.driver.get("about:blank")
    assert all("/v1/messages" in fault for fault in page.faults())  # the broken streams
    assert nginx.ends() == 0

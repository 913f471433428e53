"""The page of a network with relayed machines."""

from machine_helpers import gather, machine
from net import PEER
from page_helpers import count, with_page


def test_relayed_machines_have_no_made_up_address(page, net, tmp_path):
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    settings, url = with_page(net)
    net.start_seeds(3)
    servers = [machine(net, name) for name in ("alpha", "beta", "gamma")]
    servers[0].configure(settings)
    gather(net, *servers)
    for i in range(12):
        machine(net, f"shop{i + 1}", store__use_relay="yes").up()
    page.open(url)
    page.wait(count(".peer.up", 15))
    page.wait("all('#rows tr').filter(row => row.cells[1].textContent == 'relayed').length == 12")
    row = "all('#rows tr').find(row => row.textContent.includes('shop7'))"
    page.run(f"({row}.querySelector('button') || {row}).click()")
    page.wait("all('#sentence')[0].textContent.includes('shop7 (relayed)')")
    page.driver.save_screenshot(str(tmp_path / "relayed.png"))
    assert "febf" not in page.text("#rows")

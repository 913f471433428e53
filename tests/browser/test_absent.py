"""The page of a daemon that knows absent machines."""

from machine_helpers import gather, machine, switch_off
from page_helpers import count, with_page


def test_absent_machines_are_listed_until_they_return(page, net, tmp_path):
    settings, url = with_page(net)
    net.start_seeds(1)
    hosts = [machine(net, name, peer__tags=f"role={name[:-1]}")
             for name in ("web1", "web2", "web3", "db1", "db2")]
    hosts[0].configure(settings)
    gather(net, *hosts)
    switch_off(net, *hosts[3:])
    page.open(url)
    page.wait(f"{count('.peer.up', 3)} && /2 absent/.test(all('#counts')[0].textContent)")
    assert "db1 and db2 are absent" in page.text("#concerns")
    assert page.run("return all('#rows tr').length") == len(hosts)
    row = "all('#rows tr').find(row => row.textContent.includes('db1'))"
    assert page.run(f"return [...{row}.cells].slice(0, 4).map(cell => cell.textContent)") == [
        "db1", hosts[3].listen, "role=db", "absent"]
    page.run(f"({row}.querySelector('button') || {row}).click()")
    page.wait("/command .forget db1/.test(all('#sentence')[0].textContent)")
    page.driver.save_screenshot(str(tmp_path / "absent.png"))
    hosts[3].up()
    page.wait(f"{count('.peer.up', 4)} && /1 absent/.test(all('#counts')[0].textContent)")
    assert "db2 is absent" in page.text("#concerns")

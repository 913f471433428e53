"""A command without the network key has the local daemon collect its receipts."""

import noise
from local_host import OBEY_FILE_MODES
from machine_helpers import is_listed, machine, verdicts
from net import wait_until
from releases import build_release, only
from value_host import ValueHost


@only("0.11.0")
def test_a_daemon_of_0_16_does_not_count_a_member_that_has_only_the_index(net, released):
    net.set_up(1)
    net.set_key(noise.make_key())
    net.seed(0)
    server, shop = machine(net, "server", ValueHost), machine(net, "shop", ValueHost)
    for host, release in (server, build_release("0.16.0")), (shop, released):
        host.up(program=str(release / "bin/peer"))
        wait_until(lambda host=host: is_listed(net, host.listen), what="the seed lists it")
    server.wait_status(machines=2, values_complete=1)
    (server.directory / "site").mkdir()
    (server.directory / "site" / "page").write_text("text")
    (setting, path), = server.key_file("unreadable", noise.make_key(), mode=0).items()
    server.prefix += OBEY_FILE_MODES
    done = server.run("upload", "--mirror", "site", "site", "--confirm", "--json", "--wait=60",
                      f"--set={setting}={path}")
    assert verdicts(done) == (1, ["server ok", "shop unsupported"])

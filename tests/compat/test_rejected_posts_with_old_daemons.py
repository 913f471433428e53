"""0.13.0 follows a mark within its batch, and can move rejected posts after a downgrade."""

from machine_helpers import gather, machine
from net import wait_until
from post_batches import collected
from releases import only
from sinks import rejected

HANDLER = "case $(cat) in *oops*) exit 65 ;; *down*) exit 75 ;; esac"


@only("0.13.0")
def test_an_old_sender_continues_and_an_old_collector_moves_them(net, released):
    old = str(released / "bin/peer")
    net.start_seeds(1)
    office = machine(net, "office", **{"queries__post/readings": "sh handler"})
    office.env = {"SEEDPEER_HOOKS_POST_RETRY_FOR": "1m"}
    (office.directory / "handler").write_text(HANDLER)
    shop = machine(net, "shop").up(program=old)
    gather(net, office, machines=2)
    assert shop.run("post", "readings", "--machine=office", "a", "oops", "down").returncode == 0
    shop.wait_status(posts_waiting=1)
    assert rejected(office) == 1
    office.down()
    (office.directory / "handler").write_text("cat >>readings")
    office.env = {}
    queue, = office.up(program=old).ask("to", "posts")
    office.run("to", "posts", "move", "readings", queue["machine"], "readings", "office")
    wait_until(lambda: sorted(collected(office)) == ["down", "oops"], 60)

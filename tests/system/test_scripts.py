"""The functions with which the demo and network.sh start daemons."""

from pathlib import Path

from net import PEER, free_port

LIBRARY = Path(__file__).resolve().parents[2] / "scripts/lib.sh"
START_TWICE = """
set -euo pipefail
. "$0"
for run in 1 2; do
    start "peer 1" errors bin/peer -l "127.0.0.1:$1" --set "peer.state_dir=state$run" || :
    read -r pid ticks _ _ log <<<"${STARTED[-1]}"
    kill -KILL "$pid"
    while proc_is "$pid" "$ticks" || port_taken "$1"; do sleep 0.02; done
    echo "$log"
done
"""


def test_the_log_of_a_daemon_with_a_signing_key_is_found(net):
    """Only root can see the descriptors of such a daemon."""
    net.set_up(1)
    (net.directory / "bin").mkdir(exist_ok=True)
    (net.directory / "bin/peer").symlink_to(PEER)
    port = free_port("127.0.0.1")
    done = net.run("bash", "-c", START_TWICE, str(LIBRARY), str(port), timeout=40)
    log = net.directory.resolve() / f"bin/clients/output_{port}.log"
    assert done.stdout.decode().splitlines() == [str(log)] * 2, done.stderr

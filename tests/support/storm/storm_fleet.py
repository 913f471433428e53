"""The machines of soak_storm.py: three servers with seeds, and five machines behind two routers.

Three of those are shops with the network key, and two are kiosks, which are edges: one is invited,
and one converted. Two shops and a kiosk share a LAN that is 150 ms away.
The stores are small and unequal, so that they can be kept full.
Each machine reserves the names of all.
"""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from fixtures import preloaded
from hosts import Hosts, run
from net import BIN, Net
from owners import OFFICE
from storm_machine import AS_DAEMON, StormMachine

SERVERS, FAR_ROUTER, NEAR_ROUTER, SPARE = range(3), 3, 4, 5
ROUND_TRIP_MS = 150
# The host whose line it uses, its store in MiB, and whether it compresses.
LAYOUT = {"alpha": (0, 8, "no"), "beta": (1, 6, "yes"), "gamma": (2, 4, "no"),
          "shop1": (FAR_ROUTER, 4, "yes"), "shop2": (FAR_ROUTER, 1, "no"),
          "shop3": (NEAR_ROUTER, 2, "yes"),
          "kiosk1": (FAR_ROUTER, 2, "yes"), "kiosk2": (NEAR_ROUTER, 1, "no")}
LARGEST_STORE = max(mib for _, mib, _ in LAYOUT.values()) << 20
# Each script starts in its machine's directory, and fails while the file `failing` exists there.
PREAMBLE = 'cd "$1"; [ ! -e failing ] || exit 75\n'
SCRIPTS = {
    "worker": "cat >>seen/worker",
    "message": r"""printf '{"origin":"%s","incarnation":%s,"seq":%s,"time_ms":%s,"data":"%s"}\n' \
        "$SEEDPEER_ORIGIN" "$SEEDPEER_INCARNATION" "$SEEDPEER_SEQ" "$SEEDPEER_TIME_MS" \
        "$(cat)" >>seen/hook""",
    "value": """key=$SEEDPEER_VALUE_KEY
        [ "$key" != file~site ] || exec ../bin/peer -c disk/etc/config.ini \\
            download --mirror site disk/www
        while [ -e held ]; do sleep 0.5; done
        hash=$(sha256sum); hash=${hash%% *}
        [ -z "$SEEDPEER_VALUE_DELETED" ] || hash=deleted
        echo "$hash" >disk/app/incoming; sync disk/app/incoming
        mv disk/app/incoming "disk/app/$key"; sync disk/app
        echo "$key $hash" >>seen/values""",
    "query": 'echo "$(cat)" >>seen/queries',
    # Like a database, it stores a whole batch or nothing.
    "orders": """cat >seen/batch; ! grep -q '"data":"[0-9]* bad"' seen/batch || exit 65
        dd if=seen/batch of=seen/orders bs=1M oflag=append conv=notrunc status=none""",
}
LOST = r"""cd "$1"
if [ -z "$SEEDPEER_FIRST" ]; then
    printf '{"event":"missed","from_ms":%s,"to_ms":%s}\n' "$SEEDPEER_FROM_MS" "$SEEDPEER_TO_MS"
else
    printf '{"event":"gap","origin":"%s","incarnation":%s,"first":%s,"last":%s}\n' \
        "$SEEDPEER_ORIGIN" "$SEEDPEER_INCARNATION" "$SEEDPEER_FIRST" "$SEEDPEER_LAST"
fi >>seen/hook
"""


def public_view(directory, cleanup):
    """Returns a short path to the directory that every user can reach."""
    view = Path(tempfile.mkdtemp(prefix="storm.", dir="/tmp"))
    cleanup.callback(view.rmdir)
    directory.chmod(0o755)
    run(["mount", "--bind", str(directory), str(view)])
    cleanup.callback(run, ["umount", "--lazy", str(view)])
    return view


class StormFleet:
    def __init__(self, directory, cleanup):
        """Needs a mount namespace of its own. cleanup: an ExitStack."""
        cleanup.callback(os.umask, os.umask(0o022))
        self.cleanup, self.top = cleanup, public_view(directory, cleanup)
        self.story = cleanup.enter_context(open(self.top / "story", "w", buffering=1))
        self.hosts = cleanup.enter_context(Hosts(SPARE + 1))
        self.hosts.delay_line(FAR_ROUTER, ROUND_TRIP_MS / 2, 0)
        self.net, self.starting = Net("127.0.0.1", self.top), threading.Lock()
        self.net.seeds[:] = [f"{self.hosts.address(i)}:5345" for i in SERVERS]
        self.net.config.write_text("[seeds]\n" + "".join(
            f"{name} = {seed}\n" for name, seed in zip(LAYOUT, self.net.seeds)))
        self.install_programs()
        self.machines = [self.add_machine(name, name, row[0]) for name, row in LAYOUT.items()]
        self.full_members, self.edges = self.machines[:-2], self.machines[-2:]
        self.alpha, self.beta, self.gamma, *self.shops = self.full_members
        self.namesake = self.add_machine("beta", "namesake", SPARE)
        self.namesake.parts = ["daemon"]
        cleanup.callback(self.switch_off)

    def tell(self, text):
        """Adds a line to the file `story`, with the time of day as the logs have it."""
        now = time.time()
        self.story.write(f"{time.strftime('%T', time.gmtime(now))}.{int(now % 1 * 10)} {text}\n")

    def install_programs(self):
        self.programs, self.scripts, self.srv = (self.top / name for name in ("bin", "etc", "srv"))
        for folder in self.programs, self.scripts, self.srv:
            folder.mkdir()
        for program in "seed", "peer", "deploy":
            shutil.copy(BIN / program, self.programs)
            (self.programs / program).chmod(0o755)
        self.clock_shim = preloaded("clock_shim", self.programs)
        for name, text in SCRIPTS.items():
            (self.scripts / name).write_text(f"{PREAMBLE}{text}\n")
        (self.scripts / "lost").write_text(LOST)
        self.signer = self.top / "ann"
        subprocess.run(["ssh-keygen", "-qted25519", "-N", "", "-f", self.signer], check=True)

    def add_machine(self, name, folder, place):
        namespace = place
        if place in (FAR_ROUTER, NEAR_ROUTER):
            self.hosts.add_behind(place)
            namespace = len(self.hosts.held) - 1
        machine = StormMachine(self, name, folder, place, namespace)
        _, store, compress = LAYOUT[name]
        machine.configure({
            "gossip.store_bytes": f"{store}M", "store.compress": compress,
            "hooks.message": machine.script("message"), "hooks.message_topic": "job",
            "hooks.message_retry_for": "10m", "hooks.lost": machine.script("lost"),
            "hooks.value": machine.script("value"), "hooks.value_retry": "10s",
            "hooks.value_keys": f"app.> {OFFICE.name}.> file~doc.> file~site "
                                "seedpeer.edge.> file~seedpeer.edge.>",
            "security.edge_queries": "note",
            "hooks.post_retry_for": "10m", "queries.note": machine.script("query"),
            "queries.post/orders": machine.script("orders"),
            "queries.post/readings": f"file:{machine.disk.path}/app/readings",
            "queries.post/reports": f"folder:{machine.disk.path}/reports",
            "queries.post/rejected": f"file:{machine.seen}/rejected"})
        return machine

    def reachable_from(self, machine):
        return self.full_members + [machine] if machine in self.edges else self.machines

    def invitation_key(self, edge):
        """The key line of an invitation that alpha makes now."""
        argv = self.alpha.argv("peer", "invite", edge)
        return re.search(r"(?m)^key (.*)", subprocess.check_output(argv, text=True))[1]

    def boot(self):
        invited = self.edges[0]
        invited.install_secret(invited.etc / "key", self.invitation_key(invited))
        for machine in self.machines:
            subprocess.run(machine.argv("deploy", "setup", f"{self.signer}.pub"), check=True,
                           stdout=subprocess.DEVNULL)
            machine.boot()
        for machine in self.machines:
            machine.wait_ready()
        self.alpha.install_secret(self.alpha.disk.path / "state/peer/owner.key", OFFICE.line)
        names = "".join(machine.peer("to", "identity", user=AS_DAEMON).out
                        for machine in self.machines)
        assert len(names.splitlines()) == len(self.machines)
        for machine in self.machines:
            (machine.etc / "draft").write_text(names)
            (machine.etc / "draft").rename(machine.etc / "reserved-names")
            machine.disk.sync()

    def rekey(self, *options):
        call = self.alpha.deploy("rekey", "--since=now", f"--sign={self.signer}", *options)
        self.tell(f"   rekey: {call.status} {call.err!r}")
        return call

    def newer_values(self, edge, *patterns):
        """Returns the call that lists what the edge has, and its full member lacks."""
        return edge.peer("values", "--newer", "--json", "--wait=2", *patterns)

    def supervise(self, is_calm):
        for machine in self.machines:
            machine.supervise(is_calm)

    def switch_off(self):
        for machine in *self.machines, self.namesake:
            with machine.frozen(then=signal.SIGKILL):
                pass
            machine.kill(list(machine.services))

"""Hosts of the test's own, one network namespace each, and a router between
them that can cut, refuse, reset and lose what they send to one another.

    why_not()      the reason why there can be none here, or None
    Hosts(n)       n hosts; the calling thread sits on the router, reaches every
                   host whatever is cut between them, and is put back by close()

Nothing has a name that could be left behind: a namespace lives as long as a
`cat` of ours in it, and that ends when we do, because we hold its stdin.
"""

import contextlib
import ctypes
import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

CLONE_NEWNET = 0x40000000
ROUTER = "10.77.0.254"
GATEWAY = "192.168.1.254"  # a masquerading router, as the hosts behind it see it
CLOUD = "10.88.0.0/24"
# Most machines use CUBIC, which fills the queue of a slow link where BBR does not. Routes select
# it, because a namespace may be forbidden to change its default.
CUBIC = "congctl cubic"
BOTH, TO, FROM = "both", "to", "from"
LIBC = ctypes.CDLL(None, use_errno=True)
os.environ["PATH"] += ":/usr/sbin:/sbin"  # nft and tc are not in an ordinary user's PATH


def _checked(result):
    if result != 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))


def run(argv, script=None):
    done = subprocess.run(argv, input=script, text=True, capture_output=True, timeout=20)
    if done.returncode != 0:
        raise OSError(f"{' '.join(argv)}: {done.stderr.strip()}\n{script}")


def _settle(held):
    """What cat echoes was written in the namespace it now lives in."""
    held.stdin.write(b"here\n")
    held.stdin.flush()
    if held.stdout.readline() != b"here\n":
        raise OSError("no namespace: unshare failed")


class Hosts:
    def __init__(self, n):
        self.n = n
        self.held = []
        self.relay = None
        self.moved = set()
        self.names, self.wrapper = None, []  # see name_server.py
        self.private = {}  # the address on the interface of each host in the cloud
        self.behind = {}  # the number of hosts behind each masquerading router
        self.before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        _checked(LIBC.unshare(CLONE_NEWNET))
        try:
            self._build()
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.close()

    def _build(self):
        with open("/proc/sys/net/ipv4/ip_forward", "w") as f:
            f.write("1\n")
        pipe = subprocess.PIPE
        self.held = [subprocess.Popen(["unshare", "-n", "cat"], stdin=pipe, stdout=pipe)
                     for _ in range(self.n)]
        script = [f"address add {ROUTER}/32 dev lo", "link set lo up"]
        for i, held in enumerate(self.held):
            _settle(held)
            script += [f"link add wire{i} type veth peer name wire netns {held.pid}",
                       f"link set wire{i} up",
                       f"route add {self.address(i)}/32 dev wire{i} src {ROUTER} {CUBIC}"]
        run(["ip", "-batch", "-"], "\n".join(script))
        for i in range(self.n):
            run(self.prefix(i) + ["ip", "-batch", "-"], "\n".join([
                "link set lo up", f"address add {self.address(i)}/32 dev wire",
                "link set wire up", f"route add {ROUTER} dev wire {CUBIC}",
                f"route add default via {ROUTER} {CUBIC}"]))
        self._rules("")

    # --- who is where

    def address(self, i):
        return f"10.77.{int(i in self.moved)}.{i + 1}"

    def prefix(self, i):
        """What a command starts with that is to run on host i; its pid stays the same."""
        return ["nsenter", f"--net=/proc/{self.held[i].pid}/ns/net", "--", *self.wrapper]

    @contextlib.contextmanager
    def inside(self, i):
        """Moves the calling thread to host i. Sockets and processes that it creates stay there."""
        with open("/proc/thread-self/ns/net") as here, \
                open(f"/proc/{self.held[i].pid}/ns/net") as there:
            _checked(LIBC.setns(there.fileno(), CLONE_NEWNET))
            try:
                yield
            finally:
                _checked(LIBC.setns(here.fileno(), CLONE_NEWNET))

    def listen(self, i, port):
        """Returns a socket of ours that listens on host i."""
        with self.inside(i):
            return socket.create_server(("", port))

    # --- hosts as masquerading routers

    def _make_router(self, i):
        run([*self.prefix(i), "sh", "-e"], f"""echo 1 >/proc/sys/net/ipv4/ip_forward
            ip link add lan up type bridge; ip address add {GATEWAY}/24 dev lan""")
        rules = """table ip router {
            chain out { type nat hook postrouting priority 100; oifname wire masquerade; }
            chain ports { type nat hook prerouting priority -100; }
            chain own { type filter hook input priority 0; iifname wire drop; }
        }\n"""
        run([*self.prefix(i), "nft", "-f", "-"], rules)

    def add_behind(self, i):
        """Adds a host behind host i, which becomes a router that drops unsolicited packets.
        Returns the prefix of the new host. All routers use the same private addresses."""
        if i not in self.behind:
            self._make_router(i)
        number = self.behind[i] = self.behind.get(i, 0) + 1
        held = subprocess.Popen(["unshare", "-n", "cat"], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE)
        self.held.append(held)
        _settle(held)
        run([*self.prefix(i), "ip", "-batch", "-"],
            f"link add lan{number} up master lan type veth peer name wire netns {held.pid}")
        run([*self.prefix(-1), "ip", "-batch", "-"], "\n".join([
            "link set lo up", f"address add 192.168.1.{number}/24 dev wire", "link set wire up",
            f"route add default via {GATEWAY} {CUBIC}"]))
        return self.prefix(-1)

    def forward_port(self, i, port):
        """Forwards this port of router i to the first host behind it."""
        run([*self.prefix(i), "nft", "-f", "-"],
            f"add rule ip router ports iifname wire tcp dport {port} dnat to 192.168.1.1\n")

    def add_proxy(self, i, round_trip_ms):
        """Lets router i end the TCP connections that leave its LAN. See tcp_proxy.py."""
        script = Path(__file__).with_name("tcp_proxy.py")
        proxy = subprocess.Popen(
            [*self.prefix(i), sys.executable, script, GATEWAY, "3129", str(round_trip_ms)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.held.append(proxy)
        if proxy.stdout.readline() != b"ready\n":
            raise OSError("the proxy has not started")
        run([*self.prefix(i), "nft", "-f", "-"], f"""
            insert rule ip router own ct state established,related accept
            add rule ip router ports iifname lan ip daddr != 192.168.1.0/24 \
                meta l4proto tcp dnat to {GATEWAY}:3129\n""")

    def add_modem(self, i, carrier):
        """Gives host i an idle second line through host `carrier`, which becomes a router that
        translates only the address that it gave out."""
        self._make_router(carrier)
        run([*self.prefix(carrier), "ip", "-batch", "-"],
            f"link add tower up master lan type veth peer name modem netns {self.held[i].pid}")
        run([*self.prefix(carrier), "nft", "-f", "-"],
            "add rule ip router ports iifname lan ip saddr != 192.168.1.100 drop\n")
        run([*self.prefix(i), "ip", "-batch", "-"],
            "address add 192.168.1.100/24 dev modem\nlink set modem up")

    def use_modem(self, i, wanted):
        """Lets the fixed line of host i fail or return, and moves its default route. The line
        fails beyond the wall socket, so the host keeps its address."""
        if wanted:
            self.cut([i])
        else:
            self.heal()
        run([*self.prefix(i), "ip", "-batch", "-"],
            f"route replace default via {GATEWAY if wanted else ROUTER} {CUBIC}")

    # --- hosts behind 1:1 NAT

    def put_in_cloud(self, servers):
        """Gives these hosts private addresses, under which only they reach one another.
        address(i) becomes a public address, which the router translates, also for host i itself."""
        for i in servers:
            public, private = self.address(i), self.private.setdefault(i, f"10.88.0.{i + 1}")
            run(["ip", "-batch", "-"], f"route add {private}/32 dev wire{i} src {ROUTER} {CUBIC}")
            run([*self.prefix(i), "ip", "-batch", "-"],
                f"address add {private}/32 dev wire\naddress delete {public}/32 dev wire")
            inward = f"ip daddr {public} dnat to {private};"
            run(["nft", "-f", "-"], f"""table ip cloud {{
                chain private {{ type filter hook prerouting priority -150;
                    ip daddr {private} ip saddr != {CLOUD} drop; }}
                chain in {{ type nat hook prerouting priority -100; {inward} }}
                chain own {{ type nat hook output priority -100; {inward} }}
                chain out {{ type nat hook postrouting priority 100;
                    ip saddr {private} ct original ip daddr != {CLOUD} snat to {public}; }}
            }}\n""")

    def interface_address(self, i):
        return self.private.get(i, self.address(i))

    # --- what happens to them

    def _rules(self, rules):
        """All rules at once, and none of those before: one transaction."""
        run(["nft", "-f", "-"],
             "table inet faults\ndelete table inet faults\ntable inet faults {\n"
             f"chain c {{ type filter hook forward priority 0; {rules}\n}}\n}}\n")

    def _match(self, sources, targets):
        def group(hosts):
            return "{ " + ", ".join(map(self.interface_address, hosts)) + " }"
        return f"ip saddr {group(sources)} ip daddr {group(targets)}"

    def cut(self, side, way=BOTH, verdict="drop"):
        """These hosts and all others: nothing passes between them any more (BOTH), nothing
        from them (FROM), nothing to them (TO). verdict: "drop" or "reject with tcp reset"."""
        others = [i for i in range(self.n) if i not in side]
        rules = []
        tcp = "" if verdict == "drop" else "meta l4proto tcp"
        if way in (BOTH, FROM):
            rules.append(f"{self._match(side, others)} {tcp} {verdict};")
        if way in (BOTH, TO):
            rules.append(f"{self._match(others, side)} {tcp} {verdict};")
        self._rules(" ".join(rules))

    def lose(self, percent):
        """That share of all packets, at random."""
        self._rules(f"numgen random mod 1000 < {int(percent * 10)} counter drop;")

    def narrow(self, most):
        """Larger packets are dropped, and nobody is told. For connections made from now on: the
        kernel must not hand us several packets as one."""
        for i in range(self.n):
            run([*self.prefix(i), "ip", "link", "set", "wire", "gso_max_segs", "1"])
        self._rules(f"meta length > {most} counter drop;")

    def drop(self, match):
        """Drops the packets that match this nftables expression."""
        self._rules(f"{match} counter drop;")

    def dropped(self):
        """How many packets that rule has dropped."""
        listed = subprocess.run(["nft", "list", "table", "inet", "faults"], capture_output=True,
                                text=True, timeout=20).stdout
        return sum(map(int, re.findall(r"packets (\d+)", listed)))

    def heal(self):
        self._rules("")

    def delay(self, ms, jitter_ms):
        """Every packet takes that long, more or less, and may overtake others. By netem, or
        where the kernel has none by a relay of our own, which lasts until close()."""
        if self._netem(f"delay {ms}ms {jitter_ms}ms"):
            return "netem"
        self._start_relay(ms, jitter_ms)
        # What comes from a host goes through the device; what comes out of it, or from us,
        # goes to its host.
        own = [f"route add {self.address(i)}/32 dev wire{i} src {ROUTER} {CUBIC} table 100"
               for i in range(self.n)]
        run(["ip", "-batch", "-"], "\n".join([
            "link set slow up mtu 1500", "link set slow txqueuelen 10000", *own,
            "rule add iif slow lookup 100 priority 10", "rule add iif lo lookup 100 priority 11",
            *(f"route replace {self.address(i)}/32 dev slow" for i in range(self.n))]))
        return "relay"

    def _start_relay(self, ms, jitter_ms):
        self.relay = subprocess.Popen(
            [sys.executable, str(Path(__file__).with_name("relay.py")), "slow", str(ms),
             str(jitter_ms), "1"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if self.relay.stdout.readline() != b"ready\n":
            raise OSError("no TUN device")

    def _netem(self, how):
        for i in range(self.n):
            done = subprocess.run(["tc", "qdisc", "add", "dev", f"wire{i}", "root", "netem",
                                   *how.split()], capture_output=True, timeout=20)
            if done.returncode != 0:
                return False
        return True

    # --- the line of one host

    def line_counters(self, i):
        """Returns the bytes that host i has received, and those it has sent, with headers."""
        devices = Path(f"/proc/{self.held[i].pid}/net/dev").read_text()
        counters = re.search(r"wire:(.*)", devices)[1].split()
        return int(counters[0]), int(counters[8])

    def line_bytes(self, i):
        return sum(self.line_counters(i))

    def limit_line(self, i, down, up, queue=16000):
        """Limits host i to these rates, such as "32kbit", with a queue in bytes each way."""
        for prefix, device, rate in ([], f"wire{i}", down), (self.prefix(i), "wire", up):
            run([*prefix, "tc", "qdisc", "replace", "dev", device, "root", "tbf", "rate", rate,
                 "burst", "3000", "limit", str(queue)])

    def free_line(self, i):
        """Ends limit_line."""
        for prefix, device in ([], f"wire{i}"), (self.prefix(i), "wire"):
            run([*prefix, "tc", "qdisc", "delete", "dev", device, "root"])

    def delay_line(self, i, ms, loss_percent):
        """Delays and loses packets between host i and the others, in each direction."""
        self._start_relay(ms, 0)
        run(["ip", "-batch", "-"], "\n".join([
            "link set slow up mtu 1500 txqueuelen 10000", "route add default dev slow table 100",
            "rule add iif slow lookup main priority 10", "rule add iif lo lookup main priority 11",
            f"rule add to {self.address(i)} lookup 100 priority 12",
            f"rule add iif wire{i} lookup 100 priority 13"]))
        self._rules(f"iifname slow numgen random mod 100 < {loss_percent} counter drop;")

    def change_delay(self, ms):
        """Replaces the delay of delay_line, without breaking a connection."""
        os.write(self.relay.stdin.fileno(), f"{ms}\n".encode())

    def move(self, i):
        """Gives host i another address. Packets for the old one are dropped silently."""
        old = self.address(i)
        self.moved.add(i)
        run(["ip", "-batch", "-"], f"route replace blackhole {old}/32\n"
            f"route add {self.address(i)}/32 dev wire{i} src {ROUTER} {CUBIC}")
        run([*self.prefix(i), "ip", "-batch", "-"],
            f"address add {self.address(i)}/32 dev wire\naddress delete {old}/32 dev wire")

    def close(self):
        """Whoever runs there should have ended: sockets keep a namespace alive."""
        for held in self.held + ([self.relay] if self.relay else []):
            held.kill()
            held.wait()
            held.stdin.close()
            held.stdout.close()
        if self.before >= 0:
            _checked(LIBC.setns(self.before, CLONE_NEWNET))
            os.close(self.before)
            self.before = -1


def why_not():
    for tool in ("ip", "nft", "unshare", "nsenter"):
        if not shutil.which(tool):
            return f"needs {tool}"
    try:
        with Hosts(2) as hosts:
            hosts.cut([0])
            hosts.lose(50)
    except PermissionError:
        return "needs root, or the user namespace that scripts/test.sh makes"
    except (OSError, subprocess.SubprocessError) as e:
        return f"no network namespaces here: {e}"
    return None

"""Keys: who is a member, and what others see, hear and can do."""

import contextlib
import os
import re
import signal
import socket
import subprocess
import threading
from pathlib import Path

import client
import noise
import pytest
from net import PEER, SEED, SLOW, environment, free_port, ms, passed, wait_until
from proxy import Proxy

T = 30 * SLOW  # for one answer
LINES = [b"%04d secret-marker-%04d" % (i, i) for i in range(1000)]


def keyed(net, seeds=1, **settings):
    net.set_up(seeds, **settings)
    net.set_key(key := noise.make_key())
    for i in range(seeds):
        net.seed(i)
    return key


def printed_once(peers, lines, seconds=30):
    want, size = sorted(lines), sum(len(line) + 1 for line in lines)
    # Reading all of it again and again would take the processor from those who print.
    wait_until(lambda: all(p.out_path.stat().st_size >= size for p in peers), seconds, "all lines")
    assert all(sorted(p.lines()) == want for p in peers)


# --- members ---------------------------------------------------------------------


@pytest.mark.sanitize
def test_members_hear_each_other_and_the_key_is_nowhere_to_be_seen(net):
    key = keyed(net, 1)
    a, b, c = peers = net.peers(3, "--receive")
    lines = LINES + [b"%d " % i + b"x" * 60000 for i in range(20)]
    assert net.send(lines).returncode == 0
    printed_once(peers, lines)
    listed = net.run(PEER, "-c", "config.ini", *net.options({}), "--list")
    assert all(p.address.encode() in listed.stdout for p in peers)
    a.wait_log(rf"keys .*{noise.key_id(key).hex()}")
    for process in (a, net.processes[0]):
        assert process.status()["security"] == "keyed"
        shown = process.log_text().encode() + process.out() + process.err().encode()
        shown += Path(f"/proc/{process.pid}/cmdline").read_bytes()
        environ = Path(f"/proc/{process.pid}/environ")
        if os.geteuid() == 0:
            shown += environ.read_bytes()
        else:  # a process with a key is not dumpable: even its own user cannot look inside
            with pytest.raises(PermissionError):
                environ.read_bytes()
        for secret in (key.encode(), noise.secret_of(key), noise.secret_of(key).hex().encode()):
            assert secret not in shown
    b.kill()  # it is missed; one that leaves says so
    wait_until(lambda: net.gone(b.address), 20)
    wait_until(lambda: f"lost {b.address}" in a.log_text() + c.log_text())
    assert c.ends() == 0
    wait_until(lambda: net.gone(c.address), 20)


def test_a_member_that_is_slow_to_greet_stays_listed(net):
    """It has as long for that as a peer without a key has for its answer."""
    keyed(net, 1, seed__verify_connect=ms(300), seed__verify_reply="100s")
    seed, peer = net.processes[0], net.peer(wait=True)
    wait_until(lambda: peer.address in net.listed(0), 10)
    peer.send_signal(signal.SIGSTOP)
    answer = client.request(net.seeds[0], "Death", address=peer.address, incarnation=0,
                            reason="silent")
    assert answer["verdict"] == "verifying"
    wait_until(passed(0.5 * SLOW))  # longer than a connect may take
    peer.send_signal(signal.SIGCONT)
    wait_until(lambda: peer.address in net.listed(0), 10)
    assert not re.search("probe .*silent", seed.synced_log())


# --- strangers -------------------------------------------------------------------


def heard_by(address, data, seconds=T):
    """All that the other side says to somebody who sends this and waits for the end."""
    got = b""
    with socket.create_connection(client.split_address(address), seconds) as sock:
        try:
            sock.sendall(data)
            while more := sock.recv(4096):
                got += more
        except ConnectionResetError:
            pass
    return got


def strangers(key, role):
    other = noise.make_key()
    greeting = noise.Handshake(key, role).first()
    wrong = noise.Handshake(other, role).first()
    named = noise.MAGIC + bytes([1, 1, role, 0]) + noise.key_id(key)
    return {
        "a plain peer": client.frame(client.message("Liveliness", nonce=1)),
        "another key": wrong,
        "our id, another key": named + wrong[16:],
        "a flipped bit": greeting[:-1] + bytes([greeting[-1] ^ 1]),
        "noise": os.urandom(512),
        "the other kind": noise.Handshake(key, 3 - role).first(),
        "another version": greeting[:4] + b"\x02" + greeting[5:],
        "a web browser": b"GET / HTTP/1.1\r\nHost: here\r\n\r\n",
    }


def test_a_stranger_is_answered_with_nothing_and_makes_way_for_a_member(net):
    key = keyed(net, 1, seed__max_connections=8, peer__max_connections=8)
    peer = net.peer(wait=True)
    for address, role in ((net.seeds[0], noise.TO_SEED), (peer.address, noise.TO_PEER)):
        for who, data in strangers(key, role).items():
            assert heard_by(address, data) == b"", who
    wait_until(lambda: peer.status()["rejected"]["key"] == len(strangers(key, 1)))
    peer.wait_log(r"reject .*key: key [0-9a-f]{16} is not in the key file")
    for address in (net.seeds[0], peer.address):
        with contextlib.ExitStack() as silent:
            for _ in range(24):
                silent.enter_context(socket.create_connection(client.split_address(address)))
            assert client.identity(address, T)[0] == address


@pytest.mark.slow
def test_a_crowd_of_strangers_costs_no_memory(net):
    key = keyed(net, 1)
    peer = net.peer(wait=True)
    wrong = strangers(key, noise.TO_PEER)["another key"]

    def resident_kib_after(n):
        assert not any(heard_by(peer.address, wrong) for _ in range(n))
        # Only root may read the exact figure of a process that is not dumpable.
        name, field = ("smaps_rollup", "Rss:") if os.geteuid() == 0 else ("status", "VmRSS:")
        with open(f"/proc/{peer.pid}/{name}") as lines:
            return next(int(line.split()[1]) for line in lines if line.startswith(field))
    before = resident_kib_after(400)
    assert resident_kib_after(20_000) < before + 1024 or SLOW > 1  # a sanitizer frees nothing


# --- on the path -----------------------------------------------------------------


@pytest.fixture
def proxies(request):
    made = []

    def make(host):
        made.append(Proxy(host))
        return made[-1]
    yield make
    for proxy in made:
        proxy.close()


@pytest.mark.parametrize("has_key", [True, False], ids=["keyed", "plain"])
def test_on_the_path_nothing_can_be_read(net, proxies, has_key):
    """Two peers and a seed that only know each other's proxies. Without a key the proxies see
    it all, so this test can fail."""
    net.set_up(1, overlay__dials="1")  # with one link nobody looks for the sender, who has no proxy
    real = list(net.seeds)
    roads = [proxies(net.host) for _ in range(3)]
    if has_key:
        net.set_key(noise.make_key())
    roads[0].target = real[0]
    net.config.write_text(f"[seeds]\nnode1 = {roads[0].address}\n")
    net.seed(0, "-l", real[0])
    peers = []
    for road in roads[1:]:
        port = free_port(net.host)
        road.target = client.join_address(net.host, port)
        peers.append(net.peer("--receive", "-a", road.address, port=port))
    wait_until(lambda: all(p.try_neighbors() for p in peers), 20, "linked")
    assert net.send(LINES).returncode == 0
    printed_once(peers, LINES)
    seen = b"".join(road.bytes() for road in roads)
    assert len(seen) > 50_000
    found = sum(line[5:] in seen for line in LINES)
    addresses = sum(road.address.encode() in seen for road in roads[1:])
    assert (found, addresses) == ((0, 0) if has_key else (len(LINES), 2))
    assert (b'"type"' in seen) == (not has_key)


def test_on_the_path_nothing_can_be_changed_or_said_again(net, proxies):
    key = keyed(net, 1, seed__period="1h")  # nobody else registers meanwhile
    peer, flip, road = net.peer(wait=True), threading.Event(), proxies(net.host)
    road.target = peer.address

    def change(data, forth):
        if forth and flip.is_set():
            return data[:-1] + bytes([data[-1] ^ 0x10])
        return data
    road.change = change
    sock = socket.create_connection(client.split_address(road.address), T)
    with client.Conn(sock=noise.Keyed(sock, key, noise.TO_PEER), timeout=T) as conn:
        assert conn.ask("Liveliness", nonce=3)["nonce"] == 3
        flip.set()
        conn.send("Liveliness", nonce=4)
        assert conn.ends(T)
    peer.wait_log("forged record")
    assert peer.status()["rejected"]["malformed"] == 1

    seed, road = net.processes[0], proxies(net.host)
    wait_until(lambda: net.listed(0) == {peer.address}, 10)
    road.target = seed.address
    client.membership.seeds = [seed.address, road.address]
    client.request(road.address, "Register", address="127.0.0.1:9", incarnation=1)
    recorded, registers = bytes(road.seen[0][0]), seed.status()["registers"]
    assert len(recorded) > 150
    for _ in range(20):
        # The answer to the first message of a handshake, which no replay can go on from, and
        # a last record.
        assert len(heard_by(seed.address, recorded)) <= 48 + 20
    assert seed.status()["registers"] == registers and net.listed(0) == {peer.address}


# --- key files -------------------------------------------------------------------


def write(path, text, mode=0o600):
    path.write_text(text)
    path.chmod(mode)
    return str(path)


def test_a_bad_key_file_is_refused_with_its_reason(net):
    """And one that --genkey made is good."""
    net.set_up(1)
    made, d = net.run(PEER, "--genkey").stdout.decode(), net.directory
    assert re.fullmatch(r"[A-Za-z0-9+/]{43}=\n", made)
    assert net.run(PEER, "--genkey").stdout.decode() != made
    good = write(d / "good", f"# mine\n{made}")
    os.mkfifo(d / "pipe", 0o600)
    for path, reason in ((write(d / "open", made, 0o640), "others may read or write it"),
                         (write(d / "four", "".join(noise.make_key() + "\n" for _ in range(4))),
                          "four:4: more than 3 keys"),
                         (write(d / "long", "#" * 5000), "is too long"),
                         (str(d), "is not a file"), (str(d / "pipe"), "is not a file")):
        for program, *more in ([PEER], [SEED, "--check"]):
            def run(path, program=program, more=more):
                return net.run(program, "-c", "config.ini", "--set", f"security.key_file={path}",
                               *more)
            text = run(path).stderr.decode()
            assert (run(path).returncode, text.count("\n")) == (78, 1), text
            assert reason in text and path in text and made.strip() not in text
    assert run(good).returncode == 0


def in_own_mounts(net, script):
    """What a shell says that may mount what it likes; nobody else sees it."""
    unshare = ["unshare", *([] if os.getuid() == 0 else ["-r"]), "-m", "sh", "-c"]
    if subprocess.run([*unshare, "mount -t tmpfs tmpfs ."], cwd=net.directory,
                      stderr=subprocess.DEVNULL).returncode != 0:
        pytest.skip("cannot mount here")
    return subprocess.run([*unshare, script, PEER], cwd=net.directory, text=True, timeout=20 * SLOW,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          env=environment()).stdout.splitlines()


def test_others_may_read_a_key_only_on_a_read_only_mount_of_its_own(net):
    """As Docker and Kubernetes mount secrets. A service with ProtectSystem= has nothing but
    read-only files, which everybody else may read all the same."""
    net.set_up(1)
    write(net.directory / "key", noise.make_key() + "\n")
    said = in_own_mounts(net, """
        check() { "$0" --check --set security.key_file="$1" 2>&1; }
        mkdir secret && mount -t tmpfs tmpfs secret && cp key secret && chmod 0444 secret/key
        check secret/key
        for top in /*/; do mkdir "secret$top" && mount --rbind "$top" "secret$top"; done 2>/dev/null
        mount -o remount,ro,bind secret
        check secret/key
        # The same file, with its mount as the root file system.
        unshare --root=secret --wd="$PWD" "$0" --check --set security.key_file=/key
        """)
    assert ["chmod 600" in line for line in said] == [True, False, True], said
    assert said[1] == "config.ini: ok, 1 seed"


def test_beyond_loopback_a_key_is_needed_or_a_word(net):
    net.set_up(1)
    for program in (SEED, PEER):
        done = net.run(program, "-c", "config.ini", "-l", "0.0.0.0:0")
        assert (done.returncode, done.stderr.count(b"\n")) == (78, 1)
        assert b"key_file" in done.stderr and b"--genkey" in done.stderr
    net.set_key(noise.make_key())
    for settings, status in (({}, "keyed"), ({"security.key_file": "", "security.insecure": "yes"},
                                             "insecure")):
        port = free_port(net.host)
        peer = net.peer("-l", f"0.0.0.0:{port}", "-a", f"127.0.0.1:{port}", port=port,
                        settings=settings)
        peer.wait_log(" start ")
        assert peer.status()["security"] == status
        assert bool(re.search("insecure .*no key", peer.synced_log())) == (status == "insecure")


# --- another key -----------------------------------------------------------------


def hup(processes, pattern):
    """SIGHUP to all; each has taken the new keys when its log says so."""
    # The line from the start must not be taken for the reaction to the signal.
    wait_until(lambda: all(re.search("keys +loaded", p.log_text(older=True)) for p in processes))
    before = [len(re.findall(pattern, p.log_text(older=True))) for p in processes]
    for p in processes:
        p.send_signal(signal.SIGHUP)
    wait_until(lambda: all(len(re.findall(pattern, p.log_text(older=True))) > n
                           for p, n in zip(processes, before)), 10, "keys read again")


def rotate(net, processes, old, new):
    """As docs/keys.md says: add the new one, dial with it, forget the old one."""
    for keys in ((old, new), (new, old), (new,)):
        net.set_key(*keys)
        hup(processes, rf"keys +loaded, primary first: {noise.key_id(keys[0]).hex()}")


def renewed(peers, key):
    """Do all live links have this key?"""
    return all(set(p.status()["keys"]) == {noise.key_id(key).hex()} for p in peers)


def test_a_key_is_changed_while_all_goes_on(net, full):
    """20 peers, 3 seeds and three changes at full size. One machine is left out."""
    n, seeds, changes = (20, 3, 3) if full else (3, 1, 1)
    first = key = keyed(net, seeds)
    peers = net.peers(n, "--receive")
    source = net.peer("--send", stdin=-1)
    members = list(net.processes)
    net.set_key(key, name="left")
    lost = net.peer("--receive")
    net.wait_connected([*peers, source, lost])
    stop, said = threading.Event(), []

    def talk():
        while not stop.wait(0.01):
            said.append(b"%06d through it all" % len(said))
            source.say(said[-1] + b"\n")
    thread = threading.Thread(target=talk)
    thread.start()
    try:
        for _ in range(changes):
            new = noise.make_key()
            rotate(net, members, key, new)
            wait_until(lambda new=new: renewed([*peers, source], new), 60, "only the new key")
            key = new
    finally:
        stop.set()
        thread.join()
    pattern = rf"key: key {noise.key_id(first).hex()} is not in the key file"
    wait_until(lambda: any(p.log_has(pattern) for p in members), 60, "the one left out is named")
    source.say("not for all\n")
    source.popen.stdin.close()
    assert source.wait(30) == 0
    printed_once(peers, [*said, b"not for all"])
    assert lost.ends() == 0
    assert b"not for all" not in lost.lines()


def test_who_is_left_without_a_common_key_reads_the_file_again(net):
    """Nobody sends a SIGHUP to a receiver in a pipeline."""
    keyed(net, 1)
    receiver = net.peer("--receive", wait=True)
    new = noise.make_key()
    net.set_key(new)
    hup(net.processes[:1], rf"keys +loaded, primary first: {noise.key_id(new).hex()}")
    speaker = net.peer(stdin=-1)
    net.wait_connected([receiver, speaker], 30)
    speaker.say("send heard\n")
    wait_until(lambda: receiver.lines() == [b"heard"], 10)


def test_a_bad_file_leaves_the_old_keys(net):
    key = keyed(net, 1)
    peer = net.peer("--receive", "--log-dir", "logs", wait=True)
    path = net.directory / "key"
    write(path, "nonsense\n")
    hup(net.processes, r"keys +keeping the old keys: .*key:1: not a key")
    assert client.identity(peer.address)[0] == peer.address
    write(path, key + "\n")
    hup(net.processes, r"keys +loaded, primary first")

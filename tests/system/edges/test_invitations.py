"""`invite` and `join`, and the daemons that find an edge's key."""

import os
import subprocess
import tempfile

import pytest
from edge_fleet import EdgeFleet
from exclusion import new_network_key
from machine_helpers import needs_root
from net import PEER, SEED, free_port
from new_machine import NewMachine, version_1
from noise import EdgeKey

NAME = "Shop7.eu"


class Inviter:
    """A server's configuration and key, with a running seed."""

    def __init__(self, net):
        self.net, self.fleet = net, EdgeFleet(net)
        self.host = self.fleet.server(up=False)
        self.folder, self.key = self.host.directory, self.fleet.key
        self.seeds = [f"seed {seed}" for seed in net.seeds]

    def run(self, *words, **how):
        return self.net.run(PEER, "-c", self.folder / "config.ini", *words, **how)

    def invite(self, name=NAME):
        done = self.run("invite", name)
        assert (done.returncode, done.stderr) == (0, b"")
        return done.stdout

    def refuses(self, cause, *words, status=78):
        done = self.run("invite", *words)
        assert (done.returncode, done.stdout) == (status, b"") and cause in done.stderr.decode()

    def add_signer(self, name):
        """Returns the signer's line, and its fingerprint."""
        path = self.net.directory / name
        subprocess.run(["ssh-keygen", "-qted25519", "-N", "", "-C", name, "-f", path], check=True)
        line = "* " + path.with_suffix(".pub").read_text().strip()
        with open(self.folder / "signers", "a", encoding="utf-8") as signers:
            signers.write(f"# {name}\n{line}\r\n")
        (self.folder / "signers").chmod(0o644)
        return line, subprocess.check_output(["ssh-keygen", "-lf", path], text=True).split()[1]


@pytest.fixture(name="server")
def server_fixture(net):
    return Inviter(net)


@pytest.mark.sanitize
def test_an_invitation_gives_a_name_a_key_and_the_signers(net, server):
    (ann, first), (bob, second) = server.add_signer("ann"), server.add_signer("bob")
    next_key = new_network_key()
    (server.folder / "key").write_text(f"{server.key}\n{next_key}\n")
    keys = [EdgeKey(key, NAME).line for key in (server.key, next_key)]
    invitation = server.invite()
    assert invitation == version_1(*server.seeds, *(f"key {key}" for key in keys),
                                   f"signer {ann}", f"signer {bob}")

    shop = NewMachine(net, "shop")
    said = shop.set_up("join", "-", input=b"\xef\xbb\xbf" + invitation.replace(b"\n", b" \r\n "))
    assert shop.key.read_text().splitlines() == keys
    assert f"\nname = {NAME}\n" in shop.config.read_text()
    assert (shop.home / "signers").read_text() == f"{ann}\n{bob}\n"
    assert first in said and second in said and "Start the agent" in said
    assert "needs no open port" in said and "seed -c" not in said
    assert not any(key.split()[0] in said for key in keys)


def test_signers_reach_only_a_new_edge(net, server):
    line, _ = server.add_signer("ann")
    invitation = server.invite()
    shop, laptop = NewMachine(net, "shop"), NewMachine(net, "laptop")
    signers = shop.home / "signers"
    shop.set_up("join", "-", "--update", input=invitation)
    assert not signers.exists()
    signers.write_text("# all are revoked\n")
    assert "were not installed" in shop.set_up("join", "-", input=invitation)
    assert signers.read_text() == "# all are revoked\n"

    signers.unlink()
    done = shop.run("join", "-", input=version_1(
        *server.seeds, f"key {EdgeKey(server.key, NAME).line}", "signer * nonsense"))
    assert done.returncode == 1 and b"has joined, but has no agent" in done.stderr

    laptop.set_up("join", "-", input=version_1(f"seed 127.0.0.1:{free_port('127.0.0.1')}",
                                               f"key {server.key}", f"signer {line}"))
    assert not (laptop.home / "signers").exists()


@pytest.mark.hosts
@needs_root
def test_an_invitation_brings_no_revoked_signer_back(net, server):
    (ann, _), (bob, _) = server.add_signer("ann"), server.add_signer("bob")
    (server.folder / "signers").write_bytes(f"\ufeff{ann}\r\n{bob}\n".encode())
    revoked = net.directory / "lib/seedpeer-deploy/revoked-signers"
    revoked.parent.mkdir(parents=True)
    invite = ("unshare", "-m", "sh", "-ec", 'mount --bind "$0" /var/lib; exec "$@"',
              revoked.parents[1], PEER, "-c", server.folder / "config.ini", "invite", NAME)
    revoked.write_text(f"# seedpeer-revoked-signers 1 signers 7\n{ann.removesuffix(' ann')}\n")
    assert net.run(*invite).stdout == version_1(
        *server.seeds, f"key {EdgeKey(server.key, NAME).line}", f"signer {bob}")

    revoked.unlink()
    revoked.mkdir()
    done = net.run(*invite)
    assert (done.returncode, done.stdout) == (78, b"") and b"revoked-signers" in done.stderr


def test_invite_refuses_what_would_give_an_edge_too_much(server):
    for words in (), ("a", "b"), ("",):
        server.refuses("the name of one machine", *words, status=2)
    server.refuses("invalid name", "a b", status=2)
    server.refuses("the name of this machine", "Alpha")
    server.refuses("the host of a seed", "127.0.0.1")
    server.refuses("need a network key", "shop", "--set", "security.key_file=")
    with open("/dev/full", "wb") as full:
        assert subprocess.run([PEER, "-c", server.folder / "config.ini", "invite", "shop"],
                              stdout=full, stderr=subprocess.DEVNULL, check=False).returncode == 74

    signers = server.folder / "signers"
    signers.write_text("#" * 40000)
    server.refuses("too long", "shop")
    signers.write_text("#")
    signers.chmod(0o664)
    server.refuses("another user can change it", "shop")
    signers.chmod(0o644)
    if os.geteuid() == 0:
        os.chown(signers, 12345, -1)
        server.refuses("another user can change it", "shop")
    signers.unlink()
    (server.folder / "key").write_text(EdgeKey(server.key, "alpha").line)
    server.refuses("this machine is an edge", "shop")


@pytest.mark.root
def test_root_invites_with_the_key_of_any_daemons_user(server):
    if os.geteuid() != 0:
        pytest.skip("needs root")
    server.add_signer("ann")
    (server.folder / "signers").chmod(0o600)
    with tempfile.NamedTemporaryFile("w", dir="/tmp") as key:  # which that user can reach
        print(server.key, file=key, flush=True)
        os.chown(key.name, 12345, 12345)
        done = server.run("invite", NAME, "--set", f"security.key_file={key.name}")
    assert (done.returncode, done.stderr, done.stdout) == (0, b"", server.invite())


def test_join_keeps_a_machines_role_and_name(net, server):
    shop, till, box = (NewMachine(net, name) for name in ("shop", "till", "box"))
    invitation, join_file = server.invite(), version_1(*server.seeds, f"key {server.key}")
    outdated = version_1(*server.seeds, f"key {EdgeKey(new_network_key(), NAME).line}")
    box.refuses(f"invite {NAME}'", "join", "-", input=outdated)
    (box.home / "config.ini.d").mkdir(parents=True)
    (box.home / "config.ini.d/name.ini").write_text("[peer]\nname = box\n")
    done = box.run("join", "-", input=invitation)
    assert done.returncode == 78 and b"the name 'box'" in done.stderr and not box.key.exists()

    shop.set_up("join", "-", input=invitation)
    shop.refuses("this machine is an edge", "join", "-", "--update", input=join_file)
    shop.refuses("this machine is an edge", "init", *net.seeds)
    shop.refuses("the invitation is for shop2", "join", "-", "--update",
                 input=server.invite("shop2"))
    shop.key.write_text(EdgeKey(new_network_key(), NAME).line)
    shop.refuses("use a current invitation with --update", "join", "-", input=invitation)
    shop.set_up("join", "-", "--update", input=invitation)
    assert shop.key.read_text() == EdgeKey(server.key, NAME).line + "\n"

    till.set_up("join", "-", input=invitation)
    till.key.write_text(server.key)
    till.refuses("rekey --edge", "join", "-", "--update", input=invitation)


def test_no_daemon_starts_with_the_key_of_another_role_or_name(net, server):
    (server.folder / "key").write_text(EdgeKey(server.key, "shop").line)
    seed = SEED, "-c", server.folder / "config.ini", net.names[0]
    for check in (), ("--check",):
        done = server.run(*check)
        assert done.returncode == 78 and b"the key of the edge shop" in done.stderr
        done = net.run(*seed, *check)
        assert done.returncode == 78 and b"a seed needs the network key" in done.stderr

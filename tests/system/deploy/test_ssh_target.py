"""The steps of ssh.target accept only a list of keys that will work, and that alone decides.
sshd and systemctl are stand-ins here; scripts/systemd.sh has the real ones."""

import os
import re
import shutil
import subprocess

import pytest
from build_helpers import ROOT, once
from name_server import MOUNT
from net import PEER

pytestmark = [once]


class SshMachine:
    """Has the package's files in a folder of its own, and two public keys."""

    def __init__(self, root):
        self.root, self.new = root, root / "new"
        for name, source in {"usr/share/seedpeer/ssh.target": "deploy/ssh.target",
                             "usr/share/seedpeer/sshd.sh": "deploy/sshd.sh",
                             "etc/ssh/seedpeer_config": "systemd/seedpeer_config"}.items():
            text = (ROOT / "packaging" / source).read_text()
            self.write(name, re.sub(r"/(etc|run|usr)/", rf"{root}\g<0>", text))
        self.write("etc/seedpeer/config.ini", "[seeds]\none = 127.0.0.1:5345\n")
        keygen = shutil.which("ssh-keygen")
        for name, script in {
                "sshd": "test -e host-keys",
                "systemctl": 'echo "$*" >>calls',
                "ssh-keygen": f'[ "$1" = -A ] || exec {keygen} "$@"; echo made >>host-keys',
                "seedpeer-peer": f'exec "{PEER}" -c etc/seedpeer/config.ini "$@"'}.items():
            self.write(f"usr/sbin/{name}", f"#!/bin/sh\n{script}\n").chmod(0o755)
        for name in "ann", "bob":
            subprocess.run([keygen, "-qt", "ed25519", "-N", "", "-C", name, "-f", root / name],
                           check=True)
        self.ann, self.bob = ((root / f"{name}.pub").read_text().strip() for name in ("ann", "bob"))
        self.steps = dict(re.findall(r"(?m)^(\w+) = (.*)",
                                     (root / "usr/share/seedpeer/ssh.target").read_text()))

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def run(self, command):
        env = {"PATH": f"{self.root}/usr/sbin:{os.environ['PATH']}", "NEW": str(self.new)}
        return subprocess.run(["sh", "-ec", command], cwd=self.root, env=env, text=True, timeout=60,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)

    def prepare(self, keys, encoding="utf-8"):
        self.new.write_bytes(keys.encode(encoding))
        return self.run(self.steps["prepare"])

    def has_started_sshd(self):
        calls = self.root / "calls"
        return calls.exists() and "enable --now seedpeer-ssh.socket" in calls.read_text()


@pytest.fixture
def shop(tmp_path):
    return SshMachine(tmp_path)


def test_keys_work_as_editors_save_them_and_host_keys_are_made_once(shop):
    lines = ["# the team", "", f"no-pty {shop.ann}", shop.bob,
             rf'restrict,command="echo \"a, b\"",X11-forwarding {shop.bob}']
    for mark, end in ("", "\n"), ("\ufeff", "\r\n"), ("", "\r"):
        done = shop.prepare("".join(f"{mark}{line}{end}" for line in lines))
        assert done.returncode == 0, done.stdout
        assert shop.new.read_bytes().rstrip(b"\n") == "\n".join(lines).encode()
    assert shop.has_started_sshd() and (shop.root / "host-keys").read_text() == "made\n"
    assert shop.run(shop.steps["health"]).returncode == 0


def test_a_list_that_would_deny_a_key_is_refused(shop):
    for keys, encoding, cause in [
            ("# nobody\n", "utf-8", "has no public key"),
            (f"{shop.ann}\n\n{shop.bob[:50]}", "utf-8", "line 3 of the keys is no public key"),
            (f"{shop.ann}{shop.bob}\n", "utf-8", "line 1 of the keys has two keys"),
            (f"ann: {shop.ann}\n", "utf-8", "line 1 of the keys has an unknown option"),
            (f"restrict,nopty {shop.ann}\n", "utf-8", "line 1 of the keys has an unknown option"),
            (f"{shop.ann}\n", "utf-16", "UTF-16")]:
        done = shop.prepare(keys, encoding)
        assert done.returncode == 1 and cause in done.stdout, done.stdout
    assert not shop.has_started_sshd()


@pytest.mark.parametrize("name, text, cure", [
    ("etc/seedpeer/config.ini.d/.ssh-keys", "", "without .ssh-keys"),
    ("etc/seedpeer/config.ini.d/own.ini", "[queries]\nssh = connect:127.0.0.1:22\n", "entry ssh"),
    ("etc/seedpeer/config.ini.d/own.ini", "[queries]\nssh = connect:/run/seedpeer-ssh\n",
     "entry ssh"),
    ("etc/ssh/seedpeer_config", "AuthorizedKeysFile /root/keys\n", "to AuthorizedKeysFile")])
def test_a_rival_of_the_list_fails_the_push_and_the_check(shop, name, text, cure):
    shop.write(name, text)
    for done in shop.prepare(shop.ann), shop.run(shop.steps["health"]):
        assert done.returncode == 1 and cure in done.stdout, done.stdout
    assert not shop.has_started_sshd()


def test_a_machine_without_the_target_is_too_old(shop):
    (shop.root / "usr/share/seedpeer/ssh.target").unlink()
    done = shop.prepare(shop.ann)
    assert done.returncode == 1 and "upgrade this machine" in done.stdout
    assert shop.run(shop.steps["health"]).returncode == 1


def test_the_script_still_works_in_a_folder_of_settings(shop):
    shop.write("etc/seedpeer/config.ini.d/.ssh-keys", f"{shop.ann}\n")
    assert shop.run("sh -e usr/share/seedpeer/sshd.sh").returncode == 0
    assert shop.has_started_sshd()


def run_unshared(options, *command, **how):
    if subprocess.run(["unshare", options, "true"], check=False).returncode != 0:
        pytest.skip("cannot make namespaces here")
    return subprocess.run(["unshare", options, *command], stdout=subprocess.PIPE, text=True,
                          timeout=60, check=True, **how).stdout


@pytest.mark.skipif(not os.path.exists("/usr/sbin/sshd"), reason="needs sshd")
def test_sshd_admits_only_keys_of_root_takes_the_locale_and_probes_its_client(shop):
    # For root, sshd would demand /run/sshd; in a user namespace it is nobody.
    settings = run_unshared("-U", "/usr/sbin/sshd", "-T", "-h", shop.root / "ann",
                            "-f", ROOT / "packaging/systemd/seedpeer_config").splitlines()
    assert {"authenticationmethods publickey", "allowusers root", "acceptenv LANG",
            "acceptenv LC_*", "clientaliveinterval 30"} <= set(settings)


@pytest.mark.skipif(not shutil.which("ip"), reason="needs ip")
def test_a_login_asks_no_name_server_for_its_client(tmp_path):
    unit = (ROOT / "packaging/systemd/seedpeer-ssh@.service").read_text()
    aliases = re.search(r"(?m)^Environment=HOSTALIASES=/usr/share/seedpeer/(.*)", unit)[1]
    (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.1\nsearch shop.test\n")
    (tmp_path / "nsswitch.conf").write_text("hosts: dns\n")

    def count_questions(name):
        script = (f"ip link set lo up; getent ahosts {name};"
                  "awk '/^Udp: [0-9]/ { print $5 }' /proc/net/snmp")  # OutDatagrams
        env = {**os.environ, "HOSTALIASES": str(ROOT / "packaging/deploy" / aliases)}
        return int(run_unshared("-rmn", "sh", "-ec", MOUNT, tmp_path, "sh", "-c", script, env=env))

    assert count_questions("UNKNOWN") == 0 < count_questions("other")

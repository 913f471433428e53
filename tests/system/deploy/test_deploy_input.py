"""The input of `deploy setup` and `deploy bundle`, and the keys that can sign."""

import os
import shlex
import shutil
import tempfile
from pathlib import Path

import pytest
from deploy_fleet import DEPLOY
from deploy_solo import Release, Solo, entry, folder, public
from machine_helpers import AS_NOBODY, NOBODY
from net import PEER, SLOW, free_port, wait_until

pytestmark = pytest.mark.slow


@pytest.fixture
def solo(net):
    return Solo(net)


def assert_refused(done, words, status=2):
    assert (done.returncode, done.stdout or b"") == (status, b""), (words, done.stderr)
    assert words in done.stderr.decode()


def test_setup_takes_keys_as_people_save_them(solo):
    key = public(solo.key).strip()
    for text in (f"\ufeff# ours\r\n\r\n  {key}\r\n", key.replace(" ", "\t"),
                 f"other/{'0' * 64},app/* {key}", f"*,!signers/* {key}",
                 f'* namespaces="git,seedpeer-deploy",valid-after="20200101" {key}'):
        done = solo.first.deploy("setup", "-", input=text.encode())
        assert done.returncode == 0, (text, done.stderr)
        assert solo.applies(solo.target("app"), "1")["signer"] == "ann"


@pytest.mark.sanitize
def test_setup_refuses_a_line_that_would_permit_nothing(solo):
    key, before = public(solo.key), solo.signers.read_text()
    prefixes = ["ann", "app", "app/", "app/9f2c", "App/*", "*@example.com", "* ann", "app/* db/*",
                'from="*"', "restrict", '* namespaces="git"', "* valid-before=tomorrow"]
    lines = [solo.key.read_text(), key[:40], key.strip() + key, key.replace("\n", "\r") * 2,
             f"\0{key}", *(f"{prefix} {key}" for prefix in prefixes)]
    statuses = {line: solo.first.deploy("setup", "-", input=(key + line).encode()).returncode
                for line in lines}
    assert [line for line in lines if statuses[line] != 2] == []
    for text, words in (key + "x", "line 2"), ("# none\n", "no key"), (key * 9999, "too long"):
        assert_refused(solo.first.deploy("setup", "-", input=text.encode()), words)
    assert_refused(solo.first.deploy("setup", "missing"), "No such file")
    assert_refused(solo.first.deploy("setup", "."), "Is a directory")
    assert solo.signers.read_text() == before


def test_setup_needs_a_trusted_configuration_with_a_name(solo):
    config = folder(solo.work / "etc") / "config.ini"

    def setup():
        return solo.net.run(DEPLOY, "-c", config, "setup", f"{solo.key}.pub")
    assert_refused(setup(), "No such file", 1)
    for text, mode, words in ("", 0o644, "no [peer] name"), ("name = a", 0o666, "writable"):
        config.write_text(f"[peer]\n{text}\n")
        config.chmod(mode)
        assert_refused(setup(), words, 1)
    assert os.listdir(config.parent) == ["config.ini"]
    config.chmod(0o644)
    assert setup().returncode == 0


@pytest.mark.sanitize
def test_bundle_refuses_bad_input(solo):
    def bundle(target=solo.target("app"), source=solo.source("1"), key=solo.key, **how):
        return solo.net.run(DEPLOY, "bundle", target, source, "--sign", key, **how)
    bad = solo.work / "bad.target"
    for text, words in [(b"", "'path' is missing"), (b"path = app", "absolute"),
                        (b"path = /a\nrelaod = x", "line 2"), (b"path = /a\0", "UTF-8"),
                        (b"#\n" * 99999, "larger"),
                        (b"path = /a\n#-----BEGIN SSH SIGNATURE-----\n", "signature")]:
        bad.write_bytes(text)
        assert_refused(bundle(bad), words)
    for name in "App.target", "app", ".target", "a" * 64 + ".target":
        assert_refused(bundle(name), "NAME.target")
    assert_refused(bundle("missing.target"), "No such file")
    os.mkfifo(folder(solo.work / "pipes") / "pipe")
    (folder(solo.work / "links") / "link").symlink_to("../ann")
    (solo.work / ("deep/" * 70)).mkdir(parents=True)
    os.truncate(folder(solo.work, huge="") / "huge", 9 << 30)
    for source, words in [("missing", "No such file"), ("pipes", "not a folder, link or file"),
                          ("links", "may leave"), ("deep", "deeply nested"), ("huge", "8 GiB"),
                          ("/proc/version", "changed while it was read")]:
        assert_refused(bundle(source=solo.work / source), words)
    assert_refused(bundle(key="missing"), "cannot sign")
    assert_refused(bundle(env={"PATH": str(solo.root)}), "cannot run ssh-keygen")
    with open("/dev/full", "wb") as full:
        assert_refused(bundle(stdout=full), "No space", 1)


def test_a_misleading_keep_is_refused_only_before_it_is_signed(solo):
    site = folder(solo.work / "site", page="1")
    for keep, cure in ("a, b", "[,]"), ('"my files"', "write ? for a space"):
        target = solo.target("app", keep=keep)
        for words in ["bundle", "--sign", solo.key], ["push", "--dry-run"]:
            assert_refused(solo.first.deploy(*words, target, site), cure)
    solo.applies(Release(target, entry("d", "."), solo.key))

    target = solo.target("app", keep='"my?files a[,]b [{]c}"')
    assert "each word in the quotes" in solo.push(target, site).expect("0 applied").stderr
    kept = dict.fromkeys(("my files", "a,b", "{c}"), "data")
    folder(solo.app, **kept)
    solo.applies(target, folder(site, page="2"))
    assert {path.name: path.read_text() for path in solo.app.iterdir()} == kept | {"page": "2"}


def test_a_bundle_needs_no_configuration_and_is_pushed_whole_and_once(solo):
    target = solo.work / "app.target"
    target.write_text(f"\ufeff# no final newline\r\n  path = {solo.app}")
    for source, installed in (solo.source("1"), "1"), ("--remove", None):
        bundle = solo.net.run("env", "-C", solo.root, DEPLOY, "bundle", target, source,
                              "--sign", solo.key).stdout
        for damaged in b"", bundle[:200], bundle[:-1], bundle[:-1] + b"2", bundle * 2, b"x" * 99999:
            assert "invalid bundle" in solo.send(damaged).expect("2").stderr
        solo.applies(bundle)
        assert solo.read("app") == [installed]
        assert "pushed before" in solo.send(bundle).expect("1").stderr


def test_a_passphrase_is_read_from_the_terminal(solo, terminal):
    solo.net.run("ssh-keygen", "-p", "-N", "open sesame", "-f", solo.key, check=True)
    screen = terminal("env", "DISPLAY=none", "SSH_ASKPASS=false", "SSH_AUTH_SOCK=",
                      *solo.first.argv("push", solo.target("app"), solo.source("1"),
                                       "--sign", solo.key))
    screen.wait("Enter passphrase", 30)
    screen.type("open sesame\n")
    assert (screen.process.wait(30), solo.read("app")) == (0, ["1"])


def test_an_rsa_key_signs_through_ssh_agent(solo):
    key = solo.work / "rsa"
    solo.net.run("ssh-keygen", "-trsa", "-b2048", "-N", "", "-C", "Ann B", "-f", key, check=True)
    assert solo.first.deploy("setup", f"{key}.pub").returncode == 0
    done = solo.net.run("ssh-agent", "sh", "-ec", 'ssh-add $0; rm $0; "$@" --sign $0.pub', key,
                        DEPLOY, "bundle", solo.target("app"), solo.source("1"), check=True)
    assert solo.applies(done.stdout)["signer"] == "Ann B"


def test_a_user_deploys_below_tmp_with_the_command_that_setup_prints(net):
    net.start_seeds(1)
    with tempfile.TemporaryDirectory(dir="/tmp", prefix="ann's ") as name:
        home = folder(Path(name), source="1", **{
            "app.target": f"path = {name}/www/app",
            "config.ini": f"{net.config.read_text()}[control]\ndirectory = run\n[peer]\nname = a\n"
                          f"state_dir = state\nlisten = {net.host}:{free_port(net.host)}\n"})
        user = ["env", "-C", name, f"HOME={name}"]
        if os.geteuid() == 0:
            os.chown(home, NOBODY, NOBODY)
            user += AS_NOBODY
        for program in PEER, DEPLOY:
            shutil.copy(program, home)

        def run(line):
            done = net.run(*user, *shlex.split(line))
            assert done.returncode == 0, done.stderr
            return done.stdout.decode()
        run("ssh-keygen -t ed25519 -N '' -f key")
        command = run("./deploy -c config.ini setup key.pub").splitlines()[-1]
        daemon = net.start([*user, "./peer"], "daemon")
        agent = net.start([*user, "sh", "-c", f"exec {command}"], "agent")
        wait_until(lambda: net.run(*user, "./peer", "get", "seedpeer.deploy.agent.a").stdout
                   if "is ready" in agent.err() else None, 20, "the agent starts")
        run(f"./deploy -c config.ini push app.target source --sign key --wait {60 * SLOW}")
        assert (home / "www/app").read_text() == "1"
        assert [agent.ends(seconds=20), daemon.ends(seconds=20)] == [0, 0]

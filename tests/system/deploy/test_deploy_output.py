"""What the operator is told: changes, differences, metrics, warnings and refusals."""

import hashlib
import os
import re
import subprocess

import pytest
from build_helpers import ROOT
from deploy_solo import Release, Solo, entry, folder, public

pytestmark = [pytest.mark.slow, pytest.mark.sanitize]


def test_a_push_names_the_changed_machines(net):
    def said():
        return solo.first.deploy("push", solo.target("app"), source, "--sign", solo.key).stderr

    solo = Solo(net)
    source = folder(solo.work / "tree")
    folder(source, a="x")
    assert said().startswith(b"deploy: changed: a\n")
    assert said().startswith(b"deploy: no machine changed\n")


def test_a_folder_without_files_is_refused_unless_prepare_can_fill_it(net):
    solo = Solo(net)
    build, target = folder(solo.work / "build", page="1"), solo.target("app")
    solo.applies(target, build)
    (build / "page").unlink()
    for subfolder in ".", "assets":
        folder(build / subfolder)
        for command in "push", "bundle":
            done = solo.first.deploy(command, target, build, "--sign", solo.key)
            assert (done.returncode, done.stdout) == (2, b"") and b"has no files" in done.stderr
    assert solo.read("app/page") == ["1"]
    solo.applies(solo.target("made", prepare="touch $NEW/page"), build)
    folder(build / "assets", empty="")
    solo.applies(target, build)
    assert "the source is empty" in solo.send(solo.target("flag"), "").expect("0 applied").stderr


def test_a_diff_shows_content_modes_and_target(net):
    def diff(what, **keys):
        done = solo.first.deploy("push", solo.target("app", **keys), what, "--dry-run", "--diff",
                                 env={"TMPDIR": str(scratch)})
        assert done.returncode == 0 and not os.listdir(scratch), done.stderr
        return set(re.findall(r"^[-+][^-+\n].*", done.stdout.decode(), re.M))

    solo = Solo(net)
    source, scratch = folder(solo.work / "tree", a="old\n"), folder(solo.work / "tmp")
    assert "+old" in diff(source)
    solo.applies(solo.target("app"), source)
    assert not diff(source) and "-old" in diff("--remove")
    (folder(source, a="\tnew\x1b\n") / "a").chmod(0o755)
    assert diff(source, keep="b") == {"-old", "+\tnew\\x1b", "-f 644 a", "+f 755 a", "+keep = b"}


def dry_diff(solo, source):
    done = solo.first.deploy("push", solo.target("app"), source, "--dry-run", "--diff")
    assert done.returncode == 0, done.stderr
    return done.stdout.decode().splitlines()


def test_a_diff_shows_links(net):
    solo = Solo(net)
    old, new = folder(solo.work / "old", a="", file="text\n"), folder(solo.work / "new", a="")
    folder(old / "folder", inner="")
    for source, links in (old, "gone moved same back"), (new, "added same file folder"):
        for name in links.split():
            (source / name).symlink_to("a")
    (new / "moved").symlink_to("nowhere")
    folder(new, back="")
    assert "+l 777 gone -> a" in dry_diff(solo, old)
    solo.applies(solo.target("app"), old)
    assert {line for line in dry_diff(solo, new) if re.match("[-+][^-+]", line)} == {
        "+l 777 added -> a", "-l 777 gone -> a", "-l 777 moved -> a", "+l 777 moved -> nowhere",
        "-f 644 file", "-text", "+l 777 file -> a", "-l 777 back -> a", "+f 644 back",
        "-d 755 folder", "-f 644 folder/inner", "+l 777 folder -> a"}


@pytest.mark.sanitize
def test_no_name_forges_a_line_of_a_diff(net):
    solo, name = Solo(net), "\t\x1b[2J\r\nFORGED"
    old, new = folder(solo.work / "old", **{f"kind{name}": ""}), folder(solo.work / "new")
    solo.applies(solo.target("app"), old)
    folder(new / f"kind{name}")
    folder(new / f"folder{name}", binary="\0", **{name: "text\n"})
    folder(new, **{"\n" * 254 + end: f"{end}\n" for end in "12"})
    (new / f"link{name}").symlink_to(name)
    lines, shown = dry_diff(solo, new), r"\t\x1b[2J\r\nFORGED"
    assert {f"+l 777 link{shown} -> {shown}", f"+f 644 folder{shown}/binary", "+text", "+1",
            "+2"} <= set(lines)
    assert not [line for line in lines if re.search("^.?FORGED|\t.*FORGED|\x1b", line)]


def test_the_documented_metrics_name_the_problem(net):
    def results(command, metric):
        done = solo.first.deploy(command, "--metrics")
        assert done.returncode == 0 and f"`{metric}`" in (ROOT / "docs/metrics.md").read_text()
        return re.findall(rf'^{metric}{{.*result="(.*?)".*}} 1$', done.stdout.decode(), re.M)

    def firing():
        return (results("status", "seedpeer_deploy_result"),
                results("check", "seedpeer_deploy_problem"))

    solo = Solo(net)
    solo.applies(solo.target("app"), "1")
    assert firing() == (["applied"], [])
    solo.fails(solo.target("app", check="false"), "2")
    assert firing() == (["failed"], ["failed"])
    solo.first.stop_agent()
    assert firing() == (["no-agent"], ["no-agent"])


def test_a_list_of_signers_is_validated_and_names_what_it_revokes(net):
    solo = Solo(net)
    bob, ann = solo.new_key("bob"), f"* {public(solo.key)}"
    target = solo.target("signers", path=solo.signers)
    for prefix in "", "bob@example.org ":
        assert "line 2" in solo.fails(target, ann + prefix + public(bob))
        assert solo.signers.read_text() == ann
    solo.applies(target, f"{ann}* {public(bob)}")
    solo.applies(solo.target("app"), "1", key=bob)
    solo.applies(solo.target("site"), "1")
    said = solo.send(target, ann).expect("0 applied").stderr
    assert re.findall(r"(\w+) needs a new push", said) == ["app"]


def test_a_pushed_list_may_trust_an_authority_for_all_targets(net):
    solo = Solo(net)
    authority, bob, app = solo.new_key("authority"), solo.new_key("bob"), solo.target("app")
    identity = f"app/{hashlib.sha256(app.read_bytes()).hexdigest()}"
    subprocess.run(["ssh-keygen", "-qs", authority, "-I", "bob", "-n", identity, f"{bob}.pub"],
                   check=True)
    keys = solo.source(f"* {public(solo.key)}* cert-authority {public(authority)}")
    assert b"line 2" in solo.first.deploy("setup", keys).stderr
    solo.applies(solo.target("signers", path=solo.signers), keys)
    solo.applies(app, "1", key=f"{bob}-cert.pub")


def test_an_agent_refuses_a_key_of_a_later_version(net):
    solo = Solo(net)
    release = Release(solo.target("app", novelty="yes"), entry("f", ".", "1"), solo.key)
    solo.offer(release)
    assert "unknown key 'novelty'" in solo.wait_error(release)


def test_a_result_says_where_other_files_went(net):
    solo = Solo(net)
    target, source = solo.target("app"), folder(solo.work / "tree", a="1")
    assert solo.applies(target, source)["aside"] is None
    folder(solo.app, data="precious")
    pushed = solo.first.deploy("push", target, folder(source, a="2"), "--sign", solo.key)
    aside = solo.status()["a"]["aside"]
    assert os.path.exists(aside) and aside in pushed.stdout.decode()
    assert "moved" not in solo.first.deploy("status").stdout.decode()

"""The programs of docs/library.md work with the daemon that the page starts for tests."""

import errno
import re
import sys
from pathlib import Path

import pytest
from examples import unwrapped
from net import BIN, SLOW, free_port

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "docs/library.md").read_text(encoding="utf-8")
SOURCE = ROOT / "docs/examples/price.c"
pytestmark = pytest.mark.skipif(SLOW > 1, reason="the examples load the plain library")


def block(language, containing=""):
    return next(text for text in re.findall(rf"```{language}\n(.*?)```", PAGE, re.S)
                if containing in text)


def on_loopback(text):
    return text.replace(":5400", f":{free_port('127.0.0.1')}")


def with_the_daemon(net, commands):
    """Runs the commands in the shell of "Testing your program", and returns their output."""
    start = on_loopback(block("sh")).replace("seedpeer-", f"{BIN}/").replace("$(mktemp -d)", ".")
    done = net.run("bash", "-ec", f"trap 'kill $(jobs -p) || :; wait' EXIT\n"
                   f"{start}{commands}", timeout=90,
                   env={"PYTHONPATH": f"{BIN}/lib", "LD_LIBRARY_PATH": f"{BIN}/lib"})
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode()


def start_loop(net, containing):
    """Returns commands that start this program, and define `lines N` to wait for its output."""
    (net.directory / "loop.py").write_text(block("python", containing))
    return f""": >out; {sys.executable} -u loop.py >out &
        lines() {{ until [ $(wc -l <out) -ge $1 ]; do kill -0 $!; sleep 0.05; done; }}"""


def test_the_loop_receives_stored_and_new_messages_of_its_topic(net):
    (net.directory / "send.py").write_text(block("python", "cache.users"))
    assert with_the_daemon(net, f"""{BIN}/peer send --topic news other
        {sys.executable} send.py
        {start_loop(net, "cache.>")}
        lines 1; {sys.executable} send.py
        lines 2; cat out""") == "drop 17 from cache.users\n" * 2


def test_the_follower_prints_the_current_value_and_its_deletion(net):
    assert with_the_daemon(net, f"""{BIN}/peer put app.version 42
        {start_loop(net, "peer.follow")}
        lines 1; {BIN}/peer delete app.version
        lines 2; cat out""") == "app.version is 42\napp.version is deleted\n"


def test_the_resuming_loop_skips_what_it_has_committed(net):
    """The program has committed the first message once it prints the second."""
    printed = with_the_daemon(net, f"""printf 'one\\ntwo\\n' | {BIN}/peer send
        {start_loop(net, "since_last")}
        lines 2; kill $!; wait $! || :
        {BIN}/peer send three
        {start_loop(net, "since_last")}
        lines 1; cat out""")
    assert re.match(r"Message\(data=b'(two|three)'", printed)


def test_the_asyncio_program(net):
    (net.directory / "main.py").write_text(block("python", "asyncio.run"))
    assert with_the_daemon(net, f"{sys.executable} main.py") == "1 of 1 member confirmed\nb'250'\n"


def test_the_backup_program(net):
    (net.directory / "main.py").write_text(block("python", "post_file").replace("office", "alpha"))
    assert with_the_daemon(net, f"""echo sales >till-2027-01-04.db; mkdir in
        echo "post/backups = folder:$PWD/in" >>config.ini; {BIN}/peer to reload >/dev/null
        {sys.executable} main.py; cat in/alpha/*""") == "sales\n"


def test_the_c_program(net):
    assert block("c") in SOURCE.read_text()
    net.run("cc", "-std=c99", "-pedantic", "-Wall", "-Wextra", "-Werror", SOURCE, "-o", "price",
            f"-I{ROOT}/include", f"-L{BIN}/lib", "-lseedpeer", check=True)
    printed = with_the_daemon(net, """./price alpha tea || echo status $?
        ./price &
        until [ -S price.sock ]; do sleep 0.05; done
        ./price alpha tea""")
    assert printed.split("\n") == ["alpha: ok ", "alpha: no-handler ", "status 1",
                                   "alpha: ok ", "alpha: ok 250", ""]


@pytest.mark.parametrize("name", ["office", "till"])
def test_the_setup_of_a_service_is_what_its_unit_asks_for(name):
    unit = (SOURCE.parent / f"{name}.service").read_text()
    page = unwrapped((SOURCE.parent / "shop.md").read_text(encoding="utf-8"))
    blocks = [text for text in page.split("\n\n") if text.startswith("    ")]
    settings, commands = next(pair for pair in zip(blocks, blocks[1:])
                              if f"enable --now {name}" in pair[1])
    assert re.findall("^    (.*)", settings, re.M) == re.findall("^#   (.*)", unit, re.M)
    variable = re.search(r"^#(Environment=\w+)=", unit, re.M)[1]
    assert f'"{variable}=$OFFICE" >/etc/systemd/system/$UNIT.service.d/' in page
    assert not re.search("^Environment", unit, re.M)
    assert commands.split("\n    # ")[1:] == [
        f"useradd --system {re.search('^User=(.*)', unit, re.M)[1]}",
        re.search("^# (install .*)", unit, re.M)[1],
        f"cp /usr/share/seedpeer/shop/{name}.service /etc/systemd/system",
        "systemctl reload seedpeer-peer@any",
        f"systemctl enable --now {name}"]


def test_the_packages_are_installed_as_in_the_shop_example():
    """The scenario `programs` of scripts/systemd.sh runs that example's commands."""
    command = re.search(r"(?m)^    # apt install .*\n", PAGE)[0]
    assert command in (SOURCE.parent / "shop.md").read_text(encoding="utf-8")


def test_the_network_in_one_process(net):
    done = net.run(sys.executable, "-c", on_loopback(block("python", 'seed="a"')),
                   env={"PYTHONPATH": f"{BIN}/lib"}, timeout=60)
    assert done.stdout == b"b'hello'\n", done.stderr.decode()


def test_the_errors_without_a_daemon(net):
    (net.directory / "main.py").write_text("""import seedpeer
with seedpeer.Peer({"wait": "100ms"}) as peer:
    for call in peer.get, peer.delete, peer.publish, peer.confirm, peer.query, peer.last_number:
        try:
            call("a")
        except OSError as error:
            print(error.errno)
""")
    printed = with_the_daemon(net, f"kill $daemon; wait $daemon; {sys.executable} main.py")
    assert list(map(int, printed.split())) == [errno.EIO] * 2 + [errno.EAGAIN] * 4

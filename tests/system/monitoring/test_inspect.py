"""Inspection through the local daemon, by a user who cannot read the key."""

import json
import signal

from local_host import KEY, OBEY_FILE_MODES, LocalHost
from net import PEER, free_port, wait_until


def test_inspection_without_the_key(net):
    net.set_up(1)
    net.set_key(KEY)
    net.seed(0)
    host = LocalHost(net, f"{net.host}:{free_port(net.host)}")
    host.write_config("user.ini", {**host.settings, **host.key_file("closed", KEY, mode=0)})
    user = [*host.prefix, *OBEY_FILE_MODES, PEER, "-c", "user.ini"]

    def run(*options, status=0):
        done = net.run(*user, *options)
        assert done.returncode == status, done
        return (done.stdout if status == 0 else done.stdout + done.stderr).decode()

    assert "none is running" in run("--members", status=78)
    host.daemon()
    wait_until(lambda: host.listen in run("--list"), 10, "the daemon is listed")
    for option in ("--members", "--list", "--map"):
        assert host.listen in run(option)
        assert host.listen in str(json.loads(run(option, "--json")))
    assert "checked by the local daemon" in run("--doctor")
    assert host.listen in run("--trace", "--topic", "a/b", "two\nlines")
    [message] = host.ask("--to", "messages")
    assert (message["topic"], message["data"]) == ("a/b", "two\nlines")
    assert host.listen in run(f"--trace={message['id']}")
    assert "no such message" in run(f"--trace={'0' * 32}", status=1)
    done = net.run("sh", "-c", 'printf "a\\n\\nb" | "$@"', "sh", *user, "--trace")
    assert done.returncode == 0, done
    assert [m["data"] for m in host.ask("--to", "messages")[1:]] == ["a", "", "b"]
    run("--members", "--set", "security.key_file=missing", status=78)


def test_a_reload_warns_that_credentials_are_not_refreshed(net):
    net.set_up(1)
    host = LocalHost(net, f"{net.host}:{free_port(net.host)}")
    host.configure(host.key_file("key", KEY))
    daemon = host.daemon(env={"CREDENTIALS_DIRECTORY": str(host.directory)})
    daemon.send_signal(signal.SIGHUP)
    wait_until(lambda: daemon.log_has("restart the service to add or revoke"), 10, "the warning")


def test_the_check_before_a_reload_skips_hidden_credentials(net):
    net.set_up(1)
    hidden = "/run/credentials/absent.service/key"
    for env, key, status in ((["MAINPID=1"], hidden, 0), ([], hidden, 78),
                             (["MAINPID=1"], "missing", 78)):
        done = net.run("env", *env, PEER, "-c", str(net.config), "--check",
                       "--set", f"security.key_file={key}")
        assert done.returncode == status, done

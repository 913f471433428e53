"""A hook that its daemon does not survive, as if it rebooted the machine."""

import pytest
from hook_helpers import keeper, publisher
from net import wait_until

# Logs the message or member. `reboot` kills the daemon, and `slow` lasts for as long as others may.
HOOK = """read -r word
word=${word:-${SEEDPEER_MEMBER_NAME:-lost-$SEEDPEER_FIRST}}
echo $word >>ran
case $word in
reboot) kill -KILL $PPID ;;
later) mkdir tried-$PPID && exit 75; kill -KILL $PPID ;;
lost-*) [ ! -e deadly ] || kill -KILL $PPID ;;
failing) [ -e go ] ;;
slow) while [ ! -e go ] && kill -0 $PPID; do sleep 0.02; done ;;
esac
"""


class RebootingMachine:
    def __init__(self, net, **settings):
        net.start_seeds(1)
        self.net, self.say = net, publisher(net, keeper(net))
        self.record = net.directory / "state/hooks.started"
        self.settings = {"peer.state_dir": "state", "hooks.message": "sh hook",
                         "hooks.lost": "sh hook", "hooks.timeout": "1h", **settings}
        (net.directory / "hook").write_text(HOOK)
        (net.directory / "ran").touch()
        self.boot(wait=True)  # the hook would skip a message from before its first start

    def boot(self, wait=False):
        self.peer = self.net.peer(settings=self.settings, expect=None, wait=wait)

    def ran(self):
        return (self.net.directory / "ran").read_text().split()

    def boot_until(self, word):
        """Starts the daemon again whenever it dies, until the hook has run for the word."""
        for _ in range(10):
            wait_until(lambda: word in self.ran() or self.peer.popen.poll() is not None)
            if word in self.ran():
                break
            self.boot()
        return self.ran()


@pytest.mark.parametrize("deadly_lost", [False, True])
def test_a_message_is_given_up_after_three_starts(net, deadly_lost):
    machine = RebootingMachine(net)
    if deadly_lost:
        (net.directory / "deadly").touch()
    machine.say("reboot", "next")
    assert machine.boot_until("next") == ["reboot"] * 3 + ["lost-1", "next"]
    wait_until(lambda: not machine.record.exists())


def test_only_the_first_message_of_a_start_is_recorded(net):
    machine = RebootingMachine(net)
    machine.say("first", "reboot", "next")
    machine.boot_until("reboot")
    assert not machine.record.exists()
    assert machine.boot_until("next") == ["first"] + ["reboot"] * 4 + ["lost-2", "next"]


@pytest.mark.parametrize("seconds", [0, pytest.param(31, marks=pytest.mark.slow)])
def test_a_failed_member_hook_counts_until_it_succeeds_or_half_a_minute_passes(net, seconds):
    """It may have asked for a restart before it failed."""
    machine = RebootingMachine(net, **{"hooks.member_join": "sh hook"})
    net.peer(wait=True, settings={"peer.name": "failing"})
    machine.boot_until("failing")
    for starts in 1, 2:
        assert machine.peer.ends() == 0
        runs = len(machine.ran())
        machine.boot()
        wait_until(lambda: len(machine.ran()) > runs + 1)
        assert machine.record.read_text().count("member_join") == starts
    if not seconds:
        (net.directory / "go").touch()
    wait_until(lambda: not machine.record.exists(), 2 * seconds + 30)


def test_a_member_is_given_up_after_four_starts_and_stays_so(net):
    machine = RebootingMachine(net, **{"hooks.member_join": "sh hook"})
    net.peer(wait=True, settings={"peer.name": "reboot"})
    machine.boot_until("reboot")
    net.peer(wait=True, settings={"peer.name": "next"})
    machine.boot_until("next")
    failed = net.directory / "state/hooks.failed"
    while not failed.exists() and machine.ran().count("reboot") < 5:
        wait_until(lambda: failed.exists() or machine.peer.popen.poll() is not None)
        if not failed.exists():
            machine.boot()
    wait_until(lambda: failed.read_text().endswith(" reboot\n"))
    assert machine.peer.ends() == 0
    machine.boot()
    net.peer(wait=True, settings={"peer.name": "last"})
    assert machine.boot_until("last").count("reboot") == 4
    assert not machine.record.exists()


@pytest.mark.slow
def test_a_retry_that_ends_the_daemon_counts_and_one_that_does_not_is_free(net):
    machine = RebootingMachine(net)
    machine.say("later", "next")
    assert machine.boot_until("next") == ["later"] * 6 + ["lost-1", "next"]


def test_a_hook_that_was_interrupted_beside_the_culprit_is_not_given_up(net):
    machine = RebootingMachine(net, **{"hooks.at_once": 2})
    machine.say("slow")
    machine.boot_until("slow")
    machine.say("reboot")
    machine.peer.wait()
    machine.boot()
    wait_until(lambda: len(machine.ran()) > 2)
    (net.directory / "go").touch()
    ran = machine.boot_until("lost-2")
    machine.say("next")
    assert "lost-1" not in machine.boot_until("next") and ran.count("reboot") == 3
    wait_until(lambda: not machine.record.exists())
    assert machine.ran().count("slow") >= 2

"""A restarted seed recovers its list from its file and from the other seeds."""

import signal

import client
import pytest
from members import changes, command, follow, listed
from net import PEER, SEED, wait_until

WEB = {"peer.name": "büro-1", "peer.tags": "role=web,zone=b"}
SAVED = "state/seed-node1/members"


def incomplete(seed):
    return client.request(seed.address, "Get Peer List").fields.get("incomplete", False)


def start_complete(net, number):
    seed = net.seed(number)
    wait_until(lambda: not incomplete(seed))
    return seed


@pytest.mark.sanitize
def test_a_rolling_restart_keeps_members_and_causes_no_events(net):
    net.set_up(3, seed__verify_retry="50ms")
    net.set_key(net.run(PEER, "--genkey").stdout.decode().strip())
    seeds = [net.seed(i) for i in range(3)]
    wait_until(lambda: not any(map(incomplete, seeds)))  # or they would copy each other's lists
    web, other = net.peer(settings=WEB, wait=True), net.peer(wait=True)
    net.wait_connected([web, other])
    wait_until(lambda: sum(map(len, net.lists())) == 4, what="two seeds list each")
    before, follower = listed(net), follow(net, "--json")
    for number, seed in enumerate(seeds):
        seed.kill()
        start_complete(net, number)
    assert len(before) == 2 and listed(net) == before
    # The command warns of a seed that answers 100 ms after the majority.
    assert all(line.endswith(b"gives no list: timed out")
               for line in net.run(*command(net)).stderr.splitlines())
    last = net.peer()
    assert changes(follower, 1) == [("listed", last.address, "")]
    assert net.send([b"hello"]).returncode == 0


@pytest.mark.sanitize
def test_the_saved_list_restores_only_runs_that_answer(net):
    seed, = net.start_seeds(1, seed__state_dir="state")
    alive, dead, replaced = net.fake(), net.fake(), net.fake()
    for fake in alive, dead, replaced:
        fake.register(seed.address, about="büro-1 zone=b")
    before, path = listed(net), net.directory / SAVED
    wait_until(lambda: path.exists() and replaced.address in path.read_text())
    seed.kill()
    dead.stop()
    replaced.incarnation += 1
    start_complete(net, 0)
    assert listed(net) == {alive.address: before[alive.address]}

    def leave(lease):
        return client.request(seed.address, "Death", reason="left", lease=lease, **alive.who)

    assert leave(client.NO_LEASE)["verdict"] == "verifying"
    assert leave(alive.register(seed.address)["lease"])["verdict"] == "removed"


def test_an_unverified_member_is_kept_in_the_file_and_makes_the_list_incomplete(net):
    seed, = net.start_seeds(1, seed__state_dir="state", seed__verify_connect="300ms",
                            seed__verify_retry="50ms", seed__verify_reply="1m")
    slow = net.fake()
    slow.register(seed.address)
    slow.mute = True
    for _ in range(2):
        assert seed.ends() == 0
        seed = net.seed(0)
    for option, status in ("--members", 69), ("--list", 0):
        done = net.run(PEER, "-c", str(net.config), option)
        assert done.returncode == status and b"may be incomplete" in done.stderr
        assert slow.address.encode() not in done.stdout
    slow.mute = False
    wait_until(lambda: not incomplete(seed))
    assert net.listed(0) == {slow.address}


def test_a_name_is_not_unique_while_the_seed_dials_a_saved_namesake(net):
    def is_unique(fake, name):
        return "unique" in fake.register(seed.address, about=name).fields
    seed, = net.start_seeds(1, seed__state_dir="state", seed__verify_connect="300ms",
                            seed__verify_retry="50ms", seed__verify_reply="1m")
    copy, office, till = net.fake(), net.fake(), net.fake()
    copy.register(seed.address, about="office role=copy")
    copy.mute = True
    assert seed.ends() == 0
    seed = net.seed(0)
    assert not is_unique(office, "office")
    assert is_unique(till, "till") and incomplete(seed)
    copy.stop()
    wait_until(lambda: is_unique(office, "office"))


def test_a_run_is_told_of_a_namesake_that_the_seed_recovers_later(net):
    def is_told():
        return any("namesake" in got.fields for link in office.links for got in link.frames)
    net.set_up(2, seed__verify_retry="50ms")
    other, office = net.seed(1), net.fake(incarnation=1)
    wait_until(lambda: not incomplete(other))
    net.fake().register(other.address, about="office role=copy")
    other.send_signal(signal.SIGSTOP)
    assert office.register(net.seed(0).address, about="office")["unique"]
    assert not is_told()
    other.send_signal(signal.SIGCONT)
    wait_until(is_told)


def test_recovered_members_that_end_are_removed(net):
    net.set_up(2, seed__verify_retry="50ms", seed__period="2s", seed__lease_periods=1000)
    first = net.seed(0)
    polite, silent = net.fake(), net.fake()
    polite.register(first.address), silent.register(first.address)
    second = start_complete(net, 1)
    first.kill()
    follower = follow(net, "--json")
    polite.mute = True  # an answer to the verification would refute the report
    client.request(second.address, "Death", reason="left", **polite.who)
    polite.stop(), silent.stop()
    assert sorted(changes(follower, 2)) == [("dead", silent.address, ""),
                                            ("left", polite.address, "")]


def test_a_lease_shows_a_seed_without_sources_that_it_lost_its_list(net):
    seed, = net.start_seeds(1)
    member = net.fake(incarnation=1)
    answer = member.register(seed.address)
    assert "incomplete" not in answer.fields
    seed.kill()
    net.seed(0)
    assert member.register(seed.address, lease=answer["lease"])["incomplete"]


@pytest.mark.sanitize
@pytest.mark.parametrize("text, warning, kept_as", [
    ("", "is damaged", "members.bad"),
    ("seedpeer-members 1\nnetwork \n", "is damaged", "members.bad"),
    ("seedpeer-members 1\nnetwork \n{} 1 \x1b\nend\n", "is damaged", "members.bad"),
    ("seedpeer-members 1\nnetwork other\n{} 1 \nend\n", "is not restored", None),
    ("seedpeer-members 2\n", "newer release", "members")])
def test_a_seed_runs_without_a_file_that_it_cannot_use(net, text, warning, kept_as):
    text = text.format(net.fake(incarnation=1).address)
    path = net.directory / SAVED
    path.parent.mkdir(mode=0o700, parents=True)
    path.write_text(text)
    net.set_up(1, seed__state_dir="state", peer__network="ours")
    seed = start_complete(net, 0)
    assert net.fake().register(seed.address)["count"] == 1
    assert seed.ends() == 0 and seed.log_has(warning)
    assert kept_as is None or path.with_name(kept_as).read_text() == text


def test_an_unusable_state_directory_is_reported(net):
    seed, = net.start_seeds(1, seed__state_dir="config.ini/state")
    wait_until(lambda: seed.log_has("will not be saved"))
    done = net.run(SEED, "-c", str(net.config), "--check", *net.options({}))
    assert done.returncode == 78 and b"state_dir" in done.stderr

"""A seed serves the notice beside its configuration to callers with a pass."""

import os
import re

import noise
import pytest
from net import SEED, wait_until
from passes import NOTICE_MAX, call, fetch, notice, save

pytestmark = pytest.mark.sanitize
KEY, FORMER = noise.make_key(), noise.make_key()
PASS, FORMER_PASS = noise.pass_of(KEY), noise.pass_of(FORMER)


def start(net, *keys):
    net.set_up(1)
    net.set_key(*keys or [KEY])
    return net.seed(0)


def test_polls_without_a_notice_leave_no_trace(net):
    seed = start(net, KEY, FORMER)
    assert fetch(seed.address, PASS) == fetch(seed.address, FORMER_PASS) == (0, b"")
    assert not any(seed.status()["rejected"].values())
    assert not re.search(r"(?i)(out|--) +(notice|reject)", seed.synced_log())


def test_the_file_is_followed_without_a_reload(net):
    seed = start(net)
    save(net, first := notice(5, FORMER_PASS, PASS, size=40000))
    assert fetch(seed.address, FORMER_PASS, 4) == fetch(seed.address, PASS) == (5, first)
    assert fetch(seed.address, FORMER_PASS, 5) == fetch(seed.address, PASS, 6) == (5, b"")
    assert len(re.findall(r"out Notice .*serial 5", seed.synced_log())) == 2
    save(net, second := notice(6, FORMER_PASS, size=40000))
    assert fetch(seed.address, FORMER_PASS, 5) == (6, second)
    assert fetch(seed.address, PASS) == (6, b"")
    (net.directory / "notice").write_bytes(third := notice(7, FORMER_PASS))
    assert fetch(seed.address, FORMER_PASS, 5) == (7, third)
    (net.directory / "notice").unlink()
    assert fetch(seed.address, PASS) == (0, b"")
    with pytest.raises(ConnectionError):
        call(seed.address, FORMER_PASS)


@pytest.mark.parametrize("path", ["config.ini", "sub/config.ini"])
def test_the_file_is_beside_a_relative_configuration(net, path):
    address, = net.set_up(1)
    net.set_key(KEY)
    (net.directory / "sub").mkdir()
    config = net.config.rename(net.directory / path)
    config.with_name("notice").write_bytes(content := notice(1, PASS))
    seed = net.start([SEED, "-c", path, "--log-dir", "logs", *net.options({}), "node1"], "seed")
    seed.address = address
    net.wait_answer(seed)
    assert fetch(address, PASS) == (1, content)


@pytest.mark.parametrize("make", [
    lambda path: path.write_bytes(b""),
    lambda path: path.write_bytes(notice(3, FORMER_PASS)[:50]),
    lambda path: path.write_bytes(notice(3, FORMER_PASS, size=NOTICE_MAX + 1)),
    lambda path: path.write_bytes(notice(3, *[FORMER_PASS] * 4097)),
    lambda path: path.symlink_to(path.name),
    os.mkfifo, os.mkdir,
], ids=["empty", "cut", "oversized", "passes", "loop", "pipe", "folder"])
def test_a_bad_file_is_logged_once_and_is_no_notice(net, make):
    seed = start(net)
    make(path := net.directory / "notice")
    assert fetch(seed.address, PASS) == fetch(seed.address, PASS) == (0, b"")
    with pytest.raises(ConnectionError):
        call(seed.address, FORMER_PASS)
    assert seed.synced_log().count("is not served") == 1
    path.rename(path.with_name("bad"))
    save(net, content := notice(3, FORMER_PASS))
    assert fetch(seed.address, FORMER_PASS) == (3, content)


def test_the_longest_head_is_read(net):
    seed = start(net)
    save(net, notice(3, *[noise.make_key()] * 4095, FORMER_PASS))
    assert fetch(seed.address, FORMER_PASS, 3) == (3, b"")


def test_sent_notices_cannot_flood_the_log(net):
    seed = start(net)
    save(net, notice(1, PASS))
    before = seed.status()["fds"]
    for _ in range(45):
        fetch(seed.address, PASS)
    assert 20 <= seed.synced_log().count("out Notice") <= 40  # a new minute may begin
    wait_until(lambda: seed.status()["fds"] <= before + 1)

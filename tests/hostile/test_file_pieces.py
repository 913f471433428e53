"""A member with bad intent posts files, or tries to read those of others."""

import os

import client
import pytest
from file_fleet import digest, piece_list
from file_posts import CONFIRM, MB, ReportHost, hashes, sha256
from file_source import ask
from machine_helpers import gather, switch_off
from post_batches import LOST, answer, batch, file_post, offer, piece
from reserved import line_of, reserve, start_keyed_seed

BAD_NAMES = [b"", b".", b"..", b"../x", b"/x", b"a/b", b".lost", b"-rf", b"a\nlacks b", b"a\0b",
             b"\x1b[2J", b"a\x7f", b"\xc2\x9b", b"\xff", b"\xc0\xaf", b"n" * 201]
HASH = sha256(b"x").encode()
BAD_POSTS = [b"", b"1", b"1 " + HASH, b"-1 " + HASH + b" a", b"9" * 20 + b" " + HASH + b" a",
             b"1 " + HASH[1:] + b" a", b"1 " + b"../" * 21 + b"x a"]


@pytest.fixture
def office(net):
    net.start_seeds(1)
    return ReportHost(net, "office").up()


def send(office, *what, **how):
    return answer(offer(office, piece(*what, **how)))


def is_refusal(result):
    return isinstance(result, str)


@pytest.mark.sanitize
def test_a_bad_name_or_post_writes_nothing(office):
    before = set(office.directory.iterdir())
    for post in *(file_post(name, b"x") for name in BAD_NAMES), *BAD_POSTS:
        assert is_refusal(send(office, 1, post, b"x")), post
        assert is_refusal(send(office, 1, post, b"", flags=LOST)), post
    good = file_post(b"a", b"x")
    for body in piece(1, good, b"")[:-1], batch(1, 0, good, name="reports"):
        assert is_refusal(answer(offer(office, body)))
    assert list(office.folder.iterdir()) == [] and set(office.directory.iterdir()) == before
    assert send(office, 1, good, b"x") == (1, 1)
    assert office.arrived() == hashes({"a": b"x"})


@pytest.mark.sanitize
def test_only_the_announced_content_moves_the_mark(office):
    post = file_post(b"a", b"abcdef")
    assert send(office, 1, post, b"ab") == (1, 0, 4)
    for data, offset in (b"ab", 0), (b"ef", 4), (b"cdefg", 2), (b"x", 2**63 - 1), (b"x", 2**64 - 1):
        result = send(office, 1, post, data, offset)
        assert is_refusal(result) or result == (1, 0, 4), offset
        assert [path.read_bytes() for path in office.partials()] == [b"ab"]
    assert is_refusal(send(office, 1, post, b"CDEF", 2))
    assert (office.arrived(), office.partials()) == ({}, [])
    assert "room" in send(office, 2, b"%d %s huge" % (10**14, HASH), b"x")
    assert send(office, 1, post, b"abcdef") == (1, 1)
    (office.folder / "shop/a").unlink()
    assert send(office, 1, post, b"abcdef") == (1, 1)  # a replay
    assert office.arrived() == {}


def test_no_name_of_a_machine_leads_out_of_the_folder(office):
    folders = {"..": "%2E.", ".": "%2E", "../x": "%2E.%2Fx", "/x": "%2Fx", ".lost": "%2Elost"}
    for run, sender in enumerate(folders, 1):
        assert send(office, run, file_post(b"a", b"x"), b"x", sender=sender) == (run, 1)
    assert is_refusal(send(office, 9, file_post(b"b", b"x"), b"x", sender="%2E."))
    assert office.arrived() == {f"{name}/a": sha256(b"x") for name in folders.values()}


def test_no_link_in_the_folder_is_followed(office):
    outside, own = office.directory / "outside", office.folder / "shop"
    post = file_post(b"a", b"xy")
    outside.mkdir()
    (outside / "target").write_bytes(b"x")
    own.symlink_to(outside)
    assert is_refusal(send(office, 1, post, b"xy"))
    own.unlink()
    assert send(office, 2, post, b"x") == (2, 0, 1)
    for path in *office.partials(), office.folder / ".lost":
        path.unlink(missing_ok=True)
        path.symlink_to(outside / "target")
    assert send(office, 2, post, b"y", 1) != (2, 1)
    assert is_refusal(send(office, 3, post, b"", flags=LOST))
    own.mkdir(exist_ok=True)
    (own / "a").symlink_to(outside / "target")
    assert send(office, 4, post, b"xy") == (4, 1)
    assert (own / f"a~{sha256(b'xy')[:12]}").read_bytes() == b"xy"
    assert {path.name: path.read_bytes() for path in outside.iterdir()} == {"target": b"x"}


def has_stored(host, data):
    return any(data[:32] in path.read_bytes() for folder in (host.state, host.folder)
               for path in folder.rglob("*") if path.is_file())


def test_neither_a_namesake_nor_a_third_member_gets_a_byte(net):
    start_keyed_seed(net)
    shop, office, third = gather(net, *(ReportHost(net, name)
                                        for name in ("shop", "office", "third")))
    reserve(shop, line_of(office))
    switch_off(net, office)
    namesake = ReportHost(net, "namesake", peer__name="office").up()
    data = os.urandom(MB)
    shop.post("secret", data)
    shop.wait_trouble("refused")
    namesake.down()
    office.up()
    shop.post("secret", None, *CONFIRM)
    assert office.arrived() == hashes({"secret": data})
    for holder in shop, office:
        assert has_stored(holder, data)
        with client.Conn(holder.listen) as conn:
            assert ask(conn, "Liveliness", nonce=1, files=True)["files"]
            reference = f"{len(data)} {digest(piece_list(data)).hex()}"
            assert ask(conn, "Get File", file=reference)["state"] == "unknown"
    assert third.ask("values", ">", "file~>") == []
    assert third.status()["store_messages"] == 0 and third.status()["bytes_in"] < MB / 4
    third.down()
    assert not has_stored(namesake, data) and not has_stored(third, data)


def test_a_lost_file_touches_no_other_machines_partial_file_and_no_torn_line(office):
    post = file_post(b"a", b"abcd")
    (office.folder / ".lost").write_text("lacks sho")
    send(office, 1, post, b"ab")
    send(office, 1, post, b"", flags=LOST, sender="other")
    assert [path.read_bytes() for path in office.partials()] == [b"ab"]
    assert office.losses() == ["lacks sho", "lacks other/a"]

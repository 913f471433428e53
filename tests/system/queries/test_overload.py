"""More queries than a program can take at once. The decisions have table tests in
tests/unit/core/query/test_query_wait.c and test_query_order.c."""

import contextlib
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from net import wait_until
from web_office import office  # noqa: F401

T = 60
PLACES = 64


@pytest.mark.sanitize
def test_a_query_waits_for_a_place_while_the_program_answers(office):  # noqa: F811
    def ask():
        return pool.submit(office.run, "query", "price", "--wait", "3600")

    def take(asking):
        taken.append((asking, stack.enter_context(server.accept()[0])))

    def answer():
        asking, link = taken.pop()
        link.recv(1000)
        link.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
        assert asking.result().returncode == 0

    def has_come():
        return bool(select.select([server], [], [], 0)[0])

    def is_served_in_turn():
        """A pause of this machine looks like a stuck program, so this may fail."""
        for _ in range(2):
            answer()
            take(ask())
        extra = ask()
        time.sleep(0.4)
        assert not has_come()
        answer()
        wait_until(lambda: extra.done() or has_come())
        served = not extra.done()
        take(extra if served else ask())
        return served

    taken = []
    with ThreadPoolExecutor(2 * PLACES) as pool, contextlib.ExitStack() as stack:
        server = stack.enter_context(socket.socket(socket.AF_UNIX))
        server.bind(office.path)
        server.listen()
        server.settimeout(T)
        for _ in range(PLACES):
            take(ask())
        wait_until(is_served_in_turn)
        assert b"busy" in ask().result().stdout and not has_come()


def test_a_program_whose_queries_time_out_is_stuck(office, seedpeer, monkeypatch):  # noqa: F811
    def has_come(timeout=0):
        return bool(select.select([server], [], [], timeout)[0])

    def take():
        """The daemon may free a place only after its asker has returned."""
        asking = None
        while not has_come(0.002):
            if asking is None or asking.done():
                asking = pool.submit(peer.query, "price", timeout=10 * T)
        return stack.enter_context(server.accept()[0])

    def is_busy_at_once():
        """A pause of this machine looks like a wait, so this may fail."""
        list(pool.map(lambda _: office.run("query", "price", "--wait", "1.2"), range(2)))
        while has_come():
            server.accept()[0].close()
        links, began = [take(), take()], time.monotonic()
        output = office.run("query", "price", "--wait", "3600").stdout
        for link in links:
            link.close()
        return b"busy" in output and time.monotonic() - began < 0.5

    monkeypatch.chdir(office.directory)
    with seedpeer.Peer({"wait": T, "receive": False}) as peer, \
            ThreadPoolExecutor(2 * PLACES) as pool, contextlib.ExitStack() as stack:
        server = stack.enter_context(socket.socket(socket.AF_UNIX))
        server.bind(office.path)
        server.listen(PLACES)
        server.settimeout(T)
        for _ in range(PLACES - 2):
            take()
        wait_until(is_busy_at_once, 20)


@pytest.fixture
def program(office, seedpeer, monkeypatch):  # noqa: F811
    """Yields a Peer that serves `price`, and a function that queues a query there."""
    def connect(data, within_ms, more=""):
        link = stack.enter_context(socket.socket(socket.AF_UNIX))
        link.connect(office.path)
        link.sendall(f"POST /price HTTP/1.1\r\nSeedpeer-Within-Ms: {within_ms}\r\n{more}"
                     f"Content-Length: {len(data)}\r\n\r\n{data}".encode())
        return link

    def send(*query):
        connect(*query)
        assert connect("", "1\r\ninvalid").recv(1) == b""  # so it has read the query

    monkeypatch.chdir(office.directory)
    with seedpeer.Peer({"wait": T, "receive": False}) as peer, contextlib.ExitStack() as stack:
        peer.serve("price")
        yield peer, send


def test_the_library_takes_a_short_query_first_and_a_hopeless_one_last(program):
    peer, send = program
    send("late", 1)
    send("long", 3_600_000)
    send("short", 2, "Seedpeer-No-Cancel: yes\r\n")
    time.sleep(0.01)
    assert [peer.receive(T).data for _ in range(3)] == [b"short", b"long", b"late"]


def test_the_library_learns_how_long_the_program_needs(program):
    def work(seconds):
        query = peer.receive(T)
        time.sleep(seconds)
        query.reply()
        return query.data

    def is_late_query_last():
        """A pause of this machine makes both queries late, so this may fail."""
        for _ in range(5):
            send("slow", 3_600_000)
            work(0.4)
        send("late", 800)
        time.sleep(0.4)
        send("new", 800)
        return [work(0), work(0)] == [b"new", b"late"]

    peer, send = program
    wait_until(is_late_query_last)

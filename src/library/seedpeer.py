"""Publish and receive the messages of a Seed and Peer network.

    with seedpeer.Peer() as peer:
        peer.send("hello")
        for event in peer:
            print(event)

AsyncPeer is the same for asyncio. Both use libseedpeer; seedpeer(3) has the rules.
Failures are OSError, with the library's errno and sentence.
"""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import ctypes
import errno
import json
import logging
import math
import os
import threading
import time
from collections.abc import Iterable, Mapping
from ctypes import POINTER, byref, c_char_p, c_int, c_int64, c_size_t, c_uint64, c_void_p
from dataclasses import dataclass
from typing import Any, Union

__all__ = ["AsyncPeer", "Event", "Lost", "Message", "Peer", "Stopped"]

_SONAME = "libseedpeer.so.0"
_LIBRARY_DIRECTORY = "."  # relative to this file; the installation sets it
_MESSAGE, _LOST, _CUT_OFF = 1, 2, 3
_LEVELS = (logging.ERROR, logging.WARNING, logging.INFO, logging.DEBUG)
_INT_MAX = 2**31 - 1


@dataclass
class Message:
    data: bytes
    origin: str
    incarnation: int
    seq: int
    time_ms: int
    hops: int
    key: str | None  # the verified signer
    topic: str | None


@dataclass
class Lost:
    """Messages that will never come. If it is unknown which, origin is empty."""

    origin: str
    incarnation: int
    first: int
    last: int


Event = Union[Message, Lost]
Data = Union[str, bytes, bytearray, memoryview]
Settings = Mapping[str, object]


class Stopped(OSError):
    """The peer was stopped or closed."""


class _Event(ctypes.Structure):
    _fields_ = [("kind", c_int), ("hops", c_int), ("data", c_void_p), ("size", c_size_t),
                ("origin", c_char_p), ("incarnation", c_uint64), ("seq", c_uint64),
                ("last", c_uint64), ("time_ms", c_int64), ("key", c_char_p), ("topic", c_char_p)]


class _Iovec(ctypes.Structure):
    _fields_ = [("base", c_char_p), ("size", c_size_t)]


_LogTaker = ctypes.CFUNCTYPE(None, c_void_p, c_int, c_char_p)
_SIGNATURES: dict[str, list[Any]] = {  # the result, then the arguments
    "error": [c_char_p],
    "new": [c_void_p],
    "set": [c_int, c_void_p, c_char_p, c_char_p],
    "load": [c_int, c_void_p, c_char_p],
    "seed": [c_int, c_void_p, c_char_p],
    "log": [c_int, c_void_p, c_int, _LogTaker, c_void_p],
    "start": [c_int, c_void_p],
    "stop": [None, c_void_p],
    "free": [None, c_void_p],
    "send": [c_int, c_void_p, c_char_p, c_char_p, c_size_t],
    "sendv": [c_int, c_void_p, c_char_p, POINTER(_Iovec), c_int],
    "flush": [c_int, c_void_p, c_int],
    "receive": [c_int, c_void_p, POINTER(POINTER(_Event)), c_int],
    "release": [None, POINTER(_Event)],
    "fd": [c_int, c_void_p],
    "ask": [c_int, c_void_p, c_char_p, POINTER(c_void_p)],
}


def _load() -> ctypes.CDLL:
    """The library that was installed with this file, or else that of the system."""
    own = os.path.join(os.path.dirname(__file__), _LIBRARY_DIRECTORY, _SONAME)
    try:
        library = ctypes.CDLL(own if os.path.exists(own) else _SONAME)
    except OSError as error:
        raise ImportError(f"seedpeer needs libseedpeer: {error}") from None
    for name, (result, *arguments) in _SIGNATURES.items():
        function = getattr(library, f"seedpeer_{name}")
        function.restype, function.argtypes = result, arguments
    return library


_lib = _load()
_free = ctypes.CFUNCTYPE(None, c_void_p)(("free", ctypes.CDLL(None)))


def _text(value: object) -> bytes:
    if isinstance(value, bool):
        return b"yes" if value else b"no"
    if not isinstance(value, (str, bytes, os.PathLike, int, float)):
        raise TypeError(f"expected text, a path or a number, not {type(value).__name__}")
    text: bytes = os.fsencode(str(value) if isinstance(value, (int, float)) else value)
    if b"\0" in text:
        raise ValueError("embedded null byte")
    return text


def _topic(topic: str | None) -> bytes | None:
    return None if topic is None else _text(topic)


def _bytes(data: Data) -> bytes:
    if isinstance(data, bytes):
        return data
    return data.encode() if isinstance(data, str) else memoryview(data).tobytes()


def _milliseconds(seconds: float | None) -> int:
    return -1 if seconds is None else math.ceil(min(max(seconds, 0) * 1000, _INT_MAX))


def _convert(e: _Event) -> Event | None:
    """None for a kind that is only logged, or is newer than this file."""
    if e.kind == _CUT_OFF:
        reason = ctypes.string_at(e.data, e.size).decode(errors="replace")
        logging.getLogger("seedpeer").warning("%s", reason)
    if e.kind == _MESSAGE:
        return Message(ctypes.string_at(e.data, e.size), e.origin.decode(), e.incarnation,
                       e.seq, e.time_ms, e.hops, e.key and e.key.decode(),
                       e.topic and e.topic.decode())
    return Lost(e.origin.decode(), e.incarnation, e.seq, e.last) if e.kind == _LOST else None


class Peer:
    """A started peer, until close() or the end of the program. Any thread may use it.

    settings: keys of seedpeer.ini(5), such as {"seeds.a": "127.0.0.1:5345"}; "receive", "wait",
              "ordered", and "topic" with a pattern or a list of them
    config:   the configuration file, in place of the one that `peer` would find
    seed:     the entry of [seeds] that this process also serves
    logger:   gets the log, at the level that it has now
    """

    def __init__(self, settings: Settings | None = None, *,
                 config: str | os.PathLike[str] | None = None, seed: str | None = None,
                 logger: logging.Logger | None = None) -> None:
        self._lock = threading.RLock()  # a signal handler may call in
        self._holders = 1  # calls under way, and one until close(); the last frees the handle
        self._closed = False
        self._handle = _lib.seedpeer_new()
        if not self._handle:
            raise MemoryError
        atexit.register(self.close)
        try:
            if config is not None:
                self._call(_lib.seedpeer_load, _text(config))
            for key, value in (settings or {}).items():
                several = value if key == "topic" and isinstance(value, (list, tuple)) else None
                for one in several or [value]:
                    self._call(_lib.seedpeer_set, _text(key), _text(one))
            if seed is not None:
                self._call(_lib.seedpeer_seed, _text(seed))
            if logger is not None:
                self._log_to(logger)
            self._call(_lib.seedpeer_start)
        except BaseException:
            self.close()
            raise

    def _log_to(self, logger: logging.Logger) -> None:
        def take(_: object, level: int, line: bytes) -> None:
            logger.log(_LEVELS[level], "%s", line.decode(errors="replace"))
        self._log_taker = _LogTaker(take)  # must live as long as the handle
        level = sum(map(logger.isEnabledFor, _LEVELS[1:]))
        self._call(_lib.seedpeer_log, level, self._log_taker, None)

    def _call(self, function: Any, *arguments: object) -> int:
        with self._lock:
            self._holders += 1
        try:
            if self._closed:
                raise Stopped(errno.ECANCELED, "the peer is closed")
            result: int = function(self._handle, *arguments) or 0
            if result < 0:
                kind = Stopped if result == -errno.ECANCELED else OSError
                raise kind(-result, _lib.seedpeer_error().decode(errors="replace"))
            return result
        finally:
            self._let_go()

    def _let_go(self) -> None:
        with self._lock:
            self._holders -= 1
            if self._holders > 0:
                return
            handle, self._handle = self._handle, None
        _lib.seedpeer_free(handle)

    def send(self, data: Data, *, topic: str | None = None) -> None:
        """Publishes a message; text goes as UTF-8."""
        raw = _bytes(data)
        self._call(_lib.seedpeer_send, _topic(topic), raw, len(raw))

    def send_many(self, messages: Iterable[Data], *, topic: str | None = None) -> None:
        """Publishes several, faster. After an error the first of them may be out."""
        if isinstance(messages, str):
            raise TypeError("expected several messages, not one str")
        left = [_Iovec(raw, len(raw)) for raw in map(_bytes, messages)]
        while left:
            vector = (_Iovec * len(left))(*left)
            del left[:self._call(_lib.seedpeer_sendv, _topic(topic), vector, len(left))]

    def flush(self, timeout: float | None = None) -> None:
        """Waits until all that was published is acknowledged, or raises TimeoutError."""
        self._call(_lib.seedpeer_flush, _milliseconds(timeout))

    def receive(self, timeout: float | None = None) -> Event:
        """The next event, or TimeoutError after so many seconds."""
        deadline = None if timeout is None else time.monotonic() + timeout
        while True:
            left = None if deadline is None else deadline - time.monotonic()
            pointer = POINTER(_Event)()
            try:
                self._call(_lib.seedpeer_receive, byref(pointer), _milliseconds(left))
                event = _convert(pointer.contents)
            except InterruptedError:
                continue
            finally:
                _lib.seedpeer_release(pointer)
            if event is not None:
                return event

    def ask(self, command: str) -> list[dict[str, Any]]:
        """The answer to "peers", "status" or "why ADDRESS"."""
        answer = c_void_p()
        try:
            self._call(_lib.seedpeer_ask, _text(command), byref(answer))
            return [json.loads(line) for line in ctypes.string_at(answer).splitlines()]
        finally:
            _free(answer)

    def fileno(self) -> int:
        """For select: readable while an event waits, and after stop()."""
        return self._call(_lib.seedpeer_fd)

    def stop(self) -> None:
        """Ends loops over the peer; other calls raise Stopped."""
        with contextlib.suppress(Stopped):
            self._call(_lib.seedpeer_stop)

    def close(self) -> None:
        """Leaves the network, and stops the calls that are under way."""
        with self._lock:
            if self._closed:
                return
            self._closed = True
            if self._holders > 1:
                _lib.seedpeer_stop(self._handle)
        atexit.unregister(self.close)
        self._let_go()

    def __enter__(self) -> Peer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Peer:
        return self

    def __next__(self) -> Event:
        try:
            return self.receive()
        except Stopped:
            raise StopIteration from None


class AsyncPeer:
    """Peer for asyncio, with the same arguments and methods. Calls that may wait run in the
    loop's executor, so a cancelled send may still publish. A cancelled receive loses nothing.
    The constructor blocks while the peer starts."""

    def __init__(self, settings: Settings | None = None, *,
                 config: str | os.PathLike[str] | None = None, seed: str | None = None,
                 logger: logging.Logger | None = None) -> None:
        self._peer = Peer(settings, config=config, seed=seed, logger=logger)

    async def send(self, data: Data, *, topic: str | None = None) -> None:
        await asyncio.to_thread(self._peer.send, data, topic=topic)

    async def send_many(self, messages: Iterable[Data], *, topic: str | None = None) -> None:
        await asyncio.to_thread(self._peer.send_many, messages, topic=topic)

    async def flush(self, timeout: float | None = None) -> None:
        await asyncio.to_thread(self._peer.flush, timeout)

    async def ask(self, command: str) -> list[dict[str, Any]]:
        return await asyncio.to_thread(self._peer.ask, command)

    async def receive(self) -> Event:
        """The next event; asyncio.wait_for sets a time limit."""
        await asyncio.sleep(0)  # a full queue must not starve the other tasks
        while True:
            with contextlib.suppress(TimeoutError):
                return self._peer.receive(0)
            await self._readable()

    async def _readable(self) -> None:
        # A copy, since a loop has one reader per descriptor, and close() closes the original.
        fd = os.dup(self._peer.fileno())
        loop, ready = asyncio.get_running_loop(), asyncio.Event()
        try:
            loop.add_reader(fd, ready.set)
            await ready.wait()
        finally:
            loop.remove_reader(fd)
            os.close(fd)

    def stop(self) -> None:
        self._peer.stop()

    async def close(self) -> None:
        await asyncio.to_thread(self._peer.close)

    async def __aenter__(self) -> AsyncPeer:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __aiter__(self) -> AsyncPeer:
        return self

    async def __anext__(self) -> Event:
        try:
            return await self.receive()
        except Stopped:
            raise StopAsyncIteration from None

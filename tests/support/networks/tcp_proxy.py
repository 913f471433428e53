"""A long line with a proxy at each end, as on a satellite: neither kernel sees its delay.

usage: tcp_proxy.py ADDRESS PORT ROUND_TRIP_MS

It accepts redirected connections at once, and needs a round trip to reach their destination.
Prints one line when it listens; ends with its stdin.
"""

import asyncio
import contextlib
import socket
import struct
import sys
import time

SO_ORIGINAL_DST = 80
CHUNKS = 64  # on their way in one direction


async def take(reader, line, seconds):
    """Puts data on the line with its time of arrival, and empty data for the end."""
    with contextlib.suppress(OSError):
        while data := await reader.read(65536):
            await line.put((time.monotonic() + seconds, data))
    await line.put((time.monotonic() + seconds, b""))


async def deliver(line, writer):
    data = True
    while data:
        due, data = await line.get()
        await asyncio.sleep(due - time.monotonic())
        if data:
            writer.write(data)
            await writer.drain()
    writer.write_eof()


async def carry(reader, writer, seconds):
    line = asyncio.Queue(CHUNKS)
    taking = asyncio.create_task(take(reader, line, seconds))
    try:
        await deliver(line, writer)
    finally:
        taking.cancel()


async def serve(reader, writer, round_trip):
    original = writer.get_extra_info("socket").getsockopt(socket.SOL_IP, SO_ORIGINAL_DST, 16)
    port, host = struct.unpack("!2xH4s8x", original)
    with contextlib.closing(writer), contextlib.suppress(OSError):
        await asyncio.sleep(round_trip)
        far_reader, far_writer = await asyncio.open_connection(socket.inet_ntoa(host), port)
        with contextlib.closing(far_writer):
            await asyncio.gather(carry(reader, far_writer, round_trip / 2),
                                 carry(far_reader, writer, round_trip / 2))


async def main(address, port, round_trip_ms):
    await asyncio.start_server(lambda *ends: serve(*ends, float(round_trip_ms) / 1000),
                               address, int(port))
    print("ready", flush=True)
    await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

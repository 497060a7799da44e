"""A server of event streams that logs what it did: python stream_server.py PORT LOG [drain]

The query says what to send: `events` events, `first` s after the request and `gap` s apart, in bursts of `burst`.
Every `every`th stream then does `then`: cut, stall, trickle, ping (only comments), beat (only events of the
type ping), linger (end properly after 2 s), half (end properly inside a line), mute (not even a head)
or refuse (status 429).
With `drain`, SIGTERM lets open streams finish.
"""

import asyncio
import contextlib
import itertools
import json
import os
import signal
import sys
import time
from typing import Any
from urllib.parse import parse_qsl, urlsplit

HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n"
REFUSAL = b"HTTP/1.1 429 Too Many Requests\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
numbers = itertools.count(1)
serving: set[Any] = set()


def log(what: str, number: int, **fields: Any) -> None:
    with open(sys.argv[2], "a") as file:
        file.write(json.dumps({"what": what, "stream": f"{os.getpid()}-{number}", "pid": os.getpid(), **fields}) + "\n")


def chunk(data: bytes) -> bytes:
    return b"%x\r\n%s\r\n" % (len(data), data)


async def stream(query: dict[str, str], writer: asyncio.StreamWriter) -> None:
    number, began = next(numbers), time.monotonic()
    then = query.get("then", "") if number % int(query.get("every", 1)) == 0 else ""
    if then == "refuse":
        log(then, number)
        writer.write(REFUSAL)
        return
    if then == "mute":
        log(then, number)
        await asyncio.sleep(60)
    log("head", number)
    writer.write(HEAD)
    sent: list[float] = []
    for index in range(int(query["events"])):
        if index % int(query.get("burst", 1)) == 0:
            await asyncio.sleep(float(query["gap"] if index else query.get("first", 0)))
        sent.append(time.monotonic() - began)
        writer.write(chunk(b"id: %d\ndata: token %d\n\n" % (index, index)))
        await writer.drain()
        log("event", number)
    log(then or "end", number, sent=sent)
    if then == "linger":
        await asyncio.sleep(2)
    if then == "half":
        writer.write(chunk(b"data: tok"))
    if then in ("", "linger", "half"):
        writer.write(b"0\r\n\r\n")
    endless = {"stall": b"", "trickle": b"data: more\n", "ping": b": ping\n\n", "beat": b"event: ping\ndata: {}\n\n"}
    while then in endless:
        await asyncio.sleep(0.05)
        writer.write(endless[then] and chunk(endless[then]))
        await writer.drain()


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(ConnectionError, asyncio.IncompleteReadError), contextlib.closing(writer):
        target = (await reader.readuntil(b"\r\n\r\n")).split()[1].decode()
        if query := dict(parse_qsl(urlsplit(target).query)):
            serving.add(asyncio.current_task())
            await stream(query, writer)
        else:
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")


async def main() -> None:
    stopping = asyncio.Event()
    if sys.argv[3:] == ["drain"]:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    server = await asyncio.start_server(serve, "127.0.0.1", int(sys.argv[1]))
    await stopping.wait()
    server.close()
    await asyncio.sleep(0.1)  # for requests on connections that were just accepted
    await asyncio.wait(serving, timeout=5)


if __name__ == "__main__":
    asyncio.run(main())

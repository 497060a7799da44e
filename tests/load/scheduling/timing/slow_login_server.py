"""Envelope, F00D, HTTP and JSON-RPC on WebSocket with known delays. It shares no code with swarmproof.

    python slow_login_server.py OPENING_S LOGIN_S

It prints its four ports. Nothing on a new connection is answered for OPENING_S, and a login takes LOGIN_S more. The
method `bye` closes its connection after the reply. On the path /frozen, only the first handshake ever ends.
"""

import asyncio
import contextlib
import itertools
import json
import struct
import sys

from websockets.asyncio.server import serve
from websockets.exceptions import ConnectionClosed

frozen_handshakes = itertools.count()


def on_tcp(answer):
    async def connection(reader, writer):
        await asyncio.sleep(opening_s)
        with contextlib.suppress(asyncio.IncompleteReadError, OSError), contextlib.closing(writer):
            while True:
                writer.write(await answer(reader))

    return connection


async def envelope(reader):
    head = await reader.readexactly(4)
    body = await reader.readexactly(struct.unpack(">I", head)[0])
    await asyncio.sleep(login_s if body.endswith(b"login") else 0)
    return head + body


async def f00d(reader):
    head = await reader.readexactly(7)
    await reader.readexactly(struct.unpack(">I", head[3:])[0])
    return b"ACK"


async def http(reader):
    await reader.readuntil(b"\r\n\r\n")
    return b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


async def handshake(_, request):
    await asyncio.sleep(3600 if request.path == "/frozen" and next(frozen_handshakes) else opening_s)


async def rpc(socket):
    with contextlib.suppress(ConnectionClosed):
        async for text in socket:
            call = json.loads(text)
            await asyncio.sleep(login_s if call["method"] == "login" else 0)
            if "id" in call:
                await socket.send(json.dumps({"jsonrpc": "2.0", "id": call["id"], "result": True}))
            if call["method"] == "bye":
                return


async def main():
    servers = [await asyncio.start_server(on_tcp(answer), "127.0.0.1", 0) for answer in (envelope, f00d, http)]
    servers.append(await serve(rpc, "127.0.0.1", 0, process_request=handshake))
    print(*(next(iter(server.sockets)).getsockname()[1] for server in servers), flush=True)
    await asyncio.Future()


if __name__ == "__main__":
    opening_s, login_s = map(float, sys.argv[1:])
    asyncio.run(main())

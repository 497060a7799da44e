"""A WebSocket server that logs each connection: `server.py PORT DROPS LIMIT`.

It closes the first DROPS connections after a second, and accepts at most LIMIT in all. It answers every JSON-RPC call.
"""

import asyncio
import contextlib
import itertools
import json
import sys
from pathlib import Path

from websockets.asyncio.server import serve
from websockets.exceptions import ConnectionClosed

PORT, DROPS, LIMIT = map(int, sys.argv[1:])
handshakes, accepted = itertools.count(), itertools.count()


def log(event):
    with Path("connections.log").open("a") as file:
        print(event, file=file)


def admit(connection, request):
    return None if next(handshakes) < LIMIT else connection.respond(503, "full")


async def talk(connection):
    log("opened")
    await (await connection.ping())  # the pong shows that the client has finished its handshake too
    log("confirmed")
    try:
        async with asyncio.timeout(1 if next(accepted) < DROPS else None):
            with contextlib.suppress(ConnectionClosed):
                async for message in connection:
                    await connection.send(json.dumps({"jsonrpc": "2.0", "id": json.loads(message)["id"], "result": 1}))
    except TimeoutError:
        log("dropped")
        await connection.close(4403, "<b>expired</b> password=swordfish")


async def main():
    async with serve(talk, "127.0.0.1", PORT, process_request=admit) as server:
        await server.serve_forever()


asyncio.run(main())

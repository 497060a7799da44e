"""One node: `python -m tests.systems.clusters.node BEHAVIOUR NUMBER HOST HOST:PORT,HOST:PORT,...`.

Node 1 has the store, and the others relay their clients to it. All send each other numbered UDP heartbeats. The store's
outage ends when a peer's numbers jump or start again, so it misbehaves only after a fault that really took effect.
The log goes to standard output.
"""

import asyncio
import contextlib
import itertools
import json
import signal
import socket
import sys
from time import monotonic_ns
from typing import Any

from tests.support.truth.server import Connection
from tests.support.truth.store import Store

HEARTBEAT_S = 0.05


load_has_begun = asyncio.Event()


def log(entry: dict[str, Any]) -> None:
    if entry.get("name") == "append":
        load_has_begun.set()
    print(json.dumps(entry), flush=True)


class Heartbeats(asyncio.DatagramProtocol):
    def __init__(self, store: Store | None) -> None:
        self._store = store
        self._last: dict[int, int] = {}

    def datagram_received(self, data: bytes, _: object) -> None:
        beat = json.loads(data)
        log({"event": "heartbeat", "at_ns": monotonic_ns(), **beat})
        last, self._last[beat["from"]] = self._last.get(beat["from"]), beat["number"]
        if self._store and load_has_begun.is_set() and last is not None and beat["number"] != last + 1:
            self._store.resume(monotonic_ns())


async def resolve(address: str) -> Any:
    """A container has no name until it has started."""
    while True:
        with contextlib.suppress(socket.gaierror):
            return (await asyncio.get_running_loop().getaddrinfo(*address.split(":"), family=socket.AF_INET))[0][4]
        await asyncio.sleep(HEARTBEAT_S)


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(ConnectionError):
        while data := await reader.read(65536):
            writer.write(data)


async def main(behaviour: str, own: int, host: str, addresses: list[str]) -> None:
    nodes = {number: await resolve(address) for number, address in enumerate(addresses, 1)}
    store = Store(behaviour, log) if own == 1 else None

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if store:
            await Connection(store, own, reader, writer).serve()
        else:
            replies, requests = await asyncio.open_connection(*nodes[1])
            await asyncio.gather(copy(reader, requests), copy(replies, writer))

    port = nodes[own][1]
    udp, _ = await asyncio.get_running_loop().create_datagram_endpoint(lambda: Heartbeats(store), (host, port))
    await asyncio.start_server(serve, host, port)
    for number in itertools.count():
        for peer in nodes.keys() - {own}:
            beat = {"from": own, "to": peer, "number": number, "sent_ns": monotonic_ns()}
            udp.sendto(json.dumps(beat).encode(), nodes[peer])
        await asyncio.sleep(HEARTBEAT_S)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # a container's first process has no default action
    asyncio.run(main(sys.argv[1], int(sys.argv[2]), sys.argv[3], sys.argv[4].split(",")))

"""The store on loopback sockets: `python -m tests.support.truth.server BEHAVIOUR FOLDER PORT PORT [BACKEND_PORT]`.

Each port is a node, and speaks HTTP, WebSocket and lines of JSON. FOLDER gets `log.jsonl` and `pid`. The outage is one
of these: the process is paused; SIGUSR1 to SIGCONT; nothing listens on BACKEND_PORT. SIGUSR2 repairs the store.
"""

import asyncio
import base64
import contextlib
import hashlib
import json
import os
import signal
import sys
from pathlib import Path
from time import monotonic_ns

from tests.support.truth.store import HUNG, OK, Store

WEBSOCKET_GUID = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
POLL_S = 0.05


class Connection:
    def __init__(self, store: Store, node: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._store, self._node, self._reader, self._writer = store, node, reader, writer

    async def serve(self) -> None:
        with contextlib.closing(self._writer), contextlib.suppress(ConnectionError, EOFError):
            while line := await self._reader.readline():
                if not line.startswith(b"{"):
                    await self._http()
                elif reply := await self._answer(line):
                    self._writer.write(reply + b"\n")
                else:
                    return

    async def _answer(self, data: bytes) -> bytes:
        """Empty for a refusal: HTTP then answers 503, the other protocols close the connection."""
        request = json.loads(data)
        client = self._writer.get_extra_info("peername")[1]
        outcome, results = self._store.handle(monotonic_ns(), client, self._node, request["name"], request["steps"])
        if outcome == HUNG:
            await self._reader.read()
            raise EOFError
        return json.dumps({"id": request.get("id"), "results": results}).encode() if outcome == OK else b""

    async def _http(self) -> None:
        headers = {}
        while line := (await self._reader.readline()).strip():
            name, _, value = line.partition(b":")
            headers[name.lower()] = value.strip()
        if key := headers.get(b"sec-websocket-key"):
            await self._websocket(key)
            raise EOFError
        reply = await self._answer(await self._reader.readexactly(int(headers[b"content-length"])))
        status = b"200 OK" if reply else b"503 Service Unavailable"
        self._writer.write(b"HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s" % (status, len(reply), reply))

    async def _websocket(self, key: bytes) -> None:
        """Only what the users of this suite need: short, unfragmented text messages."""
        accept = base64.b64encode(hashlib.sha1(key + WEBSOCKET_GUID).digest())
        self._writer.write(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n")
        self._writer.write(b"Sec-WebSocket-Accept: %s\r\n\r\n" % accept)
        while True:
            first, size, *mask = await self._reader.readexactly(6)
            data = bytes(byte ^ mask[at % 4] for at, byte in enumerate(await self._reader.readexactly(size & 0x7F)))
            if first == 0x88:  # close
                self._writer.write(bytes([first, len(data)]) + data)
                return
            if first == 0x81:
                if not (reply := await self._answer(data)):
                    return
                self._writer.write(bytes([first, len(reply)]) + reply)


async def _wait_for_backend(port: int, *, listening: bool) -> None:
    while True:
        try:
            _, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.close()
            if listening:
                return
        except OSError:
            if not listening:
                return
        await asyncio.sleep(POLL_S)


async def main(behaviour: str, folder: Path, ports: list[int]) -> None:
    log = (folder / "log.jsonl").open("a", buffering=1)
    store = Store(behaviour, lambda entry: log.write(json.dumps(entry) + "\n"))
    actions = {signal.SIGUSR1: store.interrupt, signal.SIGCONT: store.resume, signal.SIGUSR2: store.repair}
    for number, action in actions.items():
        asyncio.get_running_loop().add_signal_handler(number, lambda action=action: action(monotonic_ns()))
    for node in (2, 1):
        await asyncio.start_server(
            lambda *streams, node=node: Connection(store, node, *streams).serve(), "127.0.0.1", ports[node - 1]
        )
    (folder / "pid.new").write_text(str(os.getpid()))
    (folder / "pid.new").replace(folder / "pid")
    for backend in ports[2:]:
        await _wait_for_backend(backend, listening=True)
        await _wait_for_backend(backend, listening=False)
        store.interrupt(monotonic_ns())
        await _wait_for_backend(backend, listening=True)
        store.resume(monotonic_ns())
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], Path(sys.argv[2]), [int(port) for port in sys.argv[3:]]))

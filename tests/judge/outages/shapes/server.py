"""An HTTP server that logs each request, and that it is running: python server.py PORT TROUBLE

It is half-broken while the file `broken` exists, and from its second start on. Others kill or pause it.
"""

import asyncio
import contextlib
import json
import sys
import time
from enum import Enum, StrEnum, auto
from pathlib import Path
from typing import Any

BROKEN_PATH = "/orders"
TICK_S = 0.02
SERVICE_S = 0.02


class Trouble(StrEnum):
    HEALTHY = auto()
    KILLED = auto()
    PAUSED = auto()
    HALF_FAIL = auto()
    REPLICA_HANGS = auto()
    STAYS_DEAD = auto()
    ENDPOINT_STAYS_BROKEN = auto()
    HALF_FAIL_FOR_GOOD = auto()
    REPLICA_HANGS_FOR_GOOD = auto()


class Treatment(Enum):
    SERVE = auto()
    FAIL = auto()
    HOLD = auto()


def treatment(trouble: Trouble, path: str, number: int) -> Treatment:
    """Return what a half-broken server does with its request of this number. Two replicas take turns."""
    match trouble:
        case Trouble.ENDPOINT_STAYS_BROKEN if path == BROKEN_PATH:
            return Treatment.FAIL
        case Trouble.HALF_FAIL | Trouble.HALF_FAIL_FOR_GOOD if number % 2:
            return Treatment.FAIL
        case Trouble.REPLICA_HANGS | Trouble.REPLICA_HANGS_FOR_GOOD if number % 2:
            return Treatment.HOLD
    return Treatment.SERVE


class Server:
    def __init__(self, trouble: Trouble) -> None:
        self._trouble, self._requests = trouble, 0
        self._is_restarted = Path("server.log").exists()
        self._file = Path("server.log").open("a", buffering=1)  # noqa: SIM115  # until the process ends

    def _log(self, **fields: Any) -> None:
        self._file.write(json.dumps({"at_s": time.monotonic(), **fields}) + "\n")

    def _is_broken(self) -> bool:
        return (self._is_restarted and self._trouble is not Trouble.KILLED) or Path("broken").exists()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(ConnectionError, asyncio.IncompleteReadError), contextlib.closing(writer):
            while True:
                path, _, request = (await reader.readuntil(b"\r\n\r\n")).split()[1].decode().partition("?")
                self._requests += 1
                how = treatment(self._trouble, path, self._requests) if self._is_broken() else Treatment.SERVE
                await asyncio.sleep(SERVICE_S)
                while how is Treatment.HOLD and self._is_broken():
                    await asyncio.sleep(TICK_S)
                status = 503 if how is Treatment.FAIL else 200
                writer.write(b"HTTP/1.1 %d Status\r\nContent-Length: 0\r\n\r\n" % status)
                self._log(request=request, status=status)

    async def run(self, port: int) -> None:
        if self._is_restarted and self._trouble is Trouble.STAYS_DEAD:
            await asyncio.Event().wait()
        async with await asyncio.start_server(self._serve, "127.0.0.1", port):
            while True:
                self._log(is_broken=self._is_broken())
                await asyncio.sleep(TICK_S)


if __name__ == "__main__":
    asyncio.run(Server(Trouble(sys.argv[2])).run(int(sys.argv[1])))

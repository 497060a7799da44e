"""A small store with a client library of its own, as a test's system under test.

    python -m tests.users.store.small_store PORT [--loses N] [--raises N]

One process is one node with a dict. `--loses N`: every Nth write is acknowledged and not kept. `--raises N`: every Nth
write is kept, and the connection closed without an answer. Requests and answers are lines of JSON.
"""

import argparse
import asyncio
import json
import socket
import socketserver
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any


class Refused(Exception):
    """The node said no: nothing was done."""


class SmallClient:
    """The blocking client library."""

    def __init__(self, host: str, port: int) -> None:
        self._socket = socket.create_connection((host, port))
        self._lines = self._socket.makefile("rb")

    def ask(self, *request: Any) -> Any:
        self._socket.sendall(json.dumps(request).encode() + b"\n")
        line = self._lines.readline()
        if not line:
            raise ConnectionError("the node closed the connection")
        answer = json.loads(line)
        if "refused" in answer:
            raise Refused(answer["refused"])
        return answer["answer"]

    @property
    def is_closed(self) -> bool:
        return self._lines.closed

    def close(self) -> None:
        self._lines.close()
        self._socket.close()


class AsyncioClient:
    """The client library that only asyncio can use."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer

    @classmethod
    async def connect(cls, host: str, port: int) -> AsyncioClient:
        return cls(*await asyncio.open_connection(host, port))

    async def ask(self, *request: Any) -> Any:
        self._writer.write(json.dumps(request).encode() + b"\n")
        line = await self._reader.readline()
        if not line:
            raise ConnectionError("the node closed the connection")
        answer = json.loads(line)
        if "refused" in answer:
            raise Refused(answer["refused"])
        return answer["answer"]

    async def close(self) -> None:
        self._writer.close()
        await self._writer.wait_closed()


class Node(socketserver.ThreadingTCPServer):
    """One node. `follows`: it refuses writes."""

    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, port: int = 0, *, loses: int = 0, raises: int = 0, follows: bool = False) -> None:
        self.data: dict[str, str] = {}
        self.writes = 0
        self.loses, self.raises, self.follows = loses, raises, follows
        self.lock = threading.Lock()
        super().__init__(("127.0.0.1", port), _Connection)

    @property
    def port(self) -> int:
        port: int = self.server_address[1]
        return port

    def answer(self, request: list[Any]) -> dict[str, Any] | None:
        """None: no answer, and the connection closes."""
        op, key, *values = request
        if op == "wait":
            time.sleep(values[0])
            return {"answer": ""}
        with self.lock:
            if op == "get":
                return {"answer": self.data.get(key)}
            if self.follows:
                return {"refused": "this node does not lead"}
            if op == "transaction":
                return {"answer": self._transaction(key)}
            self.writes += 1
            if self.loses and self.writes % self.loses == 0:
                return {"answer": True}
            done = self._write(op, key, values)
            return None if self.raises and self.writes % self.raises == 0 else {"answer": done}

    def _transaction(self, steps: list[Any]) -> list[Any]:
        """All steps at once, while nothing else is done. With `loses` every Nth append is not kept."""
        answer = []
        for what, key, value in steps:
            if what == "r":
                answer.append([what, key, self.data.get(key)])
                continue
            self.writes += 1
            if not self.loses or self.writes % self.loses:
                self._write("append" if what == "append" else "put", key, [value])
            answer.append([what, key, value])
        return answer

    def _write(self, op: str, key: str, values: list[Any]) -> bool:
        if op == "put":
            self.data[key] = values[0]
        elif op == "append":
            self.data[key] = self.data.get(key, "") + values[0]
        elif op == "delete":
            self.data.pop(key, None)
        elif self.data.get(key) == values[0]:  # cas
            self.data[key] = values[1]
        else:
            return False
        return True


class _Connection(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self) -> None:
        assert isinstance(self.server, Node)
        for line in self.rfile:
            answer = self.server.answer(json.loads(line))
            if answer is None:
                return
            self.wfile.write(json.dumps(answer).encode() + b"\n")


@contextmanager
def serving(*nodes: Node) -> Iterator[str]:
    """The host of these nodes, which run in threads."""
    with ExitStack() as stack:
        for node in nodes:
            stack.enter_context(node)
            threading.Thread(target=node.serve_forever, args=(0.01,), daemon=True).start()
            stack.callback(node.shutdown)
        yield "tcp://" + ",".join(f"127.0.0.1:{node.port}" for node in nodes)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("port", type=int)
    parser.add_argument("--loses", type=int, default=0)
    parser.add_argument("--raises", type=int, default=0)
    chosen = parser.parse_args()
    with Node(chosen.port, loses=chosen.loses, raises=chosen.raises) as node:
        print(f"listening on {node.port}", file=sys.stderr, flush=True)
        node.serve_forever()


if __name__ == "__main__":
    main()

"""The server of structures (`python -m swarmproof.servers.structures`) as a store: one connection to it."""

import socket
from collections.abc import Sequence
from typing import Any, ClassVar, Final

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.structures import (
    APPEND,
    OK,
    READ,
    WRITE,
    MessageDecoder,
    Reply,
    Request,
    decode_reply,
    encode_request,
)
from swarmproof.targets.stores.store import Node, NotDone, Standing, Store

RECEIVE_BYTES: Final = 65_536


class Refused(Exception):
    """The server did not do it, and says why."""


class Connection:
    """One request at a time: `ask` sends it and waits for the answer."""

    def __init__(self, node: Node) -> None:
        self._socket = socket.create_connection((node.host, node.port), node.timeout_s)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._decoder: MessageDecoder[Reply] = MessageDecoder(decode_reply)
        self._number = 0

    def ask(self, operation: str, *arguments: Any) -> Any:
        """What the operation gives. Raises Refused or LocalProtocolError when it was surely not done."""
        self._number += 1
        self._socket.sendall(encode_request(Request(self._number, operation, arguments)))
        while not (replies := self._decoder.receive_data(data := self._socket.recv(RECEIVE_BYTES))):
            if self._decoder.error is not None:
                raise self._decoder.error
            if not data:
                raise ConnectionError("the server closed the connection")
        number, result, value = replies[0]
        if number != self._number or len(replies) > 1:
            raise ConnectionError(f"expected the reply to request {self._number}, received {number}")
        if result != OK:
            raise Refused(value)
        return value

    def close(self) -> None:
        """Without a word, as TCP allows."""
        self._socket.close()


class StructuresStore(Store):
    """One connection to the server."""

    refusals: ClassVar[tuple[type[BaseException], ...]] = (Refused, LocalProtocolError)

    lease_s = 0.2

    @classmethod
    def check_url(cls, node: Node) -> None:
        if node.user or node.password or node.database:
            raise ValueError("this server takes no login and no database")

    def connect(self, node: Node) -> Connection:
        return Connection(node)

    def standing(self) -> Standing:
        """There is no other node that could lead."""
        return Standing(leads=True, term=1, position=0)

    def get(self, key: str) -> Any:
        return self.connection.ask("transaction", [[READ, key, None]])[0]

    def put(self, key: str, value: str) -> None:
        self.connection.ask("transaction", [[WRITE, key, value]])

    def append(self, key: str, value: str) -> None:
        self.connection.ask("transaction", [[APPEND, key, value]])

    def transaction(self, steps: Sequence[Sequence[Any]]) -> list[list[Any]]:
        try:
            read = iter(self.connection.ask("transaction", [list(step) for step in steps]))
        except Refused as refusal:
            raise NotDone(str(refusal)) from refusal
        return [[what, key, next(read) if what == READ else text] for what, key, text in steps]

    def send(self, queue: str, message: str) -> Any:
        return self.connection.ask("send", queue, message)

    def receive(self, queue: str) -> Any:
        return self.connection.ask("receive", queue)

    def add(self, name: str, element: int) -> Any:
        return self.connection.ask("add", name, element)

    def members(self, name: str) -> Any:
        return self.connection.ask("members", name)

    def increment(self, name: str, by: int) -> Any:
        return self.connection.ask("increment", name, by)

    def count(self, name: str) -> Any:
        return self.connection.ask("count", name)

    def acquire(self, lock: str) -> Any:
        return self.connection.ask("acquire", lock, round(self.lease_s * 1000))

    def release(self, lock: str, token: int) -> Any:
        return self.connection.ask("release", lock, token)

    def guarded_write(self, lock: str, token: int) -> Any:
        return self.connection.ask("guarded_write", lock, token)

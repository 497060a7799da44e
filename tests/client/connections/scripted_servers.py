"""Servers that are scripted byte by byte, and a client of theirs."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from gevent.server import StreamServer

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.connection import GeventConnection
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.stray import Stray
from swarmproof.protocols.envelope import Envelope, EnvelopeCodec
from swarmproof.users.envelope.session import EnvelopeSession

DEADLINE_S = 10.0

Handler = Callable[[Any], None]


@contextmanager
def serving(handler: Handler) -> Iterator[int]:
    """`handler(sock)` in a greenlet for each connection; gives the port."""

    def handle(sock: Any, _: Any) -> None:
        try:
            handler(sock)
        except OSError:
            pass

    server = StreamServer(("127.0.0.1", 0), handle)
    server.start()
    try:
        yield server.server_port
    finally:
        server.stop(timeout=0.1)


class Client:
    """One connection, with what it reported."""

    def __init__(
        self,
        port: int,
        timeout_s: float = 5.0,
        new_session: Callable[[], ProtocolSession] | None = None,
        ca_file: str = "",
    ) -> None:
        self.strays: list[Stray] = []
        self.codec = EnvelopeCodec()
        self.connection = GeventConnection(
            Endpoint("127.0.0.1", port, tls=bool(ca_file), ca_file=ca_file),
            new_session or (lambda: EnvelopeSession(EnvelopeCodec())),
            timeout_s=timeout_s,
            on_stray=self.strays.append,
        )
        self.connection.open(deadline_s=DEADLINE_S)

    def ask(self, payload: bytes = b"x", call: PendingCall | None = None) -> Envelope:
        request_id = self.connection.next_id()
        reply: Envelope = self.connection.exchange(
            request_id, self.codec.encode(request_id, payload), call or PendingCall()
        )
        assert reply.request_id == request_id
        return reply

    @property
    def kinds(self) -> list[str]:
        return [stray.kind for stray in self.strays]


def receive(sock: Any, codec: EnvelopeCodec, count: int) -> list[Envelope]:
    messages: list[Envelope] = []
    while len(messages) < count:
        data = sock.recv(65536)
        if not data:
            break
        messages += codec.receive_data(data)
    return messages


def framed(message: Envelope) -> bytes:
    return EnvelopeCodec().encode(message.request_id, message.payload, message.msg_type, message.timestamp_ms)

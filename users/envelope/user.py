"""Users of the envelope protocol: framed messages with a header, echoed back.

    class Echo(EnvelopeUser):
        wait_time = constant(0)

        @task
        def echo(self):
            self.client.echo(self.random_payload())   # id, payload and version are checked; the event is fired

An echo must come back as it went: same version, type, request id, timestamp and payload.
"""

import time
from typing import Any, ClassVar, Final

from swarmproof.load import options
from swarmproof.load.client import Busy, Client, first_difference
from swarmproof.load.connections.session import CodecSession, Session
from swarmproof.load.connections.transport import Endpoint
from swarmproof.load.engine.connection import EngineConnection
from swarmproof.load.payloads import Payloads
from swarmproof.load.recording.failures import RequestFailure, ServerRefused
from swarmproof.load.recording.servers_words import servers_words
from swarmproof.load.user import ProtocolUser
from swarmproof.protocols.envelope import SERVER_BUSY, VERSION, Envelope, EnvelopeCodec, MsgType
from swarmproof.records.violations import PAYLOAD, TIMESTAMP, TYPE
from swarmproof.records.violations import VERSION as WRONG_VERSION
from swarmproof.users.envelope.engine import EnvelopeEngineConnection

_ECHO: Final = int(MsgType.ECHO)
_LOG: Final = int(MsgType.LOG)
_ERROR: Final = int(MsgType.ERROR)

#: Those of an Envelope; a plain tuple, which equals it, is made in half the time.
Fields = tuple[int, int, int, int, bytes]

options.offer("payload_bytes", "depth", "codec", "timeout", "connect_deadline", "engine")


class EnvelopeSession(CodecSession):
    """Envelopes on one connection. An ERROR that answers no request speaks about the connection itself."""

    def notice(self, reply: Envelope) -> str | None:
        return error_text(reply.payload) if reply.msg_type == _ERROR and reply.request_id == 0 else None

    def example(self, reply: Envelope) -> bytes:
        return reply.payload


class EnvelopeClient(Client):
    """`self.client` of an `EnvelopeUser`: `echo` is a checked round trip, and `log` gets no reply."""

    request_type = "envelope"

    def __init__(self, user: Any, endpoint: Endpoint) -> None:
        self.codec: str = options.value(user.environment.parsed_options, "codec")
        # Encoding keeps no state of a connection: one encoder serves all that this client will have.
        self._pack = EnvelopeCodec(self.codec).encode
        super().__init__(user, endpoint)

    def echo(self, payload: bytes) -> bytes | None:
        """Send `payload` and check that it comes back unchanged. Returns it, or None after recording a failure."""
        reply = self.perform("echo", (_ECHO, payload), len(payload))
        return None if reply is None else reply.payload

    def log(self, payload: bytes) -> bool:
        """Send `payload` to the server's log, without a reply. Returns whether it could be sent."""
        return self.post("log", (_LOG, payload))

    def _session(self) -> Session:
        return EnvelopeSession(EnvelopeCodec(self.codec))  # type: ignore[arg-type]

    def _encode(self, request_id: int, request: tuple[int, bytes]) -> tuple[int, bytes, Fields]:
        msg_type, payload = request
        timestamp_ms = time.time_ns() // 1_000_000
        data = self._pack(request_id, payload, msg_type, timestamp_ms)
        return request_id, data, (VERSION, msg_type, request_id, timestamp_ms, payload)

    def _check(self, name: str, reply: Envelope, fields: Fields) -> RequestFailure | None:
        if reply == fields:
            return None
        expected = Envelope(*fields)
        if reply.version != VERSION:
            detail = f"version {reply.version} instead of {VERSION}"
            return self._violation(WRONG_VERSION, name, expected.payload, reply.payload, detail)
        if reply.msg_type == _ERROR:
            return Busy() if reply.payload == SERVER_BUSY else ServerRefused(error_text(reply.payload))
        if reply.msg_type != expected.msg_type:
            detail = f"type {reply.msg_type} instead of {expected.msg_type}"
            return self._violation(TYPE, name, expected.payload, reply.payload, detail)
        if reply.payload != expected.payload:
            detail = first_difference(expected.payload, reply.payload)
            return self._violation(PAYLOAD, name, expected.payload, reply.payload, detail)
        detail = f"{reply.timestamp_ms} instead of {expected.timestamp_ms}"
        return self._violation(TIMESTAMP, name, expected.payload, reply.payload, detail)


class EnvelopeUser(ProtocolUser):
    """An abstract user for the envelope protocol. Tasks call `self.client.echo` or `self.client.log`."""

    abstract = True
    client_class: ClassVar[type[Client]] = EnvelopeClient
    host = "tcp://127.0.0.1:9000"
    client: EnvelopeClient

    def configure(self, parsed_options: Any) -> None:
        self._payload_bytes: int = options.payload_bytes(parsed_options)
        self._payloads = Payloads(self._payload_bytes)

    def engine_connection_class(self) -> type[EngineConnection]:
        return EnvelopeEngineConnection

    def random_payload(self) -> bytes:
        """Return `--payload-bytes` random bytes."""
        return self._payloads.next()


def error_text(payload: bytes) -> str:
    """A server's error as failure text."""
    return servers_words(payload.decode("utf-8", "replace"))

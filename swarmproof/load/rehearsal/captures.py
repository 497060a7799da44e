"""A request as `swarmproof try` captures it, with what its event lacks: the payload, handshake and unread bytes."""

from dataclasses import dataclass, field, replace
from typing import Any, Final

from swarmproof.core.redaction.credentials import Credentials
from swarmproof.core.redaction.logs import MARGIN_BYTES
from swarmproof.load.fleet.recording.exchanges import DETAILED_CHARS, RawExchange
from swarmproof.records.examples.exchange import as_hex, decoded, is_binary, safe_text
from swarmproof.records.examples.steps import Request

_MAX_BYTES: Final = DETAILED_CHARS + MARGIN_BYTES


@dataclass
class Traffic:
    """What one user's connections have carried since its last request event."""

    payload: Any = None
    received: bytearray = field(default_factory=bytearray)
    #: The latest bytes that were reported as a push. They may have more in them.
    pushed: bytes = b""
    #: The code and reason with which the server closed a WebSocket.
    closing: str = ""
    opening: bytes = b""
    greeting: bytearray = field(default_factory=bytearray)

    def add(self, data: bytes, *, is_handshake: bool) -> None:
        kept = self.greeting if is_handshake else self.received
        kept += data[: _MAX_BYTES - len(kept)]

    def note_push(self) -> None:
        if self.received:
            self.pushed, self.received = bytes(self.received), bytearray()

    def take(self, *, is_connect: bool) -> "Traffic":
        """A connection attempt is reported after the requests of `on_connect`, so its handshake is kept until then."""
        if is_connect:
            taken = Traffic(opening=self.opening, greeting=self.greeting)
            self.opening, self.greeting = b"", bytearray()
        else:
            taken = Traffic(self.payload, self.received, self.pushed, self.closing)
            self.payload, self.received, self.pushed, self.closing = None, bytearray(), b"", ""
        return taken


@dataclass
class Capture:
    raw: RawExchange
    traffic: Traffic
    took_ms: float | None
    place: str
    is_http: bool
    #: Equal for the repetitions of a request.
    key: tuple[str, ...]
    count: int = 1
    is_push: bool = False
    was_sent: bool = True
    #: Whether it is a connection attempt that failed only after its handshake.
    has_failed_setup: bool = False

    def secrets(self) -> list[str]:
        lines = b"\r\n".join([self.traffic.opening, self.traffic.greeting]).decode("latin-1").split("\r\n")
        headers = [(name, value.strip()) for name, _, value in (line.partition(":") for line in lines)]
        return [*self.raw.credentials().values, *Credentials.of_request(lines[0].split()[1:2], headers, ()).values]

    def redacted(self, credentials: Credentials) -> Request:
        exchange, traffic, unread = self.raw.redacted(credentials, is_detailed=True), self.traffic, []
        if is_handshake := bool(traffic.opening or traffic.greeting) and not self.has_failed_setup:
            head, _, rest = bytes(traffic.greeting).partition(b"\r\n\r\n")
            sent, *got = (safe_text(part, DETAILED_CHARS, credentials) for part in (traffic.opening, head, rest))
            exchange = replace(exchange, request_body=sent, reply="\n\n".join(filter(None, got)))
        elif exchange.error and traffic.closing:
            unread = [safe_text(traffic.closing, DETAILED_CHARS, credentials)]
        elif (
            exchange.error
            and not (exchange.reply or exchange.status)
            and (data := bytes(traffic.received or traffic.pushed))
        ):
            unread = [as_hex(data, DETAILED_CHARS, credentials)]
            if not is_binary(decoded(data, DETAILED_CHARS)):
                unread.append(safe_text(data, DETAILED_CHARS, credentials))
        return Request(
            exchange,
            self.took_ms,
            self.place,
            unread,
            self.count,
            self.is_http,
            is_handshake,
            self.is_push,
            self.was_sent,
        )

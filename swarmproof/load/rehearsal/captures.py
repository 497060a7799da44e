"""A request as `swarmproof try` captures it, with what its event lacks: the payload, handshake and unread bytes."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from swarmproof.core.network.tls_errors import NOT_TLS_REASONS
from swarmproof.core.redaction.credentials import Credentials
from swarmproof.core.redaction.logs import MARGIN_BYTES
from swarmproof.load.script.exchanges import DETAILED_CHARS, RawExchange
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.protocols.calls.messages import Push
from swarmproof.records.examples.exchange import (
    LINE_CHARS,
    REPLY_CHARS,
    as_hex,
    decoded,
    is_binary,
    safe_bytes,
    safe_text,
)
from swarmproof.records.examples.steps import Request
from swarmproof.records.service.routes import shown_page

_MAX_BYTES: Final = DETAILED_CHARS + MARGIN_BYTES
#: So many of the pushes that came instead of a reply are shown.
_MAX_PUSHES: Final = 3


@dataclass
class UserTraffic:
    """What one user's connections have carried since its last request event."""

    payload: Any = None
    received: bytearray = field(default_factory=bytearray)
    #: The latest bytes that were reported as a push. In a TCP stream, they may have more in them.
    pushed: bytes = b""
    #: The code and reason with which the server closed a WebSocket.
    closing: str = ""
    opening: bytes = b""
    greeting: bytearray = field(default_factory=bytearray)
    #: The payload after encoding; on a WebSocket, before it is framed and masked.
    encoded: bytes = b""
    #: The messages since the request was encoded: the first pushes, and the counts.
    pushes: list[Push] = field(default_factory=list)
    push_count: int = 0
    reply_count: int = 0
    reply_matcher: str = ""
    is_websocket: bool = False

    def begin_request(self, payload: Any) -> None:
        self.payload, self.pushed, self.encoded = payload, b"", b""
        self.pushes, self.push_count, self.reply_count = [], 0, 0

    def note_encoded(self, data: object) -> None:
        """Only the first call for a request counts: later ones have its frame, or the protocol's own messages."""
        self.encoded = self.encoded or _start_of(data)

    def note_messages(self, messages: Sequence[Any]) -> None:
        pushes = [message for message in messages if isinstance(message, Push)]
        self.pushes = [*self.pushes, *pushes][:_MAX_PUSHES]
        self.push_count += len(pushes)
        self.reply_count += len(messages) - len(pushes)

    def add(self, data: bytes, *, is_handshake: bool) -> None:
        kept = self.greeting if is_handshake else self.received
        kept += data[: _MAX_BYTES - len(kept)]

    def note_push(self) -> None:
        if self.received:
            self.pushed, self.received = b"" if self.is_websocket else bytes(self.received), bytearray()

    def take(self, *, is_connect: bool) -> UserTraffic:
        """A connection attempt is reported after the requests of `on_connect`, so its handshake is kept until then."""
        if is_connect:
            taken = UserTraffic(opening=self.opening, greeting=self.greeting)
            self.opening, self.greeting = b"", bytearray()
        else:
            taken = replace(self, opening=b"", greeting=bytearray())
            self.received, self.closing = bytearray(), ""
            self.begin_request(None)
        return taken


def _start_of(data: object) -> bytes:
    if isinstance(data, str):
        return data[:_MAX_BYTES].encode(errors="replace")
    return bytes(data[:_MAX_BYTES]) if isinstance(data, bytes | bytearray | memoryview) else b""


@dataclass
class Capture:
    raw: RawExchange
    traffic: UserTraffic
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
    #: The script's exception that made it fail.
    raised: BaseException | None = None
    is_consequence: bool = False
    is_login: bool = False
    is_evidence: bool = False
    #: Those of the ledgers' blocks in which it was sent.
    refs: tuple[str, ...] = ()
    diverted_to: str = ""

    def secrets(self) -> list[str]:
        lines = b"\r\n".join([self.traffic.opening, self.traffic.greeting]).decode("latin-1").split("\r\n")
        headers = [(name, value.strip()) for name, _, value in (line.partition(":") for line in lines)]
        return [*self.raw.credentials().values, *Credentials.of_request(lines[0].split()[1:2], headers, ()).values]

    def _exact_bytes(self) -> bytes:
        """Return what was sent, if the request failed and its body as text does not show that."""
        if not (self.raw.error and self.was_sent):
            return b""
        if not self.is_http:
            return self.traffic.encoded if self.raw.status or not self.raw.reply() else b""
        body = _start_of(self.raw.body)
        return body if re.search(rb"[\r\n\t]", body) and not is_binary(decoded(body, DETAILED_CHARS)) else b""

    def redacted(self, credentials: Credentials) -> Request:
        exchange, traffic, unread = self.raw.redacted(credentials, is_detailed=True), self.traffic, []
        if self.is_login:
            tokens = self.raw.possible_tokens(DETAILED_CHARS)
            reply, content = (safe_text(text, DETAILED_CHARS, tokens) for text in (exchange.reply, exchange.content))
            exchange = replace(exchange, reply=reply, content=content)
        is_unanswered = bool(exchange.error) and not (exchange.reply or exchange.status)
        if is_handshake := bool(traffic.opening or traffic.greeting) and not self.has_failed_setup:
            head, _, rest = bytes(traffic.greeting).partition(b"\r\n\r\n")
            sent, *got = (safe_text(part, DETAILED_CHARS, credentials) for part in (traffic.opening, head, rest))
            exchange = replace(exchange, request_body=sent, reply="\n\n".join(filter(None, got)))
        elif exchange.error and traffic.closing:
            unread = [safe_text(traffic.closing, DETAILED_CHARS, credentials)]
        elif is_unanswered and (data := bytes(traffic.received or traffic.pushed)):
            unread = [as_hex(data, DETAILED_CHARS, credentials)]
            if not is_binary(decoded(data, DETAILED_CHARS)):
                unread.append(safe_bytes(data, DETAILED_CHARS, credentials))
        pushes = traffic.pushes if is_unanswered and traffic.encoded else []
        return Request(
            exchange,
            self.took_ms,
            self.place,
            list(dict.fromkeys(unread)),
            self.count,
            self.is_http,
            is_handshake,
            self.is_push,
            self.was_sent,
            origin=safe_text(self.raw.origin, LINE_CHARS, credentials),
            encoded=safe_bytes(exact, DETAILED_CHARS, credentials) if (exact := self._exact_bytes()) else "",
            pushes=[safe_text(RawExchange("", "", push).reply(), REPLY_CHARS, credentials) for push in pushes],
            push_count=traffic.push_count if pushes and not traffic.reply_count else 0,
            reply_matcher=traffic.reply_matcher,
            is_stripped=self.raw.is_stripped,
            lacks_tls=is_unanswered and any(reason in self.raw.error for reason in NOT_TLS_REASONS),
            is_consequence=self.is_consequence or exception_state(self.raised).is_in_journal,
            is_login=self.is_login,
            is_evidence=self.is_evidence,
            name=safe_text(self.key[1], LINE_CHARS, credentials) if self.diverted_to else "",
            diverted_to=safe_text(shown_page(self.diverted_to), LINE_CHARS, credentials),
        )

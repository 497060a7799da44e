"""The client's side of Socket.IO 3 and 4, on the WebSocket transport of Engine.IO 4.

A text message begins with the Engine.IO type: 0 open, 1 close, 2 ping, 3 pong, 4 packet, 6 nothing. A packet is

    TYPE [ATTACHMENTS -] [NAMESPACE ,] [ID] [JSON]

and is followed by one binary message for each attachment.
"""

import re
from collections.abc import Collection, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

import orjson

from swarmproof.protocols.calls.codec import MessageCodec, dump_json, parse_json
from swarmproof.protocols.calls.messages import Message, Push, Reply
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.json_text import TOO_MANY_DIGITS, TooManyDigits, read_integer

_CONNECT, _DISCONNECT, _EVENT, _ACK, _CONNECT_ERROR, _BINARY_EVENT, _BINARY_ACK = range(7)
_WITH_ATTACHMENTS: Final = {_EVENT: _BINARY_EVENT, _ACK: _BINARY_ACK}
_HEAD: Final = re.compile(rb"4(?:[0-4]|[56](\d{1,9})-)(?:(/[^,]*),?)?(\d+)?")
#: The offsets of the adapters that have connection state recovery: in memory, Redis Streams and MongoDB.
_OFFSET: Final = re.compile(r"[\w-]{7}(?:\.[\w-]+)?|\d{13}-\d+|[0-9a-f]{24}", re.ASCII)
#: The longest delay of a JavaScript timer.
_MAX_DELAY_MS: Final = 2**31 - 1
#: Counted for each attachment, so that empty ones cannot fill the memory.
_OVERHEAD_BYTES: Final = 64

OLD_VERSION: Final = "the server speaks Socket.IO v2 or older, and SocketIOUser needs v3 or newer"


class _Packet(NamedTuple):
    kind: int
    attachments: int
    namespace: str
    ack_id: int | None
    body: Any


class SocketIOCodec(MessageCodec):
    """A request is (event, arguments, namespace, whether it gets an acknowledgement).

    The first of `namespaces` is the default. `recovery` outlives the connection: by namespace, it has what a server
    with connection state recovery needs to resume the session. Such a server adds no offset to `volatile_events`.
    """

    def __init__(
        self,
        namespaces: Sequence[str],
        auth: dict[str, Any],
        recovery: dict[str, dict[str, str]],
        limit_bytes: int,
        volatile_events: Collection[str] = (),
    ) -> None:
        super().__init__()
        self.ready = False
        self.pings = 0
        #: The longest time between two pings that the server has announced, or 0.
        self.ping_limit_s = 0.0
        self._volatile_events = volatile_events
        self._namespaces, self._recovery, self._limit_bytes = namespaces, recovery, limit_bytes
        #: The connect packets of the namespaces that the server has yet to confirm.
        self._joining = {
            namespace: b"40" + _prefix(namespace) + dump_json(recovery.get(namespace, {}) | auth)
            for namespace in namespaces
        }
        self._unfinished: _Packet | None = None
        self._attachments: list[bytes] = []
        self._free_bytes = 0

    def encode(self, request_id: int, request: tuple[str, Sequence[Any], str, bool]) -> bytes | list[bytes]:
        event, arguments, namespace, has_reply = request
        if namespace not in self._namespaces:
            raise ValueError(f"the namespace {namespace} was not joined; add it to the user's `namespaces`")
        return _pack(_EVENT, namespace, request_id if has_reply else None, [event, *arguments])

    def decode(self, data: bytes, is_text: bool) -> Message | None:
        if self.finished:
            return None
        if not is_text:
            return self._add_attachment(data)
        if head := _HEAD.match(data):
            if self._unfinished is not None:
                raise RemoteProtocolError("a packet came instead of an attachment")
            count, namespace, ack_id = head.groups()
            packet = _Packet(
                int(data[1:2]),
                int(count or 0),
                namespace.decode(errors="replace") if namespace else "/",
                _read_id(ack_id) if ack_id else None,
                parse_json(data[head.end() :]) if head.end() < len(data) else None,
            )
            if not packet.attachments:
                return self._read(packet)
            self._unfinished, self._free_bytes = packet, self._limit_bytes - len(data)
        elif data.startswith(b"2"):
            self.pings += 1
            self.outbox.append(b"3" + data[1:])
        elif data.startswith(b"0{") and not self.ready:
            self.ping_limit_s = _ping_limit_s(parse_json(data[1:]))
            self.outbox += self._joining.values()
        elif data == b"1":
            self._finish("the server closed the Engine.IO session")
        elif data not in (b"3", b"6"):
            raise RemoteProtocolError("the message is not Socket.IO")
        return None

    def _add_attachment(self, data: bytes) -> Message | None:
        if (packet := self._unfinished) is None:
            raise RemoteProtocolError("a binary message belongs to no packet")
        self._free_bytes -= len(data) + _OVERHEAD_BYTES
        if self._free_bytes < 0:
            self._finish("a message with its attachments was larger than --max-message-bytes")
            return None
        self._attachments.append(data)
        if len(self._attachments) < packet.attachments:
            return None
        attachments, self._attachments, self._unfinished = self._attachments, [], None
        try:
            return self._read(packet._replace(body=_insert_bytes(packet.body, attachments)))
        except RecursionError:
            raise RemoteProtocolError("the packet is nested too deeply") from None

    def _read(self, packet: _Packet) -> Message | None:
        kind, _, namespace, ack_id, body = packet
        if kind in (_ACK, _BINARY_ACK):
            if ack_id is None or not isinstance(body, list):
                raise RemoteProtocolError("the acknowledgement lacks its id or its arguments")
            return Reply(ack_id, _payload(body))
        if kind in (_EVENT, _BINARY_EVENT):
            if not (isinstance(body, list) and body and isinstance(body[0], str | int | float)):
                raise RemoteProtocolError("the event has no name")
            if namespace in self._recovery and ack_id is None and body[0] not in self._volatile_events:
                _take_offset(body, self._recovery[namespace])
            respond = None if ack_id is None else partial(self._respond, namespace, ack_id)
            return Push(event_name(body[0], namespace, self._namespaces[0]), _payload(body[1:]), respond=respond)
        if kind == _DISCONNECT:
            self._finish(f"the server disconnected the namespace {namespace}")
        elif kind == _CONNECT_ERROR:
            reason = body.get("message") if isinstance(body, dict) else body
            self._finish(f"connect_error in the namespace {namespace}: {reason}")
        elif not isinstance(body, dict):
            self._finish(OLD_VERSION)
        elif self._joining.pop(namespace, None):
            self.ready = not self._joining
            previous = self._recovery.pop(namespace, {})
            if isinstance(body.get("pid"), str):
                self._recovery[namespace] = previous | {"pid": body["pid"]}
        return None

    def _respond(self, namespace: str, ack_id: int, result: Any) -> None:
        arguments = [] if result is None else list(result) if isinstance(result, tuple) else [result]
        self.outbox.append(_pack(_ACK, namespace, ack_id, arguments))

    def _finish(self, reason: str) -> None:
        self.ready, self.finished = False, reason


def event_name(event: object, namespace: str, default_namespace: str) -> str:
    """Return what an event is called in the statistics, in `on_push` and in `pushes`."""
    return str(event) if namespace == default_namespace else f"{namespace} {event}"


def _ping_limit_s(handshake: dict[str, Any]) -> float:
    delays_ms = [handshake.get(name, 0) for name in ("pingInterval", "pingTimeout")]
    is_stated = all(type(delay_ms) in (int, float) and 0 < delay_ms <= _MAX_DELAY_MS for delay_ms in delays_ms)
    return float(sum(delays_ms)) / 1000 if is_stated else 0.0


def _take_offset(event: list[Any], recovery: dict[str, str]) -> None:
    """Move the last argument to `recovery`. A volatile event has no offset, and only its form can show that."""
    if len(event) > 1 and isinstance(event[-1], str):
        if _OFFSET.fullmatch(event[-1]):
            recovery["offset"] = event.pop()
        elif not _OFFSET.fullmatch(recovery.get("offset", "")):  # another adapter
            recovery["offset"] = event[-1]


def _read_id(digits: bytes) -> int:
    try:
        return read_integer(digits)
    except TooManyDigits:
        raise RemoteProtocolError(TOO_MANY_DIGITS) from None


def _payload(arguments: list[Any]) -> Any:
    return arguments[0] if len(arguments) == 1 else arguments or None


def _prefix(namespace: str) -> bytes:
    return b"" if namespace == "/" else namespace.encode() + b","


def _pack(kind: int, namespace: str, ack_id: int | None, body: list[Any]) -> bytes | list[bytes]:
    attachments: list[bytes] = []
    try:
        text = orjson.dumps(body)
    except TypeError:
        text = dump_json(_extract_bytes(body, attachments))
    rest = _prefix(namespace) + (b"" if ack_id is None else b"%d" % ack_id) + text
    if not attachments:
        return b"4%d%b" % (kind, rest)
    return [b"4%d%d-%b" % (_WITH_ATTACHMENTS[kind], len(attachments), rest), *attachments]


def _extract_bytes(value: Any, attachments: list[bytes]) -> Any:
    if isinstance(value, bytes | bytearray | memoryview):
        attachments.append(bytes(value))
        return {"_placeholder": True, "num": len(attachments) - 1}
    if isinstance(value, dict):
        return {key: _extract_bytes(item, attachments) for key, item in value.items()}
    return [_extract_bytes(item, attachments) for item in value] if isinstance(value, list | tuple) else value


def _insert_bytes(value: Any, attachments: list[bytes]) -> Any:
    match value:
        case {"_placeholder": True, "num": int(number)} if 0 <= number < len(attachments):
            return attachments[number]
        case {"_placeholder": True}:
            raise RemoteProtocolError("a placeholder names no attachment")
        case dict():
            return {key: _insert_bytes(item, attachments) for key, item in value.items()}
        case list():
            return [_insert_bytes(item, attachments) for item in value]
    return value

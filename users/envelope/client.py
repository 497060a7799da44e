"""The calls of an `EnvelopeUser`, and the checks of their replies."""

import time
from collections.abc import Collection
from typing import Any, Final, NamedTuple

lazy from locust import User

from swarmproof.client.base import Busy, first_difference, hurries
from swarmproof.client.calls.client import CallClient
from swarmproof.client.calls.pushes import Pushes
from swarmproof.client.calls.silence import SilenceHint
from swarmproof.client.connections.batched import BatchedConnection
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import RequestFailure, ServerError
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.load import options
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.envelope import SERVER_BUSY, VERSION, Codec, Envelope, MsgType
from swarmproof.protocols.envelope_layout import DEFAULT_LAYOUT, LAYOUT_FLAGS
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.frames import MAX_FRAME_BYTES
from swarmproof.records.measurements.violations import PAYLOAD, TIMESTAMP, TYPE
from swarmproof.records.measurements.violations import VERSION as WRONG_VERSION
from swarmproof.records.run.load_kinds import ALTERED_ECHO
from swarmproof.users.envelope.layout import layout_of
from swarmproof.users.envelope.session import EnvelopeSession, NarrowIdSession, error_text

_ECHO: Final = int(MsgType.ECHO)
_LOG: Final = int(MsgType.LOG)
_ERROR: Final = int(MsgType.ERROR)
#: The text of an ERROR serves as its code, which records keep.
_MAX_CODE_BYTES: Final = 120
#: By whether the type differs, and then the timestamp. The headline has room for only one observation.
_ALTERED: Final = (("", "timestamp"), ("type", "type and timestamp"))

#: The fields of an Envelope. A plain tuple compares equal to one, and is built in half the time.
Fields = tuple[int, int, int, int, bytes]


class _Request(NamedTuple):
    """A request whose reply need not be its echo."""

    msg_type: int
    payload: bytes


class EnvelopeClient(CallClient):
    """`self.client` of an `EnvelopeUser`, with `echo`, `request` and `log`."""

    __slots__ = ("_encoder", "_has_narrow_ids")

    request_type = "envelope"

    def __init__(self, user: User, endpoint: Endpoint) -> None:
        parsed = user.environment.parsed_options
        self.codec: Codec = options.value(parsed, "codec")
        self.layout = layout_of(user, parsed)
        self._is_exact = options.value(parsed, "exact_echo") or getattr(user, "exact_echo", False) is True
        self._has_narrow_ids = self.layout.max_id < DEFAULT_LAYOUT.max_id
        if options.value(parsed, "depth") > self.layout.max_id:
            raise options.OptionMistake(f"--depth exceeds the {self.layout.max_id} request ids of this layout")
        # Encoding is stateless, so one encoder serves all connections of this client.
        self._encoder = self.layout.new_codec(self.codec)
        if hurries(user):
            self.connection_class = BatchedConnection
        super().__init__(user, endpoint)
        self.recording.compares_replies = type(self) is EnvelopeClient  # a subclass may check less
        self.recording.explain = SilenceHint(self, LAYOUT_FLAGS if self.codec == "binary" else "--codec")

    # -- calls -----------------------------------------------------------------------------------------------------

    def request(
        self,
        payload: bytes,
        name: str = "request",
        *,
        msg_type: int = _ECHO,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
    ) -> bytes | None:
        """Send `payload` and return the reply's. After a failure it returns None, and `last_failure` says why.

        `expect` and `allow_errors` are as for `JsonRpcUser`. The code of an ERROR is its text.
        """
        reply = self._request(name, _Request(msg_type, payload), len(payload), expect, allow_errors)
        return None if reply is None else reply.payload

    def echo(self, payload: bytes) -> bytes | None:
        """Send `payload` and check that it comes back unchanged. Returns it, or None after recording a failure."""
        reply = self.perform("echo", (_ECHO, payload), len(payload))
        return None if reply is None else reply.payload

    def log(self, payload: bytes) -> bool:
        """Send `payload` to the server's log, without a reply. Returns whether it could be sent."""
        return self.post("log", (_LOG, payload))

    def pushes(self, name: str | None = None, *, timeout: float | None = None) -> Pushes:
        """Raise LocalProtocolError, since an empty iterator would look like lost messages."""
        raise LocalProtocolError("the envelope protocol has no pushes; use a FramedUser for a server that sends them")

    # -- messages --------------------------------------------------------------------------------------------------

    def _session(self) -> ProtocolSession:
        limit_bytes = self.connection.endpoint.max_message_bytes if self.connector.is_reader else MAX_FRAME_BYTES
        codec = self.layout.new_codec(self.codec, limit_bytes)
        return NarrowIdSession(codec, self.layout.max_id) if self._has_narrow_ids else EnvelopeSession(codec)

    def _encode(self, request_id: int, request: tuple[int, bytes]) -> tuple[int, bytes, Fields | None]:
        msg_type, payload = request
        if self._has_narrow_ids:
            session: Any = self.connection.session
            request_id = session.narrow_id(request_id, has_reply=msg_type != _LOG or type(request) is _Request)
        timestamp_ms = time.time_ns() // 1_000_000
        data = self._encoder.encode(request_id, payload, msg_type, timestamp_ms, VERSION)
        if SENT.is_on:
            SENT.note(bytes(payload))
        if type(request) is _Request:
            return request_id, data, None
        return request_id, data, (VERSION, msg_type, request_id, timestamp_ms, payload)

    # -- checks ----------------------------------------------------------------------------------------------------

    def _check(self, name: str, reply: Envelope, fields: Fields | None) -> RequestFailure | None:
        """The id is already checked: `GeventConnection._match` gives a request only the reply that has its id."""
        if reply == fields:
            return None
        if fields is None:
            return self._check_result(name, reply, None, ANY)
        _, msg_type, _, timestamp_ms, payload = fields
        if failure := self._check_header(name, reply, payload):
            return failure
        if reply.payload != payload:
            return self._wrong_echo(PAYLOAD, name, payload, reply, first_difference(payload, reply.payload))
        timestamp_ms &= self.layout.timestamp_mask
        if not self._is_exact:
            if altered := _ALTERED[reply.msg_type != msg_type][reply.timestamp_ms != timestamp_ms]:
                recorder.evidence.observe(ALTERED_ECHO, altered, f"the server altered the {altered} of echoes")
            return None
        if reply.msg_type != msg_type:
            return self._wrong_echo(TYPE, name, payload, reply, f"type {reply.msg_type} instead of {msg_type}")
        if reply.timestamp_ms != timestamp_ms:
            detail = f"{reply.timestamp_ms} instead of {timestamp_ms}"
            return self._wrong_echo(TIMESTAMP, name, payload, reply, detail)
        return None

    def _wrong_echo(self, kind: str, name: str, payload: bytes, reply: Envelope, detail: str) -> RequestFailure:
        return self._violation(kind, name, payload, reply.payload, detail, sent=payload)

    def _check_result(self, name: str, reply: Envelope, sent: Any, expect: Any) -> RequestFailure | None:
        return self._check_header(name, reply, b"") or super()._check_result(name, reply, sent, expect)

    def _check_header(self, name: str, reply: Envelope, expected: bytes) -> RequestFailure | None:
        if reply.version != VERSION:
            detail = f"version {reply.version} instead of {VERSION}"
            return self._wrong_echo(WRONG_VERSION, name, expected, reply, detail)
        if reply.msg_type != _ERROR:
            return None
        if reply.payload == SERVER_BUSY:
            return Busy()
        error = ServerError(reply.payload, data=reply.payload)
        error.code, error.text = reply.payload[:_MAX_CODE_BYTES].decode(errors="replace"), error_text(reply.payload)
        return error

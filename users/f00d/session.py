"""Reads and checks the acknowledgements of F00D devices, with one session for each value of `--ack`."""

from collections.abc import Callable, Mapping, Sequence
from time import monotonic_ns
from typing import Any, ClassVar, Final, NamedTuple

from swarmproof.client.connections.session import CodecSession, ProtocolSession
from swarmproof.client.recording.failures import OnlyOtherIds, ReplyTimeout
from swarmproof.core.tuples import new_tuple
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.f00d import AckObjectDecoder, DecodeReason, RawAckDecoder, ack_form_of
from swarmproof.protocols.json_text import dump_json
from swarmproof.records.measurements.violations import ACK

MSG_ID_CHARS: Final = 16


class RawAck(NamedTuple):
    """The bytes `ACK`. They have no id, so they acknowledge the oldest packet."""

    request_id: None
    data: bytes


class FramedAck(NamedTuple):
    """The acknowledgement of the packet with this msg_id."""

    request_id: str
    #: Its JSON object.
    members: Mapping[str, Any] = {}


class _AckSession(CodecSession):
    """Tells which `--ack` would accept a reply that this one cannot read."""

    unasked_kind = ACK
    #: Its own value of `--ack`.
    form: ClassVar[str]
    #: The first bytes that the device has sent on this connection.
    _start = b""

    def describe_error(self, error: RemoteProtocolError) -> str:
        text = super().describe_error(error)
        if error.reason == DecodeReason.BAD_FIELDS:
            text += f": {error.detail}"
        form = ack_form_of(self._start)
        fitting = "any" if form == self.form else form
        recorder.evidence.replies.note_fitting_ack(fitting)
        return text if fitting == "any" else f"{text} (the reply fits --ack {fitting})"


class RawAckSession(_AckSession):
    """Unframed acknowledgements, matched by order."""

    form = "raw"
    matches_by_id = False
    malformed_kind = ACK

    def __init__(self, decoder: RawAckDecoder | None = None) -> None:
        super().__init__(decoder or RawAckDecoder())
        self.receive_data = self._receive  # type: ignore[method-assign]

    def _receive(self, data: bytes) -> Sequence[RawAck]:
        self._start = self._start or data
        return [new_tuple(RawAck, (None, ack)) for ack in self.codec.receive_data(data)]

    def example(self, reply: RawAck) -> bytes:
        return reply.data


class AnyAckSession(RawAckSession):
    """The first reply on a connection is its acknowledgement, whatever it says; it may come in pieces."""

    def __init__(self) -> None:
        super().__init__(RawAckDecoder(accept_any=True))
        self._is_acknowledged = False

    def _receive(self, data: bytes) -> Sequence[RawAck]:
        if self._is_acknowledged:
            return ()
        self._is_acknowledged = bool(data)
        return super()._receive(data)


class FramedAckSession(_AckSession):
    """Framed acknowledgements, matched by msg_id."""

    form = "framed"
    #: The latest acknowledgement with a wrong id, and when it came.
    _stray: tuple[Mapping[str, Any], int] = ({}, 0)

    def __init__(self) -> None:
        super().__init__(AckObjectDecoder())
        self.receive_data = self._receive  # type: ignore[method-assign]

    def _receive(self, data: bytes) -> Sequence[FramedAck]:
        self._start = self._start or data
        return [new_tuple(FramedAck, (members["msg_id"], members)) for members in self.codec.receive_data(data)]

    def identify(self, request_id: Any) -> int | None:
        if len(request_id) != MSG_ID_CHARS:
            return None
        try:
            return int(request_id, 16)
        except ValueError:
            return None

    def example(self, reply: FramedAck) -> bytes:
        return dump_json(reply.members)

    def note_stray(self, reply: FramedAck) -> None:
        self._stray = reply.members, monotonic_ns()

    def timeout_failure(self, call_ns: int) -> ReplyTimeout:
        members, at_ns = self._stray
        return OnlyOtherIds(members) if at_ns >= call_ns else ReplyTimeout()


class SingleFramedAckSession(FramedAckSession):
    """The same on a connection for one packet, where an acknowledgement with a wrong id fails that packet at once."""

    has_one_request = True


ACK_SESSIONS: Final[dict[str, Callable[[], ProtocolSession]]] = {
    "raw": RawAckSession,
    "any": AnyAckSession,
    "framed": FramedAckSession,
}

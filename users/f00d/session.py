"""Reads and checks the acknowledgements of F00D devices, with one session for each value of `--ack`."""

from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

from swarmproof.load.connections.session import CodecSession, Session
from swarmproof.protocols.f00d import FramedAckDecoder, RawAckDecoder
from swarmproof.records.measurements.violations import ACK

MSG_ID_CHARS: Final = 16
#: Twice as fast as the constructor of a named tuple.
_new_tuple: Final = tuple.__new__


class RawAck(NamedTuple):
    """The bytes `ACK`. They have no id, so they acknowledge the oldest packet."""

    request_id: None
    data: bytes


class FramedAck(NamedTuple):
    """The acknowledgement of the packet with this msg_id."""

    request_id: str


class RawAckSession(CodecSession):
    """Unframed acknowledgements, matched by order."""

    matches_by_id = False
    unasked_kind = ACK
    malformed_kind = ACK

    def __init__(self, decoder: RawAckDecoder | None = None) -> None:
        super().__init__(decoder or RawAckDecoder())
        self.receive_data = self._receive  # type: ignore[method-assign]

    def _receive(self, data: bytes) -> Sequence[RawAck]:
        return [_new_tuple(RawAck, (None, ack)) for ack in self.codec.receive_data(data)]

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


class FramedAckSession(CodecSession):
    """Framed acknowledgements, matched by msg_id."""

    unasked_kind = ACK

    def __init__(self) -> None:
        super().__init__(FramedAckDecoder())
        self.receive_data = self._receive  # type: ignore[method-assign]

    def _receive(self, data: bytes) -> Sequence[FramedAck]:
        return [_new_tuple(FramedAck, (msg_id,)) for msg_id in self.codec.receive_data(data)]

    def identify(self, request_id: Any) -> int | None:
        if len(request_id) != MSG_ID_CHARS:
            return None
        try:
            return int(request_id, 16)
        except ValueError:
            return None

    def example(self, reply: FramedAck) -> bytes:
        return reply.request_id.encode()


ACK_SESSIONS: Final[dict[str, Callable[[], Session]]] = {
    "raw": RawAckSession,
    "any": AnyAckSession,
    "framed": FramedAckSession,
}

"""Envelopes on one connection."""

import secrets
from typing import Any, Final

from swarmproof.client.connections.session import CodecSession
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.protocols.envelope import Envelope, EnvelopeCodec, MsgType

#: Unanswered ids are remembered up to this range. A wider one takes hours to wrap around.
_MAX_TRACKED_ID: Final = 0xFFFF


class EnvelopeSession(CodecSession):
    """An ERROR that answers no request speaks about the connection itself."""

    def notice(self, reply: Envelope) -> str | None:
        return error_text(reply.payload) if reply.msg_type == MsgType.ERROR and reply.request_id == 0 else None

    def example(self, reply: Envelope) -> bytes:
        return reply.payload


class NarrowIdSession(EnvelopeSession):
    """Ids of under 64 bits count up from a random start and wrap around, skipping those that may still be answered."""

    def __init__(self, codec: EnvelopeCodec, max_id: int) -> None:
        super().__init__(codec)
        self.receive_data = self._receive  # type: ignore[method-assign]
        self._max_id = max_id
        self._start = secrets.randbelow(max_id)
        self._issued = self._latest_full_id = 0
        self._unanswered: set[int] = set()
        self._has_logged = False

    def narrow_id(self, full_id: int, *, has_reply: bool) -> int:
        """Return the id to send instead of the connection's. Raises RequestFailure if none is free."""
        self._latest_full_id = full_id
        if not has_reply:  # it would never become free again
            self._has_logged = True
            return 0
        if len(self._unanswered) == self._max_id:
            raise RequestFailure(f"all {self._max_id} request ids are waiting for a reply")
        while (request_id := (self._start + self._issued) % self._max_id + 1) in self._unanswered:
            self._issued += 1
        self._issued += 1
        if self._max_id <= _MAX_TRACKED_ID:
            self._unanswered.add(request_id)
        return request_id

    def _receive(self, data: bytes) -> list[Envelope]:
        replies = list(self.codec.receive_data(data))
        self._unanswered.difference_update(reply.request_id for reply in replies)
        return replies

    def speaks_unasked(self, reply: Envelope) -> bool:
        return self._has_logged and reply.request_id == 0

    def identify(self, request_id: Any) -> int | None:
        # Any full id of this connection marks the reply as a duplicate.
        was_issued = request_id and (request_id - 1 - self._start) % self._max_id < self._issued
        return self._latest_full_id if was_issued else None


def error_text(payload: bytes) -> str:
    """A server's error as failure text."""
    return servers_words(payload.decode("utf-8", "replace"))

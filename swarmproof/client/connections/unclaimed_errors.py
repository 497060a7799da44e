"""Errors without an id, which may concern any waiting request, a notification, or nothing that the client sent.

Each is counted once: as the failure of a request that gets no other reply, or else as a push.
"""

from collections import deque
from collections.abc import Callable, Collection
from typing import Any, Final

from gevent import get_hub

from swarmproof.client.recording.failures import ServerError
from swarmproof.protocols.calls.messages import ErrorReply, Push

#: Polling keeps this rare case out of the path of ordinary replies.
_POLL_S: Final = 0.01


def mark_uncertain(error: ErrorReply) -> None:
    """Move the code into the text: the error may concern another message, so it must not pass for a refusal."""
    error.message, error.code = f"{error.message} (code {error.code}, without an id)", None


class UnclaimedErrors:
    """The errors of one session. `pending` is its live collection of the ids of waiting requests."""

    def __init__(self, pending: Collection[Any], on_push: Callable[[Push, int, bool], None]) -> None:
        self._pending, self._on_push = pending, on_push
        #: Each error with its size, and the requests that were waiting when it came.
        self._held: deque[tuple[Push, int, frozenset[Any]]] = deque()
        self._timer = get_hub().loop.timer(_POLL_S, _POLL_S)

    def hold(self, push: Push, size_bytes: int) -> None:
        """Keep at most one error for each waiting request."""
        self._held.append((push, size_bytes, frozenset(self._pending)))
        if not self._timer.active:
            self._timer.start(self._release_answered)
        while len(self._held) > len(self._pending):
            self._release_oldest()

    def claim(self, request_id: Any) -> ServerError | None:
        """Take the first error that came while this unanswered request was waiting."""
        for index, (push, _, candidates) in enumerate(self._held):
            if request_id in candidates and push.error is not None:
                del self._held[index]
                mark_uncertain(push.error)
                return ServerError.of(push.error)
        return None

    def close(self) -> None:
        """Deliver the remaining errors as pushes."""
        self._timer.close()
        while self._held:
            self._release_oldest()

    def _release_answered(self) -> None:
        if not self._held:
            self._timer.stop()
        while self._held and self._held[0][2].isdisjoint(self._pending):
            self._release_oldest()

    def _release_oldest(self) -> None:
        push, size_bytes, _ = self._held.popleft()
        self._on_push(push, size_bytes, True)

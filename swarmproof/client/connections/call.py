"""One caller's request, in a connection's pending map."""

from collections.abc import Sequence
from time import monotonic_ns
from typing import Any

from swarmproof.client.recording.failures import RequestFailure


class PendingCall:
    """Used again for each request of one caller: it has at most one under way."""

    __slots__ = ("call_ns", "error", "first_byte_ns", "greenlet", "reply", "request_id", "return_ns")

    def __init__(self) -> None:
        self.call_ns = 0  # just before the first byte
        # The reply was there: when it was read, or when it came if the kernel told (`kernel_times`).
        self.return_ns = 0
        self.first_byte_ns = 0  # only HTTP sets it, and not for a response that arrives in one read
        self.request_id: Any = None
        self.reply: Any = None
        self.error: RequestFailure | None = None
        self.greenlet: Any = None  # set while it waits

    def answer(self, request_id: Any, reply: Any, return_ns: int) -> None:
        """Wake the caller with the reply to `request_id`; only from the event loop."""
        greenlet = self.greenlet
        if greenlet is not None and self.request_id == request_id:
            self.greenlet = None
            self.reply, self.return_ns = reply, return_ns
            greenlet.switch()

    def fail(self, request_id: Any, failure: RequestFailure) -> None:
        """Wake the caller with a failure of `request_id`; only from the event loop."""
        greenlet = self.greenlet
        # Killed meanwhile, and perhaps at its next request already.
        if greenlet is not None and self.request_id == request_id:
            self.greenlet = None
            self.error = failure
            self.return_ns = monotonic_ns()
            greenlet.switch()


def fail_all(failed: Sequence[tuple[PendingCall, Any, RequestFailure]]) -> None:
    """Wake many callers, each with its own failure; only from the event loop."""
    for call, request_id, failure in failed:
        call.fail(request_id, failure)

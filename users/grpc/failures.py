"""Why a call failed, and the status code that its caller sees for that."""

from typing import Final

from swarmproof.client.connections.http2 import StreamReset
from swarmproof.client.recording.failures import (
    CheckFailed,
    ReplyTimeout,
    RequestFailure,
    ServerRefused,
    UserCodeRaised,
)
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.core.network.grpc_codes import Code
from swarmproof.core.redaction.names import HIDDEN, may_be_secret
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.grpc import CODE_OF_RESET, TOO_LARGE
from swarmproof.records.measurements.violations import SHAPE
from swarmproof.users.grpc.sent_fields import headers_in

_MIN_SECRET_BYTES: Final = 6


class CallFailure(RequestFailure):
    """A failure that has a code of its own."""

    def __init__(self, code: Code, details: str, text: str = "") -> None:
        super().__init__(text or details)
        self.code = code
        self.details = details


class BadStatus(CallFailure, ServerRefused):
    """The server has sent this status. The client's own codes, as for a lost connection, have other types."""

    def __init__(self, code: Code, details: str, block: bytes = b"") -> None:
        """`block` has the request's metadata, whose secrets the server may quote."""
        shown = details
        for name, value in headers_in(block) if details else ():
            if may_be_secret(name) and len(value) >= _MIN_SECRET_BYTES:
                shown = shown.replace(value, HIDDEN)
        words = servers_words(shown[:1_000], "")
        super().__init__(code, details, f"status {code.name}: {words}" if words else f"status {code.name}")
        self.received, self._block = details, block
        self.is_overload = code is Code.RESOURCE_EXHAUSTED

    @property
    def sent_headers(self) -> list[tuple[str, str]]:
        return headers_in(self._block)


class DeadlineExceeded(ReplyTimeout):
    """The call's `timeout` has passed, whichever side noticed that first, and whatever had arrived."""

    def __init__(self) -> None:
        RequestFailure.__init__(self, "DEADLINE_EXCEEDED: the call did not end within its timeout")


class Cancelled(CallFailure):
    """The script has cancelled the call, or its user has ended."""

    def __init__(self) -> None:
        super().__init__(Code.CANCELLED, "Locally cancelled by application!")


class GivenUp(Cancelled):
    """The script has cancelled the call after a timeout of its own, which is recorded as a failure."""


class Malformed(CallFailure, CheckFailed):
    """The server broke the protocol, which is recorded as a violation."""

    def __init__(self, reason: str, detail: str = "") -> None:
        super().__init__(Code.INTERNAL, f"{SHAPE}: {reason}")
        self.detail = detail or reason


def failure_for(error: RemoteProtocolError) -> CallFailure:
    """The limit on messages is the client's, so exceeding it is no violation."""
    if error.reason == TOO_LARGE:
        return CallFailure(Code.RESOURCE_EXHAUSTED, TOO_LARGE)
    return Malformed(error.reason, str(error))


def status_of(failure: RequestFailure | None) -> tuple[Code, str]:
    """Return the code and the details of a call that has ended."""
    if failure is None:
        return Code.OK, ""
    if isinstance(failure, CallFailure):
        return failure.code, failure.details
    if isinstance(failure, ReplyTimeout):
        return Code.DEADLINE_EXCEEDED, "Deadline Exceeded"
    if isinstance(failure, UserCodeRaised):
        return Code.UNKNOWN, "Exception iterating requests!"
    if isinstance(failure, StreamReset) and failure.code is not None:
        return CODE_OF_RESET.get(failure.code, Code.INTERNAL), failure.text
    return Code.UNAVAILABLE, failure.text

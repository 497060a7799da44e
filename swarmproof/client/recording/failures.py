"""Why a request failed, in words that never change with ids, ports or payloads.

    RequestFailure
    ├── CheckFailed        a reply came and was not what the request asked for (its kind is a records.violations text)
    ├── ReplyTimeout       nothing came in time
    │   └── OnlyOtherIds   nothing but a reply with a wrong id
    ├── ConnectionLost     the stream ended while the request was under way
    ├── ConnectFailed      there was no connection to send it on
    │   ├── ConnectTimeout the server did not react in time
    │   ├── CertificateRefused  the server's certificate failed verification
    │   ├── SessionRefused the server ended it during its protocol's handshake, as after a wrong token
    │   └── SetupFailed    there was one, but its `on_connect` failed
    ├── ServerRefused      the server answered, and said no
    │   └── ServerError    with the code and the details of its error
    ├── WrongNode          `on_connect` asked for another node
    └── UserCodeRaised     the scenario's own code raised while the request was made or checked

Locust keys its error table by the text of the exception, so the text is all that `repr` shows: the same failure
is one line of the table, however often and wherever it happens.
"""

from collections.abc import Collection
from typing import Any, Final

from swarmproof.client.recording.servers_words import servers_words, without_numbers
from swarmproof.protocols.calls.messages import ErrorReply, Refusal
from swarmproof.records.examples.described_failure import DescribedFailure
from swarmproof.records.measurements import violations

#: Bounds the work of redacting a server's message.
_MAX_MESSAGE_CHARS: Final = 1_000


class RequestFailure(DescribedFailure):
    """A request that did not succeed. `str()` is stable text of low cardinality."""

    #: The server said that its rate limit or its capacity was exceeded, as with HTTP 429.
    is_overload = False

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text = text

    def __repr__(self) -> str:
        return self.text

    def __str__(self) -> str:
        return self.text

    def as_in_text(self, value: str) -> str:
        """Internal: return how `text` would show this part of a server's message."""
        return without_numbers(value)


class CheckFailed(RequestFailure):
    """The reply broke the protocol; `text` starts with the kind of violation it was recorded as."""


class UnexpectedResult(CheckFailed, AssertionError):
    """The result was not that of `expect=`. In an invariant, this is a failed assertion."""


class ReplyTimeout(RequestFailure):
    """No reply within the timeout. Its connection may be fine: only what became of this request is unknown."""

    def __init__(self) -> None:
        super().__init__(f"{violations.MISSING}: nothing came within the timeout")


class OnlyOtherIds(ReplyTimeout):
    """No reply with the request's id came in time, but one with a wrong id did. `received` is that."""

    def __init__(self, received: Any) -> None:
        RequestFailure.__init__(self, f"{violations.MISSING}: only a reply with a wrong id came")
        self.received = received


class ScriptTimeout(ReplyTimeout):
    """A `gevent.Timeout` ended the wait: the script's, or the time limit of `on_connect`."""

    def __init__(self) -> None:
        RequestFailure.__init__(self, "a timeout of the script or of on_connect ended the request")


class ConnectionLost(RequestFailure):
    """The connection ended under the request: whether the server acted on it is unknown."""


class ConnectFailed(RequestFailure):
    """No connection could be made: the request was never sent."""

    lacks_connection = True


class ConnectTimeout(ConnectFailed):
    """The server neither completed the connection in time, nor refused it."""


class CertificateRefused(ConnectFailed):
    """The server's certificate failed verification."""


class SessionRefused(ConnectFailed):
    """The server was reached, and declined the protocol's handshake."""


class SetupFailed(ConnectFailed):
    """A connection was made, but the requests that prepare it failed."""

    def __init__(self, cause: RequestFailure, step: str) -> None:
        super().__init__(f"{step} failed: {cause}")
        self.cause, self.is_overload = cause, cause.is_overload
        self.setup_failure = cause


class WrongNode(RequestFailure):
    """Ends an `on_connect` that has asked for another node."""

    def __init__(self) -> None:
        super().__init__("it asked for another node")


class ServerRefused(RequestFailure):
    """The server answered that it will not do it; `busy` when it asked to be asked again later."""

    def __init__(self, text: str, *, busy: bool = False) -> None:
        super().__init__(text)
        self.busy = self.is_overload = busy


class ServerError(ServerRefused):
    """The server answered with an error: a failed request, but no protocol violation.

    Raise it in a `check` for a reply that reports an error. `code` is a number or a word, for `allow_errors=` and a
    ledger's `refused=`. `data` has any details. `is_refusal` means that the request certainly had no effect.
    """

    #: The script has declared it a normal answer, so the statistics count a success.
    is_allowed = False

    def __init__(
        self, message: object = "", code: int | str | None = None, data: Any = None, *, is_refusal: bool = False
    ) -> None:
        self.message = message.decode(errors="replace") if isinstance(message, bytes) else str(message)
        self.code, self.data, self.is_refusal = code, data, is_refusal
        kind = ("refused" if is_refusal else "error") if code in (None, self.message) else f"error {code}"
        # Tried first, so that a code keeps a row even when there are too many different messages.
        short = servers_words(kind[:_MAX_MESSAGE_CHARS])
        super().__init__(
            servers_words(f"{kind}: {self.message}"[:_MAX_MESSAGE_CHARS], short) if self.message else short
        )

    @property
    def error_payload(self) -> Any:
        """The message, with `data` if that says more."""
        data = self.data
        if data is None or data == self.message:
            return self.message
        return data if isinstance(data, dict) and "message" in data else {"message": self.message, "data": data}

    @classmethod
    def of(cls, reply: ErrorReply) -> ServerError:
        """Return the failure that a codec's message stands for."""
        return cls(reply.message, reply.code, reply.payload, is_refusal=isinstance(reply, Refusal))


def allow_error(failure: RequestFailure, codes: Collection[int | str] | int | str) -> bool:
    """Mark an error that the script has declared a normal answer, and return whether it is one."""
    if not isinstance(failure, ServerError):
        return False
    failure.is_allowed |= str(failure.code) in map(str, [codes] if isinstance(codes, int | str) else codes)
    return failure.is_allowed


class UserCodeRaised(RequestFailure):
    """The scenario's own code raised: an `assert` about the server, or a mistake. The table shows the exception's type.

    `is_told`: Locust's `user_error` event is fired for it by whoever raised it.
    """

    def __init__(self, error: BaseException, *, is_told: bool = False) -> None:
        self.error = error
        self.script_error = error
        self.is_told = is_told
        self.is_check = isinstance(error, AssertionError)
        what = "an assert of the scenario failed" if self.is_check else "the scenario's code raised"
        super().__init__(f"{what}: {type(error).__name__}")

"""What a server's message can be, on TCP and WebSocket alike.

    Reply       the result of a request
    ErrorReply  the request failed, and may have had an effect
    Refusal     the request failed, and certainly had no effect
    Push        it answers no request; StreamEnd is the last one of a subscription

A codec raises ValueError or RemoteProtocolError for a violation of the protocol.

No error code is a refusal by default: even "method not found" may come from a gateway's second step.
"""

import struct
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, ClassVar, Final, NamedTuple

from swarmproof.core.tuples import new_tuple

#: What a codec raises on bytes that it does not expect. Anything else is a mistake in the codec itself.
UNREADABLE: Final = (ValueError, LookupError, EOFError, struct.error)
#: The `request_id` of a push, which equals that of no request.
NO_REQUEST: Final = object()


class Reply(NamedTuple):
    """One decoded reply, as a codec's `receive_data` returns it.

    `request_id` is the id that `encode` was given for the request, or None to answer the oldest waiting request.
    `payload` is passed to the user's `check` and returned by `client.request`.
    """

    request_id: Any
    payload: Any


class ReceivedReply(Reply):
    """A `Reply` that keeps the server's whole message, for examples of failures and `swarmproof try`."""

    #: The text as it arrived, or the decoded form of a binary message.
    received_message: Any


@dataclass(slots=True)
class ErrorReply:
    """A reply that reports an error. Its request fails, and a ledger's write is indeterminate."""

    #: The id of the request, as in `Reply`.
    request_id: Any
    #: The server's description of the error.
    message: str
    #: A number or a word, for `allow_errors=` and a ledger's `refused=`.
    code: int | str | None = None
    #: Any details of the error.
    payload: Any = None
    #: The server's whole message, which examples of failures show. The built-in codecs set it.
    received_message: Any = field(default=None, init=False, repr=False, compare=False)


@dataclass(slots=True)
class Refusal(ErrorReply):
    """An `ErrorReply` after which the request has certainly had no effect, so a ledger's write must not exist."""


@dataclass(slots=True)
class Push:
    """A message that answers no request. `name` is its kind, such as the name of an event."""

    request_id: ClassVar[Any] = NO_REQUEST

    name: str
    #: The content, which `on_push` and `client.pushes` receive.
    payload: Any = None
    _: KW_ONLY
    #: The subscription that it belongs to, if the protocol has ids for those.
    stream: Any = None
    #: Set if it reports an error instead of a value.
    error: ErrorReply | None = None
    #: Set if the server waits for an answer. It is called with the result of the user's `on_push`.
    respond: Callable[[Any], None] | None = None
    #: Called instead of `respond` if the user has no `on_push`, where the protocol has an error for that.
    reject: Callable[[], None] | None = None


@dataclass(slots=True)
class StreamEnd(Push):
    """The server has ended a subscription, with or without an `error`."""


Message = Reply | ErrorReply | Push


def with_received[Decoded](message: Decoded, received: Any) -> Decoded:
    """Return a reply or an error that also has the whole message from which it was read. Others are unchanged."""
    kept: Any = message
    if type(message) is Reply:
        kept = new_tuple(ReceivedReply, kept)
    if kept is not message or isinstance(message, ErrorReply):
        kept.received_message = received
    return kept  # type: ignore[no-any-return]


def is_error_without_id(message: Any) -> bool:
    """Whether it reports an error, and names neither a request nor a subscription."""
    error = message.error if isinstance(message, Push) and message.stream is None else message
    return isinstance(error, ErrorReply) and error.request_id is None


def as_bytes(payload: Any) -> bytes:
    """Return any payload as bytes, for a record or a search."""
    if isinstance(payload, str):
        return payload.encode("utf-8", "surrogatepass")
    return bytes(payload) if isinstance(payload, (bytes, bytearray, memoryview)) else repr(payload).encode()


def error_reply(request_id: Any, error: Any) -> ErrorReply:
    """Read an error that is an object with a `code` and a `message`, or any other value. A text is its own code."""
    if not isinstance(error, dict):
        return ErrorReply(request_id, str(error), error if isinstance(error, str) else None, error)
    code = error["code"] if type(error.get("code")) in (int, str) else None
    if (message := error.get("message")) is None:
        shown_elsewhere = ("message",) if code is None else ("message", "code")
        message = {key: value for key, value in error.items() if key not in shown_elsewhere} or ""
    return ErrorReply(request_id, str(message), code, error)

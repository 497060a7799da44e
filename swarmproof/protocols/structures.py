"""What clients ask the server of structures, and what it answers: transactions, queues, sets, counters, locks.

A frame holds one msgpack array:

    [7, "add", "seen", 42]     request: its number, the operation, and what that needs
    [7, "ok", nil]             reply: the number of its request, the result, and a value

Replies may come in any order.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

import msgpack

from swarmproof.protocols.errors import LocalProtocolError, RemoteProtocolError
from swarmproof.protocols.frames import FrameDecoder, encode_frame

MAX_NAME_CHARACTERS: Final = 256
MAX_TEXT_CHARACTERS: Final = 16_384
MAX_STEPS: Final = 256
MAX_NUMBER: Final = 2**63 - 1
MAX_LEASE_MS: Final = 86_400_000

OK: Final = "ok"
REFUSED: Final = "refused"  # surely not done; the value says why
RESULTS: Final = (OK, REFUSED)

# What the steps of a transaction do to the text behind a key: add to its end, set it, or read it.
APPEND: Final = "append"
WRITE: Final = "w"
READ: Final = "r"

MALFORMED_REQUEST: Final = "malformed request"
MALFORMED_REPLY: Final = "malformed reply"


class Request(NamedTuple):
    """`arguments` as OPERATIONS has them."""

    number: int
    operation: str
    arguments: tuple[Any, ...]


class Reply(NamedTuple):
    """The answer to the request of that number."""

    number: int
    result: str
    value: Any = None


def _is_name(value: Any) -> bool:
    return type(value) is str and 0 < len(value) <= MAX_NAME_CHARACTERS


def _is_number(value: Any) -> bool:
    return type(value) is int and -MAX_NUMBER <= value <= MAX_NUMBER


def _is_lease(value: Any) -> bool:
    return type(value) is int and 0 < value <= MAX_LEASE_MS


def _is_text(value: Any) -> bool:
    return type(value) is str and len(value) <= MAX_TEXT_CHARACTERS


def _are_steps(value: Any) -> bool:
    return type(value) is list and 0 < len(value) <= MAX_STEPS and all(map(_is_step, value))


def _is_step(value: Any) -> bool:
    match value:
        case [str(what), name, text] if _is_name(name):
            return text is None if what == READ else what in (APPEND, WRITE) and _is_text(text)
    return False


#: Each operation with what is asked of its arguments.
OPERATIONS: Final[Mapping[str, tuple[Callable[[Any], bool], ...]]] = {
    "transaction": (_are_steps,),
    "send": (_is_name, _is_text),
    "receive": (_is_name,),
    "add": (_is_name, _is_number),
    "members": (_is_name,),
    "increment": (_is_name, _is_number),
    "count": (_is_name,),
    "acquire": (_is_name, _is_lease),
    "release": (_is_name, _is_number),
    "guarded_write": (_is_name, _is_number),
}


def encode_request(request: Request) -> bytes:
    """One framed request. Raises LocalProtocolError for what no server would read."""
    number, operation, arguments = request
    mistake = _mistake_in(number, operation, arguments)
    if mistake:
        raise LocalProtocolError(mistake)
    return _framed((number, operation, *arguments))


def encode_reply(reply: Reply) -> bytes:
    """One framed reply. Raises LocalProtocolError for a value that is too large for a frame."""
    return _framed(reply)


def decode_request(data: bytes) -> Request:
    """The request in a frame. Raises RemoteProtocolError."""
    fields = _unpacked(data, MALFORMED_REQUEST)
    if len(fields) < 2:
        raise RemoteProtocolError(MALFORMED_REQUEST, "it has no operation")
    number, operation, *arguments = fields
    mistake = _mistake_in(number, operation, arguments)
    if mistake:
        raise RemoteProtocolError(MALFORMED_REQUEST, mistake)
    return Request(number, operation, tuple(arguments))


def decode_reply(data: bytes) -> Reply:
    """The reply in a frame. Raises RemoteProtocolError."""
    fields = _unpacked(data, MALFORMED_REPLY)
    if len(fields) != 3 or not _is_number(fields[0]) or fields[1] not in RESULTS:
        raise RemoteProtocolError(MALFORMED_REPLY, "it is not [number, result, value]")
    return Reply(*fields)


class MessageDecoder[M]:
    """Requests or replies from the stream of one connection. See `swarmproof.protocols.errors` for the contract."""

    def __init__(self, decode: Callable[[bytes], M]) -> None:
        self.error: RemoteProtocolError | None = None
        self._frames = FrameDecoder()
        self._decode = decode

    @property
    def pending_bytes(self) -> int:
        """How many bytes of an unfinished message are kept."""
        return self._frames.pending_bytes

    def receive_data(self, data: bytes) -> list[M]:
        """The messages that `data` completes, oldest first."""
        messages: list[M] = []
        if self.error is not None:
            return messages
        for frame in self._frames.receive_data(data):
            try:
                messages.append(self._decode(frame))
            except RemoteProtocolError as error:
                self.error = error
                return messages
        self.error = self._frames.error
        return messages

    def receive_eof(self) -> None:
        """The peer closed; half a message becomes the error."""
        self._frames.receive_eof()
        self.error = self.error or self._frames.error


def _mistake_in(number: Any, operation: Any, arguments: Any) -> str:
    """What is wrong with a request, or ""."""
    if not _is_number(number):
        return "its number is not a 64-bit integer"
    wanted = OPERATIONS.get(operation) if type(operation) is str else None
    if wanted is None:
        return f"there is no such operation; there are {', '.join(OPERATIONS)}"
    if len(arguments) != len(wanted):
        return f"{operation} takes {len(wanted)} arguments, not {len(arguments)}"
    for place, (is_right, argument) in enumerate(zip(wanted, arguments, strict=True), start=1):
        if not is_right(argument):
            return f"argument {place} of {operation} is invalid"
    return ""


def _framed(fields: tuple[Any, ...]) -> bytes:
    try:
        return encode_frame(msgpack.packb(fields))
    except (ValueError, TypeError, OverflowError) as error:  # text that is no UTF-8, for one
        raise LocalProtocolError(f"it cannot be sent: {error}") from error


def _unpacked(data: bytes, reason: str) -> list[Any]:
    try:
        fields = msgpack.unpackb(data)
    except (ValueError, TypeError, OverflowError, RecursionError, msgpack.UnpackException) as error:
        raise RemoteProtocolError(reason, f"not msgpack: {type(error).__name__}") from error
    if type(fields) is not list:
        raise RemoteProtocolError(reason, "not an array")
    return fields

"""Bounds the work of showing a request or a reply, which is done in the event loop."""

from dataclasses import fields, is_dataclass
from itertools import takewhile
from typing import Any, Final

from swarmproof.core.script_objects import is_protobuf

#: A larger protobuf message is neither kept nor formatted. Formatting takes up to 0.2 s for each megabyte.
MAX_MESSAGE_BYTES: Final = 32 * 1024
#: The text of a member is at least so much longer than its own characters.
_MEMBER_CHARS: Final = 2


class SentRequest:
    """A request that is decoded only if an example needs it. Nothing in it is redacted.

    It is no `ABC`, because every call makes one, and instances of those are slower to make.
    """

    __slots__ = ()

    def payload(self) -> Any:
        """Return the message, or what was kept of it."""
        raise NotImplementedError

    def headers(self) -> list[tuple[str, str]]:
        """Return the metadata."""
        raise NotImplementedError


def size_note(size_bytes: int) -> str:
    """Return what stands for a message that is too large."""
    return f"(a message of {size_bytes} bytes)"


def start_of(payload: Any, chars: int) -> Any:
    """Return the payload or, if its text would be longer than `chars`, a copy that ends soon after that many."""
    room_chars, is_cut = chars, False

    def copy(value: Any) -> Any:
        nonlocal room_chars, is_cut
        room_chars -= _MEMBER_CHARS
        if isinstance(value, str | bytes | bytearray):
            value = value[:chars]
            room_chars -= len(value)
        elif is_protobuf(value):
            if (size_bytes := value.ByteSize()) > MAX_MESSAGE_BYTES:
                is_cut = True
                return size_note(size_bytes)
            room_chars -= size_bytes // 10  # a negative number takes ten bytes
        elif isinstance(value, dict):
            return {key: copy(item) for key, item in takewhile(has_room, value.items())}
        elif is_dataclass(value):
            return copy({field.name: getattr(value, field.name) for field in fields(value) if field.repr})
        elif isinstance(value, list | tuple | set | frozenset):
            return [copy(item) for item in takewhile(has_room, value)]
        return value

    def has_room(_: object) -> bool:
        return room_chars > 0

    try:
        start = copy(payload)
    except Exception:  # a cycle, or a class of the script
        return payload
    return start if is_cut or room_chars <= 0 else payload

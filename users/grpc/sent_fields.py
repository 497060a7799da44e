"""Decodes requests for the search for secrets. On the wire, their fields have numbers instead of names."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import islice
from typing import Any, Final

from swarmproof.core.redaction.names import may_be_secret
from swarmproof.core.redaction.sent.collector import Decode
from swarmproof.core.script_objects import fields_of, is_protobuf
from swarmproof.protocols.http2.compression import Decoder
from swarmproof.records.examples.payloads import MAX_MESSAGE_BYTES, SentRequest, size_note

#: A longer block might exceed the decoder's limit.
_MAX_BLOCK_BYTES: Final = 16_384
#: What is kept of a large request that has failed: texts up to this length, and so many levels, fields and list items.
_SHORT_CHARS, _SHORT_LEVELS, _SHORT_FIELDS, _SHORT_ITEMS = 4096, 5, 64, 4


class GrpcRequest(SentRequest):
    """A call's message and metadata, in which an example finds the credentials that the response may quote."""

    __slots__ = ("_block", "_message", "_request", "is_searchable")

    def __init__(self, request: Any, message: bytes | None, block: bytes) -> None:
        """`message` is the serialized `request`, which the script may change later. A stream has neither."""
        self._request, self._message, self._block = request, message, block
        #: Whether all of it can be kept and searched for credentials.
        self.is_searchable = message is not None and len(message) <= MAX_MESSAGE_BYTES and len(block) < _MAX_BLOCK_BYTES

    def payload(self) -> Any:
        if self._message is not None and is_protobuf(self._request):
            with suppress(Exception):  # the script's serializer may have another format
                return type(self._request).FromString(self._message)
        return self._request

    def headers(self) -> list[tuple[str, str]]:
        return headers_in(self._block)

    def kept(self, *, may_be_quoted: bool = False) -> GrpcRequest:
        """Return it without a large message. Its short fields stay if the text of a failure may quote them."""
        if self._message is None or len(self._message) <= MAX_MESSAGE_BYTES:
            return self
        note = size_note(len(self._message))
        return GrpcRequest([note, _short_fields(self._request)] if may_be_quoted else note, None, self._block)


def _short_fields(value: Any, levels: int = _SHORT_LEVELS) -> Any:
    if isinstance(value, str | bytes | bytearray):
        return value if len(value) <= _SHORT_CHARS else size_note(len(value))
    if isinstance(value, int | float):
        return value
    if not levels:
        return None
    try:
        if isinstance(value, Sequence) and not hasattr(value, "_fields"):
            return [_short_fields(item, levels - 1) for item in islice(value, _SHORT_ITEMS)]
        fields = value if isinstance(value, Mapping) else fields_of(value)
        return {str(name): _short_fields(item, levels - 1) for name, item in islice(fields.items(), _SHORT_FIELDS)}
    except Exception:  # it may be a class of the script
        return None


def headers_in(block: bytes) -> list[tuple[str, str]]:
    """Return the fields of a header block, or none if it is too long."""
    fields = Decoder().decode(block) if len(block) < _MAX_BLOCK_BYTES else ()
    return [(name.decode("latin-1"), value.decode("latin-1")) for name, value in fields]


def decode_metadata(block: bytes) -> bytes:
    return b"".join(b"%b: %b\r\n" % (name, value) for name, value in Decoder().decode(block))


@lru_cache(maxsize=1024)
def decoder_of(kind: Any) -> Decode | None:
    """Return None if the bytes of such a message can be searched as they are, for JSON or a URL in a string."""
    if hasattr(kind, "DESCRIPTOR") and _may_have_secrets(kind.DESCRIPTOR):
        return lambda message: _as_data(kind.FromString(message))
    return None


def _may_have_secrets(descriptor: Any) -> bool:
    """That includes every message with a map, whose entries have a field `key`."""
    types = [descriptor]
    for one in types:
        types += {field.message_type for field in one.fields if field.message_type}.difference(types)
    return any(may_be_secret(field.name) for one in types for field in one.fields)


def _as_data(value: Any) -> Any:
    if isinstance(value, (str, bytes, int, float)):
        return value
    if hasattr(value, "ListFields"):
        return {field.name: _as_data(item) for field, item in value.ListFields()}
    if isinstance(value, Mapping):
        return {str(key): _as_data(item) for key, item in value.items()}
    return list(map(_as_data, value))

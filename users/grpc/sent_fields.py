"""Decodes requests for the search for secrets. On the wire, their fields have numbers instead of names."""

from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from swarmproof.core.redaction.names import may_be_secret
from swarmproof.core.redaction.sent.collector import Decode
from swarmproof.protocols.http2.compression import Decoder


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

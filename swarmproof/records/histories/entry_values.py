"""The recorded form of a ledger entry's value.

A *token* is a digest followed by a label for messages. Only digests are compared, because a label is redacted with the
secrets that one process knows. A value is recorded as the name and token of each field, all joined by tabs: as
one string, a million of them fit in memory.
"""

import ast
import hashlib
import json
from collections.abc import Collection, Iterable, Mapping, Set
from decimal import Decimal
from enum import Enum
from typing import Any, Final

from swarmproof.core.redaction import redact

Values = str

#: The field of a value that is no mapping.
WHOLE: Final = ""
MAX_FIELDS: Final = 200
DIGEST_CHARS: Final = 16
#: Of a longer value, only the size is shown.
_MAX_LABEL_BYTES: Final = 40


def values_of(value: object) -> Values:
    """Errors: TypeError, ValueError."""
    if not isinstance(value, Mapping) or not value:
        return f"{WHOLE}\t{token_of(value)}"
    if len(value) > MAX_FIELDS:
        raise ValueError(f"a value can have at most {MAX_FIELDS} fields")
    return _joined(_by_name(value))


def selected(value: object, fields: Collection[str]) -> Values:
    """Return the tokens of only these fields. One that the value lacks is null. Errors: TypeError."""
    row = _by_name(value) if isinstance(value, Mapping) else {}
    return _joined({field: value if field == WHOLE else row.get(field) for field in fields})


def _by_name(value: Mapping[Any, Any]) -> dict[str, Any]:
    return {_as_name(field): part for field, part in value.items()}


def _as_name(field: object) -> str:
    return str(field).replace("\t", " ").encode("utf-8", "backslashreplace").decode()


def _joined(row: Mapping[str, object]) -> Values:
    """The fields are sorted, so that equal values are equal strings."""
    return "\t".join(f"{field}\t{token_of(row[field], field)}" for field in sorted(row))


def from_tokens(tokens: Mapping[str, str]) -> Values:
    """The inverse of `fields_of`."""
    return "\t".join(f"{field}\t{token}" for field, token in sorted(tokens.items()))


def fields_of(values: Values | None) -> Iterable[tuple[str, str]]:
    """Return each field with its token."""
    parts = iter(values.split("\t") if values else ())
    return zip(parts, parts, strict=False)


def tokens_of(values: Values | None) -> list[str]:
    return values.split("\t")[1::2] if values else []


def token_of(value: object, field: str = WHOLE) -> str:
    """7, 7.0, "7" and b"7" are equal, and so are True and 1. Errors: TypeError."""
    if value is None:
        return f"{'0' * DIGEST_CHARS}null"
    plain = _plain(value)
    if isinstance(plain, bytes):
        data = plain
    else:
        text = plain if isinstance(plain, str) else json.dumps(plain, sort_keys=True, default=_bytes_as_text)
        data = text.encode("utf-8", "backslashreplace")
    digest = hashlib.blake2b(data, digest_size=DIGEST_CHARS // 2).hexdigest()
    if not data or len(data) > _MAX_LABEL_BYTES:
        return f"{digest}{len(data)} bytes"
    text = data.decode("utf-8", "backslashreplace")
    named = f"{field}={text}"  # the name of a field can mark a secret
    return digest + (repr(text) if redact(named) == named and redact(text) == text else "***")


def digest_of(token: str) -> str:
    return token[:DIGEST_CHARS]


def label_of(token: str) -> str:
    """Such as `'paid'` or `1000 bytes (digest 3fa2c1)`."""
    label = redact(token[DIGEST_CHARS:])
    return f"{label} (digest {token[:6]})" if label.endswith(" bytes") and label != "0 bytes" else label


def readable(tokens: Iterable[tuple[str, str]]) -> str | dict[str, str] | None:
    """Return as much of a value as the labels of its fields show; None if it has no fields."""
    texts = {field: _unquoted(label_of(token)) for field, token in tokens}
    return texts.get(WHOLE, texts or None)


def _unquoted(label: str) -> str:
    try:
        return str(ast.literal_eval(label)) if label.startswith(("'", '"')) else label
    except SyntaxError, ValueError, RecursionError:  # a redaction has taken a quote, or the record is damaged
        return label


def _plain(value: Any) -> Any:
    if isinstance(value, Enum):
        value = value.value
    if value is None or isinstance(value, str):
        return value
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    if isinstance(value, int | float | Decimal):
        number = Decimal(repr(float(value)) if isinstance(value, float) else value)
        text = f"{number:f}"
        return text.rstrip("0").rstrip(".") if "." in text else text
    if isinstance(value, Mapping):
        return {str(name): _plain(part) for name, part in value.items()}
    if isinstance(value, Set):
        return sorted(map(_plain, value), key=repr)
    if isinstance(value, list | tuple):
        return list(map(_plain, value))
    if not any("__str__" in vars(base) for base in type(value).__mro__[:-1]):
        raise TypeError(f"a value must be text, bytes, a number, or a list or dict of them, not {type(value).__name__}")
    return str(value)


def _bytes_as_text(data: bytes) -> str:
    return data.decode("utf-8", "backslashreplace")

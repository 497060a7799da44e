"""The value of a setup as plain, read-only data. Every process uses the decoded form, so all see the same types.

A copy for each call would cost milliseconds for a large value, and a shared mutable one would differ between workers.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

import msgpack

from swarmproof.core.read_only import ReadOnlyDict, ReadOnlyList
from swarmproof.core.redaction.names import is_generated_name, is_secret, is_token_in_url
from swarmproof.core.redaction.shared_logins import remember_login
from swarmproof.records.storage.values import MAX_DEPTH

#: For all values of a test, encoded. The master queues a copy for each worker.
MAX_BYTES: Final = 8 << 20
#: Remembering so many secrets takes a worker a fraction of a heartbeat interval.
MAX_SECRETS: Final = 2_000

_SCALARS: Final = (str, bytes, int, float, type(None))
#: The msgpack extension for integers beyond 64 bits, which JSON allows.
_LONG_INTEGER: Final = 1


class NotPlain(ValueError):
    """The message is a predicate, such as "contains a set". It quotes no part of the value."""


def encode(value: Any) -> bytes:
    """Raises NotPlain."""
    _check(value, MAX_DEPTH)
    data: bytes = msgpack.packb(value, default=_long_integer, unicode_errors="surrogatepass")
    return data


def _long_integer(number: int) -> Any:
    return msgpack.ExtType(_LONG_INTEGER, hex(number).encode())


def _check(value: Any, depth: int) -> None:
    if isinstance(value, _SCALARS):
        return
    # A named tuple would lose its attributes.
    if not (isinstance(value, dict | list) or type(value) is tuple):
        raise NotPlain(f"{'is' if depth == MAX_DEPTH else 'contains a value'} of type {type(value).__name__}")
    if not depth:
        raise NotPlain(f"contains itself, or has more than {MAX_DEPTH} levels")
    if isinstance(value, dict):
        for key in value:
            if not isinstance(key, _SCALARS):
                raise NotPlain(f"has a key of type {type(key).__name__}")
        value = value.values()
    for item in value:
        _check(item, depth - 1)


def decode(data: bytes, *, is_read_only: bool = False) -> Any:
    return msgpack.unpackb(
        data,
        list_hook=ReadOnlyList if is_read_only else None,
        object_hook=ReadOnlyDict if is_read_only else None,
        ext_hook=lambda _, digits: int(digits, 16),
        strict_map_key=False,
        unicode_errors="surrogatepass",
    )


def hide_secrets(name: str, value: Any) -> None:
    """Redact the texts in a value that are named like secrets or look generated, and the keys that look generated.

    Hiding every text would also merge request names such as `/items/blue-mug`.
    """
    for secret in islice(_secrets_in(name, value), MAX_SECRETS):
        remember_login(secret)


def _secrets_in(name: str, value: Any) -> Iterator[str]:
    """Breadth first, so that a token beside a long list of ids is within the limit."""
    members: list[tuple[str | None, Any]] = [(name, value)]  # a key has no label
    for label, member in members:
        if isinstance(member, dict):
            members += ((str(key), item) for key, item in member.items())
            members += ((None, key) for key in member)
        elif isinstance(member, list):
            members += ((label, item) for item in member)
        elif isinstance(member, str | bytes):
            text = member if isinstance(member, str) else member.decode(errors="replace")
            if label is None:
                yield from filter(is_generated_name, [text])
            elif is_secret(label, text) or is_secret(name, text) or is_token_in_url(text):
                yield text

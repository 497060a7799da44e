"""The rules for the header fields of a response (RFC 9113, sections 8.2 and 8.3)."""

import re
from typing import Final

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http2.compression import Field

#: These belong to an HTTP/1.1 connection, and make an HTTP/2 message malformed.
CONNECTION_FIELDS: Final = frozenset(
    {b"connection", b"keep-alive", b"proxy-connection", b"transfer-encoding", b"upgrade"}
)

_IS_NAME: Final = re.compile(rb"[!#$%&'*+.^_`|~0-9a-z-]+").fullmatch
_STATUSES: Final = {(b":status", b"%d" % status): status for status in range(100, 1000) if status != 101}
_MAX_KNOWN_NAMES: Final = 1_024
_MAX_KNOWN_NAME_BYTES: Final = 100
_known_names: set[bytes] = set()


def malformed(detail: str) -> RemoteProtocolError:
    return RemoteProtocolError("malformed HTTP/2 response", detail)


def take_status(fields: list[Field]) -> int:
    """Remove the status from the fields of a head, and return it. Raises RemoteProtocolError."""
    status = _STATUSES.get(fields.pop(0)) if fields else None
    if status is None:
        raise malformed("it does not begin with a valid :status")
    return status


def checked_values(fields: list[Field]) -> dict[bytes, bytes]:
    """Return the first value of each name. Raises RemoteProtocolError."""
    values = dict(fields)
    if not _known_names.issuperset(values):
        _check_names(values)
    if len(values) == len(fields):
        text = b"".join(values.values())
    else:
        text, values = b"".join([value for _, value in fields]), dict(reversed(fields))
        if len({value for name, value in fields if name == b"content-length"}) > 1:
            raise malformed("it has several lengths")
    if 0 in text or 10 in text or 13 in text:
        raise malformed("a header's value contains NUL, CR or LF")
    return values


def content_length(value: bytes) -> int:
    """Raises RemoteProtocolError."""
    if not value.isdigit() or len(value) > 18:
        raise malformed("its content-length is not a number")
    return int(value)


def _check_names(values: dict[bytes, bytes]) -> None:
    for name in values:
        if name in CONNECTION_FIELDS or not _IS_NAME(name):
            raise malformed(f"it has a header named {name[:60]!r}")
        if len(_known_names) < _MAX_KNOWN_NAMES and len(name) <= _MAX_KNOWN_NAME_BYTES:
            _known_names.add(name)

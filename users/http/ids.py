"""Whose response is this? Told by servers that send a request's id back, as `X-Request-Id` or `traceparent`.

Each request goes with an id of this process, unless the script sends one itself. A response whose head has the id of
its request is right. One with the id of another request was meant for that one, or comes from a cache
(`users.http.caches`). An id that is neither is the server's own, and tells nothing.

An id is 32 hexadecimal digits, as a trace's: sixteen of the request (`client.connections.request_ids`); twelve that are
the same for all processes of ours, so that no id that a server makes up is taken for one; four that are a checksum of
the URL's path and query, so that any process can tell what was requested.

The request's digits look random, and come first because Envoy samples by the first eight of `X-Request-Id`. The
samplers of OpenTelemetry read either half of a trace's id, depending on their language. So in `traceparent` the
request's digits come last, and the others are masked with a number that follows from them.
"""

from collections import OrderedDict
from collections.abc import Iterable
from enum import Enum
from re import compile as pattern
from typing import Final
from zlib import crc32

from swarmproof.client.connections.request_ids import IdSpace, request_ids
from swarmproof.records.measurements.violations import CROSSED, DUPLICATE

HEADERS: Final = ("X-Request-Id", "traceparent")
# Ids of the scripts' own, of requests that were sent last.
MAX_REMEMBERED: Final = 65_536

_OURS: Final = "73776d70726f"
_OURS_VALUE: Final = int(_OURS, 16)
_ID: Final = pattern("([0-9a-f]{16})([0-9a-f]{16})(?![0-9a-f])")
_HEX: Final = [b"%02x" % number for number in range(256)]
own: OrderedDict[str, bytes] = OrderedDict()  # with the tag of the URL


class Match(Enum):
    """What the URLs of two requests have in common."""

    NONE = 0
    PATH = 1
    URL = 2


def url_tag(target: bytes) -> bytes:
    """Two digits for the path of a request line's target, and two for its query."""
    path, _, query = target.partition(b"?")
    return _HEX[crc32(path) & 0xFF] + _HEX[crc32(query) & 0xFF]


def is_trace(id_header: str) -> bool:
    return id_header.lower() == "traceparent"


def end_of_head(id_header: str) -> bytes:
    """The end of a request's head; b"" without a header for the id.

    It has places for the id's number and the URL's tag, or one for the `trace_id`.
    """
    if not id_header:
        return b""
    value = f"00-%032x-{_OURS}0001-01" if is_trace(id_header) else f"%016x{_OURS}%b"
    return f"{id_header}: {value}\r\n\r\n".encode("latin-1")


def trace_id(request_id: int, tag: bytes) -> int:
    return ((_OURS_VALUE << 16 | int(tag, 16)) ^ _mask(request_id)) << 64 | request_id


def _mask(request_id: int) -> int:
    """The middle of its square, which depends on all of its bits."""
    return request_id * request_id >> 32 & 0xFFFF_FFFF_FFFF_FFFF


def _read(value: str) -> tuple[str, bytes] | None:
    """The request's digits and the URL's tag, if this header value has an id of ours."""
    for first, second in _ID.findall(value):
        if second.startswith(_OURS):
            return first, second[-4:].encode()
        unmasked = int(first, 16) ^ _mask(int(second, 16))
        if unmasked >> 16 == _OURS_VALUE:
            return second, b"%04x" % (unmasked & 0xFFFF)
    return None


def is_echoed(raw: bytes, request_id: object) -> bool:
    """Whether the head `raw` has this request's id."""
    return isinstance(request_id, int) and raw.find(b"%016x" % request_id) >= 0


def owner(echoed: Iterable[tuple[str, str]], sent: tuple[str, ...], tag: bytes) -> tuple[str, Match]:
    """The id of the other request that a response names ("" if none), and how its URL compares with that of `tag`."""
    for _, value in echoed:
        if value in sent:
            continue
        if value in own:
            return value, _compare(own[value], tag)
        if found := _read(value):
            return found[0], _compare(found[1], tag)
    return "", Match.NONE


def _compare(one: bytes, other: bytes) -> Match:
    if one == other:
        return Match.URL
    return Match.PATH if one[:2] == other[:2] else Match.NONE


def remember(values: Iterable[str], tag: bytes = b"") -> None:
    """The script itself sends these with a request, for the URL of this tag."""
    for value in values:
        own[value] = tag
        own.move_to_end(value)
    while len(own) > MAX_REMEMBERED:
        own.popitem(last=False)


def stranger(
    echoed: Iterable[tuple[str, str]], request_id: int, sent: tuple[str, ...], ids: IdSpace = request_ids
) -> tuple[str, str, str] | None:
    """What is wrong with the ids in a response's head: the kind of violation, no more words, its detail.

    `request_id` went with its request, or `sent` did: values of the script's own.
    """
    for name, value in echoed:
        if value in sent:
            continue
        if value in own:
            return CROSSED, "", f"its {name} belongs to another request: {value[:80]}"
        found = _read(value)
        if found is None:
            continue
        number = int(found[0], 16)
        origin, here = ids.origin(number), ids.origin(request_id)
        if number == request_id or here is None:
            continue
        if origin is None:
            return CROSSED, "", f"its {name} belongs to a request from another process"
        if here.lane == origin.lane:
            return DUPLICATE, "", f"its {name} belongs to another request on the same connection"
        return CROSSED, "", f"its {name} belongs to a request on connection #{origin.lane}"
    return None

"""What the last responses of a read say about the end of its list. The names of their members are not interpreted."""

import json
from typing import Any, Final, NamedTuple

from swarmproof.workloads.ledger.readers.read_trace import Trace
from swarmproof.workloads.resources.documents import leaves

_MAX_PAGE_BYTES: Final = 4 << 20


class _Page(NamedTuple):
    #: The number of its rows or, if it is not JSON, of its bytes.
    length: int
    #: What is beside the rows, by dotted path.
    members: dict[str, Any]


def end_of_list(response: Any, trace: Trace, rows: int) -> tuple[str, bool, list[int]]:
    """Return the header that announces more than `rows` values, whether the list is whole, and possible totals."""
    if response is None:
        return "", False, []
    if "next" in response.links:
        return 'a Link header with rel="next"', False, []
    total = response.headers.get("X-Total-Count") or response.headers.get("Content-Range", "").partition("/")[2]
    total = int(total) if total.isdecimal() and len(total) < 20 else -1
    previous, last = map(_page, trace.last_bodies)
    numbers = [value for value in last.members.values() if type(value) is int]
    if not trace.has_turned_page:
        return f"a total of {total}" if total > rows else "", total == rows, numbers
    has_ended = total == rows or not response.ok or last.length < previous.length
    cursors = (name for name, value in previous.members.items() if value and type(value) in (str, int))
    return "", has_ended or any(not last.members.get(name) for name in cursors), numbers


def _page(body: bytes) -> _Page:
    try:
        members = dict(leaves({"": json.loads(body[:_MAX_PAGE_BYTES])}))
    except (ValueError, RecursionError):
        return _Page(len(body), {})
    return _Page(max((len(value) for value in members.values() if isinstance(value, list)), default=0), members)

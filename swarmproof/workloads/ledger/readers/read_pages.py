"""Distinguishes a reader that returns only one page from an application that lost writes."""

from collections.abc import Collection, Sequence
from itertools import accumulate
from typing import Any, Final, NamedTuple

from swarmproof.workloads.ledger.readers.read_writes import Write

#: A list is sampled during the load while it is no longer than this.
MAX_SAMPLED_ROWS: Final = 1000

_PAGE_SIZES: Final = (10, 15, 20, 25, 30, 40, 50, 250)
_NEXT_FIELDS: Final = {"next", "nextpage", "nextpagetoken", "nextpageurl", "nextcursor", "hasmore", "hasnextpage"}
_TOTAL_FIELDS: Final = {"total", "totalcount", "totalitems", "totalelements", "totalresults"}
#: Many APIs end a list at this length or a larger one, however it is paged.
_SMALLEST_CAP: Final = 1000
_MAX_PAGE_BYTES: Final = 4 << 20
_NEAR_FAULT_NS: Final = 1_000_000_000
#: A reply can be in transit for this long when a fault takes effect.
_AT_FAULT_NS: Final = 100_000_000
_ADVICE: Final = "make read= return every page, or use lookup="


class Sample(NamedTuple):
    """A complete result of the reader during the load."""

    at_ns: int
    rows: int
    values: Collection[str]
    #: The number of responses, or 0 if the last suggests that the list is incomplete.
    pages: int = 0


def next_page_hint(response: Any) -> str:
    """What, in the last response that a reader fetched, announces a further page."""
    return "" if response is None else _next_page(response, _paging_fields(response))


def end_of_list(response: Any, rows: int, *, has_paged: bool) -> tuple[str, bool]:
    """Return what in the last response of a list of `rows` values suggests more, and whether the list is whole."""
    if response is None:
        return "", has_paged
    fields = _paging_fields(response)
    if hint := _next_page(response, fields):
        return hint, False
    if has_paged:
        return "", True
    given = [response.headers.get("X-Total-Count"), *(fields[name][1] for name in _TOTAL_FIELDS & fields.keys())]
    totals = [int(text) for text in map(str, given) if text.isdecimal() and len(text) < 20]
    if totals and min(totals) > rows:
        return f"a total of {min(totals)}", False
    return "", rows in totals or any(not fields[name][1] for name in _NEXT_FIELDS & fields.keys())


def _next_page(response: Any, fields: dict[str, tuple[str, Any]]) -> str:
    if "next" in response.links:
        return 'a Link header with rel="next"'
    hints = [fields[name] for name in sorted(_NEXT_FIELDS & fields.keys())]
    return f"the field {hints[0][0]!r}" if hints and all(value for _, value in hints) else ""


def _paging_fields(response: Any) -> dict[str, tuple[str, Any]]:
    """Return the name and value of each field beside the rows of a JSON page, by its normalized name."""
    try:
        body = response.json() if len(response.content) <= _MAX_PAGE_BYTES else None
    except (ValueError, RuntimeError, OSError):  # not JSON, or streamed
        return {}
    # Some APIs give a cursor even with the empty page that ends the list.
    if not isinstance(body, dict) or not any(isinstance(part, list) and part for part in body.values()):
        return {}
    return {
        name.replace("_", "").lower(): (name, value)
        for part in (body, *body.values())
        if isinstance(part, dict)
        for name, value in part.items()
    }


def why_truncated(
    expected: Sequence[Write],
    found: Collection[str],
    rows: int,
    *,
    samples: Sequence[Sample] = (),
    faults_ns: Sequence[int] = (),
    next_page: str = "",
    within_ns: int = 0,
    old_rows: int = 0,
    most_rows: int = 0,
    is_whole: bool = False,
    has_deletions: bool = False,
) -> str:
    """Why the writes missing from a list of `rows` values may exist nevertheless; "" if nothing suggests that.

    `most_rows` is the length of the longest list that the reader has returned. `is_whole`: it reached the last page.
    """
    missing = [write for write in expected if not write.is_in(found)]
    if not missing or not rows or max([most_rows, *(sample.rows for sample in samples)]) > rows:
        return ""
    if is_whole and rows < _SMALLEST_CAP:
        return ""
    for sample in samples:  # a shorter list was not cut off, so what it lacked is really missing
        due_ns = sample.at_ns - within_ns - _NEAR_FAULT_NS
        if sample.rows < rows and any(one.at_ns < due_ns and not one.is_in(sample.values) for one in missing):
            return ""
    by_time = sorted(expected, key=lambda write: write.at_ns)
    present = [write.is_in(found) for write in by_time]
    is_oldest, is_newest = _is_prefix(present), _is_prefix(present[::-1])
    by_key = [write.is_in(found) for write in sorted(expected, key=lambda write: write.key)]
    is_slice = is_oldest or is_newest or _is_prefix(by_key) or _is_prefix(by_key[::-1])
    is_round = rows in _PAGE_SIZES or rows % 100 == 0
    if next_page and (is_slice or is_round):
        return f"the reader stopped after {rows} values at a response with {next_page}; {_ADVICE}"
    if not any(present) and (rows == old_rows or not is_round):
        return ""  # the application is back at an earlier state
    if (is_oldest or is_newest) and _is_cut_at_fault(by_time, sum(present) if is_oldest else len(missing), faults_ns):
        return ""  # the fault explains the length, however round it is
    if is_slice and is_round:
        return f"the reader returned exactly {rows} consecutive values, which looks like one page; {_ADVICE}"
    first_missing_ns = min(write.at_ns for write in missing)
    if is_oldest and any(abs(first_missing_ns - at_ns) <= _NEAR_FAULT_NS for at_ns in faults_ns):
        return ""  # nothing was stored from that fault on
    full = sum(sample.rows == rows and sample.at_ns < by_time[-3:][0].at_ns for sample in samples)
    if full >= (1 if is_slice or is_round else 2) and not has_deletions:
        return f"the list stayed at {rows} values while writes were acknowledged, which looks like one page; {_ADVICE}"
    return ""


def _is_cut_at_fault(by_time: Sequence[Write], cut: int, faults_ns: Sequence[int]) -> bool:
    """Return whether a fault took effect between the first `cut` writes and the others."""
    if not 0 < cut < len(by_time):
        return False
    return any(by_time[cut - 1].at_ns - _AT_FAULT_NS <= at_ns <= by_time[cut].at_ns for at_ns in faults_ns)


def _is_prefix(present: Sequence[bool]) -> bool:
    """Whether the found writes come first, except for a few that concurrency reordered."""
    count = sum(present)
    # For each possible cut: the missing writes before it plus the found writes after it.
    misplaced = min(accumulate((-1 if one else 1 for one in present), initial=count))
    return misplaced <= min(count, len(present) - count) // 4

"""Distinguishes a reader that returns only one page from an application that lost writes.

A page has a limit: no read is longer, a shorter one is complete, and its rows are one end of some order. A list is
taken for a page, whatever its length, unless the reads contradict that or a fault explains where it is cut.
"""

from collections.abc import Collection, Sequence
from itertools import accumulate, pairwise
from typing import Final, NamedTuple

from swarmproof.core.message import Message
from swarmproof.workloads.ledger.readers.read_writes import Write

#: A list is sampled during the load while it is no longer than this.
MAX_SAMPLED_ROWS: Final = 1000

#: A write may take so long to become visible, or durable.
_LAG_NS: Final = 1_000_000_000
#: A reply can be in transit for this long when a fault takes effect.
_AT_FAULT_NS: Final = 100_000_000
#: Fewer rows can be sorted by chance.
_ENOUGH_FOR_ORDER: Final = 6
_ADVICE: Final = "make read= return every page, or use lookup="
_IF_UNPAGED: Final = "; if the list has no pages, the missing writes are lost, and complete=True reports them"


class Sample(NamedTuple):
    """A complete result of the reader during the load."""

    at_ns: int
    rows: int
    values: Collection[str]
    #: The number of responses, or 0 if the last suggests that the list is incomplete.
    pages: int = 0


def suspected_truncation(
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
    order: Sequence[str] = (),
    restarts: Sequence[tuple[int, int]] = (),
) -> Message | None:
    """Why the writes missing from a list of `rows` values may exist nevertheless; None if nothing suggests that.

    `most_rows` is the length of the longest list that the reader has returned. `is_whole`: it reached the last page.
    `order` has the values as they were listed, if known. `restarts` are the periods of the faults that can lose data.
    """
    by_time = sorted(expected, key=lambda write: write.at_ns)
    missing = [write for write in by_time if not write.is_in(found)]
    if not missing or not rows or max([most_rows, *(sample.rows for sample in samples)]) > rows:
        return None
    if is_whole and rows < MAX_SAMPLED_ROWS:  # many APIs cap a long list, however it is paged
        return None
    if any(sample.rows < rows and _lacks(sample, missing, by_time, within_ns) for sample in samples):
        return None
    is_end = _is_end(by_time, found)
    is_unordered = _is_unordered(by_time, order)
    if next_page and (is_end or is_unordered or not order):
        return Message(f"the reader stopped after {rows} values at a response with {next_page}", _ADVICE)
    if len(missing) == len(by_time) and rows == old_rows:
        return None  # the application is back at an earlier state
    full = [sample for sample in samples if sample.rows == rows and sample.at_ns < by_time[-3:][0].at_ns]
    if not full and _lacks_its_head(by_time, missing, order):
        return None
    has_shifted = any(write.is_in(sample.values) for sample in full for write in missing)
    is_sampled = rows <= MAX_SAMPLED_ROWS  # otherwise no read can show a loss at some later moment of a fault
    periods = [*((at_ns, at_ns) for at_ns in faults_ns), *(() if is_sampled else restarts)]
    if not has_shifted and _is_cut_at_fault(by_time, missing, periods):
        return None
    if is_end or (is_unordered and is_sampled) or (len(full) + has_shifted > 1 and not has_deletions):
        step = _ADVICE if next_page or has_shifted else _ADVICE + _IF_UNPAGED
        return Message(f"no read returned more than {rows} values, which may be one page", step)
    return None


def _lacks(sample: Sample, missing: Sequence[Write], by_time: Sequence[Write], within_ns: int) -> bool:
    """Return whether a sample lacks a write that was due, or that had ended before one which it shows began."""
    shown_ns = max((write.sent_ns for write in by_time if write.is_in(sample.values)), default=0)
    due_ns = max(sample.at_ns - _LAG_NS, min(shown_ns, sample.at_ns)) - within_ns
    return any(write.at_ns < due_ns and not write.is_in(sample.values) for write in missing)


def _is_cut_at_fault(by_time: Sequence[Write], missing: Sequence[Write], periods: Sequence[tuple[int, int]]) -> bool:
    """Return whether the missing writes begin or end at a fault, and are most of those in between."""
    first, end = by_time.index(missing[0]), by_time.index(missing[-1]) + 1
    cuts = [(by_time[at - 1].at_ns, by_time[at].at_ns) for at in (first, end) if 0 < at < len(by_time)]
    if end == len(by_time):  # the last writes, if a fault came before they were durable
        cuts.append((missing[-1].at_ns, missing[0].at_ns + _LAG_NS))
    return 2 * len(missing) > end - first and any(
        max(from_ns - _AT_FAULT_NS, began_ns) <= min(to_ns, ended_ns)
        for from_ns, to_ns in cuts
        for began_ns, ended_ns in periods
    )


def _lacks_its_head(by_time: Sequence[Write], missing: Sequence[Write], order: Sequence[str]) -> bool:
    """Return whether a list has the newest first, but lacks the last writes, with which a page would begin."""
    by_value = {value: write for write in by_time for value in (write.ref, write.key)}
    listed = [by_value[value] for value in order if value in by_value]
    if len(listed) < _ENOUGH_FOR_ORDER or any(upper.at_ns < lower.sent_ns for upper, lower in pairwise(listed)):
        return False
    return listed[-1].at_ns < listed[0].sent_ns < missing[0].at_ns


def _is_unordered(by_time: Sequence[Write], order: Sequence[str]) -> bool:
    """Return whether a list is sorted neither by time nor by key, so that any of its writes can be on a later page."""
    values = set(order)
    listed = [write for write in by_time if write.is_in(values)]
    return bool(order) and not all(_is_end(listed, set(order[: len(order) * part // 4])) for part in (1, 2, 3))


def _is_end(by_time: Sequence[Write], found: Collection[str]) -> bool:
    """Return whether the found writes can be the first or the last ones, by time or by key."""
    present, absent = ([write for write in by_time if write.is_in(found) is side] for side in (True, False))
    if not (present and absent):
        return True
    for earlier, later in ((present, absent), (absent, present)):  # concurrent writes are stored in either order
        if max(write.sent_ns or write.at_ns for write in earlier) < later[0].at_ns:
            return True
    orders = by_time, sorted(by_time, key=lambda write: write.key)
    return any(_is_prefix([write.is_in(found) for write in order[::step]]) for order in orders for step in (1, -1))


def _is_prefix(present: Sequence[bool]) -> bool:
    """Whether the found writes come first, except for a few that a queue reordered."""
    count = sum(present)
    # For each possible cut: the missing writes before it plus the found writes after it.
    misplaced = min(accumulate((-1 if is_found else 1 for is_found in present), initial=count))
    return misplaced <= min(count, len(present) - count) // 4

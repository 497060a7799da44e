"""Finds the writes whose outcome only the script could know, so that neither their absence nor presence is judged."""

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final

import numpy as np

from swarmproof.judge.checker import Asked
from swarmproof.judge.run_events import Bools
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.block_traces import BlockTrace
from swarmproof.records.histories.ledgers import (
    AMBIGUOUS,
    CONFIRMED,
    CONTRADICTED,
    PARTIAL,
    REFUSED_LAST,
    UNOBSERVED,
    trace_of,
)
from swarmproof.workloads.ledger.checking.indeterminate import outside_faults
from swarmproof.workloads.ledger.checking.tally import Tally
from swarmproof.workloads.ledger.history import Writes

#: The parts of a path that may be ids.
_IDS: Final = re.compile(r"[^\s/;]*\d[^\s/;]*")
#: If writes are redirected to more kinds of path than this, the paths have the names of their entries in them.
_MAX_DESTINATIONS: Final = 3

#: By cause, why only the script can know whether a write was acknowledged, and what it should do.
_UNDECIDED: Final = {
    PARTIAL: (
        "the request with the ref succeeded and another failed",
        "call ref.acknowledge() or ref.unknown() in that case",
    ),
    AMBIGUOUS: (
        "different requests to one path had different results, and may be retries or separate operations",
        "call ref.acknowledge() when the one that writes succeeds, and otherwise ref.unknown()",
    ),
    CONFIRMED: (
        "a request succeeded, but another failed, or the script raised or failed the response",
        "call ref.acknowledge() as soon as the write is confirmed, and ref.unknown() if it is not",
    ),
    CONTRADICTED: (
        "a request succeeded, and a later one was refused",
        "call ref.acknowledge() if the first stores the write, and otherwise ref.refuse()",
    ),
    UNOBSERVED: (
        "swarmproof could not see the response to the write in its block",
        "check the response in the block, and call ref.acknowledge() or ref.unknown()",
    ),
}

_Test = Callable[[BlockTrace], bool]


def why_undecided(writes: Writes, counted: Tally, asked: Asked) -> str:
    """Describe those writes, and keep them from being counted as lost."""
    count, why = undecided_among(writes, counted.absent_indeterminate.tolist(), asked)
    doubtful, doubt = _doubtful_losses(writes, counted.lost, counted.copies > 0)
    counted.visible[doubtful] = False
    if count or doubtful:
        return f"{plural(count + len(doubtful), 'missing write')} may be lost: {doubt or why}"
    refused = {ref for ref, cause in writes.causes.items() if cause in (REFUSED_LAST, CONTRADICTED)}
    rows = [row for row, ref in enumerate(writes.refs if refused else ()) if ref in refused and counted.copies[row]]
    if not rows:
        return ""
    cause, remedy = _UNDECIDED[CONTRADICTED]
    what = plural(len(rows), "existing write")
    return f"{what} may have been refused: {cause} ({writes.trace(rows[0])}); {remedy}"


def undecided_among(writes: Writes, rows: Iterable[int], asked: Asked) -> tuple[int, str]:
    """Count those among some indeterminate writes, and give the cause and remedy of the first."""
    causes, refs = writes.causes, writes.refs
    undecided = [row for row in rows if causes.get(refs[row]) in _UNDECIDED]
    if CONFIRMED in causes.values():  # a fault is expected to break blocks off between their steps
        outside = outside_faults(writes, asked)
        undecided = [row for row in undecided if outside[row] or causes[refs[row]] != CONFIRMED]
    if not undecided:
        return 0, ""
    cause, remedy = _UNDECIDED[causes[refs[undecided[0]]]]
    request = str(writes.trace(undecided[0])) or "its request was sent after the block had ended"
    return len(undecided), f"{cause} ({request}); {remedy}"


def _doubtful_losses(writes: Writes, is_lost: Bools, is_found: Bools) -> tuple[list[int], str]:
    """Return the missing writes whose acknowledgement may have been none, and the cause and remedy of the first."""
    lost = [(row, writes.trace(row)) for row in np.flatnonzero(is_lost).tolist()]
    # A 201 shows that the steps did write, and so does the script's word.
    lost = [(row, trace) for row, trace in lost if 201 not in trace.statuses and not trace.by_script]
    if not lost:
        return [], ""
    stored = list(map(trace_of, {writes.requests[row] for row in np.flatnonzero(is_found).tolist()}))
    doubts: Sequence[tuple[_Test, str, str]] = (
        (
            _was_left_early(stored),
            "the block made only the first steps of those that were stored",
            "call ref.refuse() when leaving it without writing, or else ref.acknowledge()",
        ),
        (
            _was_sent_elsewhere(stored, [trace for _, trace in lost]),
            "it was redirected to another page than those that were stored",
            "check the page in the block, and call ref.acknowledge() or ref.unknown()",
        ),
        (
            lambda trace: any(attempt.status == 207 for attempt in trace.last_tries),
            "status 207 can hold a failure",
            "check its parts in the block, and call ref.acknowledge() or ref.unknown()",
        ),
    )
    rows, why = [], ""
    for row, trace in lost:
        if doubt := next((one for one in doubts if one[0](trace)), None):
            rows.append(row)
            why = why or f"{doubt[1]} ({trace}); {doubt[2]}"
    return rows, why


def _was_left_early(stored: Collection[BlockTrace]) -> _Test:
    complete = {_steps(trace) for trace in stored if not trace.by_script}
    beginnings = {steps[:count] for steps in complete for count in range(1, len(steps))} - complete
    return lambda trace: _steps(trace) in beginnings


def _steps(trace: BlockTrace) -> tuple[tuple[str, str], ...]:
    return tuple((attempt.method, _IDS.sub("", attempt.path)) for attempt in trace.last_tries)


def _was_sent_elsewhere(stored: Collection[BlockTrace], missing: Collection[BlockTrace]) -> _Test:
    """Where each entry has a page with its name, a page that several missing writes share is none of those."""
    usual = {path for trace in stored for path in _destinations(trace)}
    if len(usual) > _MAX_DESTINATIONS:
        uses = Counter(path for trace in missing for path in _destinations(trace) - usual)
        unshared = {path for path, count in uses.items() if count == 1}
        folders = set(map(_top_folder, usual))
        usual |= {path for path in unshared if len(unshared) > _MAX_DESTINATIONS or _top_folder(path) in folders}
    return lambda trace: not _destinations(trace) <= usual


def _top_folder(path: str) -> str:
    return path.lstrip("/").partition("/")[0]


def _destinations(trace: BlockTrace) -> set[str]:
    return {_IDS.sub("", attempt.location) for attempt in trace.last_tries if attempt.location and not attempt.failed}

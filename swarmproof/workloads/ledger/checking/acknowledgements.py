"""Finds the writes whose outcome only the script could know, so that neither their absence nor presence is judged."""

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Final

import numpy as np

from swarmproof.judge.checker import Asked
from swarmproof.judge.run_events import Bools
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.histories import ledgers as records
from swarmproof.records.histories.block_traces import BlockTrace
from swarmproof.records.histories.ledgers import trace_of
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.findings import LOST, Cause, Doubt, Finding
from swarmproof.workloads.ledger.checking.indeterminate import outside_faults
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Writes

#: The parts of a path that may be ids.
_IDS: Final = re.compile(r"[^\s/;]*\d[^\s/;]*")
#: If writes are redirected to more kinds of path than this, the paths have the names of their entries in them.
_MAX_DESTINATIONS: Final = 3

#: By cause, why only the script can know whether a write was acknowledged, and what it should do.
_UNDECIDED: Final = {
    records.PARTIAL: (
        "the request with the ref succeeded and another failed",
        "call ref.acknowledge() or ref.unknown() in that case",
    ),
    records.AMBIGUOUS: (
        "different requests to one path had different results, and may be retries or separate operations",
        "call ref.acknowledge() when the one that writes succeeds, and otherwise ref.unknown()",
    ),
    records.CONFIRMED: (
        "a request succeeded, but another failed, or the script raised or failed the response",
        "call ref.acknowledge() as soon as the write is confirmed, and ref.unknown() if it is not",
    ),
    records.CONTRADICTED: (
        "a request succeeded, and a later one was refused",
        "call ref.acknowledge() if the first stores the write, and otherwise ref.refuse()",
    ),
    records.UNOBSERVED: (
        "swarmproof could not see the response to the write in its block",
        "check the response in the block, and call ref.acknowledge() or ref.unknown()",
    ),
}

_Test = Callable[[BlockTrace], bool]


def nothing_acknowledged(audit: Audit) -> Iterator[Doubt]:
    """Without an acknowledged write or edit, nothing could be lost."""
    if ACKNOWLEDGED in audit.outcomes or audit.step_counts.get("changes") or audit.step_counts.get("deletions"):
        return
    if leader := audit.ledger.follows:
        why = audit.obstacle or audit.leader_gap or f"nothing was found in {leader}, so nothing had to follow"
    else:
        why = _why_unacknowledged(audit.writes, audit.asked)
    yield Doubt(Cause.NOTHING_ACKNOWLEDGED, why)


def _why_unacknowledged(writes: Writes, asked: Asked) -> str:
    if not (rows := range(len(writes.refs))):
        return "no write was recorded; wrap the requests in the ledger's write()"
    indeterminate, refused = (grouped(writes.outcomes.count(outcome)) for outcome in (INDETERMINATE, REFUSED))
    text = f"no write was acknowledged ({indeterminate} indeterminate, {refused} refused)"
    if why := _undecided_among(writes, rows, asked)[1]:
        return f"{text}: {why}"
    for row in rows:
        if writes.causes.get(writes.refs[row]) == records.ONLY_READS:
            return (
                f"{text}: a request such as GET counts as a read, and the block had no other ({writes.trace(row)}); "
                "if it writes, check the response in the block and call ref.acknowledge()"
            )
    example = next(filter(None, map(str, map(writes.trace, rows))), "")
    return f"{text}, for example {example}" if example else text


def undecided_writes(audit: Audit) -> Iterator[Doubt]:
    """Doubt the missing writes that may or may not have been acknowledged, and likewise the existing refused ones."""
    writes, counted = audit.writes, audit.tally
    if audit.leader or counted is None:
        return
    count, why = _undecided_among(writes, counted.absent_indeterminate.tolist(), audit.asked)
    doubtful, doubt = _doubtful_losses(writes, audit.of(LOST), counted.copies > 0)
    if total := count + len(doubtful):
        yield Doubt(Cause.UNDECIDED, f"{plural(total, 'missing write')} may be lost: {doubt or why}", doubtful)
    refused = {ref for ref, cause in writes.causes.items() if cause in (records.REFUSED_LAST, records.CONTRADICTED)}
    if refused and (rows := [row for row, ref in enumerate(writes.refs) if ref in refused and counted.copies[row]]):
        cause, remedy = _UNDECIDED[records.CONTRADICTED]
        what = plural(len(rows), "existing write")
        yield Doubt(Cause.UNDECIDED, f"{what} may have been refused: {cause} ({writes.trace(rows[0])}); {remedy}")


def _undecided_among(writes: Writes, rows: Iterable[int], asked: Asked) -> tuple[int, str]:
    """Count those among some indeterminate writes, and give the cause and remedy of the first."""
    causes, refs = writes.causes, writes.refs
    undecided = [row for row in rows if causes.get(refs[row]) in _UNDECIDED]
    if records.CONFIRMED in causes.values():  # a fault is expected to break blocks off between their steps
        outside = outside_faults(writes, asked)
        undecided = [row for row in undecided if outside[row] or causes[refs[row]] != records.CONFIRMED]
    if not undecided:
        return 0, ""
    cause, remedy = _UNDECIDED[causes[refs[undecided[0]]]]
    request = str(writes.trace(undecided[0])) or "its request was sent after the block had ended"
    return len(undecided), f"{cause} ({request}); {remedy}"


def _doubtful_losses(writes: Writes, missing: Sequence[Finding], is_found: Bools) -> tuple[list[Finding], str]:
    """Return the missing writes whose acknowledgement may have been none, and the cause and remedy of the first."""
    lost = [(finding, finding.step.trace) for finding in missing]
    # A 201 shows that the steps did write, and so does the script's word.
    lost = [(finding, trace) for finding, trace in lost if 201 not in trace.statuses and not trace.by_script]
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
    doubtful, why = [], ""
    for finding, trace in lost:
        for applies, cause, remedy in doubts:
            if applies(trace):
                doubtful.append(finding)
                why = why or f"{cause} ({trace}); {remedy}"
                break
    return doubtful, why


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

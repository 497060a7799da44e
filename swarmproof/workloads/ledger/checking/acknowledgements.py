"""Finds the writes whose outcome only the script could know, so that neither their absence nor presence is judged."""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Final

import numpy as np

from swarmproof.core.message import SEE_REQUESTS, Message
from swarmproof.core.network.grpc_codes import Code
from swarmproof.judge.run_events import Bools
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.histories import ledgers as records
from swarmproof.records.histories.block_traces import GRPC_OK, BlockTrace
from swarmproof.records.histories.ledgers import trace_of
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.discrepancies import LOST, Cause, Discrepancy, Uncertainty
from swarmproof.workloads.ledger.checking.indeterminate import outside_faults
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Writes

#: The parts of a path that may be ids.
_IDS: Final = re.compile(r"[^\s/;]*[\d*][^\s/;]*")
#: If writes are redirected to more kinds of path than this, the paths have the names of their entries in them.
_MAX_DESTINATIONS: Final = 3

#: The server may have confirmed such a write. A fault explains the second group: it breaks off blocks and sessions.
_UNDECIDED: Final = (records.PARTIAL, records.AMBIGUOUS, records.CONTRADICTED, records.UNOBSERVED)
_UNDECIDED_OUTSIDE_FAULTS: Final = (*_UNDECIDED, records.CONFIRMED, records.DIVERTED)


def nothing_acknowledged(audit: Audit) -> Iterator[Uncertainty]:
    """Without an acknowledged write or edit, nothing could be lost."""
    if ACKNOWLEDGED in audit.outcomes or audit.step_counts.get("changes") or audit.step_counts.get("deletions"):
        return
    if audit.before_listener:
        why = Message("all acknowledged writes were made before the listener began", "write in the tasks too")
    elif leader := audit.ledger.follows:
        why = audit.obstacle or audit.leader_gap or Message(f"nothing was found in {leader}, so nothing had to follow")
    else:
        why = why_unacknowledged(audit.writes)
    yield Uncertainty(Cause.NOTHING_ACKNOWLEDGED, why)


def advice_for(status: int | None, login_variables: Sequence[str] = ()) -> str:
    """Return the next step if all writes got that status, or no response."""
    if status in (401, 403, GRPC_OK + Code.UNAUTHENTICATED, GRPC_OK + Code.PERMISSION_DENIED):
        where = f"in {' and '.join(login_variables)}" if login_variables else "of the script"
        return f"check the login {where}; {SEE_REQUESTS}"
    return SEE_REQUESTS


def why_unacknowledged(writes: Writes, login_variables: Sequence[str] = ()) -> Message:
    if not writes.refs:
        return Message("no write was recorded", "wrap the requests in the ledger's write()")
    indeterminate, refused = (grouped(writes.outcomes.count(outcome)) for outcome in (INDETERMINATE, REFUSED))
    text = f"no write was acknowledged ({indeterminate} indeterminate, {refused} refused), for example"
    for row, ref in enumerate(writes.refs):
        trace = writes.trace(row)
        if writes.causes.get(ref) in _UNDECIDED_OUTSIDE_FAULTS or not (trace.has_failure or trace.exception):
            return trace.advice().with_prefix(f"{text} ")
    endings = [tuple(last.status for last in writes.trace(row).attempts[-1:]) for row in range(len(writes.refs))]
    usual = writes.trace(endings.index(Counter(endings).most_common(1)[0][0]))
    if not usual.has_failure:  # the script raised
        return Message(f"{text} {usual}")
    return Message(f"{text} {usual}", advice_for(usual.attempts[-1].status, login_variables))


def undecided_writes(audit: Audit) -> Iterator[Uncertainty]:
    """Doubt the missing writes that may or may not have been acknowledged, and the existing refused ones."""
    writes, counted = audit.writes, audit.tally
    if audit.leader or counted is None:
        return
    doubtful = _doubtful_losses(writes, audit.of(LOST), counted.copies > 0)
    outside = outside_faults(writes, audit.asked)
    traces = [discrepancy.step.trace for discrepancy in doubtful] + [
        writes.trace(row)
        for row in counted.absent_indeterminate.tolist()
        if writes.causes.get(writes.refs[row]) in (_UNDECIDED_OUTSIDE_FAULTS if outside[row] else _UNDECIDED)
    ]
    if traces:
        text = f"{plural(len(traces), 'missing write')} may be lost: only the script can tell the outcome of"
        yield Uncertainty(Cause.UNDECIDED, traces[0].advice().with_prefix(f"{text} "), doubtful)
    refused = {ref for ref, cause in writes.causes.items() if cause in (records.REFUSED_LAST, records.CONTRADICTED)}
    if refused and (rows := [row for row, ref in enumerate(writes.refs) if ref in refused and counted.copies[row]]):
        text = f"{plural(len(rows), 'existing write')} may have been refused, for example"
        yield Uncertainty(Cause.UNDECIDED, writes.trace(rows[0]).advice().with_prefix(f"{text} "))


def _doubtful_losses(writes: Writes, lost: list[Discrepancy], is_found: Bools) -> list[Discrepancy]:
    """Return those that made only the first steps of the stored writes, led to another page, or got a 207."""
    # A 201 shows that the steps did write, and so does the script's word.
    traces = {found: trace for found in lost if 201 not in (trace := found.step.trace).statuses and not trace.by_script}
    if not traces:
        return []
    stored = list(map(trace_of, {writes.requests[row] for row in np.flatnonzero(is_found).tolist()}))
    complete = {_steps(trace) for trace in stored if not trace.by_script}
    beginnings = {steps[:count] for steps in complete for count in range(1, len(steps))} - complete
    pages = _pages_of_success(stored, traces.values())
    return [
        discrepancy
        for discrepancy, trace in traces.items()
        if _steps(trace) in beginnings
        or _destinations(trace) - pages
        or any(attempt.status == 207 for attempt in trace.last_tries)
    ]


def _steps(trace: BlockTrace) -> tuple[tuple[str, str], ...]:
    return tuple((attempt.method, _IDS.sub("", attempt.path)) for attempt in trace.last_tries)


def _pages_of_success(stored: Collection[BlockTrace], missing: Collection[BlockTrace]) -> set[str]:
    """Where each entry has a page with its name, a page that several missing writes share is none of those."""
    usual = {path for trace in stored for path in _destinations(trace)}
    if len(usual) <= _MAX_DESTINATIONS:
        return usual
    uses = Counter(path for trace in missing for path in _destinations(trace) - usual)
    unshared, folders = {path for path, count in uses.items() if count == 1}, set(map(_top_folder, usual))
    named = {attempt.location for trace in missing for attempt in trace.attempts if attempt.names_location}
    are_many = len(unshared) > _MAX_DESTINATIONS
    return usual | {path for path in unshared if are_many or path in named or _top_folder(path) in folders}


def _top_folder(path: str) -> str:
    return path.lstrip("/").partition("/")[0]


def _destinations(trace: BlockTrace) -> set[str]:
    return {_IDS.sub("", attempt.location) for attempt in trace.last_tries if attempt.location and not attempt.failed}

"""The outcomes that a fault makes indeterminate, and what those that no fault explains say about the run."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import Final

import numpy as np

from swarmproof.core.listing import name_some
from swarmproof.core.yielding import interruptible
from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Bools
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.histories.block_traces import NOT_FOUND, BlockTrace, Ending
from swarmproof.records.histories.ledgers import CHANGE, DECLINED, DELETE, INDETERMINATE_WRITES, STALLED_LEDGER, STOPPED
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking.entries import Entries
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Step, Steps, Writes

#: A ledger has stalled if so many writes at its end came to nothing, and chance is less likely than this.
_MIN_STALLED: Final = 5
_CHANCE: Final = 0.001
#: A step that is in flight when a fault begins has been sent at most so long before.
IN_FLIGHT_NS: Final = 1_000_000_000

_MOSTLY_OPEN: Final = "most outcomes are unknown"

#: Returns the next step for blocks that ended like the given one.
_Adviser = Callable[[BlockTrace], str]


def injected_statuses(step: Step, outcome: int, asked: Asked) -> Iterator[int]:
    """Yield the statuses with which a fault, and not the system, may have given a step this outcome."""
    for injected in (injected for injected in asked.injected if injected.overlaps(step.call_ns, step.return_ns)):
        if outcome == ACKNOWLEDGED and any(attempt.status == injected.status for attempt in step.trace.last_tries):
            yield injected.status
        if outcome == REFUSED and injected.replaced and injected.status in step.trace.statuses:
            yield injected.status


def reopen(steps: Steps, asked: Asked) -> list[int]:
    """Make the edits indeterminate whose outcome is no promise of the system. Returns their injected statuses."""
    statuses = []
    for place in np.flatnonzero((steps.column("outcome") == REFUSED) | bool(asked.injected)).tolist():
        step = steps[place]
        if asked.injected and (status := next(injected_statuses(step, step.outcome, asked), None)):
            statuses.append(status)
        elif step.outcome != REFUSED or not _may_have_deleted(step, asked):
            continue
        steps.make_indeterminate(place)
    return statuses


def _may_have_deleted(step: Step, asked: Asked) -> bool:
    """A deletion finds nothing if a proxy has sent it twice: in a fault, or when it was slow."""
    faults = (fault for fault in asked.faults if fault.requested_ns <= step.return_ns)
    in_fault = any(step.call_ns <= (fault.healed_ns or LARGEST) for fault in faults)
    is_slow = step.return_ns - step.call_ns > IN_FLIGHT_NS
    return step.kind == DELETE and bool(step.trace.statuses & NOT_FOUND) and (in_fault or is_slow)


def outside_faults(writes: Writes, asked: Asked) -> Bools:
    """Mark the writes that overlap no fault or recovery period. None is marked if the faults are unknown."""
    outside = np.full(len(writes.refs), asked.fault_windows is not None)
    if asked.fault_windows:
        call, end = np.asarray(writes.call_ns), writes.ends()
        for first, last in asked.fault_windows:
            outside &= (end < first) | (call > last)
    return outside


def observations(name: str, writes: Writes, is_found: Bools, asked: Asked, advise: _Adviser) -> Iterator[Observation]:
    """Report the indeterminate writes outside faults, except those that the end of the load cut off."""
    is_indeterminate = np.asarray(writes.outcomes) == INDETERMINATE
    if asked.fault_windows is None or not is_indeterminate.any():
        return
    ended, declined = np.zeros_like(is_indeterminate), np.zeros_like(is_indeterminate)
    for row in np.flatnonzero(is_indeterminate).tolist():
        cause = writes.causes.get(writes.refs[row])
        ended[row] = cause != STOPPED and writes.refs[row] in writes.waited_until_ns
        declined[row] = cause == DECLINED
    outside = outside_faults(writes, asked)
    # A write that was found, or that the script saw declined, has had a definite result.
    decided = ~is_indeterminate | is_found | declined
    futile, total = ended & ~decided, len(writes.refs)
    stalled = _stalled(writes, futile, decided, outside, asked)
    problem = f"none of the last {grouped(len(stalled))} writes was acknowledged" if stalled else ""
    if not stalled and 2 * (futile & outside).sum() > total:
        stalled, problem = np.flatnonzero(futile & outside).tolist(), _MOSTLY_OPEN
    if rows := sorted({*stalled, *np.flatnonzero(ended & outside).tolist()}):
        what = _counted(len(rows), "write", writes.outcomes.count(ACKNOWLEDGED), asked)
        example = writes.trace((stalled or rows)[0])
        yield _unexplained(name, f"{what}{_replies(map(writes.trace, rows), example)}", example, problem, advise)


def edit_observations(name: str, entries: Entries, asked: Asked, advise: _Adviser) -> Iterator[Observation]:
    """The same for changes and deletions. The block of a killed process has an empty trace."""
    windows, is_open = asked.fault_windows, entries.outcomes == INDETERMINATE
    if windows is None:
        return
    for kind, noun in ((CHANGE, "change"), (DELETE, "deletion")):
        steps = entries.edits(entries.of_kind(kind) & is_open)
        steps = [step for step in steps if step.trace.ending is not Ending.STOPPED and step.trace != BlockTrace()]
        total = len(steps) + int((entries.of_kind(kind) & ~is_open).sum())
        for first, last in windows:
            steps = [step for step in steps if not first - IN_FLIGHT_NS <= step.call_ns <= last]
        if steps:
            acknowledged = int((entries.of_kind(kind) & (entries.outcomes == ACKNOWLEDGED)).sum())
            what = _counted(len(steps), noun, acknowledged, asked)
            what += _replies((step.trace for step in steps), steps[0].trace)
            yield _unexplained(name, what, steps[0].trace, _MOSTLY_OPEN if 2 * len(steps) > total else "", advise)


def _counted(number: int, noun: str, acknowledged: int, asked: Asked) -> str:
    where = " outside the faults" if asked.fault_windows else ""
    return f"{plural(number, f'indeterminate {noun}')}{where} beside {grouped(acknowledged)} acknowledged"


def _replies(traces: Iterable[BlockTrace], example: BlockTrace) -> str:
    """Return how the last attempts of these blocks ended, with an example, in brackets."""
    results = Counter(_last_result(trace) for trace in interruptible(traces))
    counts = [f"{grouped(number)} × {result}" for result, number in results.most_common() if result]
    parts = [name_some(counts), str(example)]
    return f" ({', as in '.join(filter(None, parts))})" if any(parts) else ""


def _last_result(trace: BlockTrace) -> str:
    if not trace.attempts:
        return ""
    last = trace.attempts[-1]._replace(location="")  # it may differ for each write
    return last.result() if last.status is None else f"status {last.result()}"


def _unexplained(name: str, text: str, example: BlockTrace, problem: str, advise: _Adviser) -> Observation:
    if not problem:
        return Observation(INDETERMINATE_WRITES, name, f"{name}: {text}")
    return Observation(STALLED_LEDGER, name, f"{name}: {problem}: {text}", next_step=advise(example))


def _stalled(writes: Writes, futile: Bools, decided: Bools, outside: Bools, asked: Asked) -> list[int]:
    """Return the rows of the futile writes after the last decided one, unless chance or a fault explains them."""
    call = np.asarray(writes.call_ns)
    is_last = call > call[decided].max(initial=0)
    healed_ns = max((fault.healed_ns or LARGEST for fault in asked.faults), default=0)
    # Failed requests after a fault are for the check of recovery, which sees a redirect as a success.
    rows = [
        row
        for row in np.flatnonzero(futile & is_last).tolist()
        if outside[row] or (call[row] > healed_ns and _was_redirected(writes, row))
    ]
    earlier = outside & ~is_last
    usual_share = (int((futile & earlier).sum()) + 1) / (int(earlier.sum()) + 2)
    return rows if len(rows) >= _MIN_STALLED and usual_share ** len(rows) < _CHANCE else []


def _was_redirected(writes: Writes, row: int) -> bool:
    return any(attempt.is_redirect or attempt.hops for attempt in writes.trace(row).attempts)

"""What a ledger's indeterminate writes say about the run, where no fault accounts for them."""

from collections.abc import Iterator
from typing import Final

import numpy as np

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Bools
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.histories.ledgers import DECLINED, INDETERMINATE_WRITES, STALLED_LEDGER, STOPPED
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.history import INDETERMINATE, Writes

#: A ledger has stopped working if so many writes at its end came to nothing, and chance is less likely than this.
_MIN_STALLED: Final = 5
_CHANCE: Final = 0.001


def outside_faults(writes: Writes, asked: Asked) -> Bools:
    """Mark the writes that overlap no fault or recovery period. None is marked if the faults are unknown."""
    outside = np.full(len(writes.refs), asked.fault_windows is not None)
    if asked.fault_windows:
        call, end = np.asarray(writes.call_ns), writes.ends()
        for first, last in asked.fault_windows:
            outside &= (end < first) | (call > last)
    return outside


def observations(name: str, writes: Writes, is_found: Bools, asked: Asked) -> Iterator[Observation]:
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
    if len(rows := _stalled(writes, futile, decided, outside, asked)):
        text = f"it stopped working: its last {plural(len(rows), 'write')} were neither acknowledged nor found"
    elif 2 * len(rows := np.flatnonzero(futile & outside).tolist()) > total:
        text = f"{grouped(len(rows))} of {plural(total, 'write')} were neither acknowledged nor found"
    else:
        if len(rows := np.flatnonzero(ended & outside).tolist()):
            text = f"no fault explains {plural(len(rows), 'indeterminate write')} of {grouped(total)}"
            yield Observation(INDETERMINATE_WRITES, name, f"{name}: {text}{_example(writes, rows[0])}")
        return
    remedy = "if that is a refusal, list its status in refused= or call ref.refuse()"
    yield Observation(STALLED_LEDGER, name, f"{name}: {text}{_example(writes, rows[0])}; {remedy}")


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


def _example(writes: Writes, row: int) -> str:
    return f" ({text})" if (text := str(writes.trace(row))) else ""

"""Finds the acknowledged creates of a `Resource` whose loss a later DELETE would have hidden."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Sequence
from typing import Final, NamedTuple

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.ledgers import DELETE, SAW
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, REFUSED, LedgerHistory, Step

_ABSENT: Final = values_of(None)


class BlindDeletions(NamedTuple):
    """The paths of the objects that a DELETE removed which would also have succeeded without them."""

    #: No read showed them just before.
    unread: list[str]
    #: Those of them that their last read lacked.
    missing: list[str]


def blind_deletions(ledger: LedgerHistory, asked: Asked) -> BlindDeletions:
    """A read vouches for an object if the DELETE came next, and no fault came between them."""
    found, writes, facts = BlindDeletions([], []), ledger.writes, ledger.resource
    assert facts is not None
    if facts.proof.get("delete_needs_object"):
        return found
    steps: dict[str, list[Step]] = defaultdict(list)
    for step in sorted(ledger.steps, key=lambda one: one.call_ns):
        if step.outcome != REFUSED:
            steps[step.key].append(step)
    within_ns = int((ledger.within_s or 0) * 1e9)
    for row in sorted(range(len(writes.ids)), key=writes.call_ns.__getitem__, reverse=True):
        if (key := writes.ids[row]) is None or writes.outcomes[row] != ACKNOWLEDGED:
            continue
        # Ids may be reused, so the latest create takes its steps first.
        first = bisect_left(steps[key], writes.return_ns[row], key=lambda one: one.call_ns)
        own, steps[key][first:] = steps[key][first:], []
        at = next((at for at, one in enumerate(own) if one.kind == DELETE and one.outcome == ACKNOWLEDGED), None)
        if at is None or _was_just_read(own[:at], own[at], asked):
            continue
        found.unread.append(key)
        first_ns = min(one.call_ns for one in own if one.kind == DELETE)
        reads = [one for one in own if one.kind == SAW and one.return_ns < first_ns]
        if reads and reads[-1].values == _ABSENT and reads[-1].call_ns - within_ns > writes.return_ns[row]:
            found.missing.append(key)
    return found


def _was_just_read(earlier: Sequence[Step], deletion: Step, asked: Asked) -> bool:
    if not earlier or earlier[-1].kind != SAW or earlier[-1].values == _ABSENT:
        return False
    return not any(
        one.requested_ns <= deletion.return_ns and earlier[-1].call_ns <= (one.healed_ns or LARGEST)
        for one in asked.faults
    )

"""What the script did at one path of a `Resource`, and what the reads show about it."""

from bisect import bisect_left
from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import compress, count, pairwise
from typing import Final

from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.records.histories.entry_values import Values, fields_of, values_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW, WRITE
from swarmproof.workloads.ledger.checking.resource_links import Fate
from swarmproof.workloads.ledger.checking.reused_ids import digests
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Step

ABSENT: Final = values_of(None)


@dataclass(slots=True)
class PathHistory:
    """Steps are in the order of their calls. If ids are reused, there are several creates."""

    key: str
    #: The fields that are compared, and those that a create is proved to store.
    fields: frozenset[str]
    stored: frozenset[str]
    #: What the final read shows; None if it has no object.
    final: Values | None
    creates: list[Step] = field(default_factory=list)
    steps: list[Step] = field(default_factory=list)
    checks_deletions: bool = True
    #: A PUT may have reset these for a while, so reads during the load are not compared in them.
    final_only: frozenset[str] = frozenset()
    #: Reads during the load are compared if they ended before.
    reads_until_ns: int = LARGEST
    #: The requests that may have removed it: whether that is in doubt, their start and their description.
    removals: list[tuple[bool, int, str]] = field(default_factory=list)

    def edits(self, *kinds: str) -> list[Step]:
        """Return those that may have taken effect."""
        return [step for step in self.steps if step.kind in kinds and step.outcome != REFUSED]

    def kept(self, step: Step) -> Values:
        if step.kind == SAW:
            return only_fields(step.values, self.fields - self.final_only)
        return only_fields(step.values, self.fields & self.stored if step.kind == WRITE else self.fields)

    def agrees(self, writes: Iterable[Step], shown: Values | None) -> bool:
        """Return whether a read shows what these have left."""
        last = {name: digest for step in writes for name, digest in digests(self.kept(step)).items()}
        return last.items() <= digests(shown).items()

    def fate(self, ref: str, request: Event) -> Fate:
        """Return what became of the object that this create made, or else of the one that had the path at the time."""
        fits = [create.key == ref if ref else create.call_ns < request.call_ns for create in self.creates]
        create, *later = self.creates[max(compress(count(), fits), default=0) :]
        until_ns = later[0].return_ns if later else LARGEST
        steps = [step for step in self.edits(CHANGE, DELETE, SAW) if create.call_ns <= step.call_ns < until_ns]
        edits = [step for step in steps if step.kind != SAW]
        deleted_ns = min((step.call_ns for step in edits if step.kind == DELETE), default=LARGEST)
        if later or self.final is None:
            misses = (step for step in steps if step.kind == SAW and step.values == ABSENT)
            is_gone = deleted_ns == LARGEST or any(request.call_ns < step.return_ns < deleted_ns for step in misses)
            return Fate.GONE if is_gone and create.outcome == ACKNOWLEDGED else Fate.UNRELATED
        if any(step.outcome == INDETERMINATE for step in edits):
            return Fate.UNCLEAR
        if deleted_ns < LARGEST or not self.agrees([create, *edits], self.final):
            return Fate.CHANGED
        end_ns = request.return_ns or LARGEST
        may_have_moved = ref and any(step.call_ns < end_ns and request.call_ns < step.return_ns for step in edits)
        return Fate.UNRELATED if may_have_moved else Fate.INTACT

    def was_misread(self, within_ns: float) -> bool:
        """Return whether the last read before its removal contradicts edits that had all been acknowledged by then."""
        until_ns = min(self.reads_until_ns, *(at_ns for _, at_ns, _ in self.removals))
        *writes, read = self.creates + [step for step in self.edits(CHANGE, DELETE, SAW) if step.call_ns < until_ns]
        if read.kind != SAW or read.return_ns >= until_ns or len(self.creates) > 1 or self.has_overlap():
            return False
        writes = [step for step in writes if step.kind != SAW]
        is_settled = all(step.kind != DELETE and step.return_ns < read.call_ns - within_ns for step in writes)
        return is_settled and (read.values == ABSENT or not self.agrees(writes, read.values))

    def deletions(self, within_ns: float) -> Iterator[tuple[tuple[int, int] | None, bool]]:
        """Yield for each deleted object when it was read and then deleted, and whether its last read lacked it."""
        steps = [step for step in self.edits(CHANGE, DELETE, SAW) if step.kind != SAW or self.compares(step)]
        for create in (create for create in reversed(self.creates) if create.outcome == ACKNOWLEDGED):
            first = bisect_left(steps, create.return_ns, key=lambda step: step.call_ns)
            life, steps[first:] = [create, *steps[first:]], []
            for last, deletion in pairwise(life):
                if deletion.kind == DELETE and deletion.outcome == ACKNOWLEDGED:
                    first_ns = min(step.call_ns for step in life if step.kind == DELETE)
                    read = [create, *(step for step in life if step.kind == SAW and step.return_ns < first_ns)][-1]
                    span = (last.call_ns, deletion.return_ns) if last.kind == SAW and last.values != ABSENT else None
                    yield span, not span and read.values == ABSENT and read.call_ns - within_ns > create.return_ns
                    break

    def compares(self, read: Step) -> bool:
        """While a create takes over the id, as after a loss, a read may show either object."""
        return read.return_ns <= self.reads_until_ns and not any(
            create.outcome == ACKNOWLEDGED and create.call_ns < read.return_ns and read.call_ns < create.return_ns
            for create in self.creates[1:]
        )

    def has_overlap(self) -> bool:
        """Return whether a change overlapped another edit, or the create of an object that got the same id."""
        writes = [*self.edits(CHANGE, DELETE), *(self.creates if len(self.creates) > 1 else ())]
        any_until = change_until = 0
        for step in sorted((step for step in writes if step.outcome == ACKNOWLEDGED), key=lambda step: step.call_ns):
            if step.call_ns < (any_until if step.kind == CHANGE else change_until):
                return True
            any_until = max(any_until, step.return_ns)
            change_until = max(change_until, step.return_ns if step.kind == CHANGE else 0)
        return False

    def may_be_upserted(self) -> bool:
        """A 201 with the id of another object shows its loss. Any other success may be an upsert."""
        done = sorted((step for step in self.creates if step.outcome == ACKNOWLEDGED), key=lambda step: step.return_ns)
        deletions = self.edits(DELETE)
        for first, second in pairwise(done):
            attempts = second.trace.attempts
            is_new = attempts and attempts[0].method == "POST" and attempts[-1].status == 201
            is_freed = any(first.call_ns < step.call_ns < second.return_ns for step in deletions)
            if not is_freed and (not is_new or first.values == second.values):
                return True
        return False


def only_fields(values: Values | None, names: Container[str]) -> Values:
    return "\t".join(f"{name}\t{token}" for name, token in fields_of(values) if name in names)

"""What became of a ledger's changes and deletions, and whether its users' reads were current."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from operator import attrgetter, countOf
from typing import Final

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Ints
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.histories.block_traces import NOT_FOUND, BlockTrace, Ending
from swarmproof.records.histories.entry_values import Values, digest_of, fields_of, values_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, READ, SAW, WRITE
from swarmproof.workloads.ledger.checking.entries import Entry
from swarmproof.workloads.ledger.checking.findings import (
    CAME_BACK,
    EDIT_KINDS,
    LOST_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Finding,
)
from swarmproof.workloads.ledger.checking.tally import Tally
from swarmproof.workloads.ledger.checking.value_check import ValueCheck
from swarmproof.workloads.ledger.history import (
    ACKNOWLEDGED,
    INDETERMINATE,
    REFUSED,
    FinalRead,
    LedgerHistory,
    Step,
    Writes,
)

_NULL: Final = values_of(None)
_VALUES_OF: Final = attrgetter("values")
#: A step that is in flight when a fault begins has been sent at most so long before.
_IN_FLIGHT_NS: Final = 1_000_000_000


def reopen_deletions(steps: list[Step], asked: Asked) -> None:
    """Make a deletion that found nothing indeterminate if a proxy may have sent it twice: in a fault, or when slow."""
    for place, step in enumerate(steps):
        if step.outcome == REFUSED and step.kind == DELETE and step.trace.statuses & NOT_FOUND:
            in_fault = (
                step.call_ns <= (one.healed_ns or LARGEST) and step.return_ns >= one.requested_ns
                for one in asked.faults
            )
            if step.return_ns - step.call_ns > _IN_FLIGHT_NS or any(in_fault):
                steps[place] = step._replace(outcome=INDETERMINATE, return_ns=LARGEST)


def release_deleted(entries: Sequence[Entry], outcomes: Ints) -> list[int]:
    """Make the writes optional whose entries may have been deleted. Returns their rows."""
    rows = [entry.row for entry in entries if entry.row is not None and entry.deletions()]
    outcomes[[row for row in rows if outcomes[row] == ACKNOWLEDGED]] = INDETERMINATE
    return rows


class EntryAudit:
    """Compares the entries with one final read. A follower's read is compared with the entries that it follows."""

    def __init__(
        self, entries: Sequence[Entry], writes: Writes, ledger: LedgerHistory, counted: Tally, asked: Asked
    ) -> None:
        assert ledger.read is not None
        self._writes, self._counted, self._asked = writes, counted, asked
        self._read: FinalRead = ledger.read
        self._listed_before = set(ledger.read.how.listed_before)
        self._is_follower = ledger.follows is not None
        self._within_ns = int((ledger.within_s or 0) * 1e9)
        self._final = ledger.read.as_step()
        #: The first difference in a field that no read showed as it was written.
        self.unproved: Finding | None = None
        #: The acknowledged steps that name neither a write of this test nor an entry that was listed, by kind.
        self.unmatched = Counter[str]()
        #: The number of deleted entries whose ids may belong to others now.
        self.reused_ids = 0
        #: The number of absent entries that an indeterminate deletion excuses.
        self.maybe_deleted = 0
        self.values = ValueCheck(ledger.read.call_ns, self._within_ns)
        self._copies: list[int] = counted.copies.tolist()
        found: list[Finding] = []
        for entry in entries:
            exists, final = self._state(entry)
            if exists and not entry.has_deletions and not (entry.has_reads and _NULL in map(_VALUES_OF, entry.steps)):
                self.values.add(entry, final, with_reads=not self._is_follower)  # only its values are at stake
            else:
                found += self._check(entry, exists, final)
        found += self._proved(self.values.findings())
        stale_keys = {finding.key for finding in found if finding.kind == STALE_READS}
        self._shown_at = {entry.key: self._last_reads(entry) for entry in entries if entry.key in stale_keys}
        self.findings: dict[str, list[Finding]] = {kind: [] for kind in EDIT_KINDS}
        counted_once: set[tuple[str, str, int]] = set()
        for finding in sorted(map(self._lost_in_fault, found), key=lambda finding: finding.step.call_ns):
            at_ns = {STALE_READS: finding.read.call_ns, WRONG_CONTENTS: 0}.get(finding.kind, finding.step.call_ns)
            if (key := (finding.kind, finding.key, at_ns)) not in counted_once:
                counted_once.add(key)
                self.findings[finding.kind].append(finding)

    def _check(self, entry: Entry, exists: bool, final: Values | None) -> Iterator[Finding]:
        deletions = entry.deletions()
        if deletions and exists and self._may_be_another(entry, final):
            self.reused_ids += 1
            exists, final = False, None
        deletion = entry.final_deletion() if deletions else None
        self.maybe_deleted += bool(deletions) and not exists and all(one.outcome != ACKNOWLEDGED for one in deletions)
        if deletion and exists:
            if deletion.return_ns < self._read.call_ns:
                yield Finding(CAME_BACK, entry.key, entry.row, deletion, self._final)
            final = None
        elif not exists and entry.row is None and not self._was_there(entry):
            kind = DELETE if deletions else CHANGE
            self.unmatched.update(one.kind for one in entry.steps if one.kind == kind and one.outcome == ACKNOWLEDGED)
        elif not (exists or deletions) and self._is_optional(entry):  # but a change shows that it existed
            done = (one for one in entry.steps if one.kind == CHANGE and one.outcome == ACKNOWLEDGED)
            yield from (Finding(LOST_EDITS, entry.key, entry.row, one, self._final) for one in done)
        if not self._is_follower and entry.has_reads:
            entry = self._without_absences(entry)
            if deletions:
                entry = self._without_successors(entry, deletions[0].call_ns)
            yield from self._stale_existence(entry, deletions, deletion, exists)
        self.values.add(entry, final, with_reads=not self._is_follower)

    def _was_there(self, entry: Entry) -> bool:
        """Return whether an entry of others is known to have existed under a key that the reader uses."""
        if self._read.how.lookup:
            return any(step.kind == SAW and step.values != _NULL for step in entry.steps)
        return entry.key in self._listed_before

    def _is_optional(self, entry: Entry) -> bool:
        """Return whether the final read could show an entry whose write is indeterminate, or preceded the test."""
        if self._is_follower or entry.row is None:
            return not self._is_follower
        return bool(self._counted.visible[entry.row] and self._counted.outcomes[entry.row] == INDETERMINATE)

    def _state(self, entry: Entry) -> tuple[bool, Values | None]:
        """Return whether the final read has the entry, and its value there."""
        read = self._read
        if entry.row is None:
            return read.counts[entry.key] > 0, read.field_values.get(entry.key)
        if not self._copies[entry.row]:
            return False, None
        key = self._writes.ids[entry.row] if self._counted.by_id else None
        return True, read.field_values.get(key or entry.key)

    def _may_be_another(self, entry: Entry, final: Values | None) -> bool:
        """Return whether the id of a deleted entry may have been given to one that this test does not know."""
        if not self._counted.by_id or self._read.stored or entry.row is None:
            return False
        if not (self._writes.ids[entry.row] or "").isdecimal():  # only counters repeat themselves
            return False
        if final is not None and any(one.values for one in entry.edits()):
            return _is_foreign(entry, final)
        return self._last_without_id_ns > entry.deletions()[0].call_ns

    @cached_property
    def _last_without_id_ns(self) -> float:
        """The latest end of a write that has no id."""
        ends = (end_ns for end_ns, one in zip(self._writes.return_ns, self._writes.ids, strict=True) if one is None)
        return max(ends, default=float("-inf"))

    def _without_successors(self, entry: Entry, deleted_ns: int) -> Entry:
        """Leave out the reads after a deletion that may have shown another entry under the same id."""
        if not any(step.kind == SAW and step.return_ns >= deleted_ns for step in entry.steps):
            return entry
        server_id = None if entry.row is None else self._writes.ids[entry.row]
        is_reused = server_id is not None and self._id_uses[server_id] > 1

        def is_kept(step: Step) -> bool:
            is_later = step.kind == SAW and step.return_ns >= deleted_ns
            return not (is_later and step.values is not None and (is_reused or _is_foreign(entry, step.values)))

        return replace(entry, steps=list(filter(is_kept, entry.steps)))

    @cached_property
    def _id_uses(self) -> Counter[str | None]:
        return Counter(self._writes.ids)

    @staticmethod
    def _without_absences(entry: Entry) -> Entry:
        """`saw(ref, None)` means that the entry was absent, unless None was written to it."""
        if _NULL not in [step.values for step in entry.steps if step.kind == SAW]:
            return entry
        if any(step.values == _NULL for step in entry.edits()):
            return entry
        steps = [one._replace(values=None) if one.values == _NULL else one for one in entry.steps]
        return replace(entry, steps=steps)

    def _stale_existence(
        self, entry: Entry, deletions: Sequence[Step], deletion: Step | None, exists: bool
    ) -> Iterator[Finding]:
        """An entry that is wrong in the final read has been counted as lost, or as come back."""
        write = entry.steps[0]
        existed = write.kind == WRITE and write.outcome == ACKNOWLEDGED and (exists or bool(deletions))
        for read in (step for step in entry.steps if step.kind == SAW):
            began_ns = read.call_ns - self._within_ns
            if read.values is not None:
                if deletion and not exists and deletion.return_ns < began_ns:
                    yield Finding(STALE_READS, entry.key, entry.row, deletion, read)
            elif existed and write.return_ns < began_ns and all(one.call_ns > read.return_ns for one in deletions):
                yield Finding(STALE_READS, entry.key, entry.row, write, read)

    def _proved(self, findings: Sequence[Finding]) -> Iterator[Finding]:
        """A field that was never read as it was written is probably read in another form, and proves nothing."""
        matched = self.values.matched
        proved = {READ: matched[READ] | set(self._read.how.proved_fields), SAW: matched[SAW]}
        for finding in findings:
            if finding.field in proved[finding.read.kind] or finding.kind != WRONG_CONTENTS:
                yield finding
            else:
                self.unproved = self.unproved or finding

    def _last_reads(self, entry: Entry) -> dict[str, dict[str, int]]:
        """Return, by field and digest, when the last read began that showed it. The latest come first."""
        reads = [(step.values, step.call_ns) for step in reversed(entry.steps) if step.kind == SAW]
        last: dict[str, dict[str, int]] = defaultdict(dict)
        for values, call_ns in ((self._state(entry)[1], LARGEST), *reads):
            for name, token in fields_of(values):
                last[name].setdefault(digest_of(token), call_ns)
        return last

    def has_caught_up(self, stale: Finding) -> bool:
        """Return whether a later read shows that the entry has left the stale value behind."""
        shown = self._shown_at[stale.key][stale.field].items()
        others = (at_ns for digest, at_ns in shown if digest != digest_of(stale.seen))
        return not stale.written or next(others, 0) > stale.read.call_ns

    def _lost_in_fault(self, finding: Finding) -> Finding:
        """An edit that no read has shown since a fault is lost, although a later one may have replaced it."""
        if finding.kind != STALE_READS or finding.step.kind != CHANGE:
            return finding
        shown_ns = self._shown_at[finding.key][finding.field].get(digest_of(finding.written), 0)
        since_ns, until_ns = max(finding.step.return_ns, shown_ns - 1), finding.read.call_ns - self._within_ns
        is_lost = any(fault.healed_ns and since_ns < fault.healed_ns < until_ns for fault in self._asked.faults)
        return replace(finding, kind=LOST_EDITS) if is_lost else finding


def _is_foreign(entry: Entry, values: Values) -> bool:
    """Return whether some field has a value that was never written to this entry."""
    written = {(name, digest_of(token)) for one in entry.edits() for name, token in fields_of(one.values)}
    names = {name for name, _ in written}
    return any(name in names and (name, digest_of(token)) not in written for name, token in fields_of(values))


def step_counts(steps: Sequence[Step]) -> dict[str, int]:
    """Return the numbers of acknowledged changes and deletions, of indeterminate ones, and of reads."""
    counts = Counter(map(attrgetter("kind", "outcome"), steps))
    return {
        "changes": counts[CHANGE, ACKNOWLEDGED],
        "deletions": counts[DELETE, ACKNOWLEDGED],
        "indeterminate_edits": counts[CHANGE, INDETERMINATE] + counts[DELETE, INDETERMINATE],
        "reads_of_users": counts[SAW, ACKNOWLEDGED],
    }


def unexplained_steps(steps: Sequence[Step], asked: Asked) -> Iterator[tuple[bool, str]]:
    """Describe the indeterminate changes and deletions outside the faults, and yield whether they are the majority."""
    if (windows := asked.fault_windows) is None:
        return
    indeterminate = [one for one in steps if one.outcome == INDETERMINATE]
    for kind, noun in ((CHANGE, "change"), (DELETE, "deletion")):
        ended = [one for one in indeterminate if one.kind == kind and _has_failed(one.trace)]
        open_steps = [
            one for one in ended if not any(first - _IN_FLIGHT_NS <= one.call_ns <= last for first, last in windows)
        ]
        if open_steps:
            kind_of = attrgetter("kind")
            total = len(ended) + countOf(map(kind_of, steps), kind) - countOf(map(kind_of, indeterminate), kind)
            text = f"no fault explains {plural(len(open_steps), f'indeterminate {noun}')} of {grouped(total)}"
            yield 2 * len(open_steps) > total, f"{text} ({open_steps[0].trace})"


def _has_failed(trace: BlockTrace) -> bool:
    """Return whether an indeterminate block ended by itself. That of a killed process has an empty trace."""
    return trace.ending is Ending.RAISED or (trace.ending is Ending.COMPLETED and bool(trace.attempts))

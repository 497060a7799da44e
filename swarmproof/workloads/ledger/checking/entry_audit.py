"""What became of a ledger's changes and deletions, and whether its users' reads were current."""

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Final

import numpy as np

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Bools
from swarmproof.records.histories.entry_values import Values, digest_of, fields_of, values_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, READ, SAW, WRITE
from swarmproof.workloads.ledger.checking.discrepancies import (
    CAME_BACK,
    EDIT_KINDS,
    LOST_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Discrepancy,
)
from swarmproof.workloads.ledger.checking.entries import Entries, Entry
from swarmproof.workloads.ledger.checking.tally import Tally
from swarmproof.workloads.ledger.checking.value_check import ValueCheck
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, LedgerHistory, Step, Writes

_NULL: Final = values_of(None)

#: By field and digest, when the steps with that value began, in order.
_Calls = dict[tuple[str, str], list[int]]


class EntryAudit:
    """Compares the entries with one final read. A follower's read is compared with the entries that it follows."""

    def __init__(self, entries: Entries, writes: Writes, ledger: LedgerHistory, counted: Tally, asked: Asked) -> None:
        assert ledger.read is not None
        self._entries, self._writes, self._counted, self._asked = entries, writes, counted, asked
        self._read = ledger.read
        self._listed_before = set(ledger.read.how.listed_before)
        self._is_follower = ledger.follows is not None
        self._within_ns = int((ledger.within_s or 0) * 1e9)
        self._final = ledger.read.as_step()
        #: The first difference in a field that no read showed as it was written.
        self.unproved: Discrepancy | None = None
        #: The acknowledged steps that name neither a write of this test nor an entry that was listed, by kind.
        self.unmatched = Counter[str]()
        #: The number of deleted entries whose ids may belong to others now.
        self.reused_ids = 0
        #: The number of absent entries that an indeterminate deletion excuses.
        self.maybe_deleted = 0
        #: The number of deleted entries that exist, and that an indeterminate request may have created again.
        self.maybe_restored = 0
        exists, self._finals = self._final_state()
        #: Marks the reads that may not show their entry. In `_finals`, such a value becomes None.
        self._ignored = entries.of_kind(SAW) & self._is_follower
        found: list[Discrepancy] = []
        for number in np.flatnonzero(self._has_unclear_existence(exists)).tolist():
            found += self._check_existence(number, bool(exists[number]))
        self.values = ValueCheck(entries, self._ignored, self._finals, self._final, self._within_ns)
        found += self._proved(self.values.discrepancies)
        stale = {discrepancy.key for discrepancy in found if discrepancy.kind == STALE_READS}
        self._numbers = {key: number for number, key in enumerate(entries.keys) if key in stale}
        self._shown_at = {key: self._last_reads(number) for key, number in self._numbers.items()}
        #: By key, the edits and the reads. One entry can have very many stale reads.
        self._uses: dict[str, tuple[_Calls, _Calls]] = {}
        found = self._with_losses_in_faults(found)
        self.discrepancies: dict[str, list[Discrepancy]] = {kind: [] for kind in EDIT_KINDS}
        counted_once: set[tuple[str, str, int]] = set()
        for discrepancy in sorted(found, key=lambda discrepancy: discrepancy.step.call_ns):
            step = discrepancy.read if discrepancy.kind == STALE_READS else discrepancy.step
            at_ns = 0 if discrepancy.kind == WRONG_CONTENTS else step.call_ns
            if (key := (discrepancy.kind, discrepancy.key, at_ns)) not in counted_once:
                counted_once.add(key)
                self.discrepancies[discrepancy.kind].append(discrepancy)

    def _final_state(self) -> tuple[Bools, list[Values | None]]:
        """Return whether the final read has each entry, and its value there."""
        keys, rows = self._entries.keys, self._entries.rows[self._entries.rows >= 0]
        foreign = keys[len(rows) :]
        exists = np.append(self._counted.copies[rows], [self._read.counts[key] for key in foreign]) > 0
        if self._counted.by_id:
            keys = [self._writes.ids[row] or self._writes.refs[row] for row in rows.tolist()] + foreign
        shown = zip(map(self._read.field_values.get, keys), exists.tolist(), strict=True)
        return exists, [values if is_there else None for values, is_there in shown]

    def _has_unclear_existence(self, exists: Bools) -> Bools:
        """Mark all entries but those that every read found until the end, or until an acknowledged deletion."""
        entries = self._entries
        deletions, reads = entries.deletions(), np.flatnonzero(entries.of_kind(SAW))
        deleted_ns = np.full(len(entries), LARGEST)
        np.minimum.at(deleted_ns, entries.entry[deletions], entries.call_ns[deletions])
        is_odd = (entries.values_at(reads) == _NULL) | (entries.return_ns[reads] >= deleted_ns[entries.entry[reads]])
        is_deleted = entries.having(entries.acknowledged(DELETE)) & (entries.rows >= 0)
        return np.where(exists, deleted_ns < LARGEST, ~is_deleted) | entries.having(reads[is_odd])

    def _check_existence(self, number: int, exists: bool) -> Iterator[Discrepancy]:
        entry = self._entries[number]
        deletions, deletion = entry.deletions(), entry.final_deletion()
        done = [step for step in entry.steps if step.outcome == ACKNOWLEDGED]
        if deletions and exists and self._may_be_another(entry, self._finals[number]):
            self.reused_ids += 1
            exists, self._finals[number] = False, None
        self.maybe_deleted += bool(deletions) and not exists and all(step.kind != DELETE for step in done)
        if exists and deletions and not deletion:
            self.maybe_restored += replace(entry, steps=done).final_deletion() is not None
        if deletion and exists:
            if deletion.return_ns < self._read.call_ns:
                yield Discrepancy(CAME_BACK, entry.key, entry.row, deletion, self._final)
            self._finals[number] = None
        elif not exists and entry.row is None and not self._was_there(entry):
            self.unmatched.update(step.kind for step in done if step.kind == (DELETE if deletions else CHANGE))
        elif not (exists or deletions) and self._is_optional(entry):  # but a change shows that it existed
            changes = (step for step in done if step.kind == CHANGE)
            yield from (Discrepancy(LOST_EDITS, entry.key, entry.row, step, self._final) for step in changes)
        if not self._is_follower:
            yield from self._stale_existence(entry, self._entries.starts.item(number), deletion, exists)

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

    def _may_be_another(self, entry: Entry, final: Values | None) -> bool:
        """Return whether the id of a deleted entry may have been given to one that this test does not know."""
        if not self._counted.by_id or self._read.stored or entry.row is None:
            return False
        if not (self._writes.ids[entry.row] or "").isdecimal():  # only counters repeat themselves
            return False
        if final is not None and (written := _written(entry)):
            return _is_foreign(final, written)
        return self._last_without_id_ns > entry.deletions()[0].call_ns

    @cached_property
    def _last_without_id_ns(self) -> float:
        """The latest end of a write that has no id."""
        ends = (end_ns for end_ns, one in zip(self._writes.return_ns, self._writes.ids, strict=True) if one is None)
        return max(ends, default=float("-inf"))

    @cached_property
    def _id_uses(self) -> Counter[str | None]:
        return Counter(self._writes.ids)

    def _stale_existence(self, entry: Entry, start: int, deletion: Step | None, exists: bool) -> Iterator[Discrepancy]:
        """An entry that is wrong in the final read has been counted as lost, or as come back."""
        if not (reads := [(place, step) for place, step in enumerate(entry.steps, start) if step.kind == SAW]):
            return
        write, deletions, written = entry.steps[0], entry.deletions(), _written(entry)
        existed = write.kind == WRITE and write.outcome == ACKNOWLEDGED and (exists or bool(deletions))
        server_id = None if entry.row is None else self._writes.ids[entry.row]
        # `saw(ref, None)` means that the entry was absent, unless None was written to it.
        absence = None if any(step.values == _NULL for step in entry.edits()) else _NULL
        for place, read in reads:
            began_ns = read.call_ns - self._within_ns
            may_be_deleted = bool(deletions) and deletions[0].call_ns <= read.return_ns
            if read.values == absence:
                self._ignored[place] = True
                if existed and write.return_ns < began_ns and not may_be_deleted:
                    yield Discrepancy(STALE_READS, entry.key, entry.row, write, read)
            elif may_be_deleted and ((server_id and self._id_uses[server_id] > 1) or _is_foreign(read.values, written)):
                self._ignored[place] = True  # it may show another entry under the same id
            elif deletion and not exists and deletion.return_ns < began_ns:
                yield Discrepancy(STALE_READS, entry.key, entry.row, deletion, read)

    def _proved(self, discrepancies: Sequence[Discrepancy]) -> Iterator[Discrepancy]:
        """A field that was never read as it was written is probably read in another form, and proves nothing."""
        matched = self.values.matched
        proved = {READ: matched[READ] | set(self._read.how.proved_fields), SAW: matched[SAW]}
        for discrepancy in discrepancies:
            if discrepancy.field in proved[discrepancy.read.kind] or discrepancy.kind != WRONG_CONTENTS:
                yield discrepancy
            else:
                self.unproved = self.unproved or discrepancy

    def _last_reads(self, number: int) -> dict[str, dict[str, int]]:
        """Return, by field and digest, when the last read began that showed it. The latest come first."""
        last: dict[str, dict[str, int]] = defaultdict(dict)
        for step, values in reversed(self.values.reads_of(self._entries[number], number)):
            for name, token in fields_of(values):
                last[name].setdefault(digest_of(token), step.call_ns if step.kind == SAW else LARGEST)
        return last

    def has_caught_up(self, stale: Discrepancy) -> bool:
        """Return whether the reads show that the edit was stored. A value that was sent later shows nothing."""
        if not stale.written:
            return True
        shown = self._shown_at[stale.key][stale.field].items()
        latest, at_ns = next((pair for pair in shown if pair[0] != digest_of(stale.seen)), ("", 0))
        if at_ns <= stale.read.call_ns:
            return False
        sent_ns = self._uses_of(stale.key)[0][stale.field, latest]
        return bool(sent_ns and sent_ns[-1] < stale.read.call_ns) or self._last_shown_ns(stale) > stale.step.call_ns

    def _with_losses_in_faults(self, discrepancies: Sequence[Discrepancy]) -> list[Discrepancy]:
        """A stale read names the first edit that it lacks. If a fault lost that one, it may have lost later ones."""
        result, followed = [], set()
        for discrepancy in discrepancies:
            if not self._is_lost_in_fault(discrepancy):
                result.append(discrepancy)
            elif (first := (discrepancy.key, discrepancy.field, discrepancy.step.call_ns)) not in followed:
                followed.add(first)
                lacking = (
                    replace(discrepancy, step=step, written=token)
                    for step in self._entries[self._numbers[discrepancy.key]].edits()
                    if step.outcome == ACKNOWLEDGED and step.call_ns >= discrepancy.step.call_ns
                    for name, token in fields_of(step.values)
                    if name == discrepancy.field
                )
                result += [replace(edit, kind=LOST_EDITS) for edit in lacking if self._is_lost_in_fault(edit)]
        return result

    def _is_lost_in_fault(self, discrepancy: Discrepancy) -> bool:
        """An edit that no read has shown since a fault is lost, although a later one may have replaced it."""
        if discrepancy.kind != STALE_READS or discrepancy.step.kind != CHANGE:
            return False
        since_ns, until_ns = discrepancy.step.return_ns, discrepancy.read.call_ns - self._within_ns
        heals = [
            fault.healed_ns for fault in self._asked.faults if fault.healed_ns and since_ns < fault.healed_ns < until_ns
        ]
        return bool(heals) and self._last_shown_ns(discrepancy) <= max(heals)

    def _uses_of(self, key: str) -> tuple[_Calls, _Calls]:
        if key not in self._uses:
            entry = self._entries[number := self._numbers[key]]
            sent = ((step, step.values) for step in entry.edits() if step.outcome != REFUSED)
            self._uses[key] = _calls_by_value(sent), _calls_by_value(self.values.reads_of(entry, number))
        return self._uses[key]

    def _last_shown_ns(self, stale: Discrepancy) -> int:
        """Return when the last read began that showed the edit, and not a later edit with the same value."""
        edits, reads = (calls[stale.field, digest_of(stale.written)] for calls in self._uses_of(stale.key))
        resent = bisect_right(edits, stale.read.call_ns)
        shown = bisect_left(reads, edits[resent]) if resent < len(edits) else len(reads)
        return reads[shown - 1] if shown else 0


def _calls_by_value(steps: Iterable[tuple[Step, Values | None]]) -> _Calls:
    calls: _Calls = defaultdict(list)
    for step, values in sorted(steps, key=lambda pair: (pair[0].kind == READ, pair[0].call_ns)):
        for name, token in fields_of(values):
            calls[name, digest_of(token)].append(LARGEST if step.kind == READ else step.call_ns)
    return calls


def _written(entry: Entry) -> dict[str, set[str]]:
    """Return the digests that were sent for each field."""
    written = defaultdict(set)
    for step in entry.edits():
        for name, token in fields_of(step.values):
            written[name].add(digest_of(token))
    return written


def _is_foreign(values: Values | None, written: dict[str, set[str]]) -> bool:
    """Return whether some field has a value that was never written to its entry."""
    return any(name in written and digest_of(token) not in written[name] for name, token in fields_of(values))

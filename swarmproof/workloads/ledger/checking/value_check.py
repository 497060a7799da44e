"""Judges the values of entries. Each field is a register: a read must show a value that had not been replaced.

`judge_field` has the rules. It is too slow for every field of a large run, so `ValueCheck` first passes, by columns,
the fields whose reads plainly show the latest edit.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Bools, Ints
from swarmproof.records.histories.entry_values import Values, digest_of, fields_of
from swarmproof.records.histories.ledgers import CHANGE, READ, SAW, WRITE
from swarmproof.workloads.ledger.checking.discrepancies import (
    LOST_EDITS,
    REFUSED_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Discrepancy,
)
from swarmproof.workloads.ledger.checking.entries import Entries, Entry
from swarmproof.workloads.ledger.checking.field_columns import field_columns
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, REFUSED, Step

#: The fields of so many entries fit in the processor's cache.
_BATCH: Final = 1024

#: A step, and the token that it has in one field.
Use = tuple[Step, str]


def judge_field(edits: Sequence[Use], reads: Sequence[Use], within_ns: int) -> Iterator[tuple[str, Use, Use]]:
    """Yield the kind, the edit and the read of each contradiction. A final read comes last in `reads`.

    A value is replaced by an acknowledged edit that began after it had taken effect.
    """
    effects = _effect_times(edits, reads)
    if unwritten := next((read for read in reads if digest_of(read[1]) not in effects), None):
        refused = [edit for edit in edits if digest_of(edit[1]) == digest_of(unwritten[1])]
        due = [edit for edit in edits if edit[0].outcome != REFUSED and edit[0].return_ns < unwritten[0].call_ns]
        yield REFUSED_EDITS if refused else WRONG_CONTENTS, (refused or due or edits[:1])[-1], unwritten
    done = sorted((edit for edit in edits if edit[0].outcome == ACKNOWLEDGED), key=lambda edit: edit[0].call_ns)
    calls = [step.call_ns for step, _ in done]
    # From each of them on, the one that ended first.
    first_done = list(accumulate(done[::-1], _ended_first))[::-1]
    lost: dict[Use, None] = {}
    for read in reversed(reads):
        step, (begins, ends) = read[0], effects.get(digest_of(read[1]), ((), ()))
        begun = bisect_right(begins, step.return_ns)
        if not begun or (newer := bisect_right(calls, ends[begun - 1])) == len(done):
            continue
        if step.kind == READ:
            lost = dict.fromkeys(edit for edit in done[newer:] if edit[0].return_ns < step.call_ns)
            yield from ((LOST_EDITS, edit, read) for edit in lost)
        elif (edit := first_done[newer])[0].return_ns < step.call_ns - within_ns and edit not in lost:
            yield STALE_READS, edit, read


def _ended_first(edit: Use, other: Use) -> Use:
    return edit if edit[0].return_ns <= other[0].return_ns else other


def _effect_times(edits: Sequence[Use], reads: Sequence[Use]) -> dict[str, tuple[list[int], list[int]]]:
    """Return, by digest, when each edit with that value began, and by when all up to it had taken effect."""
    # Without a write, any value that was read may have been the first.
    spans = [] if edits[0][0].kind == WRITE else [(0, 0, digest_of(token)) for _, token in reads]
    for step, token in edits:
        if step.outcome != REFUSED:
            spans.append((step.call_ns, step.return_ns, digest_of(token)))
        if step.may_repeat:
            spans.append((step.call_ns, LARGEST, digest_of(token)))
    effects: dict[str, tuple[list[int], list[int]]] = {}
    for call_ns, return_ns, digest in sorted(spans):
        begins, ends = effects.setdefault(digest, ([], []))
        begins.append(call_ns)
        ends.append(max(return_ns, ends[-1]) if ends else return_ns)
    for step, token in reads:  # a read shows that the only edit with its value had taken effect
        begins, ends = effects.get(digest_of(token), ([], []))
        if len(ends) == 1 and step.return_ns < ends[0]:
            ends[0] = max(step.return_ns, begins[0])
    return effects


class ValueCheck:
    """`ignored` marks the steps of `entries` that are not compared. `finals` has the final value of each entry."""

    def __init__(
        self, entries: Entries, ignored: Bools, finals: Sequence[Values | None], final: Step, within_ns: int
    ) -> None:
        self._entries, self._ignored, self._finals = entries, ignored, finals
        self._final, self._within_ns = final, within_ns
        self.discrepancies: list[Discrepancy] = []
        #: The fields of which a final read, or a user's read, showed a value that had been written.
        self.matched: dict[str, set[str]] = {READ: set(), SAW: set()}
        #: How many entries were compared with the final read, and how many had a field with an unknown first value.
        self.compared = self.with_unknown_start = 0
        #: The numbers of acknowledged changes whose value some read has shown, and of the others.
        self.seen_edits = 0
        self._is_read, self._is_write = entries.of_kind(SAW), entries.of_kind(WRITE)
        self._is_change = entries.acknowledged(CHANGE)
        for first in range(0, len(entries), _BATCH):
            for number, names in self._screen(first, min(first + _BATCH, len(entries))).items():
                self._judge(number, names)
        self.unseen_edits = int(self._is_change.sum()) - self.seen_edits

    def reads_of(self, entry: Entry, number: int) -> list[tuple[Step, Values | None]]:
        """Return its reads with the values to compare. The final one is last."""
        steps = enumerate(entry.steps, self._entries.starts.item(number))
        reads = [(step, None if self._ignored[place] else step.values) for place, step in steps if step.kind == SAW]
        return [*reads, (self._final, self._finals[number])]

    def _judge(self, number: int, names: Sequence[str]) -> None:
        entry = self._entries[number]
        edits = _by_field([(step, step.values) for step in entry.edits()])
        reads = _by_field(self.reads_of(entry, number))
        for name in filter(names.__contains__, edits):
            found = list(judge_field(edits[name], reads[name], self._within_ns))
            for kind, (edit, token), (read, seen) in reversed(found):
                self.discrepancies.append(Discrepancy(kind, entry.key, entry.row, edit, read, name, token, seen))

    def _screen(self, first: int, end: int) -> dict[int, list[str]]:
        """Count what the reads of these entries showed. Returns, by entry, the fields that need `judge_field`."""
        entries, size = self._entries, end - first
        span = slice(entries.starts[first], entries.starts[end])
        finals = np.fromiter(self._finals[first:end], object, size)
        values = entries.values_at(span)
        values[self._ignored[span]] = None
        names, step, name, digest = field_columns(np.append(values, finals))
        if not names:
            return {}
        # From here on, a row is one field of one step, and the rows are sorted by register and time.
        entry = np.append(entries.entry[span] - first, np.arange(size))[step]
        order = np.argsort(entry * len(names) + name, kind="stable")
        step, name, digest, entry = step[order], name[order], digest[order], entry[order]

        def column(of_steps: NDArray[Any], of_final: Any) -> NDArray[Any]:
            values: NDArray[Any] = np.append(of_steps[span], np.asarray(of_final)).take(step, mode="clip")
            return values

        register, starts = _groups(entry * len(names) + name)
        is_read, is_final = column(self._is_read, True), step >= span.stop - span.start
        call_ns, return_ns = column(entries.call_ns, self._final.call_ns), column(entries.return_ns, LARGEST)
        is_edited = np.bincount(register, ~is_read) > 0
        # The edit that began last before a read is current. So is the one before it, until the last has ended.
        is_applied = ~is_read & (column(entries.outcomes, 0) != REFUSED)
        latest = np.maximum.accumulate(np.where(is_applied, np.arange(len(step)), -1))
        previous, start = np.concatenate(([-1], latest))[np.maximum(latest, 0)], starts[register]

        def shows(edit: Ints) -> Bools:  # a write comes first here even if it began later
            return np.asarray(is_read & (edit >= start) & (digest[edit] == digest) & (call_ns[edit] >= call_ns[start]))

        value = _numbered(digest + register)
        first_ns, last_ns = np.full(len(step), LARGEST), np.full(len(step), -LARGEST)
        np.minimum.at(first_ns, value[is_read], return_ns[is_read])
        np.maximum.at(last_ns, value[is_read], return_ns[is_read])
        is_written, shown_ns = np.bincount(value, ~is_read)[value] > 0, last_ns[value]
        # Two changes that overlap may take effect in either order, unless a read has shown the first one before.
        is_raced = (previous > start) & (np.minimum(return_ns[previous], first_ns[value]) >= call_ns[latest])
        is_current = shows(latest) | (shows(previous) & (is_raced | (return_ns[latest] >= call_ns)))
        for kind, rows in ((READ, is_written & is_final), (SAW, is_written & is_read & ~is_final)):
            self.matched[kind].update(names[number] for number in _distinct(name[rows]))
        self.compared += len(edited := finals[_distinct(entry[~is_read])].tolist()) - edited.count(None)
        self.with_unknown_start += len(_distinct(entry[starts[is_edited & ~column(self._is_write, False)[starts]]]))
        self.seen_edits += len(_distinct(step[(shown_ns >= call_ns) & column(self._is_change, False)]))
        doubtful = defaultdict(list)
        for row in starts[is_edited & (np.bincount(register, is_read & ~is_current) > 0)].tolist():
            doubtful[first + entry.item(row)].append(names[name[row]])
        return doubtful


def _by_field(steps: Sequence[tuple[Step, Values | None]]) -> dict[str, list[Use]]:
    uses = defaultdict(list)
    for step, values in steps:
        for name, token in fields_of(values):
            uses[name].append((step, token))
    return uses


def _groups(keys: Ints) -> tuple[Ints, Ints]:
    """Number the runs of equal keys. Returns the run of each row, and the first row of each run."""
    is_first = np.append(True, keys[1:] != keys[:-1])
    return np.cumsum(is_first) - 1, np.flatnonzero(is_first)


def _numbered(keys: Ints) -> Ints:
    """Give equal keys the same small number."""
    order, numbers = np.argsort(keys), np.empty_like(keys)
    numbers[order] = _groups(keys[order])[0]
    return numbers


def _distinct(indexes: Ints) -> Ints:
    return np.flatnonzero(np.bincount(indexes))

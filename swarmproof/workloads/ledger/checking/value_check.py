"""Judges the values of entries with the key checker: each field is a key, an edit is a put, and a read is a get.

Existence is checked separately, because an edit that is recorded as a put could legally follow a deletion.
"""

from collections.abc import Iterable, Iterator
from math import inf
from typing import Final, NamedTuple

from swarmproof.judge.data.lost_writes import lost_writes
from swarmproof.judge.data.stale_reads import overwritten_reads
from swarmproof.judge.data.unwritten_values import unwritten_values
from swarmproof.judge.findings import ABORTED
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.history import STATUS_FAIL, read_history
from swarmproof.judge.order.lineage import trace
from swarmproof.records.histories.entry_values import Values, digest_of, fields_of, tokens_of
from swarmproof.records.histories.ledgers import CHANGE, READ, SAW, WRITE
from swarmproof.records.histories.operations import FAIL, INFO, OK, Operation
from swarmproof.workloads.ledger.checking.entries import Entry
from swarmproof.workloads.ledger.checking.findings import (
    LOST_EDITS,
    REFUSED_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Finding,
)
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Step

_STATUSES: Final = {ACKNOWLEDGED: OK, INDETERMINATE: INFO, REFUSED: FAIL}
#: The history of so many operations is held at a time.
_BATCH: Final = 50_000

#: No name and no token has a tab.
_NO_TOKEN: Final = "\t"

_Use = tuple[Step, str]


class _Key(NamedTuple):
    entry: Entry
    field: str
    edits: list[_Use]
    reads: list[_Use]


def _has(values: Values | None, name: str, digest: str) -> bool:
    """Return whether there is such a field, with a token that begins with `digest`."""
    if not values or digest not in values:
        return False
    parts = values.split("\t")
    return name in parts and parts[parts.index(name) + 1].startswith(digest)


def _is_current(edit: Step, entry: Entry, name: str, digest: str, read_ns: tuple[int, int]) -> bool:
    """Return whether a read in this interval may show an edit: it had begun, and nothing had certainly replaced it."""
    began_ns, ended_ns = read_ns
    if edit.outcome == REFUSED or edit.call_ns > ended_ns:
        return False
    # It had taken effect when it ended, or when a read showed its value. A write precedes every change.
    done_ns = edit.return_ns if edit.kind == CHANGE else -LARGEST
    for step in entry.steps:
        if step.kind == SAW:
            if step.return_ns < done_ns and digest in (step.values or ""):
                done_ns = step.return_ns
        elif step.kind == CHANGE and step.outcome == ACKNOWLEDGED:
            is_between = done_ns < step.call_ns and step.return_ns < began_ns
            if is_between and _has(step.values, name, ""):
                return False
    return True


class ValueCheck:
    """Give each entry to `add`, then call `findings`."""

    def __init__(self, read_ns: int, within_ns: int) -> None:
        self._within_ns = within_ns
        self._final = Step(READ, "", None, read_ns, LARGEST - 1, ACKNOWLEDGED, "the final read")
        #: The fields of which a final read, or a user's read, showed a value that had been written.
        self.matched: dict[str, set[str]] = {READ: set(), SAW: set()}
        #: How many entries were compared with the final read, and how many had a field with an unknown first value.
        self.compared = self.with_unknown_start = 0
        #: The numbers of acknowledged changes whose value some read has shown, and of the others.
        self.seen_edits = self.unseen_edits = 0
        self._pending: list[_Key] = []
        self._size = 0
        self._findings: list[Finding] = []

    def add(self, entry: Entry, final: Values | None, *, with_reads: bool) -> None:
        """`final` is what the final read showed, if it had the entry."""
        if not (doubtful := self._doubtful_fields(entry, final, with_reads)):
            return
        keys: dict[str, _Key] = {}
        for step in entry.edits():
            for name, token in fields_of(step.values):
                if name in doubtful:
                    keys.setdefault(name, _Key(entry, name, [], [])).edits.append((step, token))
        reads = [step for step in entry.steps if step.kind == SAW] if with_reads else []
        if final is not None:
            reads.append(self._final._replace(key=entry.key, values=final))
        for step in reads:
            for name, token in fields_of(step.values):
                if name in keys:
                    keys[name].reads.append((step, token))
        for key in keys.values():
            if key.reads:
                self._pending.append(key)
                self._size += len(key.edits) + len(key.reads)
        if self._size > _BATCH:
            self._check_pending()

    def findings(self) -> list[Finding]:
        self._check_pending()
        return self._findings

    def _count_seen(self, entry: Entry, final: Values | None) -> None:
        """A read shows an edit only if it ended after the edit began."""
        shown_until = dict.fromkeys(tokens_of(final), inf)
        for step in entry.steps if entry.has_reads else ():
            if step.kind == SAW:
                for token in tokens_of(step.values):
                    if step.return_ns > shown_until.get(token, -1):
                        shown_until[token] = step.return_ns
        for step in entry.steps:
            if step.kind == CHANGE and step.outcome == ACKNOWLEDGED:
                for token in tokens_of(step.values):
                    if shown_until.get(token, -1) >= step.call_ns:
                        self.seen_edits += 1
                        break
                else:
                    self.unseen_edits += 1

    def _doubtful_fields(
        self, entry: Entry, final: Values | None, with_reads: bool, state: list[str] | None = None
    ) -> set[str]:
        """Return the fields that need the key checker, which is too slow for all, and count what the reads showed.

        A field needs it unless each read shows a current value (`_is_current`). The edit that began last before a read
        is current, so the edits are replayed in `state`, which holds names and tokens in turn.
        """
        steps, first = entry.steps, entry.steps[0]
        # Sequential: acknowledged edits followed each other, and each read showed the latest.
        is_sequential = state is None and first.outcome == ACKNOWLEDGED
        if state is None:
            if first.kind != WRITE or not first.values or first.outcome == REFUSED:
                return self._doubtful_fields(entry, final, with_reads, self._unknown_state(entry))
            state, steps = first.values.split("\t"), steps[1:]
        doubtful: set[str] = set()
        unread: list[str] = []  # the last token of each change since the latest read
        written_ns, ended_ns = -LARGEST if entry.row is None else first.call_ns, first.return_ns
        changes, seen, is_early = 0, 0, False
        for step in steps:
            kind, values = step.kind, step.values
            if kind == SAW:
                if with_reads and values is not None:
                    is_early |= step.return_ns < written_ns
                    is_sequential &= self._compare(entry, state, step, values, doubtful)
                    while unread:
                        seen += unread.pop() in state
                continue
            outcome, call_ns = step.outcome, step.call_ns
            if outcome != ACKNOWLEDGED or call_ns <= ended_ns:
                is_sequential = False
            ended_ns = step.return_ns
            if kind == CHANGE:
                changes += 1
                if call_ns <= written_ns:
                    is_early = True
            if values:
                parts = values.split("\t")
                for place in (0,) if len(parts) == 2 else range(0, len(parts), 2):
                    if parts[place] not in state:
                        return self._doubtful_fields(entry, final, with_reads, self._unknown_state(entry))
                    if outcome != REFUSED:
                        state[state.index(parts[place]) + 1] = parts[place + 1]
                unread.append(parts[-1])
        if final is not None and state:
            self.compared += 1
            is_sequential &= self._compare(entry, state, self._final, final, doubtful)
            for token in unread:
                seen += token in state
        if is_sequential:
            self.seen_edits += seen
            self.unseen_edits += changes - seen
        else:
            self._count_seen(entry, final)
        return set(state[::2]) if is_early else doubtful  # the replay assumed that the write came first

    def _unknown_state(self, entry: Entry) -> list[str]:
        """Return every field that is edited, without a value, and count the entry if its write lacks one of them."""
        first_kinds: dict[str, str] = {}
        for step in entry.steps:
            for name, _ in fields_of(None if step.kind == SAW else step.values):
                first_kinds.setdefault(name, step.kind)
        self.with_unknown_start += CHANGE in first_kinds.values()
        return [part for name in first_kinds for part in (name, _NO_TOKEN)]

    def _compare(self, entry: Entry, state: list[str], read: Step, values: Values, doubtful: set[str]) -> bool:
        """Add to `doubtful` the fields in which a read is not current. Returns whether it shows all of `state`."""
        matched = self.matched[read.kind]
        if values == "\t".join(state):
            matched.update(state[::2])
            return True
        shown, is_same = values.split("\t"), True
        for place in range(0, len(state), 2):
            name = state[place]
            if name not in shown:
                is_same = False
            elif (token := shown[shown.index(name) + 1]) == state[place + 1]:
                matched.add(name)
            else:
                is_same, digest = False, digest_of(token)
                if sources := [one for one in entry.steps if one.kind != SAW and _has(one.values, name, digest)]:
                    matched.add(name)
                began_ns = read.call_ns - (self._within_ns if read.kind == SAW else 0)
                if not any(_is_current(one, entry, name, digest, (began_ns, read.return_ns)) for one in sources):
                    doubtful.add(name)
        return is_same

    def _check_pending(self) -> None:
        keys, self._pending, self._size = self._pending, [], 0
        if not keys:
            return
        uses: list[_Use | None] = []
        history = read_history(self._operations(keys, uses))
        lineage = trace(history)

        def finding(kind: str, edit: int, read: int) -> Iterator[Finding]:
            if (written := uses[edit]) and (seen := uses[read]):
                key = keys[int(history.key[read])]
                yield Finding(kind, key.entry.key, key.entry.row, written[0], seen[0], key.field, written[1], seen[1])

        lost = lost_writes(history, lineage)
        unwritten = unwritten_values(history, lineage.findings, lineage.undecided)
        for number, rows in enumerate(history.rows_of_keys()):
            if number in unwritten:
                read, *refused = unwritten[number].rows
                # The finding names the edit that the read should have shown.
                done = rows[history.is_write[rows] & (history.ret[rows] < history.call[read])]
                edit = refused[0] if refused else int(done[-1] if len(done) else rows[0])
                kind = REFUSED_EDITS if unwritten[number].kind == ABORTED else WRONG_CONTENTS
                self._findings += finding(kind, edit, read)
            gone, final = lost.get(number, (rows[:0], 0))
            if history.before[final] not in history.wrote[rows[history.status[rows] != STATUS_FAIL]]:
                gone = rows[:0]  # wrong contents may have replaced them
            self._findings += (one for row in gone.tolist() for one in finding(LOST_EDITS, row, final))
            if keys[number].reads[0][0].kind == SAW:
                for read, newer in overwritten_reads(history, rows):
                    if not history.final[read] and newer not in gone:
                        self._findings += finding(STALE_READS, newer, read)

    def _operations(self, keys: Iterable[_Key], uses: list[_Use | None]) -> Iterator[Operation]:
        """`uses` receives the step of each operation; None for one that stands for a possibility."""
        for number, key in enumerate(keys):
            puts: list[tuple[_Use | None, str, int, int, str]] = []
            if key.edits[0][0].kind != WRITE:  # any value that was read may have been its first
                puts += [(None, one, 0, 0, OK) for one in {digest_of(token) for _, token in key.reads}]
            for step, token in key.edits:
                puts.append(((step, token), digest_of(token), step.call_ns, step.return_ns, _STATUSES[step.outcome]))
                if step.may_repeat:
                    puts.append((None, digest_of(token), step.call_ns, LARGEST, INFO))
            for use, digest, call_ns, return_ns, status in puts:
                uses.append(use)
                yield Operation(len(uses), 0, "put", str(number), digest, None, None, None, call_ns, return_ns, status)
            for step, token in key.reads:
                uses.append((step, token))
                is_final = step.kind == READ
                call_ns = step.call_ns if is_final else max(0, step.call_ns - self._within_ns)
                yield Operation(
                    len(uses), 0, "get", str(number), None, None, digest_of(token), None, call_ns, step.return_ns, OK,
                    final=is_final,
                )  # fmt: skip

"""Judges the values of entries with the key checker: each field is a key, an edit is a put, and a read is a get."""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from swarmproof.judge.findings import ABORTED
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.history import STATUS_FAIL, read_history
from swarmproof.judge.lost_writes import lost_writes
from swarmproof.judge.order.lineage import trace
from swarmproof.judge.stale_reads import _overwritten_reads
from swarmproof.judge.unwritten_values import unwritten_values
from swarmproof.records._entry_values import Values, digest_of, fields_of, tokens_of
from swarmproof.records.ledgers import _CHANGE, _SAW, READ, WRITE
from swarmproof.records.operations import FAIL, INFO, OK, Operation
from swarmproof.workloads.ledger._entries import Entry
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, _Step

LOST_EDITS: Final = "lost_edits"
WRONG_CONTENTS: Final = "wrong_contents"
REFUSED_EDITS: Final = "refused_edits"
STALE_READS: Final = "stale_reads"
CAME_BACK: Final = "came_back"

_STATUSES: Final = {ACKNOWLEDGED: OK, INDETERMINATE: INFO, REFUSED: FAIL}
#: The history of so many operations is held at a time.
_BATCH: Final = 50_000

_Use = tuple[_Step, str]


class Finding(NamedTuple):
    """A read that contradicts a step. The tokens are "" where existence is at stake."""

    kind: str
    entry: Entry
    step: _Step
    read: _Step
    field: str = ""
    written: str = ""
    seen: str = ""


class _Key(NamedTuple):
    entry: Entry
    field: str
    edits: list[_Use]
    reads: list[_Use]


class ValueCheck:
    """Give each entry to `add`, then call `findings`."""

    def __init__(self, read_ns: int, within_ns: int) -> None:
        self._read_ns, self._within_ns = read_ns, within_ns
        #: The fields of which a final read, or a user's read, showed a value that had been written.
        self.matched: dict[str, set[str]] = {READ: set(), _SAW: set()}
        #: How many entries were compared with the final read, and how many had a field with an unknown first value.
        self.compared = self.with_unknown_start = 0
        #: The numbers of acknowledged changes whose value some read has shown, and of the others.
        self.seen_edits = self.unseen_edits = 0
        self._pending: list[_Key] = []
        self._size = 0
        self._findings: list[Finding] = []

    def add(self, entry: Entry, final: Values | None, *, with_reads: bool) -> None:
        """`final` is what the final read showed, if it had the entry."""
        if self._is_sequential(entry, final, with_reads=with_reads):
            return
        self._count_seen(entry, final)
        keys: dict[str, _Key] = {}
        for step in entry.edits():
            for name, token in fields_of(step.values):
                if name not in keys:
                    keys[name] = _Key(entry, name, [], [])
                keys[name].edits.append((step, token))
        reads = [step for step in entry.steps if step.kind == _SAW] if with_reads else []
        if final is not None and keys:
            self.compared += 1
            reads.append(_Step(READ, entry.key, final, self._read_ns, LARGEST - 1, ACKNOWLEDGED, "the final read"))
        for step in reads:
            for name, token in fields_of(step.values):
                if name in keys:
                    keys[name].reads.append((step, token))
        self.with_unknown_start += any(key.edits[0][0].kind != WRITE for key in keys.values())
        for key in keys.values():
            if key.reads and not self._is_plain(key):
                self._pending.append(key)
                self._size += len(key.edits) + len(key.reads)
        if self._size > _BATCH:
            self._check_pending()

    def findings(self) -> list[Finding]:
        self._check_pending()
        return self._findings

    def _count_seen(self, entry: Entry, final: Values | None) -> None:
        shown = set(tokens_of(final))
        if entry.has_reads:
            shown.update(part for step in entry.steps if step.kind == _SAW for part in tokens_of(step.values))
        for kind, _, values, _, _, outcome, _, _ in entry.steps:
            if kind == _CHANGE and outcome == ACKNOWLEDGED:
                if shown.isdisjoint(tokens_of(values)):
                    self.unseen_edits += 1
                else:
                    self.seen_edits += 1

    def _is_sequential(self, entry: Entry, final: Values | None, *, with_reads: bool) -> bool:
        """Pass an entry whose edits followed each other, and whose reads show just that. Most entries are like this."""
        if entry.row is None or not (first := entry.steps[0].values):
            return False
        # Names and tokens in turn; the last token of each change since the latest read.
        state = first.split("\t")
        unread: list[str] = []
        ended_ns, changes, seen = -1, 0, 0
        for kind, _, values, call_ns, return_ns, outcome, _, _ in entry.steps:
            if kind == _SAW:
                if with_reads and values is not None:
                    if not self._shows(kind, values, state):
                        return False
                    seen, unread = seen + sum(map(state.__contains__, unread)), []
            elif outcome != ACKNOWLEDGED or call_ns <= ended_ns:
                return False
            else:
                ended_ns, changes = return_ns, changes + (kind == _CHANGE)
                if kind == _CHANGE and values:
                    parts = values.split("\t")
                    for place in range(0, len(parts), 2):
                        if parts[place] not in state:
                            return False
                        state[state.index(parts[place]) + 1] = parts[place + 1]
                    unread.append(parts[-1])
        if final is not None:
            if not self._shows(READ, final, state):
                return False
            seen += sum(map(state.__contains__, unread))
            self.compared += 1
        self.seen_edits += seen
        self.unseen_edits += changes - seen
        return True

    def _shows(self, kind: str, values: Values, state: list[str]) -> bool:
        expected = "\t".join(state)
        if is_same := values == expected or set(fields_of(values)).issuperset(fields_of(expected)):
            self.matched[kind].update(state[::2])
        return is_same

    def _is_plain(self, key: _Key) -> bool:
        """Return whether each read shows the latest edit, and no edit overlaps another."""
        edits, place, is_plain = key.edits, 0, True
        for read, token in key.reads:
            while place + 1 < len(edits) and edits[place + 1][0].call_ns < read.return_ns:
                place += 1
            edit, written = edits[place]
            if digest_of(written) == digest_of(token) and edit.outcome == ACKNOWLEDGED:
                self.matched[read.kind].add(key.field)
                is_plain &= edit.call_ns < read.return_ns
            else:
                is_plain = False
                if key.field not in self.matched[read.kind] and digest_of(token) in {digest_of(t) for _, t in edits}:
                    self.matched[read.kind].add(key.field)
        return is_plain and all(one[0].return_ns < edits[at][0].call_ns for at, one in enumerate(edits[:-1], 1))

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
                yield Finding(kind, key.entry, written[0], seen[0], key.field, written[1], seen[1])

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
            if keys[number].reads[0][0].kind == _SAW:
                for read, newer in _overwritten_reads(history, rows):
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

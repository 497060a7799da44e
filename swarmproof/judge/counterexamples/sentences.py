"""One sentence that says what could not have happened, of operations that contradict one another by themselves.

The kind of the finding is where the judge stumbled; the story is told from the operations that are shown. So the
sentence claims no more than they prove.
"""

from collections import Counter
from typing import Final, NamedTuple

import numpy as np

from swarmproof.core.units import NS_PER_S
from swarmproof.judge import contradictions
from swarmproof.judge.case import Case
from swarmproof.judge.contradictions import Contradiction
from swarmproof.judge.counterexamples.excerpts import excerpts_of
from swarmproof.judge.history import (
    APPEND,
    CAS,
    DELETE,
    FAILED_CAS,
    GET,
    NEVER,
    NONE,
    OP_OF_KIND,
    STATUS_FAIL,
    STATUS_INFO,
    STATUS_OK,
    Bools,
    Value,
    as_text,
)
from swarmproof.judge.parts.part import Part
from swarmproof.judge.verdict import lasting

#: Characters of a value in a sentence; of a longer one the end is shown, where lists differ.
MAX_VALUE_CHARS = 40
#: So many operations are all named in a sentence; of more, the list beside it has them.
MOST_NAMED = 4
STALE: Final = "a stale read"
#: A history shorter than this counts something else than nanoseconds, or is too quick for seconds.
_SHORT_NS = 100_000


def node_name(case: Case, row: int) -> str:
    node = int(case.history.node[row])
    return case.node_names.of(node, case.history.keys[case.history.key[row]]) if node != NONE else ""


def shorten(value: Value, limit: int = MAX_VALUE_CHARS) -> str | None:
    if value is None:
        return None
    text = value if isinstance(value, str) else value.decode("utf-8", "backslashreplace")
    return text if len(text) <= limit else "…" + text[-limit:]


def shown(value: Value) -> str:
    text = shorten(value)
    return "nothing (absent)" if text is None else f'"{text}"'


class Wording:
    """Turns the rows of one finding into words."""

    def __init__(self, case: Case, finding: Contradiction) -> None:
        self.case = case
        self.history = case.history
        self.finding = finding
        self.key = case.history.keys[finding.key]
        self._excerpts = excerpts_of(case.history, finding.rows)

    def shown(self, value: Value) -> str:
        return shown(self._excerpts.get(value, value))

    def sentence(self, rows: tuple[int, ...]) -> str:
        """`rows`: the operations that are shown, by their calls; () when no few of them prove it alone."""
        self._excerpts = excerpts_of(self.history, (*self.finding.rows, *rows))
        told = self.by_kind()
        if told:
            return told
        reads = [row for row in rows if self.is_read(row)]
        writes = [row for row in rows if not self.is_read(row)]
        if any(self.history.before[row] == NONE for row in reads):
            return self.of_many(rows)
        if len(reads) == 1:
            told = self.of_one_read(reads[0], writes)
        elif len(reads) == 2:
            told = self.of_two_reads(reads[0], reads[1], writes)
        return told or self.of_many(rows)

    def why_branched(self, one: int, other: int) -> str:
        """Two leaders are named only if different nodes acknowledged the two writes."""
        history, rows = self.history, [one, other]
        acknowledged = (history.status[rows] == STATUS_OK).all()
        concurrent = acknowledged and history.call[rows].max() <= history.ret[rows].min()
        if acknowledged and len(set(history.node[rows].tolist()) - {NONE}) > 1:
            why = "two leaders accepted a write each (split brain)"
        else:
            why = "the cas is not atomic"
        return why if concurrent else f"one of them was lost, or {why}"

    def by_kind(self) -> str:
        """Findings that need no clock have a story of their own."""
        rows = self.finding.rows
        match self.finding.kind:
            case contradictions.PHANTOM:
                return f"{self.read(rows[0])}, {self.origin(rows[0]) or 'which no client wrote to that key'}"
            case contradictions.ABORTED:
                return (
                    f"{self.read(rows[0])}, but {self.write(rows[1])} had been refused: a rejected write became visible"
                )
            case contradictions.SPLIT_BRAIN:
                return (
                    f"{self.write(rows[0])} and {self.write(rows[1])} both were based on the same version of key "
                    f"{self.key}: {self.why_branched(rows[0], rows[1])}"
                )
            case contradictions.REFUSED_MATCH:
                return f"{self.read(rows[0])}, the value that it expected: it should have succeeded"
            case contradictions.CYCLE:
                return f"{self.write(rows[0])} depends, through other cas, on its own result, which is a cycle"
            case contradictions.APPLIED_TWICE:
                return f"{self.write(rows[-1])} occurs twice in what was read ({self.read(rows[0])}): applied twice"
            case contradictions.DISAGREEING:
                return (
                    f"{self.read(rows[0])} and {self.read(rows[1])}: neither list is a prefix of the other, "
                    "so the nodes disagree on the order of the appends or lost one"
                )
            case contradictions.BACK:
                return self.of_going_back(*rows)
            case contradictions.CROSSED if rows:
                one, other = (
                    f"client {self.history.client[first]} had {self.name(first)} before {self.name(second)}"
                    for first, second in (rows[:2], rows[2:4])
                )
                return f"{one}, but {other}: no single order explains both"
            case contradictions.CROSSED:
                return f"no single order of the writes to key {self.key} explains what each client saw in turn"
        return ""

    def of_going_back(self, earlier: int, later: int) -> str:
        then, older = f"then {self.read_at(later)} gave", f"{self.saw(later)}, which is older"
        if self.is_read(earlier):
            return f"{self.read(earlier)}; {then} client {self.history.client[later]} {older}: it went back in time"
        return f"{self.told(earlier)}; {then} the same client {older}: it did not see its own write"

    # -- stories told by times ---------------------------------------------------------------------------------

    def writes_of(self, version: int, writes: list[int]) -> list[int]:
        """Return the writes that set the key to this value."""
        return [row for row in writes if int(self.history.wrote[row]) == version and self.history.kind[row] != APPEND]

    def ended_before(self, row: int, others: list[int]) -> bool:
        return all(self.returned(row) < self.called(other) for other in others)

    def of_one_read(self, read: int, writes: list[int]) -> str:
        """A read that shows what had been replaced, lacks what had been written, or comes before its write."""
        if not writes:
            return f"{self.read(read)}, which no order of the writes to that key could produce"
        saw = int(self.history.before[read])
        same = self.writes_of(saw, writes)
        others = [row for row in writes if row not in same]
        if not others and self.ended_before(read, same):
            which = self.write(same[0]) if len(same) == 1 else f"any of its {len(same)} writes"
            early = "a value that had not been written yet, left from an earlier run?"
            return f"{self.read(read)} before {which} had begun: {early}"
        if len(others) == 1 and self.is_acknowledged(others[0]) and self.returned(others[0]) < self.called(read):
            return self.of_a_missing_write(others[0], read, same)
        if len({int(self.history.wrote[row]) for row in writes}) == 1 < len(writes):
            return self.of_repeated_appends(read, writes)
        if len(writes) == 1 and self.history.kind[writes[0]] != CAS and self.ended_before(read, writes):
            # A write can always come last. That this one cannot, says that what was read needs it.
            return f"{self.read(read)} before {self.write(writes[0])} had begun, and no other write could produce that"
        if len(others) == 2 and not same and self.history.values[saw] is not None:
            return self.of_a_derived_value(read, *sorted(others, key=self.called))
        return ""

    def of_a_missing_write(self, write: int, read: int, same: list[int]) -> str:
        """`write` was acknowledged before `read` began, which shows what `same` had written before that."""
        if not all(self.returned(row) < self.called(write) for row in same):
            return ""
        kind, value = int(self.history.kind[write]), self.history.values[int(self.history.before[read])]
        if kind == APPEND:
            lacks = "does not contain it"
        elif kind == CAS and self.history.before[write] == self.history.before[read]:
            lacks = f"still shows {self.shown(value)}, which that cas had replaced"
        elif not same:
            lacks = f"shows {self.shown(value)}"
        else:
            times = "its only write" if len(same) == 1 else f"the last of its {len(same)} writes"
            lacks = f"still shows {self.shown(value)}, though {times} had ended before that {OP_OF_KIND[kind]} began"
        fate = self.fate(write)
        if fate == STALE:
            fate += f", {lasting(self.called(read) - self.returned(write))} old"
        return f"{self.told(write)}; {self.read_at(read)}, which began later, {lacks}: {fate}"

    def of_repeated_appends(self, read: int, writes: list[int]) -> str:
        """The same text was appended more often than it was read."""
        ended = all(self.is_acknowledged(row) and self.returned(row) < self.called(read) for row in writes)
        if not ended or any(self.history.kind[row] != APPEND for row in writes):
            return ""
        part, text = self.history.text(self.history.wrote[writes[0]]), self.history.text(self.history.before[read])
        times = text.count(part) if part else len(writes)
        if times >= len(writes):
            return ""
        fate = "an acknowledged write was lost" if self.history.final[read] else "a stale read, or one of them was lost"
        return (
            f"{self.what(writes[0])} to key {self.key} was acknowledged {len(writes)} times; {self.read_at(read)}, "
            f"which began later, shows only {times} of them: {fate}"
        )

    def of_a_derived_value(self, read: int, first: int, second: int) -> str:
        """What was read can only have been made of a value that had been replaced before."""
        lineage = self.case.linearizability.lineage
        version = int(lineage.before[read])
        maker = int(lineage.writer[version])
        if maker == NONE or self.history.kind[maker] != CAS or self.returned(first) >= self.called(second):
            return ""
        if lineage.parent[version] != lineage.wrote[first] or self.returned(second) >= self.called(read):
            return ""
        demanded = self.shown(self.history.values[int(self.history.before[maker])])
        told = (
            f"{self.read(read)}, which only {self.write(maker)} can have written; but {demanded}, which it expected, "
            f"had been replaced by {self.write(second)}"
        )
        if self.returned(second) < self.called(maker):
            return f"{told}, which had ended by then: it cannot have taken effect"
        return f"{told}, which had ended before the read began: that cas had been overwritten"

    def of_two_reads(self, first: int, second: int, writes: list[int]) -> str:
        """Two reads that show different values, though nothing was written any more, or in the wrong order."""
        values = {int(self.history.before[read]) for read in (first, second)}
        in_turn = self.returned(first) < self.called(second)
        if not writes:
            return self.of_two_lists(first, second) if in_turn else ""
        if len(values) < 2 or not all(int(self.history.wrote[row]) in values for row in writes):
            return ""
        if any(self.history.kind[row] == APPEND for row in writes):
            return ""
        if all(self.returned(row) < min(self.called(first), self.called(second)) for row in writes):
            if {int(self.history.wrote[row]) for row in writes} == values:
                return (
                    f"{self.read(first)} and {self.read_at(second)} {self.saw(second)}, though every write of either "
                    "value had ended before both reads began: only the last to take effect can be there"
                )
            if in_turn and all(self.history.wrote[row] == self.history.before[second] for row in writes):
                return (
                    f"{self.read(first)}; {self.read(second)}, which began later, though every write of that value had "
                    "ended before the first read began: a stale read"
                )
        return ""

    def of_two_lists(self, first: int, second: int) -> str:
        """`second` began when `first` had ended, and no other operation is needed: what they show must say it."""
        one, other = (self.history.text(self.history.before[row]) for row in (first, second))
        if one != other and one.startswith(other):
            return f"{self.read(first)}; {self.read(second)}, which began later, shows an older state: a stale read"
        writes = self.history.is_write & (self.history.status != STATUS_FAIL) & (self.history.key == self.finding.key)
        appends = writes & (self.history.kind == APPEND)
        times = Counter(self.written(appends))
        for part, appended in times.items():
            is_in_both = part and part in one and part in other
            if is_in_both and appended == 1 and one.partition(part)[0] != other.partition(part)[0]:
                return (
                    f"{self.read(first)} and {self.read(second)}: both hold {self.shown(as_text(part))}, which was "
                    "appended only once, but after different prefixes"
                )
        deleted = bool((writes & (self.history.kind == DELETE)).any())
        begun = any(other.startswith(value) for value in self.written(writes & ~appends))
        if one and not deleted and not begun and not other.startswith(one):
            return (
                f"{self.read(first)}; {self.read_at(second)}, which began later, returned {self.saw(second)}. An "
                "append keeps what was there, and no put, cas or delete could have reset the value: a stale "
                "read"
            )
        return ""

    def written(self, rows: Bools) -> list[bytes]:
        """The values that these writes wrote."""
        versions = self.history.wrote[rows & (self.history.wrote != NONE)].tolist()
        return [self.history.text(version) for version in versions]

    def of_many(self, rows: tuple[int, ...]) -> str:
        if not rows:
            return f"no order of the operations on key {self.key} explains every reply"
        last = max(rows, key=self.called)
        if len(rows) > MOST_NAMED:
            return (
                f"{self.name(last)}: no order of it and the {len(rows) - 1} operations shown with it explains every "
                "reply, however the other writes are ordered"
            )
        named = "; ".join(f"{self.name(row)}{self.until(row)}" for row in rows)
        return f"{named}: no order of these {len(rows)} explains every reply, however the other writes are ordered"

    def fate(self, write: int) -> str:
        """Lost, or only overlooked by one reader? Final reads of the key tell; else whether anybody saw that write."""
        history, lineage = self.history, self.case.linearizability.lineage
        key = int(history.key[write])
        if key in self.case.lost and write in self.case.lost[key][0]:
            return "an acknowledged write was lost"
        reads = history.is_read & (history.key == key)
        if (reads & history.final).any():
            return STALE
        if history.kind[write] == APPEND:  # where lists disagree, no version says whether it is in one
            part = history.text(history.wrote[write])
            told = np.unique(history.before[reads])
            seen = any(part in history.text(value) for value in told.tolist())
        else:
            version, saw = int(lineage.wrote[write]), lineage.before[reads & lineage.reads]
            after = (lineage.root[saw] == lineage.root[version]) & (lineage.depth[saw] >= lineage.depth[version])
            seen = version != NONE and bool(after.any())
        return STALE if seen else "a stale read, or an acknowledged write was lost"

    # -- words for rows ----------------------------------------------------------------------------------------

    def is_read(self, row: int) -> bool:
        return int(self.history.kind[row]) in (GET, FAILED_CAS)

    def is_acknowledged(self, row: int) -> bool:
        return int(self.history.status[row]) == STATUS_OK

    def called(self, row: int) -> int:
        return int(self.history.call[row])

    def returned(self, row: int) -> int:
        return int(self.history.ret[row])

    def at(self, time_ns: int) -> str:
        if self.case.lasted_ns < _SHORT_NS:
            return f"{time_ns - self.case.start_ns} ns"
        return f"{(time_ns - self.case.start_ns) / NS_PER_S:.3f} s"

    def until(self, row: int) -> str:
        return f" to {self.at(self.returned(row))}" if self.returned(row) != NEVER else ""

    def name(self, row: int) -> str:
        return self.read(row) if self.is_read(row) else self.write(row)

    def read_at(self, row: int) -> str:
        """``the read at 13.000 s``, with the node when known and "final" when it was one."""
        node = node_name(self.case, row)
        kind = "failed cas" if self.history.kind[row] == FAILED_CAS else "read"
        final = "final " if self.history.final[row] else ""
        return f"the {final}{kind}{' at ' + node if node else ''} at {self.at(self.called(row))}"

    def read(self, row: int) -> str:
        if self.history.before[row] == NONE:
            return f"{self.read_at(row)} of key {self.key} found a value other than {self.saw(row)}"
        return f"{self.read_at(row)} of key {self.key} returned {self.saw(row)}"

    def saw(self, row: int) -> str:
        version = int(self.history.before[row])
        return self.shown(self.history.values[version] if version != NONE else self.history.refused_cas[row][0])

    def write(self, row: int) -> str:
        """``the append "7," by client 3 at 12.304 s``."""
        unanswered = " (never answered)" if self.history.status[row] == STATUS_INFO else ""
        client = int(self.history.client[row])
        return f"the {self.what(row)} by client {client} at {self.at(self.called(row))}{unanswered}"

    def told(self, row: int) -> str:
        """``n2 acknowledged append "7," to key k3 at 12.304 s``."""
        who = node_name(self.case, row) or "the server"
        return f"{who} acknowledged {self.what(row)} to key {self.key} at {self.at(self.returned(row))}"

    def what(self, row: int) -> str:
        kind = int(self.history.kind[row])
        if kind == DELETE:
            return "delete"
        value = self.shown(self.history.values[int(self.history.wrote[row])])
        if kind == CAS:
            return f"cas {self.shown(self.history.values[int(self.history.before[row])])} to {value}"
        return f"{OP_OF_KIND[kind]} {value}"

    # -- where a value came from that nobody wrote -------------------------------------------------------------

    def origin(self, row: int) -> str:
        """A valid value that belongs elsewhere: the reply went to the wrong question."""
        value = self.history.values[int(self.history.before[row])]
        if value is None:
            return ""
        refused = self.case.refused_cas_of(self.finding.key, value)
        if refused is None:
            return self.other_key(row, value)
        if refused == row:
            return "the value that it was trying to write: it got the reply of another request (replies crossed)"
        return (
            f"which only the cas by client {int(self.history.client[refused])} at {self.at(self.called(refused))} "
            "tried to write, and that failed: replies crossed, or a refused write became visible"
        )

    def other_key(self, row: int, value: str | bytes) -> str:
        """A valid value of another key, or one that was written there only later."""
        found = (_first_source(part, value, self.key) for part in self.case.divided.parts)
        if not (source := min(filter(None, found), default=None)):
            return ""
        if source.written_ns > self.returned(row):
            return (
                f"a value that had not been written yet (to key {source.key} only at {self.at(source.written_ns)}): "
                "left from an earlier run?"
            )
        return f"which no client wrote to that key; it was written to key {source.key}: a reply for another key"


class _Source(NamedTuple):
    first_row: int
    key: str
    written_ns: int


def _first_source(part: Part, value: str | bytes, read_key: str) -> _Source | None:
    """Find a key other than `read_key` to which `value` was written."""
    history = part.history
    for version, other in enumerate(history.values):
        if not other or not isinstance(other, type(value)) or not value.startswith(other):  # type: ignore[arg-type]
            continue
        if (key := history.keys[history.version_key[version]]) == read_key:
            continue
        writers = history.wrote == version
        # What a read of an appended key returns begins with the token that was appended first.
        if writers.any() and (other == value or (history.kind[writers] == APPEND).any()):
            first_row = part.rows[np.argmax(writers | (history.before == version))]
            return _Source(int(first_row), key, int(history.call[writers].min()))
    return None

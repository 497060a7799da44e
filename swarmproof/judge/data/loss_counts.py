"""What the searches for lost writes have in common: the final reads, the counts, and the verdict that follows."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from itertools import accumulate, starmap
from operator import attrgetter
from typing import Any, Final

from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment, WriteCounts
from swarmproof.judge.data.write_marks import TimedWrite, marks
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.kinds import DUPLICATES, LOST_WRITES
from swarmproof.judge.public_check import as_check
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, Examined, grouped, plural
from swarmproof.records.histories.lost_write_list import LostWrite, LostWriteList
from swarmproof.records.histories.operations import OK

NAME: Final = "durability"


class FinalReads:
    """Groups a run's final reads, given as (key, event) pairs. A read that succeeded on a retry is answered."""

    def __init__(self, reads: Iterable[tuple[Any, Event]]) -> None:
        #: The answered final reads of each key.
        self.of: dict[Any, list[Event]] = {}
        answered: dict[tuple[Any, int | None], bool] = {}
        for key, read in reads:
            answered.setdefault((key, read.node), False)
            if read.status == OK and read.told:
                answered[key, read.node] = True
                self.of.setdefault(key, []).append(read)
        #: Each (key, node) whose final read got no answer.
        self.unanswered = [where for where, is_answered in answered.items() if not is_answered]

    def gap(self, acknowledged_ns: dict[Any, int]) -> str:
        """Return why these reads do not cover all writes, or "". `acknowledged_ns` comes from `last_acknowledged`."""
        if not self.of and not self.unanswered:
            return "there was no final read, so the writes were not verified"
        for key, node in self.unanswered:
            if key in acknowledged_ns:
                return f"the final read{_of(key)} had no answer{f' at n{node}' if node else ''}"
        for key, last_ns in acknowledged_ns.items():
            if key not in self.of:
                return f"there was no final read{_of(key)}"
            if all(read.call_ns <= last_ns for read in self.of[key]):
                return f"a write was acknowledged after the final read{_of(key)} began"
        return ""


@dataclass(slots=True)
class Losses:
    """Counts of lost and duplicated writes, which `as_check` turns into a verdict."""

    #: What one write is called in messages, such as "append".
    unit: str
    #: How many writes were acknowledged.
    acknowledged: int
    #: How many acknowledged writes are missing.
    lost: int = 0
    #: How many writes took effect more than once.
    duplicated: int = 0
    #: Whether more may be lost than the history proves.
    at_least: bool = False
    #: Why finding no loss would prove nothing, such as the result of `FinalReads.gap`; "" if it is a proof.
    undecided: str = ""
    #: Replaces the usual sentence about the counts.
    reason: str = ""
    #: The Check's `counterexample`.
    example: dict[str, Any] | None = None
    #: Additions to the Check's `evidence`.
    evidence: dict[str, Any] = field(default_factory=dict)
    #: Additions to the Check's `not_checked`.
    not_checked: tuple[str, ...] = ()
    #: The lost writes, if the history shows which they are: (key or value, sent, acknowledged), in nanoseconds.
    missing: list[tuple[Any, int, int] | LostWrite] = field(default_factory=list)
    #: What `may_hide` has put into `undecided`, with its advice.
    _hidden: Message | None = field(default=None, init=False, repr=False, compare=False)

    def may_hide(self, losses: str, advice: str, *, is_foreign: bool = False) -> None:
        """Note that the writes were chosen so that no read could show these `losses`.

        The question about another tool's history is only whether it is consistent, so that keeps its result.
        """
        self.at_least = True
        if is_foreign:
            self.not_checked += (losses,)
        elif not self.undecided:
            self._hidden = Message(f"no read can show {losses}", advice)
            self.undecided = self._hidden.text

    def as_check(self, start_ns: int | None = None) -> Check:
        """Return the check "durability": invalid for a loss or duplicate, unknown if undecided or without writes.

        With `Asked.start_ns`, the report's timeline shows the `missing` writes. A run lists them in lost-writes.csv.
        """
        return as_check(self.assess(start_ns))

    def assess(self, start_ns: int | None = None) -> Assessment:
        """The internal form of `as_check`."""
        finding, writes = self._finding(), WriteCounts(self.acknowledged, headline_total=self.acknowledged)
        evidence = {**self.evidence, "acknowledged_writes": self.acknowledged}
        if finding.effect != UNKNOWN:
            writes = replace(writes, lost=self.lost, duplicated=self.duplicated, is_lower_bound=self._bound)
            evidence |= {"lost_writes": self.lost, "duplicated_writes": self.duplicated, "lost_at_least": self._bound}
        named = list(starmap(LostWrite, self.missing)) if self.lost else []
        if named:
            writes = replace(writes, listed=LostWriteList(sorted(named, key=attrgetter("acknowledged_ns"))))
        elif self.lost:
            evidence["lost_are_unnamed"] = True
        if named and start_ns is not None:
            timed = (TimedWrite(write.ref, write.sent_ns, write.acknowledged_ns) for write in named)
            writes = replace(writes, marks=marks("lost", timed, start_ns))
            evidence["marks"] = writes.marks
        left_out = (self.undecided,) if self.undecided and finding.effect == INVALID else ()
        examined = Examined(self.acknowledged, f"acknowledged {self.unit}s")
        return Assessment(
            NAME,
            [finding],
            evidence,
            self.example,
            writes=writes,
            examined=examined,
            not_checked=self.not_checked + left_out,
        )

    @property
    def _bound(self) -> bool:
        return bool(self.lost and (self.at_least or self.undecided))

    def _finding(self) -> Finding:
        writes = plural(self.acknowledged, f"acknowledged {self.unit}")
        wrong = []
        if self.lost:
            count = f"{'at least ' if self._bound else ''}{grouped(self.lost)}"
            wrong.append(f"{count} of {writes} {'is' if self.lost == 1 else 'are'} missing from the final reads")
        if self.duplicated:
            wrong.append(f"{plural(self.duplicated, self.unit)} took effect more than once")
        if wrong:
            return Finding.of(LOST_WRITES if self.lost else DUPLICATES, INVALID, self.reason or ", and ".join(wrong))
        if not self.acknowledged:
            return Finding.of(NAME, UNKNOWN, f"no {self.unit} was acknowledged, so nothing could be lost")
        if self._hidden and self.undecided == self._hidden.text:  # a checker may have replaced it since
            return Finding.from_message(NAME, UNKNOWN, self._hidden)
        if self.undecided:
            return Finding.of(NAME, UNKNOWN, self.undecided)
        return Finding.of(NAME, VALID, self.reason or f"{writes} all found")


def last_acknowledged(writes: Iterable[Event]) -> dict[Any, int]:
    """Return, for each key, the time in nanoseconds at which the last of these acknowledged writes returned."""
    last: dict[Any, int] = {}
    for write in writes:
        last[write.key] = max(last.get(write.key, end_ns(write)), end_ns(write))
    return last


def end_ns(event: Event) -> int:
    """When an answered operation returned."""
    return event.call_ns if event.return_ns is None else event.return_ns


def lost_event(event: Event) -> LostWrite:
    """Describe an acknowledged write of one value, which also names it."""
    return LostWrite(event.value, event.call_ns, end_ns(event), event.key, event.value, event.client, event.what)


def fewest(amounts: Iterable[float], total: float) -> int:
    """How many of the amounts it takes at least to reach the total; all of them if they do not."""
    sums = [0, *accumulate(sorted(amounts, reverse=True))]
    return next((count for count, reached in enumerate(sums) if reached >= total), len(sums) - 1)


def masked_by(unanswered: int, unit: str) -> tuple[str, ...]:
    """For `not_checked` of sums: an unanswered write that took effect looks like an acknowledged one."""
    return (f"losses that {plural(unanswered, unit)} without an answer would offset",) if unanswered else ()


def _of(key: Any) -> str:
    return "" if key is None else f" of {key}"

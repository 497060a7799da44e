"""The general search: Wing & Gong's algorithm with Lowe's memory of states already tried, one key at a time.

It decides any history, at a price that can grow exponentially with the operations that overlap. It serves the keys
that the zone algorithm cannot take (values written twice, deletes without a name), within a number of steps and of
states; beyond either its answer is UNKNOWN. Both are counted, not timed, so that a history gets the same answer on
any machine.

Splitting a history by key first (P-compositionality) is the caller's work. What keeps the search narrow:

* A read that fits the present state is taken at once: it changes nothing, so taking it first can never hurt.
* A write that nobody can see is taken when the next write replaces it, or when it can wait no longer.
* Of writes that do the same, the one that must return first is taken; unanswered ones come last.
* A state is not left while somebody must still see it and no write can bring it back.
* What failed once fails again with fewer unanswered writes left.
"""

import time
from bisect import bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, cast

from swarmproof.judge.history import APPEND, CAS, DELETE, FAILED_CAS, GET, PUT
from swarmproof.judge.order.states import ABSENT, UNSEEN, States, Text
from swarmproof.judge.order.steps import Step, named_labels

LINEARIZABLE = "linearizable"
NOT_LINEARIZABLE = "not linearizable"
UNKNOWN = "unknown"

#: Steps for one key: some seconds of one core, long enough for any key of a sensible workload.
DEFAULT_STEPS = 1_000_000
#: Memory for the states remembered for one key.
DEFAULT_MEMORY_BYTES = 256 << 20
#: One remembered state: a tuple, numbers with one bit per operation, and its place in the table.
_STATE_BYTES = 400

#: Turns between two looks at the clock, where a limit of time was asked for.
_TURNS_PER_LOOK = 64

#: The tombstone of a delete without a name.
_NAMELESS = -1


class Place(NamedTuple):
    """The state of a key. ``tomb``: the label of the delete that made it absent (None: it was never written);
    ``labels``: those given out so far, one bit each."""

    state: int
    tomb: int | None
    labels: int


@dataclass(slots=True)
class SearchResult:
    """``steps`` taken, a measure of the work that is the same on any machine."""

    answer: str
    reason: str = ""
    steps: int = 0


@dataclass(slots=True)
class _Frame:
    """One point of the depth-first search: what has been placed, and what is still to try."""

    done: int
    choices: Iterator[tuple[int, Place, bool]]
    first_open: int


def search(
    steps: Sequence[Step],
    *,
    max_steps: int = DEFAULT_STEPS,
    memory_bytes: int = DEFAULT_MEMORY_BYTES,
    time_s: float | None = None,
    clock: Callable[[], float] = time.monotonic,
) -> SearchResult:
    """Is there an order of all required steps (and some of the others) that explains every reply?

    With `time_s` the answer may also be UNKNOWN because this machine was slow.
    """
    max_states = max(1, memory_bytes // (_STATE_BYTES + len(steps) // 8))
    deadline = None if time_s is None else clock() + time_s
    return _Searcher(steps).run(max_steps, max_states, deadline, clock)


def _bits(mask: int) -> Iterator[int]:
    """The numbers of the bits that are set, lowest first."""
    while mask:
        lowest = mask & -mask
        yield lowest.bit_length() - 1
        mask ^= lowest


class _Searcher:
    """The tables by state are masks: one bit for each step, in order of calls."""

    def __init__(self, steps: Sequence[Step]) -> None:
        self.steps = sorted(steps, key=lambda step: (step.call, step.ret, step.row))
        self.states = States(steps)
        self.known, self.free = named_labels(self.steps)
        self.bit_of_label = {label: 1 << number for number, label in enumerate(sorted(self.known))}
        self.calls = [step.call for step in self.steps]
        self.returns = sorted(
            (number for number, step in enumerate(self.steps) if step.required),
            key=lambda number: self.steps[number].ret,
        )
        self.required = sum(1 << number for number in self.returns)
        self.seen = [self.states.seen(step) for step in self.steps]
        self.written = [self.states.written(step) for step in self.steps]
        self.tokens = [self.states.text(step.value) if step.kind == APPEND else None for step in self.steps]
        self.tabulate()

    def tabulate(self) -> None:
        """Which steps read, change, need or bring about each state."""
        self.readers: dict[int, int] = {}
        self.named_readers: dict[int, int] = {}  # of an absent key, by the tombstone that they name
        self.swaps: dict[int, int] = {}
        self.appends: dict[Text, int] = {}
        self.refused_at: dict[int, int] = {}  # failed cas that cannot have found the key in this state
        self.puts = self.deletes = self.unseen_appends = self.refusals = 0
        self.interested: dict[int, int] = {}  # steps to which it matters that the key is in this state
        self.dependent: dict[int, int] = {}  # of these, the ones that must find it so
        self.bringing: dict[int, int] = {}  # steps that can lead to this state
        growing: dict[Text, list[tuple[int, int]]] = {}
        self.grow_from: dict[int, list[tuple[Text, int]]] = {}
        for (below, part), above in self.states.grow.items():
            growing.setdefault(part, []).append((below, above))
            self.grow_from.setdefault(below, []).append((part, above))
        for number, step in enumerate(self.steps):
            bit = 1 << number
            needs, brings = self.classify(number, growing)
            for state in needs:
                self.interested[state] = self.interested.get(state, 0) | bit
            if len(needs) == 1 and step.required and (step.kind != APPEND or self.tokens[number] in self.states.bound):
                self.dependent[needs[0]] = self.dependent.get(needs[0], 0) | bit
            for state in brings:
                self.bringing[state] = self.bringing.get(state, 0) | bit
        #: Appended texts that may also have gone where nobody saw them.
        self.partly_seen = [part for part in growing if part not in self.states.bound and part in self.appends]
        labels = [step.label for step in self.steps if step.kind == DELETE and step.label is not None]
        if len(set(labels)) < len(labels):  # two replies of one tombstone: the second asks whether it still stands
            self.interested[ABSENT] = self.interested.get(ABSENT, 0) | self.deletes

    def classify(self, number: int, growing: Mapping[Text, list[tuple[int, int]]]) -> tuple[list[int], list[int]]:
        """Enter a step in the table of its kind. Return the states that it can start from, and those that it leads to.

        `growing` has, for each appended text, the states before and after it.
        """
        step, bit, seen = self.steps[number], 1 << number, self.seen[number]
        needs: list[int] = []
        brings: list[int] = []
        if step.other:
            self.refusals |= bit
            self.refused_at[seen] = self.refused_at.get(seen, 0) | bit
            self.interested[seen] = self.interested.get(seen, 0) | bit
        elif step.kind in (GET, FAILED_CAS):
            needs = [seen]
            if seen == ABSENT and step.label in self.known:
                self.named_readers[step.label or 0] = self.named_readers.get(step.label or 0, 0) | bit
            else:
                self.readers[seen] = self.readers.get(seen, 0) | bit
        elif step.kind == CAS:
            needs, brings = [seen], [self.written[number]]
            self.swaps[seen] = self.swaps.get(seen, 0) | bit
        elif step.kind == PUT:
            brings = [self.written[number]]
            self.puts |= bit
        elif step.kind == DELETE:
            brings = [ABSENT]
            self.deletes |= bit
        else:
            part = cast(Text, self.tokens[number])
            self.appends[part] = self.appends.get(part, 0) | bit
            needs = [below for below, _ in growing.get(part, ())]
            brings = [above for _, above in growing.get(part, ())]
            if not needs:
                self.unseen_appends |= bit
        return needs, brings

    def run(self, max_steps: int, max_states: int, deadline: float | None, clock: Callable[[], float]) -> SearchResult:
        lacking = (state for state in self.dependent if state != ABSENT and not self.bringing.get(state))
        if self.states.contradiction or next(lacking, None) is not None:
            return SearchResult(NOT_LINEARIZABLE)
        #: What was tried: (required steps placed, state) -> which unanswered steps had been used up.
        self.tried: dict[tuple[int, Place, bool], list[int]] = {}
        self.work = turns = 0
        stack: list[_Frame] = []
        below = self.enter(0, Place(ABSENT, None, 0), False, 0)
        while below is not _SOLVED:
            if below is not None:
                stack.append(below)
            if not stack:
                return SearchResult(NOT_LINEARIZABLE, steps=self.work)
            turns += 1
            if self.work > max_steps:
                return SearchResult(UNKNOWN, f"the search ended after {max_steps:,} steps", self.work)
            if turns > max_states:
                return SearchResult(UNKNOWN, "the search ran out of memory", self.work)
            if deadline is not None and turns % _TURNS_PER_LOOK == 0 and clock() > deadline:
                return SearchResult(UNKNOWN, "the search ran out of time", self.work)
            choice = next(stack[-1].choices, None)
            if choice is None:
                stack.pop()
                below = None
            else:
                below = self.enter(*choice, stack[-1].first_open)
        return SearchResult(LINEARIZABLE, steps=self.work)

    def enter(self, done: int, place: Place, optional: bool, first_open: int) -> _Frame | None:
        """Take what costs nothing, then list the choices. None when this was tried before, with no less left.

        `optional`: a write that may be left out has led here. It was of no use unless the next step needs its value.
        """
        while True:
            while first_open < len(self.returns) and done >> self.returns[first_open] & 1:
                first_open += 1
            if first_open == len(self.returns):
                return _SOLVED
            first = self.returns[first_open]
            begun = (1 << bisect_right(self.calls, self.steps[first].ret)) - 1
            waiting = begun & ~done
            if place.state != UNSEEN and not self.interested.get(place.state, 0) & ~done:
                place = Place(UNSEEN, None, place.labels)
            free = self.readers.get(place.state, 0)
            if place.state == ABSENT and place.tomb is not None:
                free |= self.named_readers.get(place.tomb, 0)
            free |= self.refusals & ~self.refused_at.get(place.state, 0)
            free &= waiting
            if place.state == UNSEEN:
                free |= self.unseen(done, waiting)
            if not free:
                break
            done |= free
            optional = False
        self.work += 1
        mark = (done & self.required, place, optional)
        spent = done & ~self.required
        tried = self.tried.setdefault(mark, [])
        self.work += len(tried) // 8
        if any(not earlier & ~spent for earlier in tried):
            return None
        tried.append(spent)
        return _Frame(done, iter(self.choices(done, place, optional, waiting, first)), first_open)

    def unseen(self, done: int, waiting: int) -> int:
        """Answered writes that replace or extend what is there, and that nobody can see any more.

        Not while there are cas that failed because of some other value: any will do for those.
        """
        if self.refusals & ~done:
            return 0
        gone = self.unseen_appends & waiting & self.required
        for number in _bits(self.puts & waiting & self.required):
            if not self.interested.get(self.written[number], 0) & ~done:
                gone |= 1 << number
        if self.deletes & waiting & self.required and not self.interested.get(ABSENT, 0) & ~done:
            gone |= self.deletes & waiting & self.required
        return gone

    def choices(
        self, done: int, place: Place, optional: bool, waiting: int, first: int
    ) -> list[tuple[int, Place, bool]]:
        """The writes that can come next, each as what has been placed then, the state that it leads to, and whether it
        may be left out."""
        found: list[tuple[tuple[int, int], int, Place, bool]] = []
        gone = self.unseen(done, waiting)
        refusals = self.refusals & ~done
        state, labels = place.state, place.labels
        wanted = self.seen[first] if self.steps[first].kind in (GET, FAILED_CAS, CAS) else -1

        def add(number: int, then: int, to: Place) -> None:
            self.work += 1
            step = self.steps[number]
            spare = not step.required and not refusals
            if spare and not self.interested.get(to.state, 0) & waiting & ~then:
                return  # what may be left out is of use only to the very next step
            if to.state != state and self.dependent.get(state, 0) & ~then and not self.bringing.get(state, 0) & ~then:
                return
            urgent = number == first or to.state == wanted
            found.append(((0 if urgent else 1, step.ret), then, to, spare))

        for number in self.distinct(self.swaps.get(state, 0) & waiting):
            add(number, done | 1 << number, Place(self.written[number], None, labels))
        for part, above in self.grow_from.get(state, ()):
            for number in self.distinct(self.appends.get(part, 0) & waiting):
                add(number, done | 1 << number, Place(above, None, labels))
        if optional:
            return self.in_order(found)
        if gone >> first & 1:
            add(first, done | gone, Place(UNSEEN, None, labels))
        for number in self.appends_out_of_sight(state, waiting, refusals):
            add(number, done | 1 << number, Place(UNSEEN, None, labels))
        for number in self.distinct(self.puts & waiting & ~gone):
            add(number, done | gone | 1 << number, Place(self.written[number], None, labels))
        for number in self.distinct(self.deletes & waiting & ~gone):
            bit = 1 << number
            for to in self.deleted(self.steps[number], place):
                add(number, done | bit if to is place else done | gone | bit, to)
        return self.in_order(found)

    def appends_out_of_sight(self, state: int, waiting: int, refusals: int) -> Iterator[int]:
        """The appends that can lead from here to a list that nobody saw. `refusals`: the failed cas still open."""
        if refusals:  # any other value will do for them
            yield from self.distinct(self.unseen_appends & waiting)
        for part in self.partly_seen:
            if (state, part) not in self.states.grow:
                yield from self.distinct(self.appends[part] & waiting & (~0 if refusals else self.required))

    @staticmethod
    def in_order(found: list[tuple[tuple[int, int], int, Place, bool]]) -> list[tuple[int, Place, bool]]:
        found.sort(key=lambda choice: choice[0])
        return [choice[1:] for choice in found]

    def distinct(self, mask: int) -> Iterator[int]:
        """Of steps that would do the same the one that returns first; unanswered ones only where no answered one is."""
        best: dict[tuple[int, int, int | None], int] = {}
        for number in _bits(mask):
            self.work += 1
            same = (self.seen[number], self.written[number], self.steps[number].label)
            known = best.get(same)
            if known is None or self.steps[number].ret < self.steps[known].ret:
                best[same] = number
        return iter(best.values())

    def deleted(self, step: Step, place: Place) -> list[Place]:
        """The states that a delete can lead to; none when it cannot take effect here."""
        if step.label is not None:
            bit = self.bit_of_label[step.label]
            if place.labels & bit:  # the same tombstone again: it must still stand
                return [place] if place.state == ABSENT and place.tomb == step.label else []
            return [Place(ABSENT, step.label, place.labels | bit)]
        fresh = [label for label in self.free if not place.labels & self.bit_of_label[label]]
        return [Place(ABSENT, label, place.labels | self.bit_of_label[label]) for label in fresh] + [
            Place(ABSENT, _NAMELESS, place.labels)
        ]


#: Stands for "every required step has been placed".
_SOLVED = _Frame(0, iter(()), 0)

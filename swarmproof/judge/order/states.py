"""The values that a key can have, as far as anybody looked: the states of the general search, as numbers.

A value that no reply shows and no cas demands is as good as any other such value: all of them are one state, UNSEEN.
Of lists only those count that grow, append by append, into one that somebody saw. So an append is a step from one
state to the next, exactly as a cas is; and where the replies show that each append of a text was needed, and on which
lists, none of them can have been anywhere else. That keeps the search narrow for keys on which a few values were
written twice.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import count

from swarmproof.judge.history import APPEND, CAS, FAILED_CAS, GET, PUT, Value, as_bytes
from swarmproof.judge.order.steps import Step

#: The key is absent.
ABSENT = 0
#: Some value that nobody will ask for.
UNSEEN = 1
#: What a reader saw, but no write can have made.
IMPOSSIBLE = 2
_FIRST = 3

Text = str | bytes


class States:
    """The states of one key's steps. Tables, all by state or appended text:

    ``grow``: (state, appended text) -> the state that it leads to. ``bound``: texts of which every single append is
    needed for what was seen, so that none of them can have taken place anywhere else. ``contradiction``: more appends
    of one text are needed than there were.
    """

    def __init__(self, steps: Sequence[Step]) -> None:
        self.grow: dict[tuple[int, Text], int] = {}
        self.bound: set[Text] = set()
        self.contradiction = False
        self._bytes = any(isinstance(value, bytes) for step in steps for value in (step.value, step.before))
        self._number: dict[Value, int] = {None: ABSENT}
        self._numbers = count(_FIRST)
        surely: dict[Value, bool] = {}  # what somebody saw or demanded, and whether that must have been
        for step in steps:
            if step.kind in (GET, FAILED_CAS, CAS) and step.before is not None:
                value = self.text(step.before)
                surely[value] = surely.get(value, False) or (step.required and not step.other)
        if any(step.kind == APPEND for step in steps):
            self._number_lists(steps, surely)
        else:
            self._number |= {value: next(self._numbers) for value in surely}

    def text(self, value: Value) -> Value:
        """The value as all values of this key are compared: in bytes as soon as one of them is no text."""
        return as_bytes(value) if self._bytes and value is not None else value

    def seen(self, step: Step) -> int:
        """The state that this step read, or demanded."""
        return self._number.get(self.text(step.before), IMPOSSIBLE)

    def written(self, step: Step) -> int:
        """The state that a put or cas leads to."""
        return self._number.get(self.text(step.value), UNSEEN)

    def _number_lists(self, steps: Sequence[Step], seen: dict[Value, bool]) -> None:
        appends = Counter(self.text(step.value) for step in steps if step.kind == APPEND)
        bases = {self.text(step.value) for step in steps if step.kind in (PUT, CAS)}
        ways_in: dict[int, list[tuple[int, Text]]] = {}
        from_base: set[int] = {ABSENT}
        before: Text = b"" if self._bytes else ""
        at: dict[int, int] = {}  # length -> state, of the prefixes of the longest list looked at last
        for value, shorter in _longest_lists(seen):
            shared = common_length(before, value)
            at = {length: state for length, state in at.items() if length <= shared}
            begins, steps_up = _take_apart(value, bases, appends)
            for length in _useful_lengths({*map(len, shorter), *at}, begins, steps_up):
                if length not in at:
                    at[length] = next(self._numbers)
                if length in begins:
                    self._number[value[:length]] = at[length]
                    from_base.add(at[length])
            for short in shorter:
                if len(short) in at:
                    self._number[short] = at[len(short)]
            self._connect(steps_up, at, ways_in)
            before = value
        sure = [self._number.get(value, IMPOSSIBLE) for value, required in seen.items() if required]
        self._bind(sure, ways_in, from_base, appends)

    def _connect(
        self, steps_up: list[tuple[int, Text, int]], at: dict[int, int], ways_in: dict[int, list[tuple[int, Text]]]
    ) -> None:
        """Enter the appends between the prefixes of one list. `at` has their states by length."""
        for length, part, longer in steps_up:
            low, high = ABSENT if length < 0 else at.get(length), at.get(longer)
            if low is not None and high is not None and (low, part) not in self.grow:
                self.grow[low, part] = high
                if low != high:
                    ways_in.setdefault(high, []).append((low, part))

    def _bind(
        self,
        sure: list[int],
        ways_in: dict[int, list[tuple[int, Text]]],
        from_base: set[int],
        appends: Counter[Value],
    ) -> None:
        """Find the steps up that must have been taken: the only way to a list that surely was there."""
        needed: dict[Text, set[tuple[int, Text]]] = {}
        visited = set(sure)
        while sure:
            state = sure.pop()
            ways = ways_in.get(state, ())
            if state in from_base or len(ways) != 1:
                continue
            below, part = ways[0]
            needed.setdefault(part, set()).add((below, part))
            if below not in visited:
                visited.add(below)
                sure.append(below)
        self.contradiction = any(len(places) > appends[part] for part, places in needed.items())
        self.bound = {part for part, places in needed.items() if len(places) == appends[part]}
        self.grow = {
            place: above
            for place, above in self.grow.items()
            if place[1] not in self.bound or place in needed[place[1]]
        }


def _longest_lists(values: Iterable[Value]) -> Iterator[tuple[Text, list[Text]]]:
    """In sorted order, each list that begins no other one, with itself and its prefixes among those since the last."""
    ordered: list[Text] = sorted(value for value in values if value is not None)
    shorter: list[Text] = []
    for number, value in enumerate(ordered, 1):
        shorter.append(value)
        if number == len(ordered) or not ordered[number].startswith(value):  # type: ignore[arg-type]
            yield value, shorter
            shorter = []


def _useful_lengths(wanted: set[int], begins: set[int], steps_up: list[tuple[int, Text, int]]) -> list[int]:
    """The lengths of a list's prefixes that can have been written, and are `wanted` or grow into one that is."""
    useful = set(wanted)
    for length, _, longer in reversed(steps_up):
        if longer in useful:
            useful.add(length)
    return sorted(useful & (begins | {longer for _, _, longer in steps_up}))


def _take_apart(
    value: Text, bases: set[Value], appends: Counter[Value]
) -> tuple[set[int], list[tuple[int, Text, int]]]:
    """How `value` can have been written: lengths at which a put or cas may have begun it, and the appends after that
    as (length before, part, length after), by length; -1 stands for an absent key."""
    begins = {len(base) for base in bases if base is not None and value.startswith(base)}  # type: ignore[arg-type]
    lengths = sorted({len(part) for part in appends if part is not None})
    reached = bytearray(len(value) + 1)
    for length in begins:
        reached[length] = 1
    steps: list[tuple[int, Text, int]] = []
    for length in lengths:
        if length <= len(value) and value[:length] in appends:
            reached[length] = 1
            steps.append((-1, value[:length], length))
    position = reached.find(1)
    while position >= 0:
        for length in lengths:
            part = value[position : position + length]
            if len(part) == length and part in appends:
                reached[position + length] = 1
                steps.append((position, part, position + length))
        position = reached.find(1, position + 1)
    return begins, steps


def common_length(one: Text, other: Text) -> int:
    """How many first characters two texts share."""
    low, high = 0, min(len(one), len(other))
    while low < high:
        middle = (low + high + 1) // 2
        if one[:middle] == other[:middle]:
            low = middle
        else:
            high = middle - 1
    return low

"""A counterexample that proves itself: operations that contradict one another, whatever else took place.

Of what is left out nothing is taken for granted. A read that is not shown has said nothing, and a write that is not
shown may have taken effect at any time, or never, even if it was acknowledged; only what was refused did not happen.
If the judge finds no order for the rest even so, whoever checks the few operations by hand needs nothing else; and when
none of them can be left out, there is nothing in them that does not matter.
"""

from bisect import bisect_left
from collections.abc import Iterable
from dataclasses import replace

import numpy as np

from swarmproof.judge.history import (
    CAS,
    FAILED_CAS,
    NEVER,
    NO_VERSION,
    NONE,
    STATUS_FAIL,
    STATUS_INFO,
    History,
    Ints,
    Value,
    normalized,
    one_key,
)
from swarmproof.judge.order.linearizability import Limits, check

#: Steps of the general search for one question; those that it answers at all take a few hundred.
_STEPS_PER_QUESTION = 20_000
#: Operations looked at for one counterexample, over all questions: a second or two.
_MOST_LOOKED_AT = 500_000

#: The columns in which what an operation told differs from "anything may have become of it".
_OPEN = ("kind", "status", "call", "ret", "wrote", "before", "named")


class Proof:
    """The operations of one key, and the few of them that show it wrong."""

    def __init__(self, history: History, key: int) -> None:
        self.rows = np.flatnonzero(history.key == key)
        self.told = one_key(history, key, self.rows)
        self.open = _open(self.told)
        self._left = _MOST_LOOKED_AT

    def fewest(self, candidates: Iterable[int] = (), refused: int | None = None) -> tuple[int, ...]:
        """Rows that contradict one another, of which none can be left out; () when that could not be shown.

        `candidates` are tried first, and the last of them are kept rather than others. `refused`: a refused write that
        explains what was seen, so that it may only be left out if it may have happened.
        """
        place = int(np.searchsorted(self.rows, refused)) if refused is not None else NONE
        if refused is not None:
            self.open.status[place] = STATUS_INFO
        wanted = np.searchsorted(self.rows, [row for row in dict.fromkeys(candidates) if row != NONE]).tolist()
        shown = wanted
        if not wanted or not self.conflict_at(wanted):
            shown = self._first_to_contradict()
            shown = [place for place in shown if place not in wanted] + [place for place in wanted if place in shown]
        shown = self._reduced(shown)
        if refused is not None and place not in shown:  # it explains nothing, so it is as any refused write
            self.open.status[place] = STATUS_FAIL
            shown = self._reduced(shown)
        return tuple(self.rows[sorted(shown, key=self.told.call.__getitem__)].tolist())

    def conflict_at(self, places: Ints | list[int]) -> bool:
        """Whether no order explains these rows, even if every other write took effect at any time or never."""
        shown = np.zeros(len(self.rows), np.bool_)
        shown[places] = True
        self._left -= len(self.rows)
        columns = {name: np.where(shown, getattr(self.told, name), getattr(self.open, name)) for name in _OPEN}
        matches = self.told.refused_matches
        part = replace(self.told, **columns, refused_matches=matches[shown[matches]])
        return bool(check(part, Limits(key_steps=_STEPS_PER_QUESTION)).findings)

    def _first_to_contradict(self) -> list[int]:
        """The operations up to the first call after which nothing can explain them; [] when something can."""
        told = self.told
        speaks = told.is_write | told.is_read | told.is_untold
        order = np.flatnonzero(speaks)
        order = order[np.argsort(told.call[order], kind="stable")]
        if not self.conflict_at(order):
            return []
        count = bisect_left(range(len(order)), True, lo=1, key=lambda count: self.conflict_at(order[:count]))
        return [int(place) for place in order[:count]]

    def _reduced(self, shown: list[int]) -> list[int]:
        """Leave out what can be left out: first in large parts, at last one by one, until none can go."""
        size = max(1, len(shown) // 2)
        while size and shown:
            before, place = len(shown), 0
            while place < len(shown):
                fewer = shown[:place] + shown[place + size :]
                if fewer and self._left > 0 and self.conflict_at(fewer):
                    shown = fewer
                else:
                    place += size
            if size > 1 or len(shown) == before:
                size //= 2
        return shown


def _open(told: History) -> History:
    """The same operations when nothing is known of them: reads say nothing, writes may have been at any time."""
    number: dict[Value, int] = {value: place for place, value in enumerate(told.values)}
    may_write = told.is_write & (told.status != STATUS_FAIL)
    wrote, before = told.wrote.copy(), told.before.copy()
    for place, values in told.refused_cas.items():
        before[place], wrote[place] = (number[normalized(value)] for value in values)
    return replace(
        told,
        kind=np.where(told.kind == FAILED_CAS, CAS, told.kind),
        status=np.where(may_write, STATUS_INFO, STATUS_FAIL),
        call=np.full(len(told), told.call.min() - 1 if len(told) else 0),
        ret=np.full(len(told), NEVER),
        wrote=wrote,
        before=before,
        named=np.full(len(told), NO_VERSION),
    )

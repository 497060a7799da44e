"""The side of one queue in a process with users. It does no I/O.

It asks for as many rows as users wait, and gives back a row whose user has gone. So it keeps no stock that the users of
another worker would lack.
"""

from collections import OrderedDict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from itertools import count
from typing import Any, Final

from swarmproof.load.feeds.queues.messages import CLOSE, TAKEN, UNUSED, WANT, QueueAnswer, QueueQuestion

#: Shared by all tests, so that a late answer matches no question of the next one.
_NUMBERS: Final = count(1)


class NoRow(Enum):
    """Why a wait has ended without a row."""

    TIMED_OUT = auto()
    ENDED = auto()
    STOPPED = auto()


@dataclass(slots=True, eq=False)
class PlaceInLine:
    """One call's place in the line."""

    wake: Callable[[], None]
    #: The number of the last question before it. Only the answer to a later one shows that there was no row for it.
    after: int = 0
    result: bytes | NoRow | None = None


class QueueAsker:
    """After each call, send what `items` yields."""

    def __init__(self) -> None:
        self._line: OrderedDict[PlaceInLine, None] = OrderedDict()
        self._overdue: set[PlaceInLine] = set()
        self._unused: list[bytes] = []
        self._taken = self._reported_in_use = 0
        #: The users that may not have finished with their latest row.
        self.holders: set[Any] = set()
        self._question: QueueQuestion | None = None  # the open one, as last sent
        self._last_asked = self._last_answered = 0
        self._must_repeat = self._must_close = False
        self.is_closed = False

    @property
    def open_question(self) -> int:
        """The number of the question that has no answer yet, or 0."""
        return self._question.number if self._question else 0

    def join(self, place: PlaceInLine) -> None:
        place.after = self._last_asked
        self._line[place] = None

    def expire(self, place: PlaceInLine) -> None:
        """End this wait as soon as the master confirms that there is no row."""
        if place in self._line:
            self._overdue.add(place)

    def release(self, place: PlaceInLine, result: bytes | NoRow) -> None:
        """End a wait, unless it has ended."""
        if place in self._line:
            del self._line[place]
            self._overdue.discard(place)
            place.result = result
            place.wake()

    def leave(self, place: PlaceInLine, *, takes_row: bool) -> None:
        """Call it once for each place, when its caller returns or is stopped."""
        self.release(place, NoRow.STOPPED)
        if isinstance(place.result, bytes):
            if takes_row:
                self._taken += 1
            else:
                self._hand_out(place.result)

    def on_answer(self, answer: QueueAnswer) -> None:
        if self.is_closed or answer.number != self.open_question:
            return
        self._question, self._last_answered, self._must_repeat = None, answer.number, False
        for row in answer.rows:
            self._hand_out(row)
        for place in [place for place in self._overdue if answer.is_empty and place.after < answer.number]:
            self.release(place, NoRow.TIMED_OUT)

    def repeat_question(self) -> None:
        self._must_repeat = self._question is not None

    def close(self) -> None:
        """Accept no more rows. The master takes back those that are on their way."""
        self._must_close |= not self.is_closed
        self.is_closed = True

    def items(self) -> Iterator[tuple[str, Any]]:
        """Yield the kinds and values of the items for the master."""
        if self._must_close:
            self._must_close = False
            yield CLOSE, self._last_answered
        while self._unused:
            yield UNUSED, self._unused.pop()  # each goes to the front, so the oldest is sent last
        if self._taken or len(self.holders) != self._reported_in_use:
            taken, self._taken, self._reported_in_use = self._taken, 0, len(self.holders)
            yield TAKEN, (taken, self._reported_in_use)
        if question := self._next_question():
            yield WANT, question

    def _hand_out(self, row: bytes) -> None:
        if self._line and not self.is_closed:
            self.release(next(iter(self._line)), row)
        else:
            self._unused.append(row)

    def _next_question(self) -> QueueQuestion | None:
        if self.is_closed or not (self._line or self._question):
            return None
        if self._question is None:
            self._last_asked = next(_NUMBERS)
        question = QueueQuestion(self._last_asked, len(self._line), is_urgent=bool(self._overdue) or not self._line)
        if question == self._question and not self._must_repeat:
            return None
        self._question, is_repeated, self._must_repeat = question, self._must_repeat, False
        return question._replace(is_repeated=is_repeated)

"""The master's side of one queue: its rows, the questions that wait for them, and its counts. It does no I/O."""

from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from swarmproof.load.feeds.batches import MAX_BATCH_BYTES, MAX_BATCH_ITEMS
from swarmproof.load.feeds.queues.messages import CLOSE, PUT, TAKEN, UNUSED, WANT, QueueAnswer, QueueQuestion
from swarmproof.load.feeds.queues.rows import is_full


class QueueSupply:
    """`put` is always the sum of `taken`, `left` and `held`."""

    def __init__(self) -> None:
        self.put = self._taken = 0
        self._rows: deque[bytes] = deque()
        self._size_bytes = 0
        self._questions: dict[str, QueueQuestion] = {}  # by worker, the oldest first
        self._answered: dict[str, QueueAnswer] = {}
        self._to_repeat: set[str] = set()
        self._delivered: Counter[str] = Counter()
        self._in_use: Counter[str] = Counter()

    @property
    def taken(self) -> int:
        return self._taken - self._in_use.total()

    @property
    def left(self) -> int:
        return len(self._rows)

    @property
    def held(self) -> int:
        """How many rows are on their way to a worker's users, or in use there. They are lost if it dies."""
        return self._delivered.total() + self._in_use.total()

    @property
    def is_full(self) -> bool:
        return is_full(len(self._rows), self._size_bytes)

    def is_delivering_to(self, workers: Iterable[str]) -> bool:
        return any(self._delivered[worker] for worker in workers)

    def receive(self, worker: str, kind: str, value: Any) -> None:
        """Process an item. Call `answers` afterwards. A put is accepted beyond the limit, because it has returned."""
        if kind == PUT:
            self.put += 1
            self._rows.append(value)
            self._size_bytes += len(value)
        elif kind == WANT:
            self._note_question(worker, QueueQuestion(*value))
        elif kind == TAKEN:
            taken, self._in_use[worker] = value
            self._taken += taken
            self._delivered[worker] -= taken
        elif kind == UNUSED:
            self._take_back(worker, [value])
        elif kind == CLOSE:
            self._questions.pop(worker, None)
            self._to_repeat.discard(worker)
            if (answer := self._answered.pop(worker, None)) and answer.number > value:
                self._take_back(worker, answer.rows)

    def answers(self, is_reachable: Callable[[str], bool]) -> Iterator[tuple[str, QueueAnswer]]:
        """Yield the answers that are due, with their workers. One that is not reachable has to ask again."""
        while self._to_repeat:
            worker = self._to_repeat.pop()
            yield worker, self._answered[worker]
        for worker in list(self._questions):
            question = self._questions.get(worker)
            if question and (self._rows or question.is_urgent):
                del self._questions[worker]
                if is_reachable(worker):
                    yield worker, self._answer(worker, question)

    def _note_question(self, worker: str, question: QueueQuestion) -> None:
        if worker not in self._answered or self._answered[worker].number < question.number:
            self._questions[worker] = question
        elif question.is_repeated:
            self._to_repeat.add(worker)

    def _answer(self, worker: str, question: QueueQuestion) -> QueueAnswer:
        rows: list[bytes] = []
        size_bytes = 0
        while self._rows and len(rows) < min(question.wanted, MAX_BATCH_ITEMS) and size_bytes < MAX_BATCH_BYTES:
            rows.append(self._rows.popleft())
            size_bytes += len(rows[-1])
        self._size_bytes -= size_bytes
        self._delivered[worker] += len(rows)
        answer = self._answered[worker] = QueueAnswer(question.number, rows, is_empty=not self._rows)
        return answer

    def _take_back(self, worker: str, rows: list[bytes]) -> None:
        """These rows arrived before all that are left, so they are next."""
        self._delivered[worker] -= len(rows)
        self._rows.extendleft(reversed(rows))
        self._size_bytes += sum(map(len, rows))

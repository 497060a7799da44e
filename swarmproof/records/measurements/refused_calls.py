"""The calls that circuit breakers refused. They failed for their users, but were never sent and have no time."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final

from swarmproof.records.measurements.histogram import NO_TIMES
from swarmproof.records.measurements.latency_recorder import FAILED
from swarmproof.records.measurements.sender_pages import SenderPages
from swarmproof.records.measurements.senders import NO_SENDER

#: In place of the operation: the engine asks the breaker before it chooses one, and releases up to 0.4.0 recorded none.
UNNAMED: Final = ""


class RefusedCalls:
    """Counts by operation and monotonic second. In a query, the operation None means all of them."""

    def __init__(self) -> None:
        self._pages = SenderPages()
        self._totals: Counter[str] = Counter()
        self._by_sender: dict[str, Counter[str]] = defaultdict(Counter)

    def add(self, operation: str, second: int, count: int, sender: str = NO_SENDER) -> None:
        self._totals[operation] += count
        self._by_sender[sender][operation] += count
        self._pages.add(operation, second, ((0, count, 0, 0), NO_TIMES, NO_TIMES), sender)

    def of_senders(self, senders: Iterable[str]) -> RefusedCalls:
        """Return a view for reading, with only the calls of these user classes."""
        view, chosen = RefusedCalls(), self._by_sender.keys() & senders
        view._pages = self._pages.only((sender, name) for sender in chosen for name in self._by_sender[sender])
        view._totals = sum((self._by_sender[sender] for sender in chosen), Counter())
        return view

    def senders(self) -> list[str]:
        return sorted(self._by_sender)

    def operations(self) -> list[str]:
        return sorted(self._totals)

    def by_second(
        self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None
    ) -> dict[int, int]:
        seconds = self._pages.by_second(self.operations() if operation is None else [operation], start_s, end_s)
        return {second: sum(row[0][FAILED] for row in rows) for second, rows in seconds}

    def count(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> int:
        total = self._totals.total() if operation is None else self._totals[operation]
        if not total or (start_s is None and end_s is None):
            return total
        return sum(self.by_second(operation, start_s, end_s).values())

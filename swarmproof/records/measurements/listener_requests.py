"""The requests of `test_start` and `test_stop` listeners. They are not load, so only their outcomes are kept."""

from collections import Counter
from collections.abc import Iterable


class ListenerRequests:
    """Counts by request name and outcome, in one process or in a whole run."""

    def __init__(self) -> None:
        self.names: set[str] = set()
        self._counts: Counter[tuple[str, int]] = Counter()

    def add(self, name: str, outcome: int, count: int = 1) -> None:
        self.names.add(name)
        self._counts[name, outcome] += count

    def count(self, outcomes: Iterable[int], name: str | None = None) -> int:
        """Count the requests of one name, or of all, that had one of these outcomes."""
        names = self.names if name is None else [name]
        return sum(self._counts[each, outcome] for outcome in outcomes for each in names)

    def take(self) -> list[tuple[str, int, int]]:
        """Return and reset the counts, as arguments of `add`."""
        counts, self._counts = self._counts, Counter()
        return [(name, outcome, count) for (name, outcome), count in counts.items()]

    def clear(self) -> None:
        self.names.clear()
        self._counts.clear()

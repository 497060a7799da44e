"""What the users of one class got from one `Feed.queue`. It is a part of their `ClassAccount`."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.records.second_counts import add_counts

#: By user class and queue, the users of this process that are waiting for a row now.
queue_waiters: Final = Counter[tuple[str, str]]()


@dataclass(slots=True)
class QueueUse:
    """Each call of `next` ends with a row, a timeout or a stop."""

    rows: int = 0
    timeouts: int = 0
    #: The queue ended, or the user was stopped while it waited.
    stops: int = 0
    #: By monotonic second, the users that were waiting for a row. They are counted once in each second.
    waiting: Counter[int] = field(default_factory=Counter)
    #: By monotonic second, the timeouts and stops.
    misses: Counter[int] = field(default_factory=Counter)

    def to_plain(self) -> list[Any]:
        return [self.rows, self.timeouts, self.stops, dict(self.waiting), dict(self.misses)]

    def add(self, plain: list[Any], shift_s: int) -> None:
        """Errors: ValueError, TypeError."""
        rows, timeouts, stops, waiting, *misses = plain
        self.rows += int(rows)
        self.timeouts += int(timeouts)
        self.stops += int(stops)
        add_counts(self.waiting, waiting, shift_s)
        add_counts(self.misses, misses[0] if misses else {}, shift_s)

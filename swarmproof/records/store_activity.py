"""What a store knows about the work of its clients. It is shown beside the hops, and no check reads it."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

#: A record has a row for each second, so it keeps only the most frequent names. The others are counted under "".
_MAX_NAMES: Final = 10
#: A schema and a table of PostgreSQL fit.
_MAX_NAME_LENGTH: Final = 128

#: The keys of `StoreActivity.active` that the result has words and advice for.
RUNNING, DISK, WAL, LOCK = "running", "disk", "wal", "lock"


@dataclass(frozen=True)
class StoreActivity:
    """The result of `Target.activity`. It must not contain queries, keys or values."""

    #: The clients' connections by state, in the store's words, such as {"active": 2, "idle in transaction": 4}.
    connections: Mapping[str, int] = field(default_factory=dict)
    #: The connections that wait for a lock, by the name of the table; "" where that is not known.
    lock_waits: Mapping[str, int] = field(default_factory=dict)
    #: The connections with a query in progress, by what it waits for: "running" (nothing), "disk", "wal", "lock", or
    #: the store's own word. It changes from one moment to the next, so comparisons ignore it.
    active: Mapping[str, int] = field(default_factory=dict, compare=False)

    @property
    def waiting_for_locks(self) -> int:
        return sum(self.lock_waits.values())

    def bounded(self) -> StoreActivity:
        """Return a copy that is safe to store and print. Errors: ValueError, TypeError, AttributeError."""
        return StoreActivity(_bounded(self.connections), _bounded(self.lock_waits), _bounded(self.active))

    @classmethod
    def from_json(cls, stored: Mapping[str, Any]) -> StoreActivity:
        """Errors: ValueError, TypeError, LookupError, AttributeError."""
        parts = stored["connections"], stored["lock_waits"], stored.get("active", {})
        return cls(*({str(name): int(count) for name, count in part.items()} for part in parts))


def _bounded(counts: Mapping[str, int]) -> dict[str, int]:
    kept: Counter[str] = Counter()
    for rank, (name, count) in enumerate(Counter(counts).most_common()):
        printable = "".join(char if char.isprintable() else "?" for char in name[:_MAX_NAME_LENGTH])
        kept[printable if rank < _MAX_NAMES else ""] += int(count)
    return dict(+kept)

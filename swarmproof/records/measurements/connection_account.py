"""The connections of one user class: when they were opened, and how they ended. A part of the account of the load."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from swarmproof.records.second_counts import add_counts


class DropCause(NamedTuple):
    """Why the server or the network ended a connection. Only a WebSocket has a close code."""

    code: int | None
    reason: str

    def __str__(self) -> str:
        return self.reason if self.code is None else f"code {self.code} {self.reason}".rstrip()


#: A server can put a name into each reason. Further causes keep only their code, and after as many again, nothing.
MAX_CAUSES: Final = 20
OTHER_REASONS: Final = "(other reasons)"


@dataclass(slots=True)
class ConnectionAccount:
    """The counters are by monotonic second. A connection counts once its handshake and `on_connect` have succeeded."""

    opened: Counter[int] = field(default_factory=Counter)
    #: By the script, or because its user stopped.
    closed: Counter[int] = field(default_factory=Counter)
    #: By the client, as after a timeout or an unreadable reply.
    abandoned: Counter[int] = field(default_factory=Counter)
    drops: dict[DropCause, Counter[int]] = field(default_factory=dict)
    #: The script handles or waits for pushes, so an open connection alone is not what it tests.
    expects_pushes: bool = False

    @property
    def dropped(self) -> Counter[int]:
        return sum(self.drops.values(), Counter[int]())

    @property
    def held(self) -> int:
        """How many stayed open for as long as their users wanted."""
        return self.opened.total() - self.dropped.total() - self.abandoned.total()

    def changes(self) -> Counter[int]:
        """Return by how much the number of open connections changed in each second."""
        changes = self.opened.copy()
        changes.subtract(self.closed + self.abandoned + self.dropped)
        return changes

    def count_drop(self, cause: DropCause, second: int, count: int = 1) -> None:
        if cause not in self.drops and len(self.drops) >= MAX_CAUSES:
            cause = DropCause(cause.code, OTHER_REASONS)
        if cause not in self.drops and len(self.drops) >= 2 * MAX_CAUSES:
            cause = DropCause(None, OTHER_REASONS)
        self.drops.setdefault(cause, Counter())[second] += count

    def to_plain(self) -> dict[str, Any]:
        entries = {
            "opened": dict(self.opened),
            "closed": dict(self.closed),
            "abandoned": dict(self.abandoned),
            "drops": [[*cause, *entry] for cause, seconds in self.drops.items() for entry in seconds.items()],
            "expects_pushes": self.expects_pushes,
        }
        return {name: value for name, value in entries.items() if value}

    def add(self, plain: dict[str, Any], shift_s: int) -> None:
        for name, seconds in (("opened", self.opened), ("closed", self.closed), ("abandoned", self.abandoned)):
            add_counts(seconds, plain.get(name, {}), shift_s)
        for code, reason, second, count in plain.get("drops", ()):
            cause = DropCause(None if code is None else int(code), str(reason))
            self.count_drop(cause, int(second) + shift_s, int(count))
        self.expects_pushes |= bool(plain.get("expects_pushes"))

"""The periods in which users were not served, folded into rows whose number does not depend on that of the users.

Those that have ended add up across reports. Each report of a process also has all its open ones, which replace those of
its previous report. So they are known while the load runs, and after a process was killed.

Interruptions that agree in their class, route and seconds share a row. Beyond `MAX_ROWS`, a row covers several seconds,
and the judge may count a user twice. With fresh sessions, the visits that follow each other count as one user.

A redirect leads to another page if it drops or replaces a parameter of the query, but not if it only adds one. Only the
names of the parameters are recorded, as in `/index.php?do=#`.
"""

import math
import zlib
from collections import defaultdict
from collections.abc import Container, Hashable, Iterable
from dataclasses import dataclass, fields
from enum import StrEnum
from operator import attrgetter
from typing import Any, Final, NamedTuple

import msgpack

from swarmproof.core.yielding import interruptible
from swarmproof.records.service.routes import route_of

#: More rows of one route in one report are folded more coarsely.
MAX_ROWS: Final = 32
#: So many ended rows are compressed together, so that a long run with constant failures needs little memory.
_CHUNK_ROWS: Final = 256


class InterruptionKind(StrEnum):
    #: From a failed request until the user's next success on that route.
    FAILURE = "failure"
    #: A request that took far longer than usual.
    WAIT = "wait"
    #: From a lost or refused connection until the next connection, reply or push. A connection is no service, so the
    #: row then waits for its `resumed_s`. It has none if the user stops first, or loses that connection too at `end_s`.
    CONNECTION = "connection"
    #: Regular pushes, or events of a stream, were overdue.
    PUSH = "push"
    #: No interruption yet: the user was between two regular pushes at `end_s`, and got the first at `noticed_s`.
    #: Only the judge knows whether a fault came after that one.
    GAP = "gap"
    #: Requests led to another page than before.
    REDIRECT = "redirect"
    #: When the user stopped, it had got nothing for unusually long, without any of the above. The script may intend it.
    SILENCE = "silence"
    #: The user read old messages, from a stream or connection that had ended after `first_s`. It took the latest one at
    #: `last_s`. This lasts until it has a new stream or connection.
    OLD_MESSAGES = "old messages"
    #: No interruption by itself: at `last_s`, data was queued on the user's last stream or connection, which began at
    #: `first_s`. Its end may be queued too, so only the judge knows whether its server has died.
    BACKLOG = "backlog"


#: The kinds that also occur while the server does all that it should.
_MAY_BE_HARMLESS: Final = frozenset(
    {InterruptionKind.SILENCE, InterruptionKind.GAP, InterruptionKind.OLD_MESSAGES, InterruptionKind.BACKLOG}
)


class InterruptionEnd(StrEnum):
    SERVED = "served"
    #: It still lasted at the latest report of its process, or when the test was stopped.
    OPEN = "open"
    #: The user ended by itself.
    STOPPED = "stopped"
    #: The user was no longer needed, as in a ramp-down or at the end of a schedule.
    EXCUSED = "excused"


class Activity(StrEnum):
    """What a user did last, if its interruption did not end."""

    BUSY = "busy"
    #: For a reply or a push.
    WAITING = "waiting"
    #: Its tasks sent nothing.
    IDLE = "idle"
    #: It was thinking, waiting for an arrival, or no longer listening.
    ASLEEP = "asleep"


@dataclass(slots=True)
class Interruption:
    """Alike interruptions, each of one user and one route. Times are monotonic seconds.

    Of several users, `first_s`, `noticed_s` and `previous_s` are the earliest times, and the others the latest.
    """

    class_name: str
    kind: InterruptionKind
    #: One of the route's request names.
    name: str
    ending: InterruptionEnd
    #: When the first affected request was sent, or the next push was due.
    first_s: float
    #: The first failure, or when the reply or push became overdue.
    noticed_s: float
    #: The last failure, or the end of the wait. The user was affected at least until then.
    last_s: float
    end_s: float
    last_noticed_s: float = -math.inf
    #: The last reply or push before it.
    served_s: float | None = None
    #: The first reply of any name after `last_s`; for pushes, the first of their name.
    resumed_s: float | None = None
    #: The `noticed_s` of the user's previous interruption.
    previous_s: float | None = None
    users: int = 1
    #: Failed or redirected requests.
    failures: int = 0
    #: Whether this had worked for the user before.
    was_regular: bool = True
    #: The longest ordinary response time, or gap between pushes.
    usual_s: float = 0.0
    #: Whether it went on after the user had been resumed.
    has_relapsed: bool = False
    #: Marks one of the interruptions that a user was left with, so that such users can be counted.
    is_primary: bool = False
    activity: Activity = Activity.BUSY
    destination: str = ""
    #: Only of open ones.
    process: str = ""

    def __post_init__(self) -> None:
        self.last_noticed_s = max(self.last_noticed_s, self.noticed_s)

    @property
    def leaves_unserved(self) -> bool:
        """Whether its users count as unserved while it lasts. A route that has never worked beside others does not."""
        if self.was_regular and self.kind not in _MAY_BE_HARMLESS:
            return self.resumed_s is None or self.has_relapsed
        has_failed = self.kind in (InterruptionKind.FAILURE, InterruptionKind.CONNECTION)
        return has_failed and self.resumed_s is None and not self.has_relapsed

    @property
    def is_waiting(self) -> bool:
        """Whether its users were still waiting at `end_s`, and had been throughout."""
        is_unended = self.ending in (InterruptionEnd.OPEN, InterruptionEnd.EXCUSED)
        return is_unended and self.activity is Activity.WAITING and self.resumed_s is None and not self.has_relapsed

    def absorb(self, other: Interruption) -> None:
        """Add a row that differs only in its times and counts."""
        self.users += other.users
        self.failures += other.failures
        self.first_s, self.noticed_s = min(self.first_s, other.first_s), min(self.noticed_s, other.noticed_s)
        self.last_s, self.end_s = max(self.last_s, other.last_s), max(self.end_s, other.end_s)
        self.last_noticed_s = max(self.last_noticed_s, other.last_noticed_s)
        self.usual_s = max(self.usual_s, other.usual_s)
        if other.served_s is not None:
            self.served_s = max(self.served_s or -math.inf, other.served_s)
        if other.resumed_s is not None:
            self.resumed_s = max(self.resumed_s or -math.inf, other.resumed_s)
        if other.previous_s is not None:
            self.previous_s = min(self.previous_s or math.inf, other.previous_s)


_values: Final = attrgetter(*(field.name for field in fields(Interruption)))
_KIND_PLACE: Final = [field.name for field in fields(Interruption)].index("kind")
#: By stored value. Calling the enums would take longer than the rest of reading a row.
_KINDS: Final = {kind.value: kind for kind in InterruptionKind}
_ENDS: Final = {ending.value: ending for ending in InterruptionEnd}
_ACTIVITIES: Final = {activity.value: activity for activity in Activity}
_traits: Final = attrgetter(
    "class_name", "kind", "ending", "was_regular", "has_relapsed", "is_primary", "activity", "destination"
)
_TIMES: Final = ("first_s", "noticed_s", "last_s", "end_s", "last_noticed_s", "served_s", "resumed_s", "previous_s")


class Folder:
    """Folds interruptions as they are added. It keeps no reference to them."""

    def __init__(self) -> None:
        self._groups: dict[Hashable, dict[Hashable, Interruption]] = defaultdict(dict)
        self._coarseness: dict[Hashable, int] = {}

    def add(self, row: Interruption) -> None:
        group = _traits(row), route_of(row.name), row.served_s is None, row.resumed_s is None, row.previous_s is None
        rows, coarseness = self._groups[group], self._coarseness.get(group, 0)
        _fold_into(rows, row, coarseness)
        while len(rows) > MAX_ROWS:
            self._coarseness[group] = coarseness = coarseness + 1
            finer = list(rows.values())
            rows.clear()
            for fine in finer:
                _fold_into(rows, fine, coarseness)

    def rows(self) -> list[Interruption]:
        return [row for rows in self._groups.values() for row in rows.values()]


def _fold_into(rows: dict[Hashable, Interruption], row: Interruption, coarseness: int) -> None:
    """The second in which it was noticed is given up last, because that assigns an interruption to a fault."""
    noticed = int(row.noticed_s)
    since_previous = 0 if row.previous_s is None else noticed - int(row.previous_s)
    key: Hashable
    if not coarseness:
        key = noticed, since_previous, int(row.last_s), int(row.end_s)
    elif coarseness == 1:
        key = noticed, since_previous
    else:
        key = noticed >> (coarseness - 2), since_previous.bit_length() >> (coarseness - 2)
    if (known := rows.get(key)) is None:
        rows[key] = Interruption(*_values(row))
    else:
        known.absorb(row)


class _Packed(NamedTuple):
    """Compressed rows, none of which ends after `at_s`. `shift_s` is still to be added to their times."""

    at_s: float
    shift_s: float
    data: bytes

    @classmethod
    def of(cls, at_s: float, rows: Iterable[Interruption]) -> _Packed:
        return cls(at_s, 0.0, zlib.compress(msgpack.packb(list(map(_values, rows))), 1))

    def rows(self, kinds: Container[str] | None) -> list[Interruption]:
        stored = msgpack.unpackb(zlib.decompress(self.data))
        return [_read(values, self.shift_s) for values in stored if kinds is None or values[_KIND_PLACE] in kinds]


def _read(values: Iterable[Any], shift_s: float) -> Interruption:
    row = Interruption(*values)
    try:
        row.kind, row.ending, row.activity = _KINDS[row.kind], _ENDS[row.ending], _ACTIVITIES[row.activity]
    except KeyError as error:
        raise ValueError(f"an interruption has the unknown value {error}") from error
    for name in _TIMES if shift_s else ():
        if (at_s := getattr(row, name)) is not None:
            setattr(row, name, at_s + shift_s)
    return row


class Interruptions:
    """Those of one process since its last `take`, or of a whole run."""

    def __init__(self) -> None:
        self._ended: list[Interruption] = []
        self._chunks: list[_Packed] = []
        #: By process. A master passes them on without unpacking them.
        self._open: dict[str, _Packed] = {}

    def rows(self, *, kinds: Container[str] | None = None) -> list[Interruption]:
        """Return those of these kinds, or all, in no particular order."""
        rows = self._ended_rows(kinds)
        for process, packed in interruptible(list(self._open.items())):
            for row in packed.rows(kinds):
                row.process = process
                rows.append(row)
        return rows

    def _ended_rows(self, kinds: Container[str] | None = None) -> list[Interruption]:
        recent = [row for row in self._ended if kinds is None or row.kind in kinds]
        return [row for chunk in interruptible(list(self._chunks)) for row in chunk.rows(kinds)] + recent

    def add_ended(self, row: Interruption) -> None:
        self._ended.append(row)
        if len(self._ended) >= _CHUNK_ROWS:
            self._chunks.append(_Packed.of(max(ended.end_s for ended in self._ended), self._ended))
            self._ended = []

    def set_open(self, process: str, at_s: float, rows: Iterable[Interruption]) -> None:
        """Replace the open interruptions of a process with those at this time."""
        self._open[process] = _Packed.of(at_s, rows)

    def take(self) -> dict[str, Any]:
        """Return everything since the last call as plain data."""
        folder = Folder()
        for row in self._ended_rows():
            folder.add(row)
        taken = {
            "ended": [list(_values(row)) for row in folder.rows()],
            "open": {process: list(packed) for process, packed in self._open.items()},
        }
        self._ended, self._chunks, self._open = [], [], {}
        return {key: value for key, value in taken.items() if value}

    def add(self, taken: dict[str, Any], shift_s: float = 0.0) -> None:
        """Add the result of another process's `take`, in any order. Errors: ValueError, TypeError."""
        for values in taken.get("ended", ()):
            self.add_ended(_read(values, shift_s))
        for process, (at_s, earlier_shift_s, data) in taken.get("open", {}).items():
            try:
                zlib.decompress(data)  # for its checksum
            except zlib.error as error:
                raise ValueError("the open interruptions are damaged") from error
            if process not in self._open or self._open[process].at_s <= at_s + shift_s:
                self._open[process] = _Packed(at_s + shift_s, earlier_shift_s + shift_s, data)

"""Bounded stores for pushes that a script has yet to take. Both remember an overflow."""

from collections import OrderedDict, deque
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.protocols.calls.messages import Push

#: What Python needs for the smallest push.
_OVERHEAD_BYTES: Final = 256
#: A server can invent any number of names. Beyond so many, a loss counts for all names.
_MAX_LOST_NAMES: Final = 64


@dataclass(slots=True, eq=False)
class Arrival:
    """A push, with its approximate size and the time when it was read."""

    push: Push
    size_bytes: int
    at_ns: int
    #: It has completed a request, so it cannot complete another.
    is_answer: bool = False
    #: Its name in the statistics, once it is recorded.
    row: str = ""

    def belongs_to(self, name: str | None, stream: Any) -> bool:
        """Whether the push has this name and this stream. None stands for any."""
        return name in (None, self.push.name) and stream in (None, self.push.stream)


class PushBacklog:
    """The queue of one consumer. It takes nothing after an overflow, so it never hides a gap."""

    __slots__ = ("_free_bytes", "arrivals", "has_overflowed")

    def __init__(self, limit_bytes: int) -> None:
        self.arrivals: deque[Arrival] = deque()
        self.has_overflowed = False
        self._free_bytes = limit_bytes

    def add(self, arrival: Arrival) -> None:
        self.has_overflowed |= self._free_bytes <= 0
        if not self.has_overflowed:
            self._free_bytes -= arrival.size_bytes + _OVERHEAD_BYTES
            self.arrivals.append(arrival)

    def pop(self) -> Arrival:
        arrival = self.arrivals.popleft()
        self._free_bytes += arrival.size_bytes + _OVERHEAD_BYTES
        return arrival


class UnreadPushes:
    """The pushes that no iterator has returned yet, for iterators that begin later. The oldest make room."""

    __slots__ = ("_lost_ns", "_size_bytes", "arrivals")

    def __init__(self) -> None:
        self.arrivals: OrderedDict[Arrival, None] = OrderedDict()
        self._size_bytes = 0
        #: By name, when the latest push arrived that had to make room. None stands for all names.
        self._lost_ns: dict[str | None, int] = {}

    def add(self, arrival: Arrival, limit_bytes: int) -> None:
        while self._size_bytes > limit_bytes:
            oldest, _ = self.arrivals.popitem(False)
            self._size_bytes -= oldest.size_bytes + _OVERHEAD_BYTES
            name, lost_ns = oldest.push.name, self._lost_ns
            lost_ns[name if name in lost_ns or len(lost_ns) < _MAX_LOST_NAMES else None] = oldest.at_ns
        self.arrivals[arrival] = None
        self._size_bytes += arrival.size_bytes + _OVERHEAD_BYTES

    def discard(self, arrival: Arrival) -> None:
        if arrival in self.arrivals:
            del self.arrivals[arrival]
            self._size_bytes -= arrival.size_bytes + _OVERHEAD_BYTES

    def discard_before(self, at_ns: int) -> None:
        while self.arrivals and (oldest := next(iter(self.arrivals))).at_ns < at_ns:
            self.discard(oldest)

    def take_loss(self, name: str | None, since_ns: int) -> bool:
        """Return whether pushes with this name, or with any, were lost since then. Each loss is returned once."""
        names = [
            lost
            for lost, at_ns in self._lost_ns.items()
            if at_ns >= since_ns and (name is None or lost in (name, None))
        ]
        for lost in names:
            del self._lost_ns[lost]
        return bool(names)

"""When requests were sent and ended, exactly enough to time an outage, in space that does not grow with the rate.

A burst is a series of requests of one name that ended in the same way and in the same second, took about equally long,
and followed each other within `GAP_NS`. Only its edges are kept. So every longer pause between successes has exact
ends, and a second has at most ten bursts of each sort; at a high rate it has one. The bursts of several processes are
put side by side, except for the quick successes that a master joins.
"""

import struct
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from itertools import pairwise, repeat
from typing import Final, NamedTuple

import numpy as np

from swarmproof.core.units import NS_PER_S, NS_PER_US, US_PER_S
from swarmproof.records.measurements.histogram import Ints

GAP_NS: Final = NS_PER_S // 10
#: A quicker request has not waited, so only its end is kept. Slower ones are sorted by each doubling of this.
WAIT_NS: Final = NS_PER_S // 4

#: Successes of several processes or names that follow each other so closely count as one burst.
TOUCHING_S: Final = GAP_NS / NS_PER_S / 2

_STORED: Final = struct.Struct("<Bq4d")
#: The same layout, for many at once.
BURST: Final = np.dtype([("ending", "u1"), ("requests", "<i8"), ("times_s", "<f8", 4)])


class Ending(IntEnum):
    """How requests ended. The values are stored."""

    SUCCEEDED = 0
    FAILED = 1
    #: Their users were stopped while they waited.
    ABANDONED = 2
    #: The script called them successes, but no response came.
    NO_RESPONSE = 3
    #: Successes without a response time, such as sent or pushed messages.
    UNTIMED = 4
    #: Successes that are taken back, because their bodies broke off later.
    WITHDRAWN = 5


class Burst(NamedTuple):
    """A burst as it is read. `ending` is an `Ending`, and times are seconds of the run's monotonic clock."""

    ending: int
    requests: float
    first_ended_s: float
    last_ended_s: float
    first_sent_s: float
    last_sent_s: float


class GrowingBurst:
    """A burst as it is recorded."""

    __slots__ = ("first_ended_ns", "first_sent_ns", "last_ended_ns", "last_sent_ns", "requests")

    def __init__(self, sent_ns: int, ended_ns: int) -> None:
        self.requests = 0
        self.first_sent_ns = self.last_sent_ns = sent_ns
        self.first_ended_ns = self.last_ended_ns = ended_ns


class Bursts:
    """The bursts of one name in one second. Requests may be added in any order."""

    __slots__ = ("_by_sort",)

    def __init__(self) -> None:
        self._by_sort: dict[tuple[Ending, int], list[GrowingBurst]] = {}

    def add(self, ending: Ending, sent_ns: int, ended_ns: int) -> GrowingBurst:
        """Add one request, and return its burst."""
        sort = ending, ((ended_ns - sent_ns) // WAIT_NS).bit_length()
        bursts = self._by_sort.setdefault(sort, [])
        for burst in reversed(bursts):
            if burst.first_ended_ns - GAP_NS <= ended_ns <= burst.last_ended_ns + GAP_NS:
                break
        else:
            bursts.append(burst := GrowingBurst(sent_ns, ended_ns))
        burst.requests += 1
        if ended_ns > burst.last_ended_ns:
            burst.last_ended_ns = ended_ns
        elif ended_ns < burst.first_ended_ns:
            burst.first_ended_ns = ended_ns
        if sent_ns > burst.last_sent_ns:
            burst.last_sent_ns = sent_ns
        elif sent_ns < burst.first_sent_ns:
            burst.first_sent_ns = sent_ns
        return burst

    def add_many(self, ending: Ending, took_ns: Ints, ended_ns: Ints, counts: Ints | None = None) -> None:
        """Add at least one request. `counts[i]` of them, by default one, share the times at `i`."""
        if took_ns.max() < WAIT_NS:
            self._add_alike(ending, took_ns, ended_ns, counts)
            return
        doublings = np.frexp(took_ns // WAIT_NS)[1]
        for doubling in np.flatnonzero(np.bincount(doublings)):
            chosen = doublings == doubling
            self._add_alike(ending, took_ns[chosen], ended_ns[chosen], None if counts is None else counts[chosen])

    def _add_alike(self, ending: Ending, took_ns: Ints, ended_ns: Ints, counts: Ints | None) -> None:
        ordered = np.sort(ended_ns, kind="stable")  # linear, since they are nearly in order
        gaps = (ordered[1:] - ordered[:-1] > GAP_NS).nonzero()[0].tolist()
        parts = [ordered[before + 1 : last + 1] for before, last in pairwise([-1, *gaps, len(ordered)])]
        for ends in parts:
            chosen = (ended_ns >= ends[0]) & (ended_ns <= ends[-1]) if len(parts) > 1 else slice(None)
            sent_ns = ended_ns[chosen] - took_ns[chosen]
            burst = self.add(ending, int(sent_ns[0]), int(ended_ns[chosen][0]))
            burst.requests += (len(ends) if counts is None else int(counts[chosen].sum())) - 1
            burst.first_ended_ns = min(burst.first_ended_ns, int(ends[0]))
            burst.last_ended_ns = max(burst.last_ended_ns, int(ends[-1]))
            burst.first_sent_ns = min(burst.first_sent_ns, int(sent_ns.min()))
            burst.last_sent_ns = max(burst.last_sent_ns, int(sent_ns.max()))

    def pack(self, second: int) -> list[list[int]]:
        """Return the fields of each `Burst`, in microseconds since `second`. Quick ones lack the last two."""
        zero_ns, packed = second * NS_PER_S, []
        for (ending, doubling), bursts in self._by_sort.items():
            for burst in bursts:
                times_ns = [burst.first_ended_ns, burst.last_ended_ns]
                if doubling:
                    times_ns += burst.first_sent_ns, burst.last_sent_ns
                packed.append([int(ending), burst.requests, *[int(at_ns - zero_ns) // NS_PER_US for at_ns in times_ns]])
        return packed


def to_bytes(packed: Iterable[Sequence[int]], zero_s: float) -> bytes:
    """Convert the packed bursts of a second that began at `zero_s` of the run's clock. Errors: ValueError."""
    stored = []
    for ending, requests, *times_us in packed:
        times_s = [zero_s + at_us / US_PER_S for at_us in times_us]
        try:
            stored.append(_STORED.pack(Ending(ending), requests, *times_s[:2], *(times_s[2:] or times_s)))
        except struct.error as error:
            raise ValueError("not a burst of requests") from error
    return b"".join(stored)


def from_bytes(stored: bytes) -> Iterator[Burst]:
    """Read what `to_bytes` returned."""
    return map(tuple.__new__, repeat(Burst), _STORED.iter_unpack(stored))  # `_make` would add a Python call to each

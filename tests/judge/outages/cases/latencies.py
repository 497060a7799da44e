"""Handwritten latencies around a fault."""

from collections.abc import Iterable

from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, Delta, LatencyRecorder

MS = 1_000_000
STRIKE = 100 * NS_PER_S + 300 * MS  # at 300 ms of second 100
HEAL = STRIKE + 1_200 * MS  # at 500 ms of second 101
LOAD_END = 120 * NS_PER_S
ECHO = "envelope echo"
CONNECT = "envelope connect"

#: (milliseconds from the strike at which it ended, milliseconds that it took, outcome, operation)
Ended = tuple[int, int, int, str]


def steady(begin_ms: int, end_ms: int, took_ms: int = 2, every_ms: int = 10) -> list[Ended]:
    """One good answer every `every_ms`."""
    return [(at, took_ms, OK, ECHO) for at in range(begin_ms, end_ms, every_ms)]


def delta_of(ended: Iterable[Ended]) -> Delta:
    recorder = LatencyRecorder()
    for at_ms, took_ms, outcome, name in ended:
        return_ns = STRIKE + at_ms * MS
        recorder.record(name, return_ns - took_ms * MS, return_ns - took_ms * MS, return_ns, outcome)
    return recorder.take()


#: Killed at once, twenty requests lost, refused connections, back 1.2 s later; two that waited are answered late.
KILL = [
    *steady(-6000, 0),
    *((2, 2, FAILED if place < 15 else UNKNOWN, ECHO) for place in range(20)),
    *((at, 1, FAILED, CONNECT) for at in range(5, 1200, 100)),
    *((1210, 1200, OK, ECHO) for _ in range(2)),
    *steady(1220, 8000),
]

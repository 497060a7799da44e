"""Records how the relay has affected the load, so that the application is not blamed for it."""

import statistics
import time
from collections import deque
from typing import Final

from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.service_kinds import FAILED_RELAY

HEARTBEAT_S: Final = 0.2
#: As for a gap in the watch of the pods.
_MAX_SILENCE_NS: Final = 2 * NS_PER_S
#: Heartbeats queue with the load. If half of them take this much longer than the fastest, the tunnel is full.
_MAX_QUEUEING_NS: Final = 100 * NS_PER_MS
#: Those of an hour.
_MAX_HEARTBEATS: Final = 18_000


class Health:
    """Any thread may call it. Times are monotonic."""

    def __init__(self) -> None:
        #: When each was sent, and its round trip.
        self._heartbeats: deque[tuple[int, int]] = deque(maxlen=_MAX_HEARTBEATS)
        self._load_ns: tuple[float, float] = (0, float("inf"))
        #: The latest failure: its start, its end and its cause.
        self._failure = (0, 0, "")
        #: Why there is no tunnel now.
        self._loss = ""
        self._has_refusals = False

    def note_heartbeat(self, sent_ns: int) -> None:
        self._note_silence()
        self._heartbeats.append((sent_ns, time.monotonic_ns() - sent_ns))
        self._loss = ""

    def note_loss(self, why: str) -> None:
        """It lasts until the next heartbeat."""
        self._loss = why

    def note_failure(self, why: str) -> None:
        now_ns = time.monotonic_ns()
        self._failure = (now_ns, now_ns, why)

    def note_refusal(self) -> None:
        self._has_refusals = True

    def observations(self, subject: str, load_start_ns: int, load_end_ns: int) -> list[Observation]:
        """A failure after the load counts too, because the final reads use the relay."""
        self._note_silence()
        self._load_ns = (load_start_ns, load_end_ns)
        from_ns, to_ns, why = self._failure
        if to_ns > load_start_ns:
            text = f"the relay into the cluster failed: {why}"
            return [Observation(FAILED_RELAY, subject, text, max(from_ns, load_start_ns), to_ns)]
        if trips_ns := self._round_trips_ns():
            queueing_ns = statistics.median(trips_ns) - min(trip_ns for _, trip_ns in self._heartbeats.copy())
            if queueing_ns > _MAX_QUEUEING_NS:
                text = f"the relay into the cluster was overloaded, and added {queueing_ns / NS_PER_MS:.0f} ms"
                return [Observation(FAILED_RELAY, subject, text)]
        return []

    def limits(self) -> list[str]:
        text = "response times without the relay: they include its tunnel through the API server"
        if trips_ns := self._round_trips_ns():
            median_ms, max_ms = statistics.median(trips_ns) / NS_PER_MS, max(trips_ns) / NS_PER_MS
            text += f" (median {median_ms:.1f} ms, up to {max_ms:.0f} ms)"
        refusals = "how the clients handle a refused connection: through the relay, it is accepted and then reset"
        return [text, refusals] if self._has_refusals else [text]

    def _round_trips_ns(self) -> list[int]:
        start_ns, end_ns = self._load_ns
        return [trip_ns for sent_ns, trip_ns in self._heartbeats.copy() if start_ns <= sent_ns <= end_ns]

    def _note_silence(self) -> None:
        now_ns = time.monotonic_ns()
        answered_ns = sum(self._heartbeats[-1]) if self._heartbeats else now_ns
        if self._loss or now_ns - answered_ns > _MAX_SILENCE_NS:
            why = self._loss or f"it stalled for {(now_ns - answered_ns) / NS_PER_S:.1f} s"
            self._failure = (answered_ns, now_ns, why)

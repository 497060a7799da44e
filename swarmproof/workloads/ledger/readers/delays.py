"""How far a ledger is behind the one that it follows, during the load and in the final read."""

import time
from collections import deque
from collections.abc import Collection, Sequence
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.records.histories.events import RecordedEvent
from swarmproof.records.histories.ledgers import DETAIL, LEDGER, WRITE, Delay, ref_and_id
from swarmproof.records.histories.operations import OK
from swarmproof.workloads.ledger.readers.read_writes import Write
from swarmproof.workloads.ledger.readers.reader import Reader, Snapshot

#: A follower is read at most so often, and less often if it would exceed one of the three budgets below.
READ_EVERY_S: Final = 1.0
_TIME_SHARE: Final = 0.2
_ROWS_PER_S: Final = 5000
_REQUESTS_PER_S: Final = 10
#: A failed read is followed by a new login.
_AFTER_FAILURE_S: Final = 2.0
#: A read that takes so much longer than usual shows a later moment, and would understate the delay.
_HELD_UP_S: Final = 2.0
#: One write of each such period is watched.
_SLOT_NS: Final = NS_PER_S // 4
#: The places of the watched writes that are looked up, besides the newest. A queue finishes the oldest next.
_LOOKED_UP: Final = (0, 2, 4, 6, 9, 16, 40)
#: Beyond these, the writes and the measurements are thinned out. The first and last measurements stay.
_MAX_WATCHED: Final = 2000
MAX_DELAYS: Final = 2000
_KEPT_AT_ENDS: Final = 150
#: If the last measurement is older than this, the first final read is one too.
_OUTDATED_NS: Final = 10 * NS_PER_S


class DelayMeter:
    """Measures the age of the oldest write that a follower has not reached.

    A write that a later one has overtaken does not count: it is lost or being retried, and no sign of a backlog.
    """

    def __init__(self, reader: Reader) -> None:
        self.reader = reader
        #: When it may read again (monotonic).
        self.due_at = 0.0
        self._watched: dict[int, Write] = {}
        self._reached_slot = -1
        self._writes = 0
        self._durations_s = deque([0.0], maxlen=3)
        #: Each with the ref of the write whose age it is.
        self._measured: list[tuple[Delay, str]] = []

    def note(self, event: RecordedEvent) -> None:
        """Take an event of the users into account."""
        if (event.model, event.key, event.status) != (LEDGER, self.reader.origin, OK):
            return
        at_ns = event.return_ns or event.call_ns
        slot = at_ns // _SLOT_NS
        if event.what == WRITE and event.call_ns >= self.reader.began_ns:
            self._writes += 1
            if slot > self._reached_slot and slot not in self._watched:
                self._watched[slot] = Write(*ref_and_id(event), OK, at_ns)
                if len(self._watched) > _MAX_WATCHED:
                    self._watched = dict(sorted(self._watched.items())[::2])
        elif event.what == DETAIL and event.value[1] is not None:  # an id that was assigned after the block
            ref, server_id = ref_and_id(event)
            for slot, write in self._watched.items():
                if write.ref == ref:
                    self._watched[slot] = write._replace(server_id=server_id)

    def measure(self) -> None:
        """Read once, unless no write is outstanding."""
        reader, began = self.reader, time.monotonic()
        writes = [write for _, write in sorted(self._watched.items())]
        if reader.ledger.lookup is not None:
            writes = [write for place, write in enumerate(writes) if place in _LOOKED_UP or write is writes[-1]]
        if reader.ignores_ids:
            writes = [write._replace(server_id=None) for write in writes]
        reader.answers.clear()
        try:
            snapshot = reader.read(writes, is_quiet=True) if writes else Snapshot()
        except Exception:  # as during a fault; only the final read has to succeed
            self.due_at = time.monotonic() + _AFTER_FAILURE_S
            return
        self._durations_s.append(took_s := time.monotonic() - began)
        usual_s = min(self._durations_s)  # one read that a fault has held up says nothing about the cost
        if writes and not reader.pages_read():
            reader.close()  # a fault may have ended its session
        elif took_s < usual_s + _HELD_UP_S or not self._measured:
            self._add(int(began * NS_PER_S), writes, snapshot)
        budgets_s = usual_s / _TIME_SHARE, snapshot.rows / _ROWS_PER_S, reader.trace.responses / _REQUESTS_PER_S
        self.due_at = began + max(READ_EVERY_S, *budgets_s)

    def note_final_read(self, at_ns: int, required: Sequence[Write], snapshot: Snapshot) -> None:
        """Use the first final read if the reads before it failed or were rare."""
        if self._measured and at_ns - self._measured[-1][0].at_ns > _OUTDATED_NS:
            self._add(at_ns, sorted(required, key=lambda write: write.at_ns), snapshot)

    def delays(self, required: Collection[str] | None = None) -> list[Delay]:
        """Return the measurements. `required` leaves out the waits for other refs, such as deleted ones."""
        return [delay for delay, ref in self._measured if required is None or not ref or ref in required]

    def _add(self, at_ns: int, writes: Sequence[Write], snapshot: Snapshot) -> None:
        reached = max((place for place, write in enumerate(writes, 1) if snapshot.has(write)), default=0)
        if reached:
            self._reached_slot = writes[reached - 1].at_ns // _SLOT_NS
            self._watched = {slot: write for slot, write in self._watched.items() if slot > self._reached_slot}
        since_ns, ref = (writes[reached].at_ns, writes[reached].ref) if writes[reached:] else (at_ns, "")
        self._measured.append((Delay(at_ns, min(since_ns, at_ns), self._writes), ref))
        if len(self._measured) > MAX_DELAYS:
            places = range(_KEPT_AT_ENDS, MAX_DELAYS - _KEPT_AT_ENDS)
            del self._measured[min(places, key=self._importance)]

    def _importance(self, place: int) -> float:
        """A measurement says least if its neighbours are close in time, and all three are short."""
        before, delay, after = (measured for measured, _ in self._measured[place - 1 : place + 2])
        return (after.at_ns - before.at_ns) * (1 + before.seconds + delay.seconds + after.seconds)


class Drain:
    """Follows the writes that the final reads still wait for. `quiet_s` without an arrival ends a backlog."""

    def __init__(self, quiet_s: float) -> None:
        self._quiet_s = quiet_s
        self._outstanding: dict[str, int] = {}
        #: A stale copy can lack a write again, and its return is no progress.
        self._arrived: set[str] = set()
        self._last_arrival_at = -float("inf")
        #: For each read with arrivals, when the oldest of them was written.
        self._fronts_ns: list[int] = []

    def add(self, at: float, outstanding: Sequence[Write]) -> None:
        """Note what the read at this time (monotonic) lacked."""
        now = {write.ref: write.at_ns for write in outstanding}
        if arrived := self._outstanding.keys() - now.keys() - self._arrived:
            self._arrived |= arrived
            self._last_arrival_at = at
            self._fronts_ns.append(min(self._outstanding[ref] for ref in arrived))
        self._outstanding = now

    def is_active(self, at: float) -> bool:
        return bool(self._outstanding) and at - self._last_arrival_at < self._quiet_s

    def pending_since_ns(self) -> int:
        """Return the time of the oldest write that may still be queued; 0 unless the oldest are done first."""
        front_ns = min(self._fronts_ns[len(self._fronts_ns) * 3 // 4 :])
        return max(0, front_ns - int(self._quiet_s * NS_PER_S)) if front_ns > min(self._fronts_ns) else 0

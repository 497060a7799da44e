"""What is counted in batches: requests that ended well, for Locust's statistics and for the latency recorder.

Such a request costs a few appends to lists: when it was meant to go, when it went, when it was answered, and in the
engine how many others share these three times (those that one recv answered and one send carried). Once a second,
or several times if they are many, numpy turns them into what would be there if each had been recorded alone: the same
numbers in Locust's tables and the same histograms.

At low rates each is recorded alone, before its event loop looks for the next reply, unless a request is about to be
due. That takes longer, but nobody waits for it, whereas numpy takes as long for a few requests as for hundreds.

Whatever did not end well is rare and takes the ordinary way (`client.recording.requests`). Locust's `request` event is
not fired for what is counted here. Scripted users come here only while nobody but Locust's own statistics listens to
it; in the engine other listeners hear of failures only.
"""

import struct
import time
from collections import deque
from collections.abc import Generator, Iterator
from time import monotonic_ns
from typing import Any, Final

import numpy as np
from gevent import get_hub
from locust import stats as locust_stats
from locust.env import Environment
from numpy.typing import NDArray

from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.locust_adapter.statistics import log_batch
from swarmproof.load.scheduling.timing.due_timer import somebody_is_awaited
from swarmproof.load.scheduling.timing.loop_watchers import before_poll
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.request_watches import WATCHES
from swarmproof.records.measurements.histogram import count_distinct
from swarmproof.records.measurements.latency import OK
from swarmproof.records.measurements.latency_recorder import BY_CLIENT

LOOK_EVERY_S: Final = 0.25
# While no more than this have come from one look to the next, each is recorded alone; so many before each poll.
FEW_IN_A_LOOK: Final = 100
FEW: Final = 8
# Above this many of one name, numpy costs less than recording each alone.
MAX_BACKLOG: Final = 5 * FEW
# Locust's tables and our records are read once a second, and the recorder asks for what there is before that. Only
# large batches are handed on in between, so that none takes longer than some milliseconds at the highest rates.
LARGE: Final = 2_500
# Where nobody asks (no recorder runs), so many looks after the last time.
LOOKS_AT_MOST: Final = 5
# From so many values on, counting them all in one table is faster than sorting them.
MANY: Final = 1_000
# What is handed on in between goes in parts of at least this, and replies are read for a while after each.
PART_NS: Final = 100_000
PAUSE_S: Final = 0.001


Ints = NDArray[np.int64]


class Tally:
    """Requests of one operation that ended well. `length` is the size that Locust shows for each response.

    Hot paths keep the `append` of its lists. Where each request is alone `counts` stays empty.
    """

    __slots__ = (
        "_class_name",
        "_environment",
        "_node",
        "_singly",
        "adding",
        "appends",
        "call",
        "counts",
        "intended",
        "length",
        "lengths_sum",
        "name",
        "operation",
        "request_type",
        "returned",
        "watch",
    )

    def __init__(
        self,
        environment: Environment,
        operation: str,
        request_type: str,
        name: str,
        length: int,
        *,
        class_name: str = "",
        node: str = "",
        singly: bool = False,
    ) -> None:
        #: Whoever adds requests singly also shows them to the watch. For the engine, the tally does.
        self.watch, self._singly = WATCHES[operation, class_name], singly
        self._class_name = class_name
        self._node = node
        self._environment = environment
        self.operation = operation
        self.request_type = request_type
        self.name = name
        self.length = length
        self.lengths_sum = 0  # of responses whose sizes differ, beside `length` for each
        # Lists: an append to an `array` takes six times as long, which is more than turning them into one later.
        self.intended: list[int] = []
        self.call: list[int] = []
        self.returned: list[int] = []
        self.counts: list[int] = []
        # Made once for all connections: a method of its own for each would be cold memory when its turn comes.
        self.appends = (self.intended.append, self.call.append, self.returned.append, self.counts.append)
        self.adding = self.add

    def add(self, intended_ns: int, call_ns: int, return_ns: int, count: int = 1) -> None:
        """`count` requests with these times."""
        self.intended.append(intended_ns)
        self.call.append(call_ns)
        self.returned.append(return_ns)
        self.counts.append(count)

    def waiting(self) -> int:
        """How many requests were added and are not handed on."""
        return sum(self.counts) if self.counts else len(self.returned)

    def record_few(self, most: int) -> int:
        """Record those that were added first one by one, at most so many; how many they were."""
        counts = self.counts
        responses_ns: list[int] = []
        while self.returned and len(responses_ns) + (counts[0] if counts else 1) <= most:
            intended_ns, call_ns, return_ns = self.intended.pop(0), self.call.pop(0), self.returned.pop(0)
            self._show_to_watch(intended_ns, call_ns, return_ns)
            for _ in range(counts.pop(0) if counts else 1):
                recorder.latency.record(
                    self.operation, intended_ns, call_ns, return_ns, OK, self._class_name, BY_CLIENT
                )
                responses_ns.append(return_ns - intended_ns)
        if responses_ns:
            self._count_for_class(len(responses_ns), return_ns)
        for response_ns in responses_ns:  # last, because a plugin's code may raise here
            length, self.lengths_sum = self.length + self.lengths_sum, 0  # Locust keeps only their sum
            # Locust annotates the time as an int, although its clients pass floats.
            self._environment.stats.log_request(self.request_type, self.name, response_ns / NS_PER_MS, length)  # type: ignore[arg-type]
        return len(responses_ns)

    def _show_to_watch(self, intended_ns: int, call_ns: int, return_ns: int) -> None:
        if not self._singly and return_ns - intended_ns > self.watch.floor_ns:
            self.watch.add(intended_ns, call_ns, return_ns)

    def _count_for_class(self, successes: int, last_ns: int) -> None:
        if self._class_name and successes:
            account = recorder.evidence.load.classes[self._class_name]
            account.count_request(self.operation, OK, successes)
            if self._node:
                account.count_for_node(self._node, OK, last_ns, successes)

    def parts(self) -> Iterator[None]:
        """Hand on all that was added. The lists stay the same objects, and take what is added between the parts."""
        if (left := self.waiting()) <= MAX_BACKLOG:
            while left > 0 and (recorded := self.record_few(FEW)):
                left -= recorded
                yield
            if left <= 0 or not self.returned:
                return
        columns = (self.intended, self.call, self.returned, self.counts)
        taken = [column[:] for column in columns]
        lengths_sum, self.lengths_sum = self.lengths_sum, 0
        for column in columns:
            column.clear()
        yield
        intended = yield from _as_array(taken[0])
        call = yield from _as_array(taken[1])
        returned = yield from _as_array(taken[2])
        counts = (yield from _as_array(taken[3])) if taken[3] else None
        if not self._singly:
            slowest = (returned - intended).argmax()
            self._show_to_watch(int(intended[slowest]), int(call[slowest]), int(returned[slowest]))
        successes = len(returned) if counts is None else int(counts.sum())
        lengths_sum += self.length * successes
        yield from recorder.latency.record_runs_in_parts(
            self.operation, intended, call, returned, counts, sender=self._class_name
        )
        self._count_for_class(successes, int(returned[-1]))
        yield
        statistics = self._environment.stats
        entries = (statistics.total, statistics.entries[(self.name, self.request_type)])
        feed(entries, intended, returned, counts, lengths_sum)


def _as_array(numbers: list[int]) -> Generator[None, None, Ints]:
    """These numbers, in parts; the list is empty then."""
    array = np.empty(len(numbers), dtype=np.int64)
    while numbers:
        start = max(0, len(numbers) - LARGE)
        array[start : len(numbers)] = _packed(numbers[start:])
        del numbers[start:]
        yield
    return array


def _packed(numbers: list[int]) -> Any:
    """Return the numbers in a form that NumPy copies quickly. It takes twice as long to convert a list itself."""
    try:
        return np.frombuffer(struct.Struct(f"{len(numbers)}n").pack(*numbers), dtype=np.intp)
    except struct.error:  # a float, or a 32-bit machine
        return numbers


def feed(entries: Any, intended_ns: Ints, return_ns: Ints, counts: Ints | None, lengths_sum: int) -> None:
    """Add requests to entries of Locust's statistics as `StatsEntry.log` would have, one by one."""
    response_ms = (return_ns - intended_ns) / NS_PER_MS
    total = len(return_ns) if counts is None else int(counts.sum())
    # Not `@`: that is BLAS, whose second thread then spins on the core that the server needs.
    total_ms = float((response_ms if counts is None else response_ms * counts).sum())
    shortest_ms, longest_ms = float(response_ms.min()), float(response_ms.max())
    buckets = weigh(_bucket(response_ms), counts)
    # One epoch offset for the batch: Locust counts by the second.
    seconds = weigh((return_ns / NS_PER_S + (time.time() - monotonic_ns() / NS_PER_S)).astype(np.int64), counts)
    log_batch(
        entries,
        total,
        total_ms=total_ms,
        shortest_ms=shortest_ms,
        longest_ms=longest_ms,
        lengths_sum=lengths_sum,
        seconds=seconds,
        buckets=buckets,
    )


def weigh(values: Ints, counts: Ints | None) -> list[tuple[int, int]]:
    """Each distinct value, and how often it occurs; `counts` says how often each stands for itself."""
    lowest = int(values.min())
    if len(values) >= MANY and int(values.max()) - lowest < len(values):
        # Whole numbers below 2**53 in doubles: exact.
        table = np.bincount(values - lowest, weights=counts).astype(np.int64)
        found = np.flatnonzero(table)
        return list(zip((found + lowest).tolist(), table[found].tolist(), strict=True))
    distinct, totals = count_distinct(values, counts)
    return list(zip(distinct.tolist(), totals.tolist(), strict=True))


_LOCUSTS_OWN: Final = locust_stats.bucket_response_time


def _bucket(response_ms: Any) -> Any:
    """Locust's rounding (`bucket_response_time`), for all at once; one that was put in its place is asked for each."""
    if locust_stats.bucket_response_time is not _LOCUSTS_OWN:
        return np.array([locust_stats.bucket_response_time(one) for one in response_ms.tolist()], dtype=np.int64)
    # Steps of 1 below 100 ms, 10 below a second, 100 below ten, 1000 above; halves to the even one, as round().
    step = np.where(response_ms < 100, 1.0, np.where(response_ms < 1_000, 10.0, np.where(response_ms < 1e4, 1e2, 1e3)))
    return (np.rint(response_ms / step) * step).astype(np.int64)


class Statistics:
    """All tallies of one environment, handed on by a timer of the hub."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._tallies: dict[tuple[str, str, int, bool, str, str], Tally] = {}
        self._looks = 0
        self._batches: deque[Iterator[None]] = deque()  # those that somebody has begun to hand on
        loop = get_hub().loop
        # They do not keep the hub from ending.
        self._timer = loop.timer(LOOK_EVERY_S, LOOK_EVERY_S, ref=False)
        self._timer.start(self._look)
        self._again: Any = None  # a timer
        # After the callbacks that gevent runs before each poll. Without it all goes in batches.
        self._before_poll = before_poll(loop, ref=False, priority=-2)
        self._alone = 0  # requests that were recorded alone since the last look
        self._come = 0  # all that had come until then
        recorder.gatherers.add(self)
        environment.events.reset_stats.add_listener(self._on_reset)
        environment.events.spawning_complete.add_listener(self._on_spawned)

    def tally(
        self,
        operation: str,
        request_type: str,
        name: str,
        length: int,
        *,
        singly: bool = False,
        class_name: str = "",
        node: str = "",
    ) -> Tally:
        """Return the tally that the connections of a user class to a node share. `singly`: its `counts` stay empty."""
        key = (request_type, name, length, singly, class_name, node)
        tally = self._tallies.get(key)
        if tally is None:
            tally = self._tallies[key] = Tally(
                self._environment,
                operation,
                request_type,
                name,
                length,
                class_name=class_name,
                node=node,
                singly=singly,
            )
        return tally

    @bookkeeping
    def flush(self) -> None:
        """Hand on all that was added."""
        for _ in self.parts():
            pass

    def parts(self) -> Iterator[None]:
        """The same in parts. Several may do it at a time, and leave off anywhere: what was begun is not lost."""
        self._looks = 0
        self._batches.extend(tally.parts() for tally in self._tallies.values() if tally.returned)
        while self._batches:
            try:
                next(self._batches[0])
            except StopIteration:
                self._batches.popleft()
            except Exception:
                self._batches.popleft()
                raise
            else:
                yield

    def _on_reset(self, **_: Any) -> None:
        self.flush()  # what was before is reset with all else: Locust does it after this event

    def _on_spawned(self, **_: Any) -> None:
        if self._environment.reset_stats:  # Locust has done it just now (`--reset-stats`)
            self.flush()
            self._environment.stats.reset_all()

    @bookkeeping  # its timer also fires after the test, when the hub's errors are no longer collected
    def _look(self) -> None:
        come = self._environment.stats.total.num_requests + sum(tally.waiting() for tally in self._tallies.values())
        if self._before_poll is not None:
            if come - self._come > FEW_IN_A_LOOK:
                self._before_poll.stop()
            elif not self._before_poll.active:
                self._before_poll.start(self._record_few)
        self._come, self._alone = come, 0
        self._looks += 1
        if self._looks >= LOOKS_AT_MOST or any(len(tally.returned) >= LARGE for tally in self._tallies.values()):
            self._go_on(self.parts())

    def _record_few(self) -> None:
        if somebody_is_awaited():
            return
        backlog = 0
        for tally in self._tallies.values():
            backlog += len(tally.returned)
        if not 0 < backlog <= MAX_BACKLOG:  # a longer one shows that the event loop has no idle time
            return
        left = FEW
        for tally in self._tallies.values():
            if left and tally.returned:
                left -= tally.record_few(left)
        self._alone += FEW - left
        if self._alone > FEW_IN_A_LOOK:
            self._before_poll.stop()

    def _go_on(self, parts: Iterator[None]) -> None:
        end_ns = monotonic_ns() + PART_NS
        for _ in parts:
            if monotonic_ns() >= end_ns:
                if self._again is not None:
                    self._again.close()
                self._again = get_hub().loop.timer(PAUSE_S, ref=False)  # anew: one that is started again comes early
                self._again.start(self._go_on, parts)
                return


_STATISTICS: Final = EnvironmentState[Statistics]("batched_statistics")


def statistics_of(environment: Environment) -> Statistics:
    """The one of this environment."""
    return _STATISTICS.get_or_create(environment, lambda: Statistics(environment))

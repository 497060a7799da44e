"""The hot path of a load generator: times go into histograms, and these into the process's file.

`take` gives a *delta*, plain data that can be sent or written; `swarmproof.records.measurements.latency` adds deltas
up.
"""

import time
import zlib
from collections import Counter, defaultdict
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import msgpack
import numpy as np
from numpy.typing import NDArray

from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.records.clock import read_clock
from swarmproof.records.measurements.bursts import GAP_NS, WAIT_NS, Bursts, Ending, GrowingBurst
from swarmproof.records.measurements.histogram import NO_TIMES, GrowingHistogram, Histogram, Ints, merge
from swarmproof.records.measurements.senders import NO_SENDER, Entries, join_senders
from swarmproof.records.storage.appending import Appender

OK = 0
FAILED = 1
UNKNOWN = 2
CANCELLED = 3
OUTCOMES = (OK, FAILED, UNKNOWN, CANCELLED)
#: Recorded in place of OK if the script calls a request a success although no response came. It counts as OK in every
#: table, and as a failure in the search for outages.
NO_RESPONSE = 4

_ENDINGS = (Ending.SUCCEEDED, Ending.FAILED, Ending.FAILED, Ending.ABANDONED, Ending.NO_RESPONSE)
#: No request is close enough to extend it.
_NO_BURST = GrowingBurst(-NS_PER_S, -NS_PER_S)

RESPONSE = "response"
SERVICE = "service"

#: Histograms of one second (or of the whole run) that wait until they are merged: many at once cost less than each.
_MERGE_AT = 16

#: Of more seconds than this, those that are over are kept small: nobody takes them.
_TAKEN_WITHIN = 10


#: "clock": a reading; "operations": operation -> second -> [[ok, failed, unknown, cancelled], packed response, packed
#: service]; "span": [when the first was due, when the last ended] in ns, None when nothing ended; where there are any,
#: "waits": operation -> second -> [packed response, packed service] of the cancelled ones, until their users were
#: stopped; "evidence": see `swarmproof.records.measurements.evidence`; "names": [limit, protected] of `RequestNames`;
#: "metrics": see `MetricRecorder.take`; "untimed": operation -> second -> how many of its successes had no time;
#: "bursts": operation -> second -> see `Bursts.pack`.
#: "refused": operation -> second -> how many calls a circuit breaker refused; "of_listeners": a delta of the requests
#: of `test_start` and `test_stop`, for which release 0.4.0 wrote "listeners": [operation, outcome, count].
#: "senders" and "shared" divide these entries by user class: see `swarmproof.records.measurements.senders`.
#: A master's merged delta has "sums" in place of operations and bursts: [operation, second, whether it is of rows
#: without failures, outcomes, packed response, packed service, stored bursts], and the sender of each in
#: "sum_senders". Its "blur_ns" says how far the seconds of its workers lie beside its own.
Delta = dict[str, Any]
#: What adding something else in place of a delta can raise.
INVALID_DELTA = (ValueError, TypeError, LookupError, AttributeError, OverflowError)


class Extent(NamedTuple):
    """Where deltas are in their process's file. `crc32` is of the whole file up to `end`."""

    begin: int = 0
    end: int = 0
    crc32: int = 0


def requests_in(delta: Delta) -> int:
    """Count the requests of a process's delta, whatever their outcome."""
    return sum(sum(row[0]) for seconds in delta["operations"].values() for row in seconds.values())


def recorded_in(delta: Delta) -> int:
    """As `requests_in`, with the requests of listeners."""
    of_listeners = listeners_in(delta)
    return requests_in(delta) + (requests_in(of_listeners) if of_listeners else 0)


def listeners_in(delta: Delta) -> Delta | None:
    """Return the delta of the listeners' requests. Those of release 0.4.0 get the second in which they were written."""
    if "listeners" not in delta:
        return delta.get("of_listeners")
    counts: dict[str, list[int]] = {}
    for operation, outcome, count in delta["listeners"]:
        counts.setdefault(operation, [0] * len(OUTCOMES))[outcome] += int(count)
    second = delta["clock"][0] // NS_PER_S
    operations = {operation: {second: [outcomes, NO_TIMES, NO_TIMES]} for operation, outcomes in counts.items()}
    return {"clock": delta["clock"], "operations": operations}


#: Who records an operation. A script may also fire Locust's event for it; see `LatencyRecorder.newest`.
_BY_SCRIPT = 0
BY_CLIENT = 1


class LatencyRecorder:
    """Records times of operations in this process. Not thread-safe; greenlets are fine.

    `sender` is the name of the user class whose operation it is.
    """

    def __init__(self) -> None:
        self._senders: dict[str, _Sender] = defaultdict(_Sender)
        self._span: tuple[int, int] | None = None
        #: The operation and response time of the last record, so that a script's event for it is not counted again.
        #: None after a record of our own, because another user's request may have the same name and time.
        self.newest: tuple[str, int] | None = None
        #: When users are told to stop their waiting is over (ns); None while they are not.
        self.stopped_ns: int | None = None
        #: While the listeners of `test_start` or `test_stop` run, requests sent from then on go to `listeners`.
        self.listeners_since_ns: int | None = None
        self._listeners: LatencyRecorder | None = None
        self._listener_names: set[str] = set()

    @property
    def listeners(self) -> LatencyRecorder:
        """The recorder for the requests of listeners, which are not load."""
        if self._listeners is None:
            self._listeners = LatencyRecorder()
        return self._listeners

    def record(  # noqa: PLR0917 - calls with keywords are slower
        self,
        operation: str,
        intended_ns: int,
        call_ns: int,
        return_ns: int,
        outcome: int = OK,
        sender: str = NO_SENDER,
        origin: int = _BY_SCRIPT,
    ) -> None:
        """One ended operation; times are ``time.monotonic_ns()``. Our own code passes `BY_CLIENT` as `origin`."""
        took_ns = return_ns - intended_ns
        self.newest = None if origin == BY_CLIENT else (operation, took_ns)
        if self.listeners_since_ns is not None and self.is_of_listener(call_ns):
            self._listener_names.add(operation)
            self.listeners.record(operation, intended_ns, call_ns, return_ns, outcome)
            return
        seconds = self._senders[sender].seconds[operation]
        number = return_ns // NS_PER_S
        second = seconds.get(number)
        if second is None:
            if len(seconds) >= _TAKEN_WITHIN:
                seconds[next(reversed(seconds))].compact()
            second = seconds[number] = Second()
        if outcome or took_ns >= WAIT_NS:
            # A failure says something about the time at which it was sent, however late that was.
            second.bursts.add(_ENDINGS[outcome], intended_ns if outcome in (OK, CANCELLED) else call_ns, return_ns)
            if outcome == CANCELLED:
                second.outcomes[CANCELLED] += 1
                self._cover(return_ns, return_ns)
                return
            outcome = OK if outcome == NO_RESPONSE else outcome
        elif 0 <= return_ns - (burst := second.quick_successes).last_ended_ns <= GAP_NS:
            burst.last_ended_ns = return_ns
            burst.requests += 1
        else:
            second.quick_successes = second.bursts.add(Ending.SUCCEEDED, return_ns, return_ns)
        second.outcomes[outcome] += 1
        second.add_one(took_ns // NS_PER_US, (return_ns - call_ns) // NS_PER_US)
        self._cover(intended_ns, return_ns)

    def cancelled(self, operation: str, intended_ns: int, call_ns: int, now_ns: int, sender: str = NO_SENDER) -> None:
        """One whose user is stopped now, while it waits."""
        self.record(operation, intended_ns, call_ns, now_ns, CANCELLED, sender, BY_CLIENT)
        until_ns = now_ns if self.stopped_ns is None else min(now_ns, self.stopped_ns)
        if until_ns > intended_ns and not self.is_of_listener(call_ns):
            waits = self._senders[sender].waits[operation].setdefault(now_ns // NS_PER_S, Waits())
            waits.response.add((until_ns - intended_ns) // NS_PER_US)
            waits.service.add((until_ns - min(call_ns, until_ns)) // NS_PER_US)

    def fail_afterwards(self, operation: str, return_ns: int, now_ns: int, sender: str = NO_SENDER) -> None:
        """Correct a success recorded at `return_ns`, perhaps in an earlier delta: it failed now. Its time stays."""
        if self.is_of_listener(return_ns) and operation in self._listener_names:
            self.listeners.fail_afterwards(operation, return_ns, now_ns)
            return
        second = self._senders[sender].second(operation, return_ns // NS_PER_S)
        second.outcomes[OK] -= 1
        second.bursts.add(Ending.WITHDRAWN, return_ns, return_ns)
        self._add_untimed(operation, now_ns, FAILED, sender)

    def record_untimed(self, operation: str, return_ns: int, outcome: int, sender: str = NO_SENDER) -> None:
        """One that ended, nobody knows how long after it began."""
        if self.is_of_listener(return_ns):
            self._listener_names.add(operation)
            self.listeners.record_untimed(operation, return_ns, outcome)
        else:
            self._add_untimed(operation, return_ns, outcome, sender)

    def record_refused(self, operation: str, now_ns: int, sender: str = NO_SENDER) -> None:
        """Count a call that a circuit breaker refused."""
        if self.is_of_listener(now_ns):
            self.listeners.record_refused(operation, now_ns)
        else:
            self._senders[sender].refused[operation][now_ns // NS_PER_S] += 1

    def is_of_listener(self, call_ns: int) -> bool:
        return self.listeners_since_ns is not None and call_ns >= self.listeners_since_ns

    def _add_untimed(self, operation: str, return_ns: int, outcome: int, sender: str) -> None:
        second = self._senders[sender].second(operation, return_ns // NS_PER_S)
        second.bursts.add(_ENDINGS[outcome] if outcome else Ending.UNTIMED, return_ns, return_ns)
        second.outcomes[OK if outcome == NO_RESPONSE else outcome] += 1
        if outcome == OK:
            self._senders[sender].untimed[operation][return_ns // NS_PER_S] += 1
        self._cover(return_ns, return_ns)

    def record_runs(
        self, operation: str, intended_ns: Ints, call_ns: Ints, return_ns: Ints, counts: Ints | None
    ) -> None:
        """Many operations that ended well: `counts[i]` of them (None: one) share the three times at `i`.

        Folded at once: the caller has gathered them for a while.
        """
        for _ in self.record_runs_in_parts(operation, intended_ns, call_ns, return_ns, counts):
            pass

    def record_runs_in_parts(
        self,
        operation: str,
        intended_ns: Ints,
        call_ns: Ints,
        return_ns: Ints,
        counts: Ints | None,
        *,
        sender: str = NO_SENDER,
    ) -> Iterator[None]:
        """The same in parts, between which the caller may do something else; recorded at the end, all at once."""
        of_listeners = None
        if self.listeners_since_ns is not None and not (is_load := call_ns < self.listeners_since_ns).all():
            of_listeners = _selected(~is_load, intended_ns, call_ns, return_ns, counts)
            intended_ns, call_ns, return_ns, counts = _selected(is_load, intended_ns, call_ns, return_ns, counts)
        found = yield from _seconds_of(intended_ns, call_ns, return_ns, counts)
        if of_listeners:
            self._listener_names.add(operation)
            self.listeners.record_runs(operation, *of_listeners)
        if not found:
            return
        for number, count, response, service, times in found:
            second = self._senders[sender].second(operation, number)
            second.bursts.add_many(Ending.SUCCEEDED, *times)
            second.outcomes[OK] += count
            second.response.append(response)
            second.service.append(service)
        self._cover(int(intended_ns.min()), int(return_ns.max()))

    def take(self) -> Delta:
        """Everything since the last ``take`` as plain data (msgpack-able); empty ``operations`` when nothing."""
        senders, self._senders = self._senders, defaultdict(_Sender)
        span, self._span = self._span, None
        entries = join_senders({name: sender.pack() for name, sender in senders.items()})
        return {"clock": read_clock(), "operations": {}, "span": span, "bursts": {}} | entries | self.take_listeners()

    def take_listeners(self) -> Delta:
        """As `take`, but return only the entry for the requests of listeners; {} if there are none."""
        listeners, self._listeners = self._listeners, None
        return {"of_listeners": listeners.take()} if listeners else {}

    def forget_listeners(self) -> None:
        """`reset` keeps their requests, because some listeners of `test_start` run before the recording begins."""
        self._listeners = None
        self._listener_names.clear()

    def reset(self) -> None:
        self._senders.clear()
        self._span = None
        self.stopped_ns = None

    def _cover(self, first_ns: int, last_ns: int) -> None:
        """A sample was due at `first_ns` (the earliest of several), one ended at `last_ns` (the latest)."""
        span = self._span
        if span is None or first_ns < span[0]:
            self._span = joined(span, (first_ns, last_ns))
        elif last_ns > span[1]:
            self._span = span[0], last_ns


class _Sender:
    """What one user class has sent since the last `take`, by operation and second."""

    __slots__ = ("refused", "seconds", "untimed", "waits")

    def __init__(self) -> None:
        self.seconds: dict[str, dict[int, Second]] = defaultdict(dict)
        self.waits: dict[str, dict[int, Waits]] = defaultdict(dict)
        self.untimed: dict[str, Counter[int]] = defaultdict(Counter)
        self.refused: dict[str, Counter[int]] = defaultdict(Counter)

    def second(self, operation: str, number: int) -> Second:
        seconds = self.seconds[operation]
        return seconds.get(number) or seconds.setdefault(number, Second())

    def pack(self) -> Entries:
        rows = self.seconds.items()
        return {
            "operations": {name: {at_s: row.pack() for at_s, row in seconds.items()} for name, seconds in rows},
            "bursts": {name: {at_s: row.bursts.pack(at_s) for at_s, row in seconds.items()} for name, seconds in rows},
            "waits": {
                name: {at_s: row.pack() for at_s, row in seconds.items()} for name, seconds in self.waits.items()
            },
            "untimed": {name: dict(seconds) for name, seconds in self.untimed.items()},
            "refused": {name: dict(seconds) for name, seconds in self.refused.items()},
        }


def warm_up() -> None:
    """Let numpy load what it loads when it is first used: some ten milliseconds, in which no reply would be read."""
    scratch = LatencyRecorder()
    now_ns = np.array([time.monotonic_ns()])
    scratch.record_runs("", now_ns, now_ns, now_ns, None)
    scratch.take()


def _selected(
    mask: NDArray[np.bool_], intended_ns: Ints, call_ns: Ints, return_ns: Ints, counts: Ints | None
) -> tuple[Ints, Ints, Ints, Ints | None]:
    return intended_ns[mask], call_ns[mask], return_ns[mask], None if counts is None else counts[mask]


#: A second, how many ended well in it, their response and service times, and the arguments of `Bursts.add_many`.
_Found = list[tuple[int, int, Histogram, Histogram, tuple[Ints, Ints, Ints | None]]]


def _seconds_of(
    intended_ns: Ints, call_ns: Ints, return_ns: Ints, counts: Ints | None
) -> Generator[None, None, _Found]:
    """Samples (each `counts` times, or once) by the seconds in which they ended; pauses between two histograms."""
    response_ns = return_ns - intended_ns
    service_us = (return_ns - call_ns) // NS_PER_US
    at_second = return_ns // NS_PER_S
    found: _Found = []
    changes = np.flatnonzero(at_second[1:] != at_second[:-1]) + 1  # few, so nearly nothing is left to sort
    for second in sorted({*at_second[:1].tolist(), *at_second[changes].tolist()}):
        yield
        chosen = at_second == second
        weights = None if counts is None else counts[chosen]
        number = int(np.count_nonzero(chosen)) if weights is None else int(weights.sum())
        times = response_ns[chosen], return_ns[chosen], weights
        response = Histogram.of(times[0] // NS_PER_US, weights)
        yield
        found.append((second, number, response, Histogram.of(service_us[chosen], weights), times))
    return found


class LatencyLog:
    """Appends deltas to a process's file as they are taken: what was recorded survives the process."""

    def __init__(self, path: Path, process: str) -> None:
        self._file = Appender(path)
        self._process = process
        self._last = Extent()

    def append(self, delta: Delta) -> Extent | None:
        """Return where the delta belongs in the file; None for an empty one, which is not written."""
        if not (delta["operations"] or delta.keys() & {"evidence", "metrics", "of_listeners", "refused"}):
            return None
        self._file.write(data := msgpack.packb(delta))
        self._last = Extent(self._last.end, self._last.end + len(data), zlib.crc32(data, self._last.crc32))
        return self._last

    def close(self) -> None:
        self._file.close()


class Second:
    """One operation in one second: how many ended how, and their histograms, merged when asked for."""

    __slots__ = ("_one_by_one", "bursts", "outcomes", "quick_successes", "response", "service")

    def __init__(self) -> None:
        self.outcomes = [0, 0, 0, 0]
        self.bursts = Bursts()
        #: The burst that the next quick success probably belongs to.
        self.quick_successes = _NO_BURST
        self.response: list[Histogram] = []
        self.service: list[Histogram] = []
        self._one_by_one: tuple[GrowingHistogram, GrowingHistogram] | None = None

    def add_one(self, response_us: int, service_us: int) -> None:
        if self._one_by_one is None:
            self._one_by_one = (both := GrowingHistogram()), both  # the times are equal until a request is late
        response, service = self._one_by_one
        if service is not response:
            service.add(service_us)
        elif service_us != response_us:
            self._one_by_one = response, (service := response.copy())
            service.add(service_us)
        response.add(response_us)

    def compact(self) -> None:
        if self._one_by_one is not None:
            response, service = self._one_by_one
            self.response.append(response.histogram())
            self.service.append(service.histogram())
            self._one_by_one = None
        self.response = [merge(self.response)]
        self.service = [merge(self.service)]

    def histogram(self, kind: str) -> Histogram:
        if len(self.response) != 1 or self._one_by_one is not None:
            self.compact()
        found: list[Histogram] = getattr(self, kind)
        return found[0]

    def pack(self) -> list[Any]:
        if self._one_by_one is not None and not self.response:
            response, service = self._one_by_one
            return [self.outcomes, response.pack(), service.pack()]
        self.compact()
        return [self.outcomes, self.response[0].pack(), self.service[0].pack()]

    def add(self, outcomes: list[int], response: Histogram, service: Histogram) -> None:
        for outcome in OUTCOMES:
            self.outcomes[outcome] += outcomes[outcome]
        self.response.append(response)
        self.service.append(service)
        if len(self.response) >= _MERGE_AT:
            self.compact()


class Waits:
    """How long requests had waited that were cancelled in one second."""

    __slots__ = ("response", "service")

    def __init__(self) -> None:
        self.response, self.service = GrowingHistogram(), GrowingHistogram()

    def pack(self) -> list[Any]:
        return [self.response.pack(), self.service.pack()]


def joined(one: tuple[int, int] | None, other: tuple[int, int]) -> tuple[int, int]:
    """From the earlier begin to the later end."""
    return other if one is None else (min(one[0], other[0]), max(one[1], other[1]))

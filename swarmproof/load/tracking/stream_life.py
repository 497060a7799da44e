"""The life of one streamed response, for any protocol: its head, its progress and its end.

The client records the request itself, with the time to the head, and fails it if the stream is cut. It tells the rest
to a `StreamLife`, from which come stalls, the evidence of service and three metrics:

    life = StreamLife(operation, due_ns, head_ns)   # in the task's greenlet, once the server has accepted the request
    life.expect_events()                            # if the stream consists of events or messages
    life.progress(now_ns)                           # whenever data arrives; may be called in the event loop
    life.event(arrived_ns)                          # for each whole event: "first event NAME", "event gap NAME"
    life.heartbeat(arrived_ns)                      # for data that is no part of an event
    life.give_up(arrived_ns)                        # the script has left at a heartbeat, while it waited for an event
    life.take_old(ended_ns)                         # the script takes data that is left over after the stream's end
    life.take_queued()                              # it takes data that has waited, and behind which more may wait
    life.end_events()                               # after `complete`, if every event was passed to `event`

    life.is_awaited = True                          # around each wait of the script for more
    try: wait()
    except BaseException as error: life.interrupt(error); raise
    life.is_awaited = False

    life.complete(arrived_ns)                       # it has ended properly: "stream NAME"
    life.cut()                                      # it has failed; call it in the task, whose exception it excuses
    life.leave()                                    # the script reads no further, or its user is stopped

The first of the last three counts, and `leave_all` ends the rest with the test. A client that stops taking data
(flow control) calls `listen` when it goes on, so that the pause is not the server's. All times are `monotonic_ns()`.
A request that fails before it has a stream is passed to `never_began`.
"""

import math
import sys
from collections.abc import Iterator
from time import monotonic_ns
from typing import Any, Final
from weakref import ref

from greenlet import GreenletExit, getcurrent

from swarmproof.core.script_objects import arguments_of
from swarmproof.core.units import NS_PER_S
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors
from swarmproof.load.tracking.lineage import note_loss
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import life_of
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.metrics import TIME, Series
from swarmproof.records.measurements.stream_waits import ANSWERED, BROKEN, HEARTBEAT, SHORT_NS, STOPPED
from swarmproof.records.run.load_kinds import CUT_RESPONSE
from swarmproof.records.service.rhythm import overdue_after_ns

#: Outside a test, request names have no limit. Further ones share the records of this name.
_MAX_NAMES: Final = 5_000
_OTHERS: Final = "other streams"
#: The user's service is told of a stream's data at most this often, which is enough to notice a silence of a second.
_NOTE_EVERY_NS: Final = 200_000_000


class _StreamMetric:
    """One metric of one request name."""

    __slots__ = ("longest_ns", "series")

    def __init__(self, series: Series) -> None:
        self.series = series
        self.longest_ns = 0

    def add(self, took_ns: int) -> None:
        self.longest_ns = max(self.longest_ns, took_ns)
        self.series.add(took_ns)

    def add_unfinished(self, passed_ns: int, now_ns: int, *, is_lost: bool) -> None:
        self.add_at_least(passed_ns, now_ns, is_lost=is_lost)
        if self.series.name and not is_lost:
            recorder.evidence.streams.add_unended(self.series.name, passed_ns, now_ns)

    def add_at_least(self, passed_ns: int, now_ns: int, *, is_lost: bool = False) -> None:
        """A lower bound would flatter the percentiles, so it is a value only if it exceeds all measured ones."""
        is_value = 0 < self.longest_ns < passed_ns and passed_ns >= NS_PER_S
        if is_value:
            self.series.add(passed_ns)
        if is_lost or not is_value:
            self.add_missing(math.inf if is_lost else passed_ns, now_ns)

    def add_missing(self, at_least_ns: float, now_ns: int) -> None:
        if self.series.name:
            recorder.evidence.streams.add_missing(self.series.name, at_least_ns, now_ns)


class _DiscardedSeries(Series):
    __slots__ = ()

    def add(self, value: float) -> None:
        pass


#: For events that the script parses itself. They are seen when it reads them, which may be long after their arrival.
_UNTIMED: Final = _StreamMetric(_DiscardedSeries("", TIME, ""))


class _NamedStreams:
    """What the streams of one request name share. Short waits are added up here, which is all that most events cost."""

    __slots__ = ("first", "gaps", "has_heartbeats", "operation", "total", "until_ns", "waited_ns")

    def __init__(self, operation: str) -> None:
        self.operation = operation
        self.first, self.gaps, self.total = (
            _StreamMetric(recorder.metrics.series(f"{kind} {operation}", TIME))
            for kind in ("first event", "event gap", "stream")
        )
        self.waited_ns = self.until_ns = 0
        #: Without them, the waits for events are those for data, and are not recorded twice.
        self.has_heartbeats = False

    def hand_on(self) -> None:
        if self.until_ns:
            recorder.evidence.streams.add_short(self.operation, self.waited_ns, self.until_ns // NS_PER_S - 1)
            self.waited_ns = self.until_ns = 0


class _ProcessStreams:
    """The streams of this process."""

    def __init__(self) -> None:
        self.open: set[StreamLife] = set()
        self._names: dict[str, _NamedStreams] = {}
        self._metrics: Any = None

    def name(self, operation: str) -> _NamedStreams:
        if self._metrics is not recorder.metrics:
            self._metrics, self._names = recorder.metrics, {}
        if operation not in self._names and len(self._names) >= _MAX_NAMES:
            operation = _OTHERS
        return self._names.get(operation) or self._names.setdefault(operation, _NamedStreams(operation))

    def parts(self) -> Iterator[None]:
        """The recorder calls this before it flushes."""
        for name in self._names.values():
            name.hand_on()
        return iter(())


streams: Final = _ProcessStreams()
recorder.gatherers.add(streams)


class StreamLife:
    """One stream. `operation` is from `recorder.names.operation`; `due_ns` is when its response time began."""

    __slots__ = (
        "_due_ns",
        "_event_ns",
        "_expects_events",
        "_first",
        "_gaps",
        "_has_data",
        "_head_ns",
        "_heartbeat_ns",
        "_interrupted",
        "_is_left",
        "_listens_ns",
        "_name",
        "_note_ns",
        "_service",
        "_since_ns",
        "_steady_ns",
        "held_ns",
        "is_awaited",
        "is_in_block",
        "is_open",
        "is_set_aside",
        "last_ns",
        "partial_since_ns",
        "reader",
    )

    def __init__(self, operation: str, due_ns: int, head_ns: int, service: UserService | None = None) -> None:
        try:
            self._name = streams.name(operation)
            self._first, self._gaps = self._name.first, self._name.gaps
            self._due_ns = due_ns
            #: When data last arrived.
            self.last_ns = self._since_ns = self._listens_ns = self._head_ns = head_ns
            #: The latest event, and the first of those that have followed each other closely up to it.
            self._event_ns = self._steady_ns = 0
            self._heartbeat_ns = 0
            #: For how long the client has taken no data, which it leaves out of the times of events.
            self.held_ns = 0
            #: Whether the script may still fail the request. The client then calls `end_block`.
            self.is_in_block = self._is_left = False
            #: Whether the script seems done with it, although it could read on.
            self.is_set_aside = False
            #: Since when an event has been arriving. If it never ends, its bytes were no progress.
            self.partial_since_ns = 0
            self._has_data = self._expects_events = False
            self._interrupted: tuple[int, str] | None = None
            #: Whether the script is waiting for it. Silence that nobody waits through is no stall.
            self.is_awaited = False
            self.is_open = True
            greenlet = getcurrent()
            greenlet_state(greenlet).latest_stream, self.reader = self, ref(greenlet)
            streams.open.add(self)
            self._service = service or (life.service if (life := life_of(greenlet)) else None)
            #: From when on the service is told of the next data, or of the next event.
            self._note_ns = 0
            if self._service is not None:
                self._service.begin_stream(operation, self, head_ns)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _serve(self, at_ns: int) -> None:
        if self._service is not None and self.is_open:
            self._service.note_push(self._name.operation, at_ns)

    def progress(self, now_ns: int) -> None:
        """Data has arrived."""
        try:
            waited_ns, name = now_ns - self._since_ns, self._name
            self.last_ns = self._since_ns = now_ns
            if not self._expects_events and now_ns > self._note_ns:
                self._note_ns = now_ns + _NOTE_EVERY_NS
                self._serve(now_ns)
            if waited_ns < SHORT_NS and now_ns < name.until_ns and self._has_data:
                name.waited_ns += waited_ns
            elif not self.is_open:
                return
            elif waited_ns < SHORT_NS and self._has_data:
                name.hand_on()
                name.waited_ns, name.until_ns = waited_ns, (now_ns // NS_PER_S + 1) * NS_PER_S
            else:
                waits = recorder.evidence.streams
                waits.add_wait(name.operation, waited_ns, now_ns, ANSWERED, is_first=not self._has_data)
                self._has_data = True
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def listen(self, now_ns: int) -> None:
        """The client takes data again. The time since the last data was no wait for the server."""
        try:
            if self._service is not None and self.is_open and now_ns - self._since_ns > _NOTE_EVERY_NS:
                self._service.leave_stream(self._name.operation, self, self._since_ns)
                self._service.read_stream(self._name.operation, self, now_ns)
            self._since_ns = self._listens_ns = now_ns
            self.is_set_aside = False
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def postpone(self, by_ns: int, now_ns: int) -> None:
        """The script has only now sent the first message of its request, so its times begin that much later."""
        self._due_ns += by_ns
        self.last_ns = now_ns
        self.listen(now_ns)

    def expect_events(self, *, are_timed: bool = True) -> None:
        """From now on, a stream that ends without an event leaves a value of "first event" missing."""
        self._expects_events = True
        self._first, self._gaps = (self._name.first, self._name.gaps) if are_timed else (_UNTIMED, _UNTIMED)

    def event(self, arrived_ns: int) -> None:
        """A whole event had arrived at this time, however much later it was read."""
        try:
            before_ns, self._event_ns = self._event_ns, arrived_ns
            if arrived_ns > self._note_ns:
                self._note_ns = arrived_ns + _NOTE_EVERY_NS
                self._serve(arrived_ns + self.held_ns)
            if before_ns:
                gaps, gap_ns = self._gaps, arrived_ns - before_ns
                if gap_ns > gaps.longest_ns:  # noqa: PLR1730  # `_Times.add`, without its calls
                    gaps.longest_ns = gap_ns
                gaps.series.add(gap_ns)
                if gap_ns < SHORT_NS:
                    return
                if before_ns != self._steady_ns:
                    self._add_steady_events(before_ns)
            else:
                self._first.add(arrived_ns - self._due_ns)
            self._steady_ns = arrived_ns
            if self._name.has_heartbeats:
                self._add_event_wait(before_ns, arrived_ns + self.held_ns, ANSWERED)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    @bookkeeping
    def take_old(self, ended_ns: int) -> None:
        """The script takes data although the stream had ended at this time, or soon after it."""
        if self._service is not None:
            self._service.note_old_message(self._name.operation, ended_ns, monotonic_ns())

    @bookkeeping
    def take_queued(self) -> None:
        """The script takes data so slowly that the end of the stream, if it has come, may not be visible yet."""
        if self._service is not None:
            self._service.note_backlog(self._name.operation, self._head_ns, monotonic_ns())

    def is_flowing(self, now_ns: int) -> bool:
        """Whether it has had events, and the next one is not overdue."""
        patience_ns = overdue_after_ns(max(self._first.longest_ns, self._gaps.longest_ns))
        return self.is_open and self._event_ns > 0 and now_ns - self.held_ns - self._event_ns <= patience_ns

    @property
    def was_interrupted_in_silence(self) -> bool:
        """Whether an exception has ended a wait that was longer than the time for which data had come."""
        return self._interrupted is not None and self._interrupted[0] - self.last_ns > self.last_ns - self._head_ns

    @bookkeeping
    def heartbeat(self, arrived_ns: int) -> None:
        """Data that belongs to no event had arrived at this time. It only shows that the connection lives."""
        self._heartbeat_ns = arrived_ns + self.held_ns
        if not (name := self._name).has_heartbeats:
            name.has_heartbeats = True
            waits = recorder.evidence.streams
            waits.add_wait(name.operation, 0, arrived_ns + self.held_ns, HEARTBEAT, is_first=False, for_event=True)

    @bookkeeping
    def give_up(self, arrived_ns: int) -> None:
        """The script reads no further after the heartbeat that had arrived at this time."""
        end_ns = arrived_ns + self.held_ns
        self._add_event_wait(self._event_ns, end_ns, BROKEN)
        if self._event_ns:
            self._add_last_gap(end_ns)
        else:
            self._first.add_at_least(arrived_ns - self._due_ns, end_ns, is_lost=True)

    def end_events(self) -> None:
        """No event followed the latest one, up to the proper end of the stream."""
        try:
            if self._event_ns:
                self._add_last_gap(self.last_ns)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _add_last_gap(self, end_ns: int) -> None:
        if (waited_ns := end_ns - self.held_ns - self._event_ns) >= SHORT_NS:
            self._gaps.add_at_least(waited_ns, end_ns)

    def _add_steady_events(self, last_ns: int) -> None:
        """Record a series of short gaps at once. A burst, such as a snapshot, does not show that more are due."""
        if (took_ns := last_ns - self._steady_ns) >= SHORT_NS:
            second = (last_ns + self.held_ns) // NS_PER_S
            recorder.evidence.streams.add_short(self._name.operation, took_ns, second, for_event=True)

    def _add_event_wait(self, after_ns: int, end_ns: int, outcome: str) -> None:
        waited_ns = max(0, end_ns - (after_ns + self.held_ns if after_ns else self._listens_ns))
        waits = recorder.evidence.streams
        waits.add_wait(self._name.operation, waited_ns, end_ns, outcome, is_first=not after_ns, for_event=True)

    def interrupt(self, error: BaseException) -> None:
        """An exception has ended the script's wait: its user is stopped, or it has a timeout of its own."""
        self.is_awaited = False
        self._interrupted = monotonic_ns(), STOPPED if isinstance(error, GreenletExit) else BROKEN

    @property
    def was_stopped(self) -> bool:
        """Whether it is open, or was open when its user was stopped."""
        return self.is_open or (self._interrupted is not None and self._interrupted[1] == STOPPED)

    def complete(self, arrived_ns: int) -> None:
        """It has ended properly, at this time."""
        try:
            if self.is_open and arrived_ns > self.last_ns:
                self.progress(arrived_ns)
            if self._close():
                self._name.total.add(arrived_ns - self._due_ns)
                if self._expects_events and self._name.has_heartbeats:
                    self._add_event_wait(self._event_ns, arrived_ns, ANSWERED)
                if self._expects_events and not self._event_ns:
                    self._first.add_unfinished(arrived_ns - self._due_ns, arrived_ns, is_lost=True)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    @bookkeeping
    def cut(self, at_ns: int | None = None) -> None:
        """It broke off, timed out or broke its protocol, by default now. The client must also fail the request."""
        operation = self._name.operation
        recorder.evidence.observe(CUT_RESPONSE, operation, f"the response to {operation} was cut short")
        self.fail(at_ns)

    @bookkeeping
    def fail(self, at_ns: int | None = None) -> None:
        """As `cut`, for a stream that is whole but useless."""
        note_loss(getcurrent(), monotonic_ns())
        if self._close():
            self._unfinished(at_ns or monotonic_ns(), BROKEN, is_awaited=True)

    def leave(self) -> None:
        """Nobody reads any more. If the script chose that, the total time ends with the last data."""
        try:
            if not self._close():
                return
            now_ns, stopped_ns = monotonic_ns(), recorder.latency.stopped_ns
            is_stopped = isinstance(sys.exception(), GreenletExit) or now_ns >= (stopped_ns or math.inf)
            if self._interrupted is not None and self._interrupted[0] >= self.last_ns and not self.is_awaited:
                self._unfinished(*self._interrupted, is_awaited=True)
            elif self.is_awaited or (is_stopped and not self.is_set_aside):
                self._interrupted = now_ns, STOPPED
                self._unfinished(now_ns if self.is_awaited else self.last_ns, STOPPED, is_awaited=self.is_awaited)
            elif self.is_in_block:
                self._is_left = True
            elif self._has_data:
                self._name.total.add(self.last_ns - self._due_ns)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def end_block(self, *, has_failed: bool) -> None:
        """The script has judged the request. A stream that it has failed before its end has no total time."""
        try:
            if has_failed:
                self.leave()
            is_left, self._is_left, self.is_in_block = self._is_left, False, False
            if is_left and has_failed:
                self._unfinished(self.last_ns, BROKEN, is_awaited=False)
            elif is_left and self._has_data:
                self._name.total.add(self.last_ns - self._due_ns)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _close(self) -> bool:
        was_open, self.is_open = self.is_open, False
        streams.open.discard(self)
        if was_open:
            self._add_steady_events(self._event_ns)
            if self._service is not None:
                was_waiting = self.is_awaited or self._interrupted is not None
                self._service.leave_stream(
                    self._name.operation, self, monotonic_ns() if was_waiting else self._heartbeat_ns
                )
        return was_open

    def _unfinished(self, end_ns: int, outcome: str, *, is_awaited: bool) -> None:
        end_ns = max(min(end_ns, recorder.latency.stopped_ns or end_ns), self._since_ns)
        name, is_lost = self._name, outcome == BROKEN
        name.total.add_unfinished(end_ns - self._due_ns, end_ns, is_lost=is_lost)
        if not is_awaited:
            return
        if recorder.latency.stopped_ns is None:  # the load goes on, and shows whether the server recovers
            outcome = BROKEN
        since_ns = self.partial_since_ns if self.partial_since_ns > self._event_ns else self._since_ns
        recorder.evidence.streams.add_wait(
            name.operation, end_ns - since_ns, end_ns, outcome, is_first=not self._has_data
        )
        if self._expects_events and name.has_heartbeats:
            self._add_event_wait(self._event_ns, end_ns, outcome)
        if self._event_ns:
            self._gaps.add_unfinished(end_ns - self._event_ns - self.held_ns, end_ns, is_lost=is_lost)
        elif self._expects_events:
            self._first.add_unfinished(end_ns - self._due_ns, end_ns, is_lost=is_lost)


def mark_counted(error: Exception) -> None:
    """A read of a stream raises this for a request that counts as failed, so it is no mistake of the script."""
    exception_state(error).is_counted_failure = True


def is_counted(error: BaseException) -> bool:
    """Whether `mark_counted` was called for this exception, or for one that a library has wrapped in it."""
    return any(exception_state(part).is_counted_failure for part in (error, *arguments_of(error)))


@bookkeeping
def fails_block(manual_result: object, error: object, raised: BaseException | None) -> bool:
    """Whether a `catch_response` block ends as a failure, by the script's decision, its error or an exception."""
    if manual_result is not None:
        return manual_result is not True
    return bool(error) or not isinstance(raised, GreenletExit | None)


@bookkeeping
def never_began(operation: str, due_ns: int, end_ns: int, *, is_timeout: bool) -> None:
    """A request for a stream has failed without one. A prompt refusal only counts against limits below its time."""
    name, waited_ns = streams.name(operation), end_ns - due_ns
    for times in (name.first, name.total):
        times.add_missing(math.inf if is_timeout or waited_ns >= SHORT_NS else waited_ns, end_ns)


def waiting_since_ns(sent_ns: int, now_ns: int) -> int:
    """Return since when the current greenlet's request has been unanswered; `now_ns` if it is reading a stream."""
    life = greenlet_state(getcurrent()).latest_stream
    if life is None or life.last_ns <= sent_ns:
        return sent_ns
    return now_ns if life.was_stopped else life.last_ns


def last_data_ns(since_ns: int) -> int:
    """Return when the current greenlet's latest stream last had data; 0 unless it has one that was due since then."""
    life = greenlet_state(getcurrent()).latest_stream
    return life.last_ns if life is not None and life._due_ns >= since_ns else 0


def open_streams() -> list[StreamLife]:
    """Return the streams of this process that have not ended."""
    return list(streams.open)


def leave_all() -> None:
    """End the streams that are open at the end of a test."""
    for life in open_streams():
        life.leave()

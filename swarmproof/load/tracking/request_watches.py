"""Finds the slowest requests of this process, for every client.

Each name and user class has a `RequestWatch`, with whose `floor_ns` a client compares every response time. Redacting an
example costs many requests, and most candidates are soon displaced. So they wait as they are, until their watch's turn.

`--split-by` needs every request. It keeps `floor_ns` below any time, so that clients need no second test.
"""

import sys
from collections.abc import Callable
from operator import attrgetter
from time import monotonic_ns
from typing import Any, ClassVar, Final, NamedTuple, cast

from gevent import getcurrent

from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.examples.slowest import SLOWEST_PER_NAME
from swarmproof.records.examples.stored import Example
from swarmproof.records.measurements.roles import Role

_EVERY_REQUEST: Final = -1
_NO_REQUEST: Final = sys.maxsize


class Candidate(NamedTuple):
    """Nothing in it is redacted."""

    operation: str
    class_name: str
    took_ns: int
    call_ns: int
    return_ns: int
    task: str
    #: The class of its sequence of tasks, if any.
    sequence: Any
    response: Any
    error: Any


class RequestWatch:
    """Keeps the slowest request since its last turn, and those that are among the slowest of the whole test."""

    __slots__ = ("_class_name", "_divide", "_operation", "_sent_ns", "_slow_ns", "floor_ns", "turn_ns", "waiting")

    #: Set by `load.script.slow_examples`, which this layer cannot import. Without them, nothing is kept.
    make_example: ClassVar[Callable[[Candidate], Example] | None] = None
    detach_error: ClassVar[Callable[[Any], Any]]
    #: Returns what an example needs of a response, and whether that may wait for the watch's turn.
    detach_response: ClassVar[Callable[[Any], tuple[Any, bool]]]
    #: With `--split-by`, it returns for a name the function that takes each service time, response and error.
    make_divider: ClassVar[Callable[[str], Callable[[int, Any, Any], None]] | None] = None

    def __init__(self, operation: str, class_name: str) -> None:
        self._operation, self._class_name = operation, class_name
        self.start()

    def start(self) -> None:
        """Forget the previous test."""
        #: A request that took longer must be passed to `add`.
        self.floor_ns = _EVERY_REQUEST
        #: One that took longer than this is a candidate.
        self._slow_ns = _EVERY_REQUEST
        self._divide = RequestWatch.make_divider(self._operation) if RequestWatch.make_divider else None
        self.turn_ns = 0
        #: The slowest first.
        self.waiting: list[Candidate | Example] = []
        #: The longest times of earlier turns, in rising order.
        self._sent_ns = [_EVERY_REQUEST] * SLOWEST_PER_NAME

    def add(self, intended_ns: int, call_ns: int, return_ns: int, response: Any = None, error: Any = None) -> None:
        """Consider a request of the current greenlet that took longer than `floor_ns`. Never raises."""
        try:
            if not recorder.run:
                self.floor_ns = _NO_REQUEST
            elif not (recorder.warming_up or recorder.latency.is_of_listener(call_ns)):
                if (divide := self._divide) is not None:
                    divide(return_ns - call_ns, response, error)
                if return_ns - intended_ns > self._slow_ns:
                    self._keep(return_ns - intended_ns, call_ns, return_ns, response, error)
        except Exception as internal:
            internal_errors.add_and_log(internal)

    def _keep(self, took_ns: int, call_ns: int, return_ns: int, response: Any, error: Any) -> None:
        if (make_example := RequestWatch.make_example) is None:
            return
        state = greenlet_state(getcurrent())
        lane = state.lane if state.life is not None and state.life.end is None else None  # `on_stop` is no task
        task = (lane.task, lane.sequence and lane.sequence.task) if lane else ("", None)
        light, may_wait = (None, True) if response is None else RequestWatch.detach_response(response)
        error = RequestWatch.detach_error(error)
        candidate = Candidate(self._operation, self._class_name, took_ns, call_ns, return_ns, *task, light, error)
        self.waiting.append(candidate if may_wait else make_example(candidate))
        self.waiting.sort(key=attrgetter("took_ns"), reverse=True)
        least_ns = self._longest_ns()[0]
        self.waiting[1:] = [one for one in self.waiting[1:SLOWEST_PER_NAME] if one.took_ns >= least_ns]
        self._await_slower_than(min(least_ns, self.waiting[0].took_ns))

    def _await_slower_than(self, slow_ns: int) -> None:
        self._slow_ns, self.floor_ns = slow_ns, _EVERY_REQUEST if self._divide else slow_ns

    def _longest_ns(self) -> list[int]:
        return sorted([*self._sent_ns, *(one.took_ns for one in self.waiting)])[-SLOWEST_PER_NAME:]

    def redact_next(self) -> None:
        """Make an example of the slowest candidate, ahead of the turn. Never raises."""
        place = next((place for place, one in enumerate(self.waiting) if isinstance(one, Candidate)), None)
        if place is not None and self._is_request() and (make_example := RequestWatch.make_example):
            try:
                self.waiting.insert(place, make_example(cast(Candidate, self.waiting.pop(place))))
            except Exception as internal:
                internal_errors.add_and_log(internal)

    def _is_request(self) -> bool:
        """Pushes and connection attempts are no requests."""
        return recorder.evidence.role_of(self._operation) is Role.REQUEST

    def take(self) -> list[Candidate | Example]:
        """End its turn."""
        self._sent_ns, waiting, self.waiting = self._longest_ns(), self.waiting, []
        is_request = self._is_request()
        self._await_slower_than(_EVERY_REQUEST if is_request else _NO_REQUEST)
        self.turn_ns = monotonic_ns()
        return waiting if is_request else []


class _Watches(dict[tuple[str, str], RequestWatch]):
    """By request name and user class. Clients keep their watches, also from one test to the next."""

    def __missing__(self, key: tuple[str, str]) -> RequestWatch:
        return self.setdefault(key, RequestWatch(*key))


WATCHES: Final = _Watches()

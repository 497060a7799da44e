"""`Metric` and `group`: the figures that a script measures itself. They are not requests.

Importing this module gives a test under plain `locust` a run directory, since it may create its metrics at any time.
"""

import contextlib
import inspect
import numbers
import re
from collections.abc import Callable
from decimal import Decimal
from functools import cache, partial
from time import monotonic_ns
from types import TracebackType
from typing import Any, Final

import numpy as np
from gevent import GreenletExit, getcurrent
from locust.exception import InterruptTaskSet, StopTest, StopUser

from swarmproof.load.locust_adapter.http_clients.caught_responses import note_marked_failures
from swarmproof.load.locust_adapter.runtime.jobs import inherit_state
from swarmproof.load.locust_adapter.task_starts import lateness_ns
from swarmproof.load.locust_adapter.users import note_stopped_users, was_told_to_stop
from swarmproof.load.process import always_record  # noqa: F401  (attaches itself, and records every test)
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.group_blocks import BlockClock
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.lineage import last_failure_ns, lineage
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import count_diverted_block, life_of
from swarmproof.records.measurements.distribution import LARGEST
from swarmproof.records.measurements.metrics import BUILT_IN, COMPLETE, FAILED, GROUP, METRIC, TIME, UNFINISHED

_NS_PER_UNIT: Final = {"ns": 1.0, "us": 1e3, "ms": 1e6, "s": 1e9, "min": 60e9, "h": 3600e9}
#: Names and units are cells of tables and labels of Prometheus.
_MAX_NAME_CHARS: Final = 200
_MAX_UNIT_CHARS: Final = 20
_RESERVED: Final = re.compile(rf"connect|tls|(?:metric|request):.*|(?:{'|'.join(BUILT_IN)}) [A-Z]+ .*")


class Metric:
    """A series of numbers that the script measures, with percentiles and thresholds of its own.

        Metric("tokens per second").add(tokens / seconds)
        Metric("queue wait", unit="ms").add(reply["waited_ms"])
        Metric("in stock").add(reply["stock"] > 0)

    All objects with one name are the same series, in all workers. A `unit` of "ns", "us", "ms", "s", "min" or "h" makes
    it a time; any other is a label. A metric that gets booleans is a share: its `mean` is the share of true values.
    Errors: TypeError or ValueError for an unusable name or unit.
    """

    __slots__ = ("_scale", "_stored_unit", "name", "unit")

    def __init__(self, name: str, unit: str = "") -> None:
        self.name, self.unit = _checked_name(name), unit
        if not isinstance(unit, str):
            raise TypeError(f"the unit of the metric {name!r} must be text such as 'ms'; give values to add()")
        if unit == TIME or len(unit) > _MAX_UNIT_CHARS or not unit.isprintable():
            raise ValueError(f"the unit of the metric {name!r} must be a time unit such as 'ms', or a short label")
        self._scale = _NS_PER_UNIT.get(unit, 1.0)
        self._stored_unit = TIME if unit in _NS_PER_UNIT else unit
        recorder.metrics.of_script(name, self._stored_unit, METRIC)

    def add(self, value: float | np.bool_) -> None:
        """Count a number, or a boolean as 1 or 0.

        Errors: TypeError for another type, or for a boolean in a time; ValueError unless the number is finite.
        """
        if type(value) is not float:
            value = self._as_float(value)
        if not -LARGEST <= value <= LARGEST:
            raise ValueError(f"the metric {self.name!r} takes finite numbers within ±{LARGEST:g}, not {value}")
        # Looked up each time: a name beyond the limit is kept once a test's threshold names it.
        recorder.metrics.of_script(self.name, self._stored_unit, METRIC)[COMPLETE].add(value * self._scale)

    def _as_float(self, value: object) -> float:
        if isinstance(value, bool | np.bool_):
            if self._stored_unit == TIME:
                raise TypeError(f"the metric {self.name!r} is a time, so it takes no booleans")
            recorder.metrics.of_script(self.name, self._stored_unit, METRIC)[COMPLETE].has_booleans = True
        elif not isinstance(value, int | Decimal | numbers.Real):
            raise TypeError(f"the metric {self.name!r} takes numbers or booleans, not {type(value).__name__}")
        try:
            return float(value)
        except OverflowError:
            return float("inf")

    def __repr__(self) -> str:
        return f"Metric({self.name!r}, unit={self.unit!r})"


class group(contextlib.ContextDecorator):
    """Times a block of several requests, including any sleep in it. It can be nested, and can decorate a function.

        with group("checkout"):
            self.client.post("/cart")
            self.client.post("/pay")

    The block has failed if it raises, if the script abandons it, or if a request of its user fails meanwhile. It is
    unfinished if the load ends or ramps down. Neither shortens the group's times. Errors: TypeError or ValueError for
    an unusable name; TypeError if it decorates a generator or an `async def`.
    """

    def __init__(self, name: str) -> None:
        self.name = _checked_name(name)
        recorder.metrics.of_script(name, TIME, GROUP)
        _observe_scripts()
        #: By greenlet, its open blocks: users may share one object.
        self._blocks: dict[Any, list[_Block]] = {}

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        kinds = (inspect.isgeneratorfunction, inspect.iscoroutinefunction, inspect.isasyncgenfunction)
        if any(is_kind(one) for is_kind in kinds for one in (function, inspect.unwrap(function))):
            raise TypeError(
                f"@group cannot time a generator or an async function, whose call returns at once; "
                f"write `with group({self.name!r}):` in its body"
            )
        return super().__call__(function)

    def __enter__(self) -> None:
        try:
            self._blocks.setdefault(getcurrent(), []).append(_Block(self.name))
        except Exception as failure:
            internal_errors.add_and_log(failure)
            raise

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if (blocks := self._blocks.get(getcurrent())) is None:
            return  # an abandoned generator, closed by another greenlet; the end of the test records it
        block = blocks.pop()
        if not blocks:
            del self._blocks[getcurrent()]
        try:
            block.end(error)
        except Exception as failure:
            internal_errors.add_and_log(failure)
            raise


class _Block:
    """One execution of a group."""

    __slots__ = ("_clock", "_life", "_lineage", "_name", "_served_ns")

    def __init__(self, name: str) -> None:
        self._name = name
        self._lineage = tuple(lineage(getcurrent()))  # now, because a spawned greenlet may outlive its user
        self._clock = BlockClock(name, lateness_ns())
        self._life = life_of(getcurrent())
        self._served_ns = self._life.service.served_ns if self._life else 0
        recorder.metrics.open_blocks[self] = partial(self._record, UNFINISHED)

    def end(self, error: BaseException | None) -> None:
        if recorder.metrics.open_blocks.pop(self, None):
            self._record(self._outcome(error))

    def _outcome(self, error: BaseException | None) -> int:
        if error is None or isinstance(error, InterruptTaskSet):  # `interrupt()` is how a task set returns
            return COMPLETE
        if isinstance(error, StopTest | SystemExit | KeyboardInterrupt) or exception_state(error).has_ended_queue_wait:
            return UNFINISHED
        is_stopping = recorder.latency.stopped_ns is not None or any(map(was_told_to_stop, self._lineage))
        return UNFINISHED if is_stopping and isinstance(error, GreenletExit | StopUser | GeneratorExit) else FAILED

    def _record(self, outcome: int) -> None:
        end_ns = monotonic_ns()
        if outcome == UNFINISHED:  # how long it takes to stop the users is not the server's time
            end_ns = min(end_ns, recorder.latency.stopped_ns or end_ns)
        if last_failure_ns(self._lineage[0]) > self._clock.begin_ns:
            outcome = FAILED
        if outcome == COMPLETE and self._life and self._life.detour:
            count_diverted_block(self._life, self._name, self._served_ns, is_group=True)
        recorder.metrics.of_script(self._name, TIME, GROUP)[outcome].add(self._clock.close(end_ns))


@cache
def _observe_scripts() -> None:
    """From the first group on, in this process."""
    inherit_state()
    note_stopped_users()
    note_marked_failures()


def _checked_name(name: object) -> str:
    if not isinstance(name, str):
        raise TypeError(f"the name of a metric or group must be text, not {type(name).__name__}")
    if not 0 < len(name) <= _MAX_NAME_CHARS or name != name.strip() or not name.isprintable():
        raise ValueError(
            f"the name of a metric or group must be 1 to {_MAX_NAME_CHARS} printable characters, without outer spaces"
        )
    if _RESERVED.fullmatch(name):
        raise ValueError(f"the name {name!r} is reserved for swarmproof's metrics; choose another")
    return name

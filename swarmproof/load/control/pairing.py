"""One side of a paired comparison: it starts together with the other side, and pauses for that side's turns.

In a pause, a rate has no arrivals, and any other user waits before its next task. The think time does not pass
meanwhile, so the users keep their pace and do not all return at once. A task that has begun is never held up.
"""

from bisect import bisect_right
from collections.abc import Callable, Sequence
from pathlib import Path
from time import monotonic_ns
from types import SimpleNamespace
from typing import Any, Final
from weakref import WeakKeyDictionary

import gevent
from gevent import getcurrent
from locust.env import Environment
from locust.runners import MasterRunner

from swarmproof.core.units import NS_PER_S
from swarmproof.load.control.environment_state import COMMANDER, PAUSES, SCHEDULER
from swarmproof.load.locust_adapter.listeners import after_listeners
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.locust_adapter.task_starts import hold_steps
from swarmproof.load.locust_adapter.users import postpone_pacing, wait_interruptibly
from swarmproof.load.options.plan_context import PLAN_CONTEXT
from swarmproof.records.pairing import PairOrders, Period, ready_file, without_pauses
from swarmproof.records.run_directory import RunDirectory

_AWAIT_EVERY_S: Final = 0.02
_LOOK_EVERY_S: Final = 0.25


class PairedLoad:
    """Create it at `init`, in every process. It does nothing in a run that is not part of a pair."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._pauses_ns: Sequence[Period] = ()
        self._step_ends_ns: WeakKeyDictionary[Any, int] = WeakKeyDictionary()  # by greenlet
        self._follower: Any = None
        self._is_stopping = False

    def listen(self) -> None:
        """Call it before `RunTimer.install`, so that the wait for the other side is no part of the run time."""
        after_listeners(self._environment.events.test_start, self._on_test_start)
        self._environment.events.test_stopping.add_listener(self._on_test_stopping)

    def _on_test_start(self, **_: Any) -> None:
        if (plan := PLAN_CONTEXT.get(self._environment)) is None or not plan.paired_run:
            return
        run = RunDirectory(Path(plan.paired_run))
        if commander := COMMANDER.get(self._environment):
            commander.timer.hold()
            self._await_other_side(run)
            commander.timer.release(will_start=True)
        if not self._is_stopping:
            self._take_pauses(run)
            self._follower = gevent.spawn(self._follow, run)

    def _on_test_stopping(self, **_: Any) -> None:
        self._is_stopping = True
        if self._follower:
            self._follower.kill(block=False)

    def _await_other_side(self, run: RunDirectory) -> None:
        ready_file(run).touch()
        while not self._is_stopping:
            left_s = (orders.start_ns - monotonic_ns()) / NS_PER_S if (orders := PairOrders.read(run)) else 1.0
            if left_s <= 0:
                return
            gevent.sleep(min(left_s, _AWAIT_EVERY_S))

    @guarded
    def _follow(self, run: RunDirectory) -> None:
        while True:
            gevent.sleep(_LOOK_EVERY_S)
            self._take_pauses(run)

    def _take_pauses(self, run: RunDirectory) -> None:
        if (orders := PairOrders.read(run)) is None or len(orders.pauses_ns) == len(self._pauses_ns):
            return
        if not (self._pauses_ns or isinstance(self._environment.runner, MasterRunner)):
            hold_steps(self._in_own_turn)
        if scheduler := SCHEDULER.get(self._environment):
            scheduler.pause(orders.pauses_ns[len(self._pauses_ns) :])
        self._pauses_ns = orders.pauses_ns
        PAUSES.set(self._environment, self._pauses_ns)

    def _in_own_turn(self, execute: Callable[[Any], None]) -> Callable[[Any], None]:
        def execute_next_task(task_set: Any) -> None:
            if not self._has_rate(task_set.user):
                self._await_turn(task_set)
            try:
                execute(task_set)
            finally:
                self._step_ends_ns[getcurrent()] = monotonic_ns()

        return execute_next_task

    def _has_rate(self, user: Any) -> bool:
        scheduler = SCHEDULER.get(self._environment)
        executor = scheduler.executor_of(user) if scheduler else None
        return bool(executor and executor.group.rate and executor.schedules(user))

    def _await_turn(self, task_set: Any) -> None:
        woken_ns = monotonic_ns()
        ended_ns = self._step_ends_ns.pop(getcurrent(), woken_ns)
        if self._due_ns(ended_ns, woken_ns) <= woken_ns:
            return

        def wait() -> None:
            while (left_ns := self._due_ns(ended_ns, woken_ns) - monotonic_ns()) > 0:  # more pauses may be planned
                gevent.sleep(left_ns / NS_PER_S)
            while (left_ns := self._due_ns(now_ns := monotonic_ns(), now_ns) - now_ns) > 0:  # it may have woken late
                gevent.sleep(left_ns / NS_PER_S)

        wait_interruptibly(task_set.user, SimpleNamespace(wait=wait))
        postpone_pacing(task_set, (monotonic_ns() - woken_ns) / NS_PER_S)

    def _due_ns(self, ended_ns: int, woken_ns: int) -> int:
        """Return when a user may go on who has thought between these times."""
        first = bisect_right(self._pauses_ns, ended_ns, key=lambda pause: pause[1])
        return without_pauses(self._pauses_ns[first:], ended_ns, woken_ns - ended_ns)

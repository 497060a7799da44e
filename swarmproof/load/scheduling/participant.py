"""The scheduler's part in a process that runs users: it passes orders to the executors, and sends their statuses."""

from collections.abc import Callable, Mapping
from functools import partial
from itertools import count
from typing import Any, Final

import gevent
from gevent.event import Event
from gevent.pool import Group
from locust.env import Environment
from locust.runners import STATE_RUNNING, STATE_SPAWNING

from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.scheduling.executor import Executor, wait_until
from swarmproof.load.scheduling.loops import ClosedLoop
from swarmproof.load.scheduling.messages import GroupOrder
from swarmproof.load.scheduling.rates import RequestRate, TaskRate
from swarmproof.records.clock import check_wall_clock, clock_name, read_clock, shift_ns
from swarmproof.records.loads.profile import TASKS, LoadGroup, LoadProfile

_TICK_S: Final = 0.1
#: The counts of tasks are sent after so many ticks, even without other news.
_TICKS_PER_STATUS: Final = 10
#: Limits the messages of a worker whose many users ask for iterations one after another.
_BETWEEN_STATUSES_S: Final = 0.005

#: The fields of a `GroupStatus`, by group.
Statuses = dict[str, dict[str, Any]]


class Participant:
    """Takes part in one test. Create it during `test_start`."""

    def __init__(self, environment: Environment, profile: LoadProfile, send: Callable[[Statuses], None]) -> None:
        self._runner, self._send = runner_of(environment), send
        groups = profile.groups
        self.executors = {
            group.name: _executor_class(group)(
                environment, group, partial(self._notify, group.name), has_neighbors=len(groups) > 1
            )
            for group in groups
        }
        self.by_class = {name: self.executors[group.name] for group in groups for name in group.classes}
        self._counts_tasks = profile.schedules_tasks
        self._origin_ns = 0
        self._changed: set[str] = set()
        self._has_news = Event()
        self.has_begun = self.is_stopped = False
        self._greenlets = Group()
        self._greenlets.spawn(self._run)

    def follow(self, message: Mapping[str, Any]) -> None:
        if self.is_stopped:
            return
        if not self._origin_ns:
            self._origin_ns = message["origin_ns"]
            if message["clock"] != clock_name():
                check_wall_clock(message["reading"][1])
                self._origin_ns += shift_ns(message["reading"], read_clock())
        self.executors[message["group"]].follow(self._origin_ns + message["start_ns"], GroupOrder(**message["order"]))

    def statuses(self) -> Statuses:
        return {name: vars(executor.status(is_complete=True)) for name, executor in self.executors.items()}

    def stop(self) -> None:
        if not self.is_stopped:
            self.is_stopped = True
            self._greenlets.kill(block=False)
            for executor in self.executors.values():
                executor.stop()

    def _notify(self, name: str) -> None:
        self._changed.add(name)
        self._has_news.set()

    @guarded
    def _run(self) -> None:
        # By then the listeners of `test_start` have returned, and Locust has given the classes their host.
        wait_until(lambda: self._runner.state in (STATE_SPAWNING, STATE_RUNNING))
        self.has_begun = True
        self._greenlets.spawn(self._send_news)
        for tick in count():
            for name, executor in self.executors.items():
                executor.tick()
                if not tick or (self._counts_tasks and not tick % _TICKS_PER_STATUS):
                    self._notify(name)
            gevent.sleep(_TICK_S)

    @guarded
    def _send_news(self) -> None:
        while self._has_news.wait():
            self._has_news.clear()
            changed, self._changed = self._changed, set()
            self._send({name: vars(self.executors[name].status(is_complete=False)) for name in changed})
            gevent.sleep(_BETWEEN_STATUSES_S)


def _executor_class(group: LoadGroup) -> type[Executor]:
    if group.rate:
        return TaskRate if group.rate_counts == TASKS else RequestRate
    return ClosedLoop if group.iterations or not group.is_common else Executor

"""Ends a plan's warm-up, and ends the load when the scheduler is done or when the supervisor asks for it.

The supervisor examines the evidence, so that the generator only looks for a file. A signal would not do: after
SIGTERM, Locust writes no HTML report and its web UI is gone.
"""

import math
import time
from collections.abc import Callable
from typing import Final

import gevent
from gevent.pool import Group
from locust.env import Environment
from locust.runners import STATE_SPAWNING

from swarmproof.core.units import NS_PER_S
from swarmproof.load.control.environment_state import SCHEDULER, LoadScheduler
from swarmproof.load.locust_adapter.environment.parts import options_of, runner_of
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.options.plan_context import PLAN_CONTEXT
from swarmproof.load.options.profiles import profile_of
from swarmproof.records.loads.steering import SteeringFiles
from swarmproof.records.run.read_protocol import end_load_file
from swarmproof.records.run_directory import RunDirectory

_LOOK_EVERY_S: Final = 0.25


def stages_s(environment: Environment) -> float | None:
    """Return the length of the stages if they end this test. A load shape has its own end."""
    return None if environment.shape_class else profile_of(environment).length_s


def warm_up_s(environment: Environment) -> float:
    """Return the length of the plan's warm-up; 0 if it has none, or if nothing would be left to measure."""
    length_s = min(options_of(environment).run_time or math.inf, stages_s(environment) or math.inf)
    return plan.warm_up_s if (plan := PLAN_CONTEXT.get(environment)) and plan.warm_up_s < length_s else 0.0


class PlannedTimes:
    """The timers of one test in a master or local runner, from the start of its users until `cancel`."""

    def __init__(self, environment: Environment, end_warm_up: Callable[[], None], end_load: Callable[[], None]) -> None:
        self._environment, self._end_warm_up, self._end_load = environment, end_warm_up, end_load
        self._timers = Group()

    @property
    def _scheduler(self) -> LoadScheduler | None:
        """None in a plain closed load."""
        scheduler = SCHEDULER.get(self._environment)
        return scheduler if scheduler and scheduler.profile.is_scheduled else None

    def start(self, run: RunDirectory | None, start_ns: int) -> None:
        self.cancel()
        if self._scheduler:
            self._timers.spawn(self._follow_scheduler, self._scheduler)
        if run and (plan := PLAN_CONTEXT.get(self._environment)):
            if scheduler := SCHEDULER.get(self._environment):
                self._timers.spawn(guarded(scheduler.serve_spikes), run)
                if SteeringFiles(run).exist():
                    self._timers.spawn(self._follow_search, scheduler, run, start_ns)
            if warm_s := warm_up_s(self._environment):
                self._timers.spawn(self._warm_up, start_ns / NS_PER_S + warm_s)
            if plan.paired_run or not options_of(self._environment).run_time:
                self._timers.spawn(self._follow_supervisor, run)

    def cancel(self) -> None:
        self._timers.kill(block=False)

    @guarded
    def _warm_up(self, until_s: float) -> None:
        _sleep_until(until_s)
        while self._environment.reset_stats and runner_of(self._environment).state == STATE_SPAWNING:
            gevent.sleep(_LOOK_EVERY_S)
        self._end_warm_up()

    @guarded
    def _follow_scheduler(self, scheduler: LoadScheduler) -> None:
        if scheduler.wait():
            self._end_load()

    @guarded
    def _follow_supervisor(self, run: RunDirectory) -> None:
        request = end_load_file(run)
        while not request.exists():
            gevent.sleep(_LOOK_EVERY_S)
        self._end_now()

    @guarded
    def _follow_search(self, scheduler: LoadScheduler, run: RunDirectory, start_ns: int) -> None:
        scheduler.serve_search(run, start_ns)
        self._end_now()

    def _end_now(self) -> None:
        if self._scheduler:
            self._scheduler.end_now()
        else:
            self._end_load()


def _sleep_until(due_s: float) -> None:
    while (left_s := due_s - time.monotonic()) > 0:  # gevent counts from its cached time, and may wake early
        gevent.sleep(left_s)

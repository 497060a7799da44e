"""One run whose load the search changes, and whose records it reads while they grow. Times are monotonic seconds."""

import itertools
import math
import time
from contextlib import ExitStack
from dataclasses import replace
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.records.loads.profile import COMMON
from swarmproof.records.loads.steering import SteeringFiles, SteeringOrder
from swarmproof.records.measurements.latency.tail import LatencyTail
from swarmproof.records.run.faults import read_faults_and_spikes
from swarmproof.records.run.progress import WORKERS_LAG_S, ProgressReader
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import PLAN_TOML, RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.loads import LevelStage, plan_for
from swarmproof.supervisor.search.series import FIRST_OVERHEAD_S, OutOfTime, RunSeries

_LOOK_EVERY_S: Final = 0.05
#: A process counts the tasks of a second shortly after its end, and writes its line of progress after its records.
_LAG_S: Final = 0.25
#: A worker on this machine writes its records once a second.
_LOCAL_WORKERS_LAG_S: Final = 1 + _LAG_S
#: The share of a load's length that is kept of the budget for its final reads and its verdict.
_CONCLUDING_SHARE: Final = 0.05
#: The run time is only a bound, in case that the search cannot end the load.
_LONGEST_S: Final = 86_400


class LoadEnded(Exception):
    """The run has ended its load by itself, as after a crash of its server."""


class LiveLoad:
    """Creating it starts the run. Call `end` or `abandon` after that. Errors: OutOfTime."""

    def __init__(self, series: RunSeries, goal: Goal, label: str, level: float, users: int, *, highest: float) -> None:
        """`highest` is the highest level that is known to follow."""
        self._series, self._goal, self._label = series, goal, label
        self.level, self.users, self.highest = level, users, highest
        #: When each level began.
        self.changes: list[tuple[float, float]] = []
        #: The records are complete up to this time.
        self.known_s = 0.0
        self._number = 0
        stage = LevelStage(level, math.ceil(min(series.left_s, _LONGEST_S)))
        values = plan_for(series.base, goal, label, [stage], users, highest=highest)
        self._running = ExitStack()
        steered = series.steer(label, values, goal.warm_up_s + goal.hold_s, goal.max_users)
        self.trial, self._child = self._running.enter_context(steered)
        self._run = RunDirectory(self.trial.directory)
        self._files, self._progress = SteeringFiles(self._run), ProgressReader(self._run)
        self._tail: LatencyTail | None = None
        self._contents = Contents(self._run)
        load = series.base.plan.load
        self._lag_s = WORKERS_LAG_S if load.kubernetes else _LOCAL_WORKERS_LAG_S if load.workers else _LAG_S

    @property
    def contents(self) -> Contents:
        """The records so far. They lack the verdict, and the requests that are still waiting."""
        return self._contents

    @property
    def start_s(self) -> float:
        return self.changes[0][0]

    def advance(self) -> int:
        """Wait for further records, and return the first second that is incomplete. Errors: LoadEnded, OutOfTime."""
        while not (lines := list(self._progress.new_totals())):
            self._wait()
        info = read_run_info(self._run)
        if info.load.end_ns or lines[-1]["state"] not in ("spawning", "running"):
            raise LoadEnded
        if self._tail is None:
            self._tail = LatencyTail(self._run, lines[-1]["start_ns"])
            self.changes.append((lines[-1]["start_ns"] / NS_PER_S, self.level))
        self._tail.read_new()
        self._contents = replace(
            self._contents,
            facts=info.to_json(),
            latency=self._tail.store,
            progress=[*self._contents.progress, *lines],
            faults=read_faults_and_spikes(self._run) if self._goal.faults else [],
        )
        self.known_s = int(lines[-1]["at_ns"]) / NS_PER_S - self._lag_s
        return math.floor(self.known_s)

    def change(self, level: float, users: int) -> float:
        """Return from when the new load applies. Errors: LoadEnded, OutOfTime."""
        self._number += 1
        shares = (self._goal.shares or [(COMMON, 1.0)]) if self._goal.by_rate else ()
        rates = {name: round(level * share, 9) for name, share in shares}
        self._files.ask(SteeringOrder(number=self._number, users=users, rates=rates))
        while (reply := self._files.reply()).number != self._number:
            self._wait()
        if level != self.level:
            self.changes.append((reply.at_ns / NS_PER_S, level))
        self.level, self.users = level, users
        return reply.at_ns / NS_PER_S

    def end(self) -> None:
        """End the load, and wait for the verdict. Errors: HarnessError, PlanError."""
        with self._running:
            self._files.ask(SteeringOrder(is_last=True))
            ended_s = time.monotonic()
            self._child.wait(math.inf)
            self._files.remove()
            self._store_stages(ended_s)

    def abandon(self, cause: BaseException) -> None:
        """Stop the run without a verdict."""
        self._running.__exit__(type(cause), cause, cause.__traceback__)
        self._files.remove()

    def _wait(self) -> None:
        if self._child.wait(_LOOK_EVERY_S):
            raise LoadEnded
        length_s = time.monotonic() - self.start_s if self.changes else 0.0
        if self._series.left_s < FIRST_OVERHEAD_S + _CONCLUDING_SHARE * length_s:
            raise OutOfTime

    def _store_stages(self, ended_s: float) -> None:
        """Let the run's plan repeat the levels that it had."""
        periods = itertools.pairwise([*self.changes, (ended_s, 0.0)])
        if stages := [LevelStage(level, max(0.1, round(to_s - from_s, 1))) for (from_s, level), (to_s, _) in periods]:
            values = plan_for(self._series.base, self._goal, self._label, stages, self.users)
            self._series.write_plan(self.trial.directory / PLAN_TOML, values)

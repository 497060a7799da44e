"""Resets of Locust's statistics, whoever asks for one: the Reset button, `--reset-stats`, a warm-up or the script.

Our records are never reset. A reset therefore only moves requests from Locust's tables to `Omitted`, and the two
together always equal the measured period. The end of a warm-up begins that period, so it empties both.

The master numbers the resets, and each report has the last number that its worker knew. That tells which reports were
already on their way.
"""

import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

import gevent
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import MasterRunner
from locust.stats import RequestStats

from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.statistics import OMITTED, Omitted, add_statistics, around_reset, take_statistics
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.run.load_kinds import STATISTICS_RESET
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run_directory import RunDirectory

#: Master to workers: the number of the last reset, and that of the one which began the measured period.
_RESET: Final = "swarmproof_reset"
_REPORT_KEY: Final = "swarmproof_resets"


class StatisticsResets:
    """The resets in a master or local runner."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self.omitted = OMITTED.get_or_create(environment, Omitted)
        #: When the statistics of the current test were last reset (monotonic); 0 if never.
        self.at_ns = 0
        self._warm_up_end_ns = 0
        self._number = self._first_measured = 0
        self._is_observed = False

    def listen(self) -> None:
        around_reset(self._environment.stats, self._reset)

    def begin_test(self) -> None:
        """Locust empties the statistics of each process itself."""
        self.at_ns = self._warm_up_end_ns = 0
        self._is_observed = False
        self._count()
        self._begin_measuring()

    def end_warm_up(self) -> int:
        """Reset the statistics, and return the time. It does not yield."""
        self._environment.stats.reset_all()
        self._begin_measuring()
        self._warm_up_end_ns = self.at_ns
        return self.at_ns

    def _begin_measuring(self) -> None:
        self._first_measured = self._number
        self.omitted.clear()

    def _count(self) -> None:
        self._number += 1
        options = self._environment.parsed_options
        replace(RunSettings.of(options), resets=self._number).store(options)

    def _reset(self, reset_all: Callable[[], None]) -> None:
        recorder.gather()
        self.omitted.add(self._environment.stats)
        reset_all()
        self.at_ns = time.monotonic_ns()
        self._count()
        if isinstance(self._environment.runner, MasterRunner):
            gevent.spawn(self._announce)

    def _announce(self, worker: str | None = None) -> None:
        with suppress(RPCError):  # its next report shows that a worker has missed it
            runner_of(self._environment).send_message(_RESET, [self._number, self._first_measured], worker)

    def screen(self, worker: str, data: dict[str, Any]) -> None:
        """Take out of a report what precedes the last reset. Call it before Locust reads the report."""
        if _REPORT_KEY not in data:  # the worker does not run swarmproof
            return
        number, omitted = data[_REPORT_KEY]
        parts = [omitted] if omitted else []
        if number < self._number:
            parts.append(take_statistics(data))
            self._announce(worker)
        for part in parts if number >= self._first_measured else ():
            self.omitted.add_serialized(part)
            self.at_ns = self.at_ns or time.monotonic_ns()  # a script may reset only its workers

    def add_unreported(self, stats: RequestStats, at_ns: int, *, is_warm_up: bool) -> None:
        """Add the requests that a lost worker had recorded by `at_ns`."""
        if is_warm_up and self._warm_up_end_ns:
            return
        if self._warm_up_end_ns < self.at_ns > at_ns:
            self.omitted.add(stats)
        else:
            add_statistics(self._environment.stats, stats)

    def observe(self, run: RunDirectory, start_ns: int) -> None:
        """Record that Locust's results cover less than ours, if they do. A reset after the first call is left out."""
        if self.omitted.requests and not self._is_observed:
            text = (
                f"Locust's statistics were reset after {max(0, self.at_ns - start_ns) / 1e9:.1f} s: "
                f"its tables and CSV files omit the first {self.omitted.requests} requests, which this result includes"
            )
            append_observation(run, Observation(STATISTICS_RESET, "", text))
        self._is_observed = True


class WorkerResets:
    """Follows the master's resets. `end_warm_up` begins the measured period of this worker's records."""

    def __init__(self, environment: Environment, end_warm_up: Callable[[], None]) -> None:
        self._environment, self._end_warm_up = environment, end_warm_up
        self._omitted = Omitted()  # since the last report
        self._number = self._removed = 0
        runner_of(environment).register_message(_RESET, self._on_reset)

    def listen(self) -> None:
        around_reset(self._environment.stats, self._reset)
        self._environment.events.report_to_master.add_listener(self._on_report)

    def begin_test(self) -> None:
        self._number = RunSettings.of(self._environment.parsed_options).resets
        self._omitted.clear()
        if self._number:  # Locust's own reset would come a moment after the master's, and drop measured requests
            self._environment.reset_stats = False

    def _reset(self, reset_all: Callable[[], None]) -> None:
        recorder.gather()
        self._omitted.add(self._environment.stats)
        self._removed += self._environment.stats.total.num_requests
        reset_all()

    def take_removed(self) -> int:
        """Return how many requests have been reset since the last call, including those of a warm-up."""
        removed, self._removed = self._removed, 0
        return removed

    def _on_reset(self, msg: Any, **_: Any) -> None:
        number, first_measured = msg.data
        if number <= self._number:
            return
        if ends_warm_up := first_measured > self._number:
            self._end_warm_up()
        self._environment.stats.reset_all()
        if ends_warm_up:
            self._omitted.clear()
        self._number = number

    def _on_report(self, data: dict[str, Any], **_: Any) -> None:
        data[_REPORT_KEY] = [self._number, self._omitted.serialize() if self._omitted else None]
        self._omitted.clear()

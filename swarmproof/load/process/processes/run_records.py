"""The records that a master or local runner keeps of a test: the totals of all processes, and the run's files."""

import contextlib
import logging
import os
import time
from collections.abc import Iterator
from typing import Any

from locust.env import Environment
from locust.runners import MasterRunner

from swarmproof.core.details import wants_details
from swarmproof.load.control import fast_requests
from swarmproof.load.control.environment_state import SCHEDULER, USED_UP_FEEDS
from swarmproof.load.fleet.distributed.lost_requests import statistics_in
from swarmproof.load.fleet.distributed.worker_files import WORKER_FILES
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.statistics import all_errors, take_statistics
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.options.profiles import profile_of
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.load.process.measuring.histograms import Results
from swarmproof.load.process.measuring.littles_law import LittlesLaw, applies
from swarmproof.load.process.measuring.progress import progress_line
from swarmproof.load.process.measuring.user_records import UserRecords
from swarmproof.load.process.output.load_info import describe_load, evidence_of, kernel_times
from swarmproof.load.process.output.queue_counts import queue_counts
from swarmproof.load.process.processes.load_end import LoadEnd
from swarmproof.load.process.processes.statistics_reset import StatisticsResets
from swarmproof.load.process.processes.worker_reports import WorkerReports
from swarmproof.load.script.request_errors import request_errors
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.breakdown.split import SplitWriter
from swarmproof.records.clock import read_clock
from swarmproof.records.examples.writer import ExampleWriter
from swarmproof.records.exports import missing_exports_warning, write_tables
from swarmproof.records.loads.profile import LoadGroup, LoadProfile
from swarmproof.records.measurements.latency import Delta, LatencyStore
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.run.load_info import LoadInfo, UsedUpFeed
from swarmproof.records.run.progress import ProgressWriter
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_load_info, update_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.step_progress import publishing

logger = logging.getLogger("swarmproof.fleet")


class RunRecords:
    """The records of the current test, or of the last one until the next begins."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        #: Records the users of a local runner; a master has None.
        self.loading = None if isinstance(environment.runner, MasterRunner) else UserRecords(environment, self.add)
        self.workers = WorkerReports(runner_of(environment), self.add, self._add_worker_report, self._add_unreported)
        self.resets = StatisticsResets(environment)
        #: None if the test is not recorded.
        self.run: RunDirectory | None = None
        #: When the load began and ended (monotonic); 0 while it has not.
        self.start_ns = self.end_ns = 0
        #: As run.json has it.
        self.profile = LoadProfile()
        self.ending = LoadEnd(environment)
        self.store, self.health, self.offered = LatencyStore(), GeneratorHealth(), Offered()
        #: The exit code that the locustfile chose in any process, and the first one that it chose in a worker.
        self.chosen_exit_code = self.workers_exit_code = 0
        self._little = self.loading.little if self.loading else LittlesLaw()
        self._progress: ProgressWriter | None = None
        self._examples: ExampleWriter | None = None
        self._split: SplitWriter | None = None
        self._results = Results()
        self._unexported: RunDirectory | None = None  # the run whose failed export has been reported

    def clear(self) -> None:
        """Discard the figures of the previous test, so that the web UI no longer shows them."""
        self.close_progress()
        self.workers.forget()  # first: it passes on what is not merged yet
        self.run = None
        self.store, self.health, self.offered = LatencyStore(), GeneratorHealth(), Offered()
        self.start_ns = self.end_ns = 0

    def prepare(self) -> None:
        """Prepare for a new test, whether or not it will be recorded."""
        self.ending = LoadEnd(self._environment)
        self.workers.forget()
        self._results.forget()

    def begin(self, run: RunDirectory) -> None:
        """Describe the load in run.json, and start recording."""
        environment, clock = self._environment, read_clock()
        profile = self.profile = profile_of(environment)
        common = profile.common or LoadGroup()
        self.health = GeneratorHealth()
        self.offered = Offered(own_option(environment.parsed_options, "rate"), counts=common.rate_counts)
        self.start_ns, self.end_ns = time.monotonic_ns(), 0  # until `note_start`
        self.store = LatencyStore(clock, self.start_ns)
        role = "standalone" if self.loading else "master"
        described = describe_load(environment, role, self.start_ns, clock, self.offered.rate)
        scheduled = LoadInfo(profile=profile, rate_counts=common.rate_counts, unscheduled_classes=common.unscheduled)
        described |= scheduled.without_empty().to_json()
        info = RunInfo(load=LoadInfo.from_json(described), lists_records=True, needs_time_units=True)
        options = environment.parsed_options
        if not is_planned(options) and getattr(options, "exit_code_on_error", True):  # a supervisor decides this itself
            info |= RunInfo(has_default_limit=True)
        update_run_info(run, info)
        self._progress = ProgressWriter(run)
        self._examples = ExampleWriter(run, internal_errors.add_and_log)
        header = own_option(environment.parsed_options, "split_by")
        self._split = SplitWriter(header) if header else None
        if self.loading:
            self.loading.start(run.path, f"standalone-{os.getpid()}")
        else:
            self._little.start()
            self.workers.receive_into(run, clock)

    def note_start(self, start_ns: int) -> None:
        """Record when the first users started."""
        assert self.run is not None
        self.start_ns = self.store.start_ns = start_ns
        start_time = time.time() - (time.monotonic_ns() - start_ns) / 1e9
        update_load_info(self.run, LoadInfo(start_ns=start_ns, start_time=start_time))

    def end_warm_up(self, at_ns: int) -> None:
        assert self.run is not None
        self.store.end_warm_up(at_ns)
        update_load_info(self.run, LoadInfo(warm_up_end_ns=at_ns))

    def add(self, delta: Delta) -> None:
        self._take_private(delta)
        self.store.add(delta)

    def _take_private(self, delta: Delta) -> None:
        if "examples" in delta and self._examples:
            self._examples.add(delta.pop("examples"), delta["clock"])
        if "slowest" in delta and self._examples:
            self._examples.add_slow(delta.pop("slowest"), delta["clock"])
        if "split" in delta and self._split:
            self._split.add(delta.pop("split"))

    def _add_unreported(self, delta: Delta) -> None:
        self.add(delta)
        found = statistics_in(delta, self._environment.stats)
        self.resets.add_unreported(found, delta["clock"][0], is_warm_up=bool(delta.get("warm_up")))

    def screen_statistics(self, client_id: str, data: dict[str, Any], **_: Any) -> None:
        """The first listener of `worker_report`. It takes out what Locust's tables have already, or must not have."""
        if self.workers.unreported.is_salvaged(client_id):
            take_statistics(data)
        else:
            self.resets.screen(client_id, data)

    def _add_worker_report(self, worker: str, report: dict[str, Any]) -> None:
        self._take_private(report["private"])
        self.health.add_report(worker, report["health"])
        self.offered.add(report["offered"])
        self._little.add(worker, report["little"])
        self.workers_exit_code = self.workers_exit_code or int(report.get("exit_code", 0))

    def collect(self) -> Iterator[None]:
        """Update the state of the workers and add this process's records. Call it once a second."""
        self.workers.look()
        self.workers.merge()
        self.ending.note_target()
        self._note_class_starts()
        if self.loading:
            yield from self.loading.tick()
            yield
            self.health.add("standalone", self.loading.probe.take())
            self.offered.add(recorder.offered.take())
            yield

    def _note_class_starts(self) -> None:
        """The supervisor and the live pages must know when a class that waited for another has started."""
        scheduler = SCHEDULER.get(self._environment)
        if self.run and scheduler and scheduler.origin_ns and scheduler.profile != self.profile:
            with contextlib.suppress(RunDirectoryError, OSError):  # it is tried again, at last with the end
                update_load_info(self.run, LoadInfo(profile=scheduler.profile))
                self.profile = scheduler.profile

    def write_progress(self) -> Iterator[None]:
        if self._progress:
            line = yield from progress_line(
                runner_of(self._environment),
                self.store,
                self.start_ns,
                health=self.health,
                offered=self.offered,
                lost_workers=len(self.workers.lost),
            )
            yield
            self._progress.write(line | self.workers.backlogs().to_json())

    def close_progress(self) -> None:
        if self._progress:
            self._progress.close()
            self._progress = None

    def note_stopped(self) -> None:
        """Set the end of the load, after the users have stopped."""
        self.workers.stop_clocks()
        self.workers.salvage()  # Locust writes its --html before the last reports are awaited
        self.end_ns = self.store.end_ns = self.ending.note_stopped(self.run)

    def note_quit(self) -> None:
        """The event loop has ended, so the remaining work need not yield to it."""
        self._results.hurry()
        self.close_progress()

    def recorded(self) -> LatencyStore:
        """Return the latencies that all processes have written so far. Errors: RunDirectoryError."""
        assert self.run is not None
        with publishing(self.run, logger.info):
            return self._results.store(self.run, self.end_ns or time.monotonic_ns())

    def finish(self, *, is_last: bool) -> None:
        """Complete run.json and write the tables; may be called again when more has arrived."""
        self.workers.finish_files()
        if self._examples:
            self._examples.finish()
        if self.run is None:
            return
        with contextlib.suppress(OSError):  # it is only a note
            self.resets.observe(self.run, self.start_ns)
        if self._split:
            with contextlib.suppress(OSError):  # no verdict depends on it
                self._split.write(self.run, self.store.evidence.redirects)
        try:
            store = self.recorded()
            update_load_info(self.run, LoadInfo.from_json(evidence_of(store)) | WORKER_FILES.load_info())
            self._note_unstarted_classes(self.run, store)
            with contextlib.suppress(OSError):  # the export tries again, and reports the error
                write_tables(self.run, store)
        finally:  # last, because the supervisor of the web UI checks a test as soon as it has an end
            self.write_end(self.run, is_last=is_last)

    def _note_unstarted_classes(self, run: RunDirectory, store: LatencyStore) -> None:
        """Locust turns to a shape's new classes only for the users that it adds."""
        if (scheduler := SCHEDULER.get(self._environment)) and scheduler.shape_classes:
            started = {name for name, account in store.evidence.load.classes.items() if account.started}
            unstarted = sorted({name for _, names in scheduler.shape_classes for name in names} - started)
            update_load_info(run, LoadInfo(shape_classes=scheduler.shape_classes, unstarted_shape_classes=unstarted))

    def write_end(self, run: RunDirectory, *, is_last: bool) -> None:
        """Add to run.json how the load ended. `is_last`: all workers have sent their last report."""
        environment, load = self._environment, read_run_info(run).load
        workers = self.workers.load_info(self.store, self.recorded)
        lost = workers.lost_workers
        feeds = used_up() if (used_up := USED_UP_FEEDS.get(environment)) else []
        load |= workers | LoadInfo(
            end_ns=self.end_ns or time.monotonic_ns(),
            end_time=load.end_time or time.time(),
            aborted=self.ending.aborted,
            fast_requests_would_help=fast_requests.would_help(environment),
            used_up_feeds=[UsedUpFeed.from_json(one) for one in feeds],
            errors=request_errors(all_errors(environment)),
        )
        for entries in (
            self.health.facts(),
            kernel_times(environment.parsed_options, self.health),
            self.offered.facts(),
            self._little.facts() if applies(environment, self.offered.rate) else {},
        ):
            load |= LoadInfo.from_json(entries)
        load |= queue_counts(environment)
        if scheduler := SCHEDULER.get(environment):
            load |= scheduler.load_info()
        if is_last and lost and self.offered.rate:
            load |= LoadInfo(lost_arrivals_about=self.offered.lost_about(load.due or 0))
        load |= LoadInfo(
            ended_by_script=self.ending.is_by_script and not workers.lost_last_worker,
            ended_without_workers=self.ending.is_without_workers and not workers.lost_last_worker,
            target_users=int(self.ending.target_users),
            ramp_target_users=int(self.ending.ramp_target_users),
            unreachable=self.ending.unreachable,
            chosen_exit_code=self.chosen_exit_code if is_last else None,
        ).without_empty()
        update_run_info(run, RunInfo(load=load, interrupted=self.ending.is_by_hand).without_empty())

    @property
    def writes_exports(self) -> bool:
        """Whether this process writes the exports. A supervisor does so itself, after its verdict."""
        return not is_planned(self._environment.parsed_options)

    def export(self) -> None:
        if self.run is None or not self.writes_exports:
            return
        try:
            load = read_run_info(self.run).load
            with publishing(self.run, logger.info if wants_details() else None):  # the answers stay at the end
                self._results.write(self.run, load.end_ns or self.end_ns, load.start_time or 0.0)
        except (RunDirectoryError, OSError) as error:
            logger.error("%s", missing_exports_warning(self.run, str(error)))
            self._unexported = self.run

    def warn_of_missing_exports(self) -> None:
        if not self.run or self.run is self._unexported or not self.writes_exports:
            return
        if warning := missing_exports_warning(self.run):
            logger.warning("%s", warning)

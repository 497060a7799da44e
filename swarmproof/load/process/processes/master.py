"""The life cycle of a test in a master or local runner: which step follows each of Locust's events.

`run_records.py` keeps the figures and files, `conclusion.py` gets the verdict, and `shutdown.py` ends the process.
"""

import logging
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Protocol

import gevent
from locust.env import Environment
from locust.runners import STATE_RUNNING, STATE_SPAWNING, MasterRunner

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.control.environment_state import PAUSES
from swarmproof.load.control.interrupts import interrupted
from swarmproof.load.control.planned_times import PlannedTimes, warm_up_s
from swarmproof.load.control.ramps import level_of
from swarmproof.load.fleet.distributed import loopback_targets
from swarmproof.load.fleet.distributed.descriptors import make_room_for
from swarmproof.load.fleet.distributed.master_watch import this_process
from swarmproof.load.fleet.distributed.record_transfer import HELLO, USERS_START
from swarmproof.load.fleet.distributed.worker_files import WORKER_FILES
from swarmproof.load.locust_adapter.environment.parts import options_of, runner_of
from swarmproof.load.locust_adapter.final_csv import close_csv_files_safely
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.run_time import RunTimer, end_test, handle_sigterm_in_shape
from swarmproof.load.locust_adapter.runners import master_of
from swarmproof.load.options import thresholds
from swarmproof.load.options.own import is_planned, own_name, own_option
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.load.process.output.metrics_options import are_metrics_wanted
from swarmproof.load.process.processes.base import RunExtension
from swarmproof.load.process.processes.conclusion import RunConclusion
from swarmproof.load.process.processes.error_reports import ErrorReports
from swarmproof.load.process.processes.run_records import RunRecords
from swarmproof.load.process.processes.setup_phase import SetupPhase
from swarmproof.load.process.processes.shutdown import Shutdown
from swarmproof.load.process.verdicts.claims import needs_records
from swarmproof.load.setups.registry import SETUPS
from swarmproof.load.startup import labels, tolerances
from swarmproof.load.startup.run_directory import RunHome, mark
from swarmproof.records.clock import clock_name
from swarmproof.records.measurements.latency import Delta, LatencyStore
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
lazy from swarmproof.core.features import FEATURES
lazy from swarmproof.load.control.abort_thresholds import AbortWatch
lazy from swarmproof.load.process.abort_checks import AbortChecks

logger = logging.getLogger("swarmproof.fleet")


class MetricsPort(Protocol):
    """The port of `--metrics-port`, which `swarmproof.web.monitoring.metrics` serves."""

    def ending(self, run: RunDirectory | None, exit_code: int | None) -> AbstractContextManager[None]: ...


class Commander(RunExtension):
    """Runs one test after the other. The web pages and `/metrics` read the current test's state from it."""

    def __init__(self, environment: Environment) -> None:
        self.is_master = isinstance(environment.runner, MasterRunner)
        self._records = RunRecords(environment)
        super().__init__(environment, self._records.loading)
        self._problem = ""
        #: None if the script has no `@setup`.
        self.setups: SetupPhase | None = None
        #: Whether the last test in the web UI has no run directory yet.
        self.is_pending = False
        #: The thresholds of the command line or the start form, when the test began.
        self.limits: dict[str, str] = {}
        self.timer = RunTimer(environment, self._on_users_start, self._on_setup_timeout)
        self._planned = PlannedTimes(environment, self.end_warm_up, self._end_as_planned)
        self._starter: Any = None  # the greenlet that starts a test in the web UI, until that test stops
        self._stopper: Any = None  # the greenlet that is stopping it
        self._has_final_counts = False
        #: When the last test was started in the web UI (monotonic); 0 before the first.
        self.test_ns = 0
        self._home = RunHome(environment.parsed_options)
        self._aborts: AbortChecks | None = None
        self._conclusion = RunConclusion(environment)
        self._errors = ErrorReports(environment, self._end_after_error)
        self._shutdown = Shutdown(environment, self._records, self._conclusion)
        if self.is_master:
            runner_of(environment).register_message(HELLO, self._on_hello)
            runner_of(environment).register_message(USERS_START, self._on_worker_users_start)
            WORKER_FILES.listen(master_of(environment))
            make_room_for(getattr(environment.parsed_options, "expect_workers", 0))
        self._metrics: MetricsPort | None = None
        if are_metrics_wanted(environment):
            self._metrics = FEATURES["metrics"](self)

    def listen(self) -> None:
        super().listen()
        close_csv_files_safely()
        self.timer.install()
        if SETUPS.declared:
            self.setups = SetupPhase(self.environment, self.timer, self._discard_previous_test)
        if (is_planned(options := options_of(self.environment)) or self.setups) and options.headless:
            handle_sigterm_in_shape(runner_of(self.environment), self._interrupt)
        self._records.resets.listen()
        self.environment.events.spawning_complete.add_listener(self._on_spawned)
        prepend_listener(self.environment.events.worker_report, self._records.screen_statistics)
        self.environment.events.worker_report.add_listener(self._records.workers.receive)
        self.environment.events.quitting.add_listener(self._on_quitting)
        prepend_listener(self.environment.events.quitting, self._conclude)  # Locust calls them in reverse order

    # The state of the test.

    @property
    def problem(self) -> str:
        """Why the last test could not begin."""
        return self._problem or (self.setups.status.failure if self.setups else "")

    @problem.setter
    def problem(self, value: str) -> None:
        self._problem = value

    @property
    def records(self) -> RunRecords:
        return self._records

    @property
    def run(self) -> RunDirectory | None:
        return self._records.run

    @property
    def start_ns(self) -> int:
        return self._records.start_ns

    @property
    def end_ns(self) -> int:
        return self._records.end_ns

    @property
    def store(self) -> LatencyStore:
        return self._records.store

    @property
    def health(self) -> GeneratorHealth:
        return self._records.health

    @property
    def offered(self) -> Offered:
        return self._records.offered

    @property
    def chosen_exit_code(self) -> int:
        return self._records.chosen_exit_code

    @property
    def supervised(self) -> bool:
        """Whether the command line names the run directory."""
        return self._home.is_given

    @property
    def lost_workers(self) -> set[str]:
        return self._records.workers.lost

    @property
    def stopped_by_hand(self) -> bool:
        """Whether the Stop button of the web UI ended the last test."""
        return self._records.ending.is_by_hand

    @stopped_by_hand.setter
    def stopped_by_hand(self, value: bool) -> None:
        self._records.ending.is_by_hand = value

    @property
    def reset_ns(self) -> int:
        """When Locust's statistics were last reset in this test (monotonic); 0 if never."""
        return self._records.resets.at_ns

    @property
    def is_starting(self) -> bool:
        """Whether the setups or the listeners of `test_start` are running."""
        if self.setups and self.setups.is_running:
            return True
        return bool(self._starter) and runner_of(self.environment).state not in (STATE_SPAWNING, STATE_RUNNING)

    @property
    def is_stopping(self) -> bool:
        """Whether a test in the web UI has been told to stop, and its counts may still grow."""
        return bool(self._stopper) and not self._has_final_counts

    @property
    def is_judging(self) -> bool:
        """Whether the last test is between the end of its load and its verdict."""
        return bool(self._stopper) or self._conclusion.is_running

    @property
    def is_exporting(self) -> bool:
        """Whether the last test in the web UI has its verdict, and its exports are being written."""
        return self._conclusion.is_exporting

    def recorded(self) -> LatencyStore:
        """Return the latencies that all processes have written so far. Errors: RunDirectoryError."""
        return self._records.recorded()

    def html_sections(self, theme: str) -> str:
        """Return our sections of Locust's HTML report."""
        render: Callable[[LatencyStore, RunDirectory | None, str], str] = FEATURES["locust-sections"]
        self._records.workers.merge()
        with self._conclusion.publishing_progress(self.run):
            return render(self.store.measured(), self.run, theme)

    # The start of a test.

    def _discard_previous_test(self) -> None:
        """Call it before the script's setups and listeners run, because they may stop the new test."""
        if self.environment.web_ui:
            self.test_ns = time.monotonic_ns()
            self._conclusion.wait()  # new writes must not meet the final reads of the previous test
            self._records.clear()
            self._errors.expect_test()
            self._recorded_run = None
            self.is_pending, self.is_recording, self._problem = True, False, ""
            self._conclusion.expect()

    def _before_test_start(self, **_: Any) -> None:
        self._starter = gevent.getcurrent() if self.environment.web_ui else None
        if not self.setups:
            self._discard_previous_test()
        self._records.resets.begin_test()
        super()._before_test_start()

    def _begin(self) -> bool:
        self._records.prepare()
        options = options_of(self.environment)
        replace(self.settings, is_recorded=needs_records(self.environment)).store(options)
        try:
            run = self._records.run = self._home.next(options) if self.settings.is_recorded else None
            self._errors.write_to(run)
            self._conclusion.begin(run)
        except (RunDirectoryError, OSError) as error:
            self._cannot_begin(str(error))
            return False
        self._problem, self.is_pending = "", False
        if run is None:
            return False
        self._conclusion.prepare_final_reads(run)
        self._publish_settings(run)
        self.limits = thresholds.given(options)
        thresholds.note(run, self.limits)
        tolerances.store(run, options)
        labels.store(run, options)
        self._aborts = AbortChecks(watch, self._abort) if (watch := _watch_for_aborts(run)) else None
        self._records.begin(run)
        return True

    def _publish_settings(self, run: RunDirectory) -> None:
        options, planned_s = options_of(self.environment), warm_up_s(self.environment)
        setattr(options, own_name(options, "run_dir"), str(run.path.absolute()))
        replace(
            self.settings,
            token=mark(run),
            master_process=this_process(),
            master_network=loopback_targets.this_network(),
            worker_ids=list(getattr(self.environment.runner, "clients", ())),
            users=options.num_users,
            warm_up_s=planned_s,
            is_warming_up=bool(self.environment.reset_stats or planned_s),
        ).store(options)

    def _cannot_begin(self, problem: str) -> None:
        logger.error("%s", problem)
        self._problem = problem
        self._records.close_progress()
        if self.environment.web_ui:  # the page shows the problem, and the user can start again
            gevent.spawn(runner_of(self.environment).stop)
            return
        self.environment.process_exit_code = EXIT_HARNESS
        runner_of(self.environment).quit()

    def _on_hello(self, msg: Any, **_: Any) -> None:
        self._records.workers.note_hello(
            msg.node_id, str(msg.data.get("process", "")), has_files_here=msg.data.get("is_remote") is False
        )
        if (ports := msg.data.get("unreachable_ports")) and not self._records.ending.unreachable:
            self._records.ending.unreachable = (
                f"worker {msg.node_id} is on another machine and cannot reach the targets on loopback "
                f"(port {', '.join(map(str, ports))}); {loopback_targets.ADVICE}"
            )
            logger.error("%s", self._records.ending.unreachable)
            if is_planned(self.environment.parsed_options):
                self._end_early()

    def _on_worker_users_start(self, msg: Any, **_: Any) -> None:
        """The worker's time precedes its first request, which the arrival of its message may not."""
        self.timer.note_start(msg.data["at_ns"] if msg.data["clock"] == clock_name() else time.monotonic_ns())

    def _on_users_start(self, start_ns: int) -> None:
        """Set the origin of the recorded duration and of the faults, which is also that of the run time."""
        self._planned.start(self.run, start_ns)
        if not self.is_recording or self.run is None:
            return
        self._records.note_start(start_ns)
        if self._aborts:
            self._aborts.watch.load = LoadInfo(start_ns=start_ns)
        if self.environment.reset_stats and not self._is_warming_up:  # Locust waits only briefly for its workers
            self._records.end_warm_up(start_ns)

    def _on_setup_timeout(self, problem: str) -> None:
        if is_planned(options := self.environment.parsed_options) and self.environment.web_ui is None:
            with suppress(RunDirectoryError, OSError):  # the log has it too
                update_run_info(RunDirectory(Path(own_option(options, "run_dir"))), RunInfo(start_problem=problem))
        self._records.ending.has_setup_timed_out = True
        if self.environment.web_ui is None or options_of(self.environment).autostart:
            self.environment.process_exit_code = EXIT_HARNESS

    # During a test.

    def _tick(self) -> Iterator[None]:
        yield from self._records.collect()
        self._write_script_records()
        if self.timer.has_started or self._records.ending.stopping_ns:  # the first line of progress starts the faults
            yield from self._records.write_progress()
            self._abort_if_missed()

    def _add(self, delta: Delta) -> None:
        self._records.add(delta)

    def _on_spawned(self, **_: Any) -> None:
        if not self.settings.warm_up_s:
            self.end_warm_up()

    def end_warm_up(self) -> None:
        super().end_warm_up()
        if self.run and self._is_warming_up and not self._records.ending.stopping_ns:
            replace(self.settings, is_warming_up=False).store(self.environment.parsed_options)
            self._records.end_warm_up(self._records.resets.end_warm_up())

    # The end of a test.

    def _abort_if_missed(self) -> None:
        if self._aborts is None or self._records.ending.stopping_ns:
            return
        now_ns = time.monotonic_ns()
        self._aborts.watch.load |= LoadInfo(profile=self._records.profile, pauses_ns=PAUSES.get(self.environment) or ())
        self._aborts.watch.note_level(level_of(self.environment, self.offered.rate, now_ns), now_ns)
        if self._records.ending.aborted or self._is_warming_up:
            return
        store = self.store.measured()
        begin_ns = store.start_ns or self.start_ns
        self._aborts.start(store, now_ns, begin_ns, has_workers=self.is_master)

    def _abort(self, missed: str) -> None:
        if not (self._records.ending.aborted or self._records.ending.stopping_ns):
            self._records.ending.aborted = missed
            logger.error("aborting the run because %s", missed)
            self._end_early()

    def _end_as_planned(self) -> None:
        if not self.timer.has_expired:
            self._records.ending.is_planned = True
            gevent.spawn(end_test, self.environment, lambda: bool(self._records.ending.stopping_ns))

    def _end_after_error(self) -> None:
        ending = self._records.ending
        is_ending = ending.stopping_ns or ending.has_internal_error or self._shutdown.has_begun
        if not is_ending and needs_records(self.environment):
            ending.has_internal_error = True
            logger.error("ending the load because of an internal error")
            self._end_early()

    def _interrupt(self) -> None:
        if not (ending := self._records.ending).stopping_ns:
            ending.is_by_hand = True
            self._end_early()

    def _end_early(self) -> None:
        runner = runner_of(self.environment)
        # Not from the ticker itself, which the end of the run kills. The web UI stays for a next run.
        gevent.spawn(runner.stop if self.environment.web_ui else runner.quit)

    def _on_test_stopping(self, **_: Any) -> None:
        self._starter, self._stopper = None, gevent.getcurrent() if self.environment.web_ui else None
        self._has_final_counts = False
        self._planned.cancel()
        if self._aborts:
            self._aborts.cancel()
        # Ctrl-C in a terminal also reaches the workers of `--processes`, which may be quicker.
        has_workers = not self._records.workers.have_all_left or interrupted.is_set()
        is_quitting = self._shutdown.has_begun
        self._records.ending.note_stopping(self.run, self.start_ns, is_quitting=is_quitting, has_workers=has_workers)
        super()._on_test_stopping()

    def _on_test_stop(self, **_: Any) -> None:
        try:
            super()._on_test_stop()
        finally:
            self._stopper = None

    def _end(self) -> None:
        self._records.note_stopped()
        if self.environment.web_ui:
            if not self._shutdown.has_begun:
                with self._conclusion.publishing_progress(self.run):
                    self._records.workers.wait_after_stop()
            self._has_final_counts = True
            self._records.finish(is_last=False)
            if not self._shutdown.has_begun and self.run is not None:
                self._conclusion.conclude_in_background(self.run, self.store, self._records.export)
        elif self.run is not None:  # `quit` comes next, and a master's workers are still running
            self._records.write_end(self.run, is_last=False)

    def _on_quitting(self, **_: Any) -> None:
        if self.setups:
            self.setups.cancel()
        self._shutdown.begin(awaits_workers=self.is_master and self.is_recording)

    def _conclude(self, **_: Any) -> None:
        self._shutdown.conclude(self._pending_checks, is_recording=self.is_recording)
        if self.setups:
            self.setups.finish()

    def _on_quit(self, exit_code: int = 0, **_: Any) -> None:
        metrics, self._metrics = self._metrics, None
        with (
            metrics.ending(self.run, None if self._conclusion.verdicts.is_due else exit_code)
            if metrics
            else nullcontext()
        ):
            self._shutdown.finish(prints_summary=not self.supervised)


def _watch_for_aborts(run: RunDirectory) -> AbortWatch | None:
    """Return None if no threshold can abort the test, which then starts without importing their measurement."""
    facts = read_run_info(run).to_json()
    if not any(limit.aborts for limit in thresholds.valid_limits(facts)):
        return None
    return AbortWatch(facts)

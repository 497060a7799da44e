"""The part of whoever commands a test, a master or a process alone: it keeps the run directory, adds up what all
processes have recorded, writes a line of progress once a second, and in the end what is made of the whole run."""

import contextlib
import logging
import os
import signal
import time
from collections.abc import Iterator
from typing import Any

import gevent
from gevent.event import Event
from locust.runners import STATE_RUNNING, STATE_SPAWNING, MasterRunner

from swarmproof.core.details import wants_details
from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.fleet.conclusion import thresholds, tolerances
from swarmproof.load.fleet.conclusion.claims import needs_records
from swarmproof.load.fleet.conclusion.script_exit import script_exit
from swarmproof.load.fleet.conclusion.summary import print_summary, stream_of
from swarmproof.load.fleet.distributed import loopback_targets
from swarmproof.load.fleet.distributed.master_watch import this_process
from swarmproof.load.fleet.distributed.record_transfer import HELLO, USERS_START
from swarmproof.load.fleet.distributed.worker_files import WORKER_FILES
from swarmproof.load.fleet.load_control.abort_thresholds import Watch
from swarmproof.load.fleet.load_control.planned_times import WARM, PlannedTimes, warm_up_s
from swarmproof.load.fleet.load_control.ramps import level_of
from swarmproof.load.fleet.load_control.rate_scope import rate_scope
from swarmproof.load.fleet.monitoring.metrics import MetricsServer
from swarmproof.load.fleet.monitoring.metrics import serve as serve_metrics
from swarmproof.load.fleet.monitoring.progress import progress_line
from swarmproof.load.fleet.processes.base import RunExtension
from swarmproof.load.fleet.processes.conclusion import Conclusion
from swarmproof.load.fleet.processes.load_end import LoadEnd
from swarmproof.load.fleet.processes.statistics_reset import StatisticsReset
from swarmproof.load.fleet.processes.worker_reports import WorkerReports
from swarmproof.load.fleet.recording.background_errors import background_errors
from swarmproof.load.fleet.recording.generator_health import Health
from swarmproof.load.fleet.recording.histograms import Results
from swarmproof.load.fleet.recording.littles_law import LittlesLaw, applies
from swarmproof.load.fleet.recording.load_info import describe_load, evidence_of, kernel_times
from swarmproof.load.fleet.recording.user_records import Loading
from swarmproof.load.fleet.startup.launch import is_planned
from swarmproof.load.fleet.startup.run_directory import RunHome, mark
from swarmproof.load.locust_adapter.final_csv import complete_csv_files
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.run_time import RunTimer
from swarmproof.load.own_options import own_name, own_option
from swarmproof.records.clock import clock_name, read_clock
from swarmproof.records.examples.writer import ExampleWriter
from swarmproof.records.exports import missing_exports_warning, write_tables
from swarmproof.records.measurements.latency import Delta, LatencyStore
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.recorder import recorder
from swarmproof.records.run.load_info import LoadInfo, RequestError, UsedUpFeed
from swarmproof.records.run.progress import ProgressWriter
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_load_info, update_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.step_progress import publishing
from swarmproof.report.topics.failures import errors_of
from swarmproof.targets.runtime.ending import handling
from swarmproof.targets.stores.address import without_passwords

logger = logging.getLogger("swarmproof.fleet")

# Lets the threads run that the script's listeners of `quitting` have woken.
_WAKE_UP_S = 0.005


class Commander(RunExtension):
    """One run after the other; what the pages and `/metrics` show of it is read from here."""

    def __init__(self, environment: Any) -> None:
        self.is_master = isinstance(environment.runner, MasterRunner)
        super().__init__(environment, None if self.is_master else Loading(environment, self._add))
        self.run: RunDirectory | None = None
        self.problem = ""  # why the last test could not begin
        #: When the load began and ended (monotonic); 0 while it has not.
        self.start_ns = self.end_ns = 0
        self.timer = RunTimer(environment, self._on_users_start, self._on_setup_timeout)
        self._ending = LoadEnd(environment)
        self._planned = PlannedTimes(environment, self.end_planned_warm_up, self._end_as_planned)
        self._quitter: Any = None  # the greenlet that shuts Locust down
        self._is_cancelled = False  # whether Ctrl-C has interrupted the shutdown
        self._starter: Any = None  # the greenlet that starts a test in the web UI, until that test stops
        self._stopper: Any = None  # the greenlet that is stopping it
        #: Whether the last test in the web UI has not got as far as its run directory.
        self.is_pending = False
        self._reset = StatisticsReset()
        self._clock = read_clock()
        self._home = RunHome(environment.parsed_options)
        # What has been reported so far, by all processes.
        self.store = LatencyStore()
        self.health = Health()
        self.offered = Offered()
        self._little = self.loading.little if self.loading else LittlesLaw()
        self._workers = WorkerReports(environment.runner, self._add, self._on_worker_report)
        if self.is_master:
            environment.runner.register_message(HELLO, self._on_hello)
            environment.runner.register_message(USERS_START, self._on_worker_users_start)
            WORKER_FILES.listen(environment.runner)
        # What is made of it.
        self.limits: dict[str, str] = {}  # those of the command line or the start form, when the run began
        self.chosen_exit_code = 0  # by the locustfile: how it says that its own test has failed
        self._watch = Watch({})
        self._progress: ProgressWriter | None = None
        self._examples: ExampleWriter | None = None
        self._results = Results()
        self._unexported: RunDirectory | None = None  # the run whose failed export has been reported
        self._conclusion = Conclusion(environment)
        self._metrics: MetricsServer | None = serve_metrics(self)

    @property
    def supervised(self) -> bool:
        """Whether somebody else has told where the records go."""
        return self._home.is_given

    @property
    def lost_workers(self) -> set[str]:
        return self._workers.lost

    @property
    def stopped_by_hand(self) -> bool:
        """Whether the Stop button of the web UI ended the last test."""
        return self._ending.is_by_hand

    @stopped_by_hand.setter
    def stopped_by_hand(self, value: bool) -> None:
        self._ending.is_by_hand = value

    @property
    def reset_ns(self) -> int:
        """When Locust's statistics were last reset in this test (monotonic); 0 if never."""
        return self._reset.at_ns

    @property
    def is_starting(self) -> bool:
        """Whether the listeners of `test_start` are running."""
        return bool(self._starter) and self.environment.runner.state not in (STATE_SPAWNING, STATE_RUNNING)

    @property
    def is_judging(self) -> bool:
        """Whether the last test is between the end of its load and its verdict."""
        return bool(self._stopper) or self._conclusion.is_running

    @property
    def is_exporting(self) -> bool:
        """Whether the last test in the web UI has its verdict, and its exports are being written."""
        return self._conclusion.is_exporting

    def listen(self) -> None:
        super().listen()
        complete_csv_files()
        self.timer.install()
        self.environment.events.reset_stats.add_listener(self._on_reset_stats)
        self.environment.events.worker_report.add_listener(self._workers.receive)
        self.environment.events.quitting.add_listener(self._on_quitting)
        prepend_listener(self.environment.events.quitting, self._conclude)  # Locust calls them in reverse order

    # -- a test begins ----------------------------------------------------------------------------------------

    def _before_test_start(self, **_: Any) -> None:
        """Put the previous test away before the script's listeners run: this one may be stopped in them."""
        if self.environment.web_ui:
            self._starter = gevent.getcurrent()
            self._conclusion.wait()  # new writes must not meet the final reads of the previous test
            if self._progress:
                self._progress.close()
            self.run = self._recorded_run = self._progress = None
            self.is_pending, self.is_recording, self.problem = True, False, ""
            self.store, self.health, self.offered = LatencyStore(), Health(), Offered()
            self.start_ns = self.end_ns = 0
            self._workers.forget()
            self._conclusion.expect()
        self._reset = StatisticsReset()
        super()._before_test_start()

    def _begin(self) -> bool:
        self._ending = LoadEnd(self.environment)
        self._workers.forget()
        self._results.forget()
        options = self.environment.parsed_options
        options.run_is_recorded = needs_records(self.environment)  # workers get it with the other options
        try:
            self.run = self._home.next(options) if options.run_is_recorded else None
            self._conclusion.begin(self.run)
        except (RunDirectoryError, OSError) as error:
            self._cannot_begin(str(error))
            return False
        self.problem, self.is_pending = "", False
        if self.run is None:
            return False
        self._conclusion.prepare_final_reads(self.run)
        # Workers get these with the other options.
        setattr(options, own_name(options, "run_dir"), str(self.run.path.absolute()))
        options.run_token = mark(self.run)
        options.run_master = this_process()
        options.run_network = loopback_targets.this_network()
        options.run_users = options.num_users  # Locust keeps this one to itself
        options.run_warm_up_s = warm_up_s(self.environment)
        options.run_warming_up = bool(self.environment.reset_stats or options.run_warm_up_s)
        self._clock = read_clock()
        self.health = Health()
        scope = rate_scope(self.environment)
        self.offered = Offered(own_option(options, "rate"), counts=scope.counts)
        self.start_ns, self.end_ns = time.monotonic_ns(), 0  # until `_on_users_start`
        self.store = LatencyStore(self._clock, self.start_ns)
        self.limits = thresholds.given(options)
        thresholds.note(self.run, self.limits)
        tolerances.store(self.run, options)
        self._watch = Watch(read_run_info(self.run).to_json())
        role = "master" if self.is_master else "standalone"
        described = describe_load(self.environment, role, self.start_ns, self._clock, self.offered.rate)
        described |= LoadInfo(rate_counts=scope.counts, unscheduled_classes=scope.unscheduled).without_empty().to_json()
        update_run_info(self.run, RunInfo(load=LoadInfo.from_json(described), lists_records=True))
        self._progress = ProgressWriter(self.run)
        self._examples = ExampleWriter(self.run)
        if self.loading:
            self.loading.start(self.run.path, f"standalone-{os.getpid()}")
            return True
        self._little.start()
        self._workers.receive_into(self.run)
        return True

    def _on_worker_users_start(self, msg: Any, **_: Any) -> None:
        """The worker's time precedes its first request, which the arrival of its message may not."""
        self.timer.note_start(msg.data["at_ns"] if msg.data["clock"] == clock_name() else time.monotonic_ns())

    def _on_users_start(self, start_ns: int) -> None:
        """Set the origin of the recorded duration and of the faults, which is also that of the run time."""
        self._planned.start(self.run, start_ns)
        if not self.is_recording or self.run is None:
            return
        self.start_ns = self.store.start_ns = start_ns
        start_time = time.time() - (time.monotonic_ns() - start_ns) / 1e9
        update_load_info(self.run, LoadInfo(start_ns=start_ns, start_time=start_time))
        if self.environment.reset_stats and not self._is_warming_up:  # Locust waits only briefly for its workers
            self._measure_from(start_ns)

    def _on_setup_timeout(self) -> None:
        self._ending.has_setup_timed_out = True
        if self.environment.web_ui is None or self.environment.parsed_options.autostart:
            self.environment.process_exit_code = EXIT_HARNESS

    def _cannot_begin(self, problem: str) -> None:
        logger.error("%s", problem)
        self.problem, self._progress = problem, None
        if self.environment.web_ui:  # the page shows it, and another can be named in the form
            gevent.spawn(self.environment.runner.stop)
            return
        self.environment.process_exit_code = EXIT_HARNESS
        self.environment.runner.quit()

    # -- while it runs -----------------------------------------------------------------------------------------

    def _tick(self) -> Iterator[None]:
        self._workers.look()
        self._ending.note_target()
        if self.loading:
            yield from self.loading.tick()
            yield
            self.health.add("standalone", self.loading.probe.take())
            self.offered.add(recorder.offered.take())
            yield
        self._write_metrics()
        if self._progress and (self.timer.has_started or self._ending.stopping_ns):  # its first line starts the faults
            line = yield from progress_line(
                self.environment.runner,
                self.store,
                self.start_ns,
                health=self.health,
                offered=self.offered,
                lost_workers=len(self._workers.lost),
            )
            yield
            self._progress.write(line)
            self._abort_if_missed()

    def _add(self, delta: Delta) -> None:
        if "examples" in delta and self._examples:
            self._examples.add(delta.pop("examples"), delta["clock"])
        self.store.add(delta)

    def _abort_if_missed(self) -> None:
        if not self._watch.limits or self._ending.stopping_ns:
            return
        now_ns = time.monotonic_ns()
        self._watch.note_level(level_of(self.environment, self.offered.rate, now_ns), now_ns)
        if self._ending.aborted or self._is_warming_up:
            return
        store = self.store.measured()
        begin_ns = store.start_ns or self.start_ns
        missed = self._watch.missed(store, now_ns, begin_ns, has_workers=self.is_master)
        if missed:
            self._ending.aborted = missed
            logger.error("aborting the run because %s", missed)
            self._end_early()

    def _end_as_planned(self) -> None:
        self._ending.is_planned = True
        self._end_early()

    def _end_early(self) -> None:
        runner = self.environment.runner
        # Not from the ticker itself, which the end of the run kills. The web UI stays for a next run.
        gevent.spawn(runner.stop if self.environment.web_ui else runner.quit)

    def _on_hello(self, msg: Any, **_: Any) -> None:
        self._workers.note_hello(
            msg.node_id, str(msg.data.get("process", "")), has_files_here=msg.data.get("is_remote") is False
        )
        if (ports := msg.data.get("unreachable_ports")) and not self._ending.unreachable:
            self._ending.unreachable = (
                f"worker {msg.node_id} is on another machine and cannot reach the targets on loopback "
                f"(port {', '.join(map(str, ports))}); {loopback_targets.ADVICE}"
            )
            logger.error("%s", self._ending.unreachable)
            if is_planned(self.environment.parsed_options):
                self._end_early()

    def _on_worker_report(self, worker: str, report: dict[str, Any]) -> None:
        self.health.add(worker, report["health"])
        self.offered.add(report["offered"])
        self._little.add(worker, report["little"])
        conclusion = self._conclusion
        conclusion.workers_exit_code = conclusion.workers_exit_code or int(report.get("exit_code", 0))

    def _on_spawned(self, **_: Any) -> None:
        if self.run and self.environment.reset_stats and not (self._is_warming_up or self._ending.stopping_ns):
            self._on_reset_stats()  # Locust resets after every change of the users
        super()._on_spawned()

    def end_warm_up(self) -> None:
        super().end_warm_up()
        if self.run and self._is_warming_up and not self._ending.stopping_ns:
            self.environment.parsed_options.run_warming_up = False
            self._reset.note(ends_warm_up=True)
            self._measure_from(self.reset_ns)

    def end_planned_warm_up(self, **_: Any) -> None:
        super().end_planned_warm_up()
        if self.is_master:
            self.environment.runner.send_message(WARM)

    def _measure_from(self, at_ns: int) -> None:
        assert self.run is not None
        self.store.end_warm_up(at_ns)
        update_load_info(self.run, LoadInfo(warm_up_end_ns=at_ns))

    def _on_reset_stats(self, **_: Any) -> None:
        self._reset.note()
        self._workers.unreported.reset()

    # -- a test ends -------------------------------------------------------------------------------------------

    def _on_test_stopping(self, **_: Any) -> None:
        self._starter, self._stopper = None, gevent.getcurrent() if self.environment.web_ui else None
        self._planned.cancel()
        if self.run and not self._ending.stopping_ns:
            self._reset.observe(self.run, self.start_ns)
        self._ending.note_stopping(self.run, self.start_ns, is_quitting=self._quitter is not None)
        super()._on_test_stopping()

    def _on_test_stop(self, **_: Any) -> None:
        try:
            super()._on_test_stop()
        finally:
            self._stopper = None

    def _end(self) -> None:
        self._workers.stop_clocks()
        self.end_ns = self.store.end_ns = self._ending.note_stopped(self.run)
        if self.environment.web_ui:
            if self._quitter is None:
                with self._conclusion.publishing_progress(self.run):
                    self._workers.wait_after_stop()
            self._finish(is_last=False)
            if self._quitter is None and self.run is not None:
                self._conclusion.conclude_in_background(self.run, self.store, self._export)
        elif self.run is not None:  # `quit` comes next, and a master's workers have not been told to stop yet
            self._note_end(self.run, is_last=False)

    def html_sections(self, theme: str) -> str:
        """For Locust's HTML report."""
        from swarmproof.report.pages.locust_sections import (
            locust_sections,  # who asks for no report shall not wait for it
        )

        with self._conclusion.publishing_progress(self.run):
            return locust_sections(self.store.measured(), self.run, theme)

    def _on_quitting(self, **_: Any) -> None:
        if self._quitter not in (None, gevent.getcurrent()):
            # After SIGTERM, Locust's main greenlet starts a second shutdown while the first one waits for something.
            while True:
                try:
                    Event().wait()
                except KeyboardInterrupt:
                    if self._quitter.dead:
                        raise
                    gevent.kill(self._quitter, KeyboardInterrupt)
        self._quitter = gevent.getcurrent()
        if self.is_master and self.is_recording:
            with self._conclusion.publishing_progress(self.run):
                self._workers.wait_after_quit()

    def _conclude(self, **_: Any) -> None:
        """Conclude the last test and set the exit code. It is the last listener of `quitting`, after the script's."""
        environment, conclusion = self.environment, self._conclusion
        if self.is_recording and environment.runner.state in (STATE_SPAWNING, STATE_RUNNING):
            environment.runner.quit()  # after a signal, Locust would choose the exit code before it stops the test
        self.chosen_exit_code = conclusion.apply_script_exit_code()
        try:
            if self.is_recording and not environment.web_ui:
                gevent.sleep(_WAKE_UP_S)
                background_errors.count_all()
                self._pending_checks.report()
            if not conclusion.wait() and self.is_recording and conclusion.is_needed:
                assert self.run is not None
                self._finish(is_last=True)
                conclusion.conclude(self.run, self.store)
            if self.run is not None:
                conclusion.fail_without_verdict(self.run, self.recorded)
        except KeyboardInterrupt:  # it ends the final reads or the check, and the missing verdict counts as unknown
            self._is_cancelled = True
            conclusion.cancel_export()
        finally:
            conclusion.verdicts.set_exit_code(self.run)

    def _on_quit(self, **_: Any) -> None:
        if self._metrics:
            self._metrics.stop()
            self._metrics = None
        self.chosen_exit_code = self.chosen_exit_code or script_exit.code or 0  # from a listener of `quit`
        self._results.hurry()
        if self._progress:
            self._progress.close()
            self._progress = None
        # The event loop, through which gevent delivers signals, does not run any more.
        signals = (signal.SIGINT, signal.SIGTERM) if self._exports else ()
        with contextlib.suppress(KeyboardInterrupt), handling(signals, signal.default_int_handler):
            if not self._is_cancelled:
                self._finish(is_last=True)  # the workers' last reports came after test_stop
                if self.run is not None:
                    self._conclusion.list_records(self.run)
                self._print_result()
                self._export()
        self._conclusion.verdicts.print_report()  # if a signal came before it was printed
        if (
            self.run
            and self.run is not self._unexported
            and self._exports
            and (warning := missing_exports_warning(self.run))
        ):
            logger.warning("%s", warning)

    def _print_result(self) -> None:
        if advice := self.health.advice():
            logger.warning("%s", advice)
        if advice := self.offered.advice():
            logger.error("%s", advice)
        total = self.environment.stats.total
        if total.num_requests == total.num_failures > 0 and (hosts := loopback_targets.hosts_of(self.environment)):
            logger.warning("every request to %s failed; is that the right host?", without_passwords(" ".join(hosts)))
        if self._conclusion.verdicts.is_due:
            self._conclusion.verdicts.print_report()
        elif self.run and not self.supervised:
            print_summary(self.run, self.recorded().measured(), stream_of(self.environment.parsed_options))

    def recorded(self) -> LatencyStore:
        """All that the processes of the run have written down by now. Errors: RunDirectoryError."""
        assert self.run is not None
        with self._conclusion.publishing_progress(self.run):
            return self._results.store(self.run, self.end_ns or time.monotonic_ns())

    def _finish(self, *, is_last: bool) -> None:
        """Complete run.json and write the tables; may be called again when more has arrived."""
        self._workers.note_incomplete_files()
        if self.run is None:
            return
        try:
            store = self.recorded()
            update_load_info(self.run, LoadInfo.from_json(evidence_of(store)) | WORKER_FILES.load_info())
            with contextlib.suppress(OSError):  # the export tries again, and reports the error
                write_tables(self.run, store)
        finally:  # last, because the supervisor of the web UI checks a test as soon as it has an end
            self._note_end(self.run, is_last=is_last)

    @property
    def _exports(self) -> bool:
        """Whether this process writes the exports. A supervisor does so itself, after its verdict."""
        return not is_planned(self.environment.parsed_options)

    def _export(self) -> None:
        if self.run is None or not self._exports:
            return
        try:
            load = read_run_info(self.run).load
            with publishing(self.run, logger.info if wants_details() else None):  # the answers stay at the end
                self._results.write(self.run, load.end_ns or self.end_ns, load.start_time or 0.0)
        except (RunDirectoryError, OSError) as error:
            logger.error("%s", missing_exports_warning(self.run, str(error)))
            self._unexported = self.run

    def _note_end(self, run: RunDirectory, *, is_last: bool) -> None:
        """Add to run.json how the load ended. `is_last`: all workers have sent their last report."""
        environment, load = self.environment, read_run_info(run).load
        workers = self._workers.load_info(self.store, self.recorded)
        lost = workers.lost_workers
        feeds = environment.used_up_feeds() if hasattr(environment, "used_up_feeds") else []
        load |= workers | LoadInfo(
            end_ns=self.end_ns or time.monotonic_ns(),
            end_time=load.end_time or time.time(),
            aborted=self._ending.aborted,
            used_up_feeds=[UsedUpFeed.from_json(one) for one in feeds],
            errors=[RequestError.from_json(one) for one in errors_of(environment.runner)],
        )
        for entries in (
            self.health.facts(),
            kernel_times(environment.parsed_options, self.health),
            self.offered.facts(),
            self._little.facts() if applies(environment, self.offered.rate) else {},
        ):
            load |= LoadInfo.from_json(entries)
        if is_last and lost and self.offered.rate and hasattr(environment, "open_load_due"):
            load |= LoadInfo(lost_arrivals_about=self.offered.lost_about(environment.open_load_due()))
        load |= LoadInfo(
            ended_by_script=self._ending.is_by_script and not lost,
            target_users=int(self._ending.target_users),
            ramp_target_users=int(self._ending.ramp_target_users),
            unreachable=self._ending.unreachable,
            chosen_exit_code=self.chosen_exit_code if is_last else None,
        ).without_empty()
        update_run_info(run, RunInfo(load=load, interrupted=self._ending.is_by_hand).without_empty())

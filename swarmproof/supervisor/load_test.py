"""The steps of one test on a started testbed, from the start of Locust to the exports. `run.supervise` orders them."""

import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any, NoReturn

from swarmproof.core.details import wants_details
from swarmproof.core.machine_errors import cannot_write
from swarmproof.core.portable import system
from swarmproof.core.quick_imports import finish_lazy_imports
from swarmproof.faults.schedule import ScheduledFault
from swarmproof.load.startup.settings import describe_ignored
from swarmproof.records.exports import missing_exports_warning, write_exports
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.integrity.file_list import RECORDS_JSON
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.pairing import PairOrders, ready_file
from swarmproof.records.prometheus import PROMETHEUS_JSON
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run.phases import TERMINATED, CurrentPhase, Ending
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run.run_info import (
    Action,
    FinalRead,
    LocustSettings,
    Origin,
    RunInfo,
    read_run_info,
    update_load_info,
    update_run_info,
    write_run_info,
)
from swarmproof.records.run.service_kinds import FAILED_HARNESS
from swarmproof.records.run.traffic import TRAFFIC_JSON
from swarmproof.records.run_directory import (
    PLAN_TOML,
    PROGRESS_JSONL,
    RUN_JSON,
    VERDICT_JSON,
    RunDirectory,
    RunDirectoryError,
)
from swarmproof.records.step_progress import publishing
from swarmproof.report.contents import Contents
from swarmproof.report.preloading import preload_conclusion, preload_inputs
from swarmproof.report.text.printer import Printer
from swarmproof.report.text.progress_bar import progress_bar
from swarmproof.supervisor.final_metrics import FinalMetrics
from swarmproof.supervisor.launcher.locust_process import LocustFleet
from swarmproof.supervisor.launcher.remote_workers import RemoteJob
from swarmproof.supervisor.launcher.scenarios import is_built_in
from swarmproof.supervisor.live import LiveProgress
from swarmproof.supervisor.load import describe_load
from swarmproof.supervisor.performance_report import print_f00d_report
from swarmproof.supervisor.phases.watch import PhaseWatch
from swarmproof.supervisor.reads.read_back import print_cleanup, print_preflight
from swarmproof.supervisor.reads.read_phase import POLL_S, ReadPhase
from swarmproof.supervisor.recovery_wait import finish_failover
from swarmproof.supervisor.request import HarnessFailed, LoadRefused, RunRequest
from swarmproof.supervisor.run_facts import (
    facts_at_start,
    invocation_of,
    limits,
    origin_of,
    stored_plan_text,
    targets_at_end,
)
from swarmproof.supervisor.testbed import Testbed
from swarmproof.supervisor.watch.hops.watch import layout_of
from swarmproof.supervisor.watch.leadership import LeadershipLog
from swarmproof.supervisor.watch.traffic_watch import watch_if_needed
from swarmproof.targets.disks import lost_disks
from swarmproof.targets.runtime.ending import Interrupted
from swarmproof.targets.runtime.memory import OUT_OF_MEMORY, is_out_of_memory
lazy from swarmproof.report.conclusion import conclude
lazy from swarmproof.supervisor.prometheus.phases import store_answers

LOOK_AGAIN_S = 0.1
# Locust imports, its workers connect and the first second passes before there is a line of progress.
FIRST_PROGRESS_WITHIN_S = 90.0
# The script's listeners report no progress. After the run time they get this long, plus this share of the run time.
OVERTIME_S = 60.0
OVERTIME_SHARE = 0.05

type ProgressLine = dict[str, Any]


class LoadTest:
    """One test on started targets. `supervise` shows the order of its steps."""

    def __init__(
        self,
        request: RunRequest,
        testbed: Testbed,
        schedule: Sequence[ScheduledFault],
        scenario: Path,
        printer: Printer,
        *,
        pods: RemoteJob | None = None,
    ) -> None:
        self._pods = pods
        self._request = request
        self._plan = request.plan
        self.testbed = testbed
        self._schedule = schedule
        self._printer = printer
        self._create_run_json(testbed.run)
        load = replace(describe_load(request, scenario, testbed.targets), pods=pods)
        self._fleet = LocustFleet(testbed.run, load, testbed.guard, printer.say, has_services=bool(testbed.targets))
        self._open(testbed.run)
        self.final_metrics = FinalMetrics(testbed.run, printer, testbed.private)
        self._has_seen_ctrl_c = self._has_told_ignored = False
        self._watching = ExitStack()  # the traffic, from the load to the end of the final reads
        self._showing = ExitStack()  # the live progress, during the load
        may_stray = not is_built_in(scenario) or self._plan.load.host is not None or request.launch.may_omit_classes
        hosts, graph = [*load.hosts.values(), *load.targets[:1]], request.resolved.services.graph
        layout = layout_of(testbed.targets, graph.dependencies, [*hosts, *load.env.values()])
        self._traffic = watch_if_needed(testbed, self._fleet.processes, may_stray=may_stray, layout=layout)

    def _create_run_json(self, run: RunDirectory) -> None:
        request = self._request
        facts = facts_at_start(request.name, self._plan, request.text, self._schedule, self.testbed.targets)
        origin = Origin.from_json(origin_of(request.file, request.beside, request.launch))
        info = RunInfo.from_json(facts) | RunInfo(origin=origin, invocation=invocation_of(request))
        if request.election_within_s is not None:
            info |= RunInfo(election_within_s=request.election_within_s)
        elif request.launch.has_default_limit:
            info |= RunInfo(has_default_limit=True)
        self._targets_at_start = info.targets
        write_run_info(run, info)
        if info.invocation.is_plan_stored:
            run.file(PLAN_TOML).write_text(stored_plan_text(request), "utf-8")

    def _open(self, run: RunDirectory) -> None:
        """Set up the state of one test."""
        self._run = run
        self._reader = ProgressReader(run)
        self._leadership = LeadershipLog(run, self.testbed.clusters)
        self._read_phase = ReadPhase(run, self.testbed, self._fleet, self._request.launch.stop_timeout_s)
        self._phases: PhaseWatch | None = None  # from the start of the load
        self._first_lines: Sequence[ProgressLine] = ()  # read by `await_load`, and left to `follow_load`
        self._problems: list[str] = []
        self._interrupted = self._is_exported = False
        self.contents = Contents(run)
        self._latency_loader = LatencyLoader()

    def print_f00d_report(self) -> None:
        print_f00d_report(self._run, self._printer)

    def _save_traffic(self) -> None:
        if self._traffic:
            with self._writing(TRAFFIC_JSON):
                self._traffic.save(self._run)

    @contextmanager
    def loading(self) -> Iterator[None]:
        """Surround the steps of the load. The first Ctrl-C or a harness error ends them early, and the test goes on."""
        fleet = self._fleet
        self._watching.enter_context(self._traffic or nullcontext())
        try:
            with self._showing:
                yield
        except KeyboardInterrupt as interrupt:
            is_early = self._request.launch.is_main_job or fleet.setups().is_running
            if is_early and not ProgressReader(self.testbed.run).read_new():
                self._printer.say("stopped before any load: there is nothing to check")
                self._read_phase.abandon()
                self._read_phase.release_locust()
                fleet.stop()
                raise
            is_over = self._read_phase.is_ready or (self._phases and self._phases.has_ended_load)
            self._interrupted |= not is_over
            if fleet.web_address and (self.testbed.stage == "judged" or not self.testbed.progress):
                self._announce(interrupt, "no test is running, so the web UI stops", has_verdict=False)
            elif is_over:
                self._announce(interrupt, "finishing the final reads")
            else:
                is_endless = self._phases and not self._phases.ends_by_itself
                self._announce(interrupt, "ending the load" if is_endless else "ending the load early")
            if self._request.launch.is_main_job:
                finish_failover(self.testbed, self._run)
            self._read_phase.end_load()
        except HarnessFailed as error:
            self._problems.append(str(error))
            self._read_phase.end_load()
        except (RuntimeError, MemoryError) as error:
            if not is_out_of_memory(error):
                raise
            self._problems.append(OUT_OF_MEMORY)  # what was seen until then is judged
            self._read_phase.end_load()
        self.final_metrics.take_over()

    def start_load(self) -> None:
        """Start Locust. Its processes run `load.process.locust_with_records`."""
        fleet = self._fleet
        if self.testbed.targets or self._schedule:
            finish_lazy_imports("swarmproof.faults.scheduling", "swarmproof.supervisor.watch")
        fleet.start()
        preload_conclusion(
            lambda: not (fleet.finished.is_set() or read_run_info(self._run).load.start_ns),
            has_targets=bool(self.testbed.targets),
        )
        printer = Printer(quiet=True) if self._request.only_summary else self._printer
        clusters, active = self.testbed.clusters, self.testbed.engine.active
        upcoming = [(fault.due_s, fault.spec.what) for fault in self._schedule]
        length_s = min(filter(None, (self._plan.load.run_time, self._request.resolved.stages_s)), default=None)
        live = LiveProgress(printer, clusters, length_s, active=active, upcoming=upcoming)
        self._live = self._showing.enter_context(live)
        self._waiting_since_s = time.monotonic()

    def await_load(self) -> bool:
        """Wait for Locust's first line of progress, and return whether a load has begun that is yet to be followed."""
        if self._phases:  # there is only one
            return False
        while self._locust_is_running():
            if self.look_for_load():
                return True
            self._check_targets()
            if self._read_phase.is_ready:
                break
            if self._request.launch.expect_workers or self._fleet.setups().is_running or self._awaits_other_side():
                self._waiting_since_s = time.monotonic()  # each of these may take any time
            if time.monotonic() - self._waiting_since_s > FIRST_PROGRESS_WITHIN_S:
                raise HarnessFailed(
                    f"Locust sent no load within {FIRST_PROGRESS_WITHIN_S:g} s; see {self._fleet.commander.log_path}"
                )
        if not self.look_for_load():  # a short run may end between two polls, and has the same warnings
            self._fail_without_load()
        return False

    def _awaits_other_side(self) -> bool:
        return ready_file(self._run).exists() and PairOrders.read(self._run) is None

    def _note_pairing(self) -> None:
        """Store the turns that have ended, and the pauses that are known."""
        if self._request.launch.is_paired and (orders := PairOrders.read(self._run)):
            with self._writing(RUN_JSON):
                info = read_run_info(self._run)
                pairing = orders.pairing_until(info.load.due_until_ns or info.load.end_ns or time.monotonic_ns())
                if pairing.to_json() != info.pairing.to_json() or len(orders.pauses_ns) != len(info.load.pauses_ns):
                    update_run_info(self._run, RunInfo(pairing=pairing))
                    update_load_info(self._run, LoadInfo(pauses_ns=orders.pauses_ns))

    def start_faults(self) -> None:
        """Give the schedule to the fault engine, whose threads inject each fault when it is due."""
        engine, phases = self.testbed.engine, self._phases
        assert phases is not None
        engine.hold = lambda: self._read_phase.why_faults_wait() or phases.why_faults_wait()
        engine.begin(self._schedule, self._start_ns)

    def follow_load(self) -> None:
        """Show the progress until the load has ended. Locust then waits for the final reads."""
        watch = self._read_phase.watch()
        for lines in self.polls():
            self.take_progress(lines)
            self._check_targets()
            if self._read_phase.is_ready:
                return
            if watch.is_stalled() and self._is_overdue():
                log = self._fleet.commander.log_path
                raise HarnessFailed(f"Locust did not exit after the run time, and {watch.describe_stall()}; see {log}")

    def _announce(self, interrupt: KeyboardInterrupt, doing: str, *, has_verdict: bool = True) -> None:
        self._has_seen_ctrl_c = True
        if isinstance(interrupt, Interrupted):
            cause, then = interrupt.cause, "the verdict follows"
        else:
            cause, then = "Ctrl-C", "press it again to exit without a verdict"
        self._printer.say(f"{cause}: {doing}; {then}" if has_verdict else f"{cause}: {doing}")

    def run_final_reads(self) -> None:
        """Heal the faults and run the final reads. A first Ctrl-C lets them finish."""
        with self._watching:
            try:
                self.read_back()
            except KeyboardInterrupt as interrupt:
                if self._has_seen_ctrl_c:
                    raise
                self._announce(interrupt, "finishing the final reads")
                self.read_back()

    def stop(self) -> None:
        """Stop Locust and the targets, and record how the test ended."""
        self.ask_prometheus()
        preload_inputs(self._run, self._latency_loader)  # while Locust exits
        self._stop()
        self.note_end()

    def ask_prometheus(self) -> None:
        """Store the answers to the plan's queries. Call it before the targets stop, since one may be the server."""
        if table := self._plan.prometheus:
            with self._writing(PROMETHEUS_JSON):
                store_answers(table, self._request.beside, self._run, self._printer)

    def abandon(self) -> None:
        """Let Locust remove the test's data, and end it before its users can meet the shutdown of the targets."""
        self._read_phase.abandon()
        self._fleet.kill()

    def note_termination(self) -> None:
        """Record that a signal has ended the run without a verdict. Call it when its processes are gone."""
        run = self._run
        if not run.file(RECORDS_JSON).exists():
            self.note(RunInfo(interrupted=True, ending=Ending(cause=TERMINATED)).to_json())
        if run.file(PROGRESS_JSONL).exists() and not run.file(VERDICT_JSON).exists():
            command = f"swarmproof check {system.quote(str(run.path))}"
            self._printer.warn(f"the run was terminated without a verdict; `{command}` reports what was recorded")

    def _stop(self) -> None:
        self._read_phase.end_locust()
        self.final_metrics.take_over()
        if problem := self._fleet.problem():
            self._add_problem(problem)
        if self._pods:
            self._pods.close()
        self.testbed.stop_targets()
        for problem in filter(None, (target.not_restored() for target in self.testbed.targets)):
            self._add_problem(problem)

    def tell_settings(self) -> None:
        """Print the settings from Locust's configuration files and variables that apply, and those that do not."""
        print_preflight(self._run, self._printer, self.testbed.clusters)
        for warning in self._fleet.option_warnings():
            self._printer.warn(warning)
        if applied := LocustSettings.from_json(self._fleet.settings()).applied:
            remedy = "; the command line comes first" if self._request.launch.from_settings else ""
            self._printer.say(f"Locust's own settings apply too: {', '.join(applied)}{remedy}")
        self._tell_ignored_settings()

    def _tell_ignored_settings(self) -> None:
        """Print them once, as soon as Locust has read them: the load may be waiting for the lack of one."""
        if self._has_told_ignored or not self._fleet.has_read_settings():
            return
        self._has_told_ignored = True
        if ignored := LocustSettings.from_json(self._fleet.settings()).ignored:
            self._printer.say(describe_ignored(ignored))

    def note(self, facts: dict[str, Any]) -> None:
        """Add to run.json."""
        with self._writing(RUN_JSON):
            update_run_info(self._run, RunInfo.from_json(facts))

    @contextmanager
    def _writing(self, what: str) -> Iterator[None]:
        """An unreadable or unwritable record is a harness error, and does not prevent the verdict."""
        try:
            yield
        except (HistoryError, RunDirectoryError) as error:
            self._add_problem(str(error))
        except OSError as error:
            self._add_problem(cannot_write(f"{what} into {self._run.path}", error))

    def _add_problem(self, sentence: str) -> None:
        if sentence not in self._problems:
            self._problems.append(sentence)

    def read_back(self, *, keeps_locust: bool = False) -> None:
        """Heal the faults and run the final reads. With `keeps_locust`, the web UI stays for another test."""
        self._reads: dict[str, Any] = {}
        testbed = self.testbed
        testbed.phase = CurrentPhase()
        testbed.service_watch.end_load()
        with self._writing("the final reads"):
            # Reads at every node would look like load, so the traffic is saved before them.
            self._reads = self._read_phase.run(self._save_traffic, keeps_locust=keeps_locust)
        self._read_phase.release_locust()
        self._read_phase.wait_for_setups()
        within_s = 0.0 if self._interrupted or self._problems else testbed.deadline().within_s
        testbed.service_watch.check_all(self._read_phase.nodes_not_back, testbed.last_healed_ns, within_s)
        self._note_absences()
        self._lost_disks = lost_disks([member for target in self.testbed.targets for member in target.members])
        print_cleanup(self._run, self._printer)

    def note_end(self) -> None:
        """Add to run.json how the test ended: its time, final reads, unexpected exits and harness errors."""
        self._note_pairing()
        lost = [Observation(FAILED_HARNESS, "disk", sentence) for sentence in self._lost_disks]
        for observation in (*self.testbed.service_watch.observations(), *lost):
            append_observation(self._run, observation)
        deaths = [sentence for _, sentence in self.testbed.deaths]
        deaths += self.testbed.service_watch.restarts_by_platform()
        ending = RunInfo(
            end_ns=time.monotonic_ns(),
            end_time=time.time(),
            interrupted=self._interrupted,
            targets=targets_at_end(self._targets_at_start, self.testbed.targets),
            limits=[*limits(self._schedule, self.testbed.targets), *self.testbed.service_watch.not_checked()],
            final_reads={name: FinalRead.from_json(one) for name, one in self._reads.items()},
            unexpected_deaths=[*deaths, *(one for one in self._lost_disks if one not in deaths)],
            actions=[Action(at_ns=at_ns, what=sentence) for at_ns, sentence in self.testbed.actions],
            harness_problems=self._problems,
            locust_settings=LocustSettings.from_json(self._fleet.settings()),
        )
        if self._phases:
            ending |= self._phases.record(is_interrupted=self._interrupted, has_failed=bool(self._problems))
        self.note(ending.to_json())

    def conclude(self) -> int:
        """Check the test, write its reports, print the result and return the exit code."""
        with publishing(self._run):
            conclusion = conclude(
                self._run,
                self._printer,
                problems=self._problems,
                markdown=self._request.markdown,
                loader=self._latency_loader,
            )
        self.contents = conclusion.contents
        return conclusion.exit_code

    def export(self) -> None:
        """Write the test's exports, unless that is done or no load began. An error does not change the verdict."""
        if self._is_exported or not self._run.file(PROGRESS_JSONL).exists():
            return
        printer, has_lines = self._printer, wants_details() and not self._printer.quiet
        has_bar = printer.err.is_interactive and not has_lines  # unlike lines, it leaves the answers at the end
        try:
            with (
                progress_bar([self._run.path] if has_bar else [], printer),
                publishing(self._run, printer.err.print if has_lines else None),
            ):
                write_exports(self._run, loader=self._latency_loader)
        except (RunDirectoryError, OSError) as error:
            printer.warn(missing_exports_warning(self._run, str(error)))
        self._is_exported = True

    def warn_of_missing_exports(self) -> None:
        if not self._is_exported and (warning := missing_exports_warning(self._run)):
            self._printer.warn(warning)

    def _is_overdue(self) -> bool:
        assert self._phases is not None
        run_time_s = self._plan.load.run_time or self._phases.length_s
        waited_s = time.monotonic() - self._waiting_since_s - self._phases.profile.stop_timeout_s
        overtime_s = OVERTIME_S + FIRST_PROGRESS_WITHIN_S + self._request.launch.stop_timeout_s
        return run_time_s is not None and waited_s > run_time_s * (1 + OVERTIME_SHARE) + overtime_s

    def _locust_is_running(self) -> bool:
        """Wait for one polling interval, and show Locust's output."""
        is_running = not self._await_next_poll()
        self._fleet.output.show_new()
        if self._fleet.web_address or self._request.launch.expect_workers:  # the load begins when the user acts
            self._tell_ignored_settings()
        if self._traffic:
            self._traffic.note_setups(self._fleet.setups().start_ns)
        if is_running and self.testbed.ended.is_set():
            raise Interrupted("swarmproof down")
        return is_running

    def _await_next_poll(self) -> bool:
        """Return whether Locust has exited. After a headless load, the wait ends as soon as Locust is ready to read."""
        finished, phase = self._fleet.finished, self._read_phase
        if self._fleet.web_address or not phase.has_load_ended:
            return finished.wait(LOOK_AGAIN_S)
        due_s = time.monotonic() + LOOK_AGAIN_S
        while time.monotonic() < due_s and not (finished.is_set() or phase.is_ready):
            finished.wait(POLL_S)
        return finished.is_set()

    def _read_progress(self) -> Sequence[ProgressLine]:
        self._leadership.look(time.monotonic_ns())
        self._note_absences()
        return self._reader.read_new()

    @property
    def has_begun(self) -> bool:
        """Whether `look_for_load` has found this test's load."""
        return self._phases is not None

    def look_for_load(self) -> bool:
        """Return whether the first line of progress has come. If so, begin to watch the load."""
        lines = self._first_lines = self._read_progress()
        if lines:
            first = lines[0]
            self._begin(int(first["start_ns" if "start_ns" in first else "at_ns"]))
        else:
            self.take_progress(())
        return bool(lines)

    def polls(self) -> Iterator[Sequence[ProgressLine]]:
        """Yield the new lines of progress after each polling interval, from the first ones until Locust exits."""
        yield self._first_lines
        while self._locust_is_running():
            yield self._read_progress()

    def take_progress(self, lines: Sequence[ProgressLine]) -> None:
        live = self._live
        if lines:
            self.testbed.progress, self._progress_at = lines[-1], time.monotonic()
            self._note_pairing()
        if self._phases:  # the schedule has begun
            self._read_phase.heal_after_load()
        if self._phases and not self._read_phase.has_load_ended:
            self._phases.look(has_progress=bool(lines))
            live.phase = self.testbed.phase
        for line in lines[-1:]:
            live.show(line)
        self._read_phase.poll()
        live.refresh()

    def _note_absences(self) -> None:
        if self.testbed.service_watch.update_absences():
            self.note(RunInfo(absences=self.testbed.service_watch.absences).to_json())

    def _begin(self, start_ns: int) -> None:
        self._start_ns = start_ns
        self.tell_settings()
        self.testbed.service_watch.start(start_ns, self.testbed.follows_fault)
        if self._traffic:
            self._traffic.note_load(self._run, start_ns)
        phases = self._phases = PhaseWatch(self._run, self.testbed, self._request.resolved, start_ns)
        if warning := self._request.resolved.why_users_are_ignored(phases.profile):
            self._printer.warn(warning)
        if phases.profile.has_load_or_iterations:
            self._live.set_length(phases.length_s)

    def _fail_without_load(self) -> NoReturn:
        if refusal := self._fleet.setups().failure or self._fleet.refusal() or read_run_info(self._run).start_problem:
            self._read_phase.release_locust()
            self._fleet.stop()
            raise LoadRefused(refusal)
        raise HarnessFailed(self._fleet.known_cause() or f"Locust ended before any load; {self._fleet.last_words()}")

    def _check_targets(self) -> None:
        """Raise HarnessFailed if the network, or a server without replicas, is gone. A cluster may lose a node."""
        if self.testbed.private and (problem := self.testbed.private.problem()):
            raise HarnessFailed(problem)
        clusters = [target for target in self.testbed.targets if len(target.members) > 1]
        redundant = {member.process for target in clusters for member in target.members}
        for child, sentence in self.testbed.deaths:
            if child not in redundant and self.testbed.service_watch.ends_the_run(child):
                raise HarnessFailed(sentence)

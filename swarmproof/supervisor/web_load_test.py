"""`swarmproof run PLAN --web`: tests are started and stopped in the web UI, and each is checked when it ends.

Targets and web UI stay up until Ctrl-C. Locust requests a new run directory (`next-run`) for each test after the first.
"""

import contextlib
import threading
import time
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_HARNESS, worst
from swarmproof.faults.schedule import ScheduledFault, build_schedule
from swarmproof.faults.scheduling.announcement import announce
from swarmproof.load.startup.bind_hosts import from_here
from swarmproof.records.junit_file import WorstTest
from swarmproof.records.run.run_info import RunInfo, read_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.supervisor.load_test import LOOK_AGAIN_S, LoadTest
from swarmproof.supervisor.performance_report import print_f00d_report
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.run_facts import facts_at_start
from swarmproof.targets.runtime.sockets.loopback import accepts

#: Locust writes a line of progress every second during a test. After this long without one, the test has ended.
SILENT_S: Final = 15.0

#: How long a new test waits for the previous one's verdict. It is shorter than the control socket's timeout.
JUDGED_WITHIN_S: Final = 45.0

#: The states of Locust's runner after a test.
OVER: Final = frozenset({"stopping", "stopped", "cleanup", "ready"})


class WebLoadTest(LoadTest):
    """The tests of the web UI, of which the user can run several on the same targets."""

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)
        self._lock = threading.Lock()
        self._is_announced = False
        self._worst = WorstTest()
        self._reported: RunDirectory | None = None
        self._judged = threading.Event()  # while it is set, only `next_run` changes the test's state
        self._has_open_test = True  # whether a test lacked its verdict when the load ended
        self.testbed.next_run = self.next_run
        self.testbed.planned_faults = self.planned_faults

    def planned_faults(self, run_time_s: float | None) -> list[str]:
        """Describe the faults that a test with this run time would get."""
        schedule = self._fitted(run_time_s)[1] if self._fits_schedule else self._schedule
        return announce(schedule, run_time_s)

    def next_run(self) -> RunDirectory:
        """Create the next test's run directory. Raises ValueError if the previous test is still being checked."""
        if not self._judged.wait(JUDGED_WITHIN_S):
            raise ValueError("the previous test is still being checked; start the next one in a moment")
        with self._lock:
            run = RunDirectory.create(self._request.root, self._request.name)
            self._create_run_json(run)
            self.testbed.begin_records(run)
            self._open(run)
            self.testbed.stage = "loading"
            self._judged.clear()
            return run

    def await_load(self) -> bool:
        """Wait until the user starts a test, and return False if Locust exits first."""
        while self._locust_is_running():
            self._announce_web_ui()
            if self._judged.is_set():
                self.print_f00d_report()
            elif self.look_for_load():
                return True
            else:
                self._check_targets()
        has_short_test = not (self._judged.is_set() or self.has_begun) and self.look_for_load()  # between two polls
        if not (has_short_test or self.testbed.progress) and self._worst.run is None:
            self._fail_without_load()
        return False

    def _announce_web_ui(self) -> None:
        """Print its address once, as soon as a browser could open it."""
        launch, address = self._request.launch, self._fleet.web_address
        if not self._is_announced and accepts(from_here(launch.web_host), self._request.resolved.web_port):
            self._is_announced = True
            self._printer.say(f"web UI at {address}; start the load there, and press Ctrl-C here to exit")

    def follow_load(self) -> None:
        """Show the progress until the test has ended, and then give its verdict at once."""
        for lines in self.polls():
            self.take_progress(lines)
            if self.testbed.progress.get("state") in OVER or time.monotonic() - self._progress_at > SILENT_S:
                self._judge()
                return
            self._check_targets()

    def run_final_reads(self) -> None:
        """Run them only for a test that has no verdict yet."""
        self._has_open_test = not self._judged.is_set()
        if self._has_open_test:
            super().run_final_reads()

    def stop(self) -> None:
        if self._has_open_test:
            super().stop()
        else:
            with self._watching:
                self._stop()

    def conclude(self) -> int:
        """Conclude the last test unless that is done, and return the exit code of the worst one."""
        if not self._judged.is_set():
            self._worst.add(self._run, super().conclude())
        elif self._problems:  # errors after the last test's verdict
            for problem in self._problems:
                self._printer.error(problem)
            return worst(self._worst.exit_code, EXIT_HARNESS)
        return self._worst.exit_code

    def print_f00d_report(self) -> None:
        """Print each test's report once. With workers, it is written some seconds after the test."""
        if (run := self._run) is not self._reported and print_f00d_report(run, self._printer):
            self._reported = run

    def _begin(self, start_ns: int) -> None:
        self.testbed.stage = "loading"
        if self._fits_schedule:
            self._fit_schedule(self._run)
        super()._begin(start_ns)

    @property
    def _fits_schedule(self) -> bool:
        """Whether the faults depend on the run time, as the main job's kill of the leader does."""
        return any(fault.follows_run_time for fault in self._request.plan.fault)

    def _fitted(self, run_time_s: float | None) -> tuple[Plan, list[ScheduledFault]]:
        faults = [fault.fitted(run_time_s) for fault in self._request.plan.fault]
        if self._request.launch.is_main_job:
            faults = [fault for fault in faults if fault.fits_main_job(run_time_s)]
        plan = self._plan.model_copy(update={"fault": faults})
        return plan, build_schedule(plan.faults(), plan.seed, run_time_s)

    def _fit_schedule(self, run: RunDirectory) -> None:
        """Schedule the faults for the run time that was entered in the start form."""
        self._plan, self._schedule = self._fitted(read_run_info(run).load.run_time_s or None)
        facts = facts_at_start(self._request.name, self._plan, "", self._schedule, self.testbed.targets)
        info = RunInfo.from_json(facts)
        self.note(RunInfo(plan=info.plan, planned_faults=info.planned_faults, schedule=info.schedule).to_json())

    def _judge(self) -> None:
        """Heal, run the final reads and check one test. The web UI and the targets keep running."""
        self._printer.say("the test has ended: healing faults, running final reads, checking")
        self.testbed.stage = "settling"
        self.testbed.engine.end_load()
        info = self._await_written()
        self._interrupted = info.interrupted
        if unreachable := info.load.unreachable:
            self._add_problem(unreachable)
        self.read_back(keeps_locust=True)
        self.ask_prometheus()
        self.note_end()
        self.testbed.history.flush()
        self.testbed.sampler.stop()
        self.testbed.stage = "judging"
        self._worst.add(self._run, super().conclude())
        self._problems = []
        self.testbed.is_exporting = True
        self.testbed.stage = "judged"
        try:
            self.export()
        finally:
            self.testbed.is_exporting = False
            self._judged.set()
        self._printer.say(f"web UI still at {self._fleet.web_address}; start the next test there, or exit with Ctrl-C")

    def _await_written(self) -> RunInfo:
        """Wait until Locust has written its part of run.json, since the file may have only one writer at a time."""
        watch = self._read_phase.watch()
        while not watch.is_stalled():
            with contextlib.suppress(RunDirectoryError):
                if (info := read_run_info(self._run)).load.end_ns:
                    return info
            if self._fleet.finished.wait(LOOK_AGAIN_S):
                return RunInfo()
        self._printer.warn(f"Locust {watch.describe_stall()}, and has not recorded the end of the test")
        return RunInfo()

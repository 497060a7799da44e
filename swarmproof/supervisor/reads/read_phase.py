"""The supervisor's side of the final reads, for ledgers, invariants and stores alike.

    the load ends -> heal, while the users stop -> wait for the clusters -> read ledgers and invariants -> read stores

The Locust process that ran the load does the reading (`swarmproof.load.final_reading`). If it is gone, a new
process reads the stores. Ledgers and invariants then stay unread, because they need the state of the script.
"""

import contextlib
import signal
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from swarmproof.records.histories.writers import Written
from swarmproof.records.run.read_protocol import (
    APPLICATION,
    DONE,
    LOADING,
    READY,
    STORES,
    ReadStatus,
    load_ended_file,
    read_answers,
    release_file,
    skip_clean_up_file,
    task_file,
    write_task,
)
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.step_progress import ProgressWatch
from swarmproof.report.preloading import preload_conclusion
from swarmproof.supervisor.launcher.locust_process import LocustFleet
from swarmproof.supervisor.reads.read_back import read_back, wait_for_clusters
from swarmproof.supervisor.reads.read_job import overdue, read_stores, time_limit_s
from swarmproof.supervisor.testbed import Testbed
from swarmproof.targets.runtime.ending import handling

POLL_S: Final = 0.01
#: The time for Locust to list the remaining objects, after a request that may be under way.
_LISTED_WITHIN_S: Final = 15.0
#: `timeout` and `make` deliver one signal twice.
_SAME_SIGNAL_WITHIN_S: Final = 0.3


class ReadPhase:
    """Leads the final reads of one test. `stop_timeout_s` is how long Locust lets its users finish their tasks."""

    def __init__(self, run: RunDirectory, testbed: Testbed, fleet: LocustFleet, stop_timeout_s: float = 0.0) -> None:
        self._run, self._testbed, self._fleet, self._say = run, testbed, fleet, testbed.say
        self._stop_timeout_s = stop_timeout_s
        self._lines_shown, self._ends_early = 0, False
        self._has_reached_stores = False
        #: Whether Locust has told its users to stop.
        self.has_load_ended = False
        self._late_nodes: dict[str, list[str]] | None = None
        self._result: dict[str, Any] | None = None

    def poll(self) -> ReadStatus:
        """Print Locust's new lines and return its status. If it has nothing to read, the stage is DONE."""
        status = ReadStatus.read(self._run) or ReadStatus(DONE)
        for line in status.lines[self._lines_shown :]:
            self._say(line)
            self._lines_shown += 1
        return status

    def heal_after_load(self) -> None:
        """Begin to heal if the load has ended: `on_stop` and `test_stop` may wait for a server that has a fault."""
        if not self.has_load_ended and load_ended_file(self._run).exists():
            self.has_load_ended = True
            self._testbed.engine.begin_healing()

    def why_faults_wait(self) -> str:
        """Return why scheduled faults must be delayed, or "". The fault engine's threads call it."""
        status = ReadStatus.read(self._run)
        return status.hold if status and time.monotonic() < status.hold_until_s else ""

    @property
    def is_ready(self) -> bool:
        """Whether Locust has ended the load and waits to read, or is reading."""
        return self.poll().stage == READY

    def end_load(self) -> None:
        """End the load before its time. A Locust that has something to read stays for that."""
        self._ends_early = True
        if (stage := self.poll().stage) == LOADING:
            self._fleet.commander.terminate()
        elif stage == DONE:
            self.end_locust()

    def run(self, before_stores: Callable[[], None], *, keeps_locust: bool) -> dict[str, Any]:
        """Take all steps, and return `final_reads` of run.json. Raises HistoryError or OSError.

        `before_stores` is called once, when the application has been read. With `keeps_locust`, Locust goes on with
        its web UI. After Ctrl-C, a second call continues where the first one was.
        """
        if not self._has_reached_stores:
            self._wait_for_end_of_load(keeps_locust=keeps_locust)
            if self._can_take(APPLICATION):
                self._recover()
                self._take(APPLICATION)
            before_stores()
            self._has_reached_stores = True
        if self._result is None:
            read = partial(self._read_stores, keeps_locust=keeps_locust)
            self._result = read_back(self._testbed, self._fleet, self._run, self._say, self._recover(), read=read)
        return self._result

    @property
    def nodes_not_back(self) -> dict[str, list[str]]:
        """The nodes that had not caught up before the final reads, by cluster."""
        return self._late_nodes or {}

    def watch(self) -> ProgressWatch:
        """Begin to follow and print the progress of Locust's work after the load."""
        return ProgressWatch(self._run, self._say, extra_s=self._stop_timeout_s, is_exempt=self._is_cleaning_up)

    def _is_cleaning_up(self) -> bool:
        return self._fleet.setups().is_cleaning_up

    def wait_for_setups(self) -> None:
        """Wait for the clean-up of the script's setups, whose errors belong to the verdict. Release Locust first."""
        self.watch().wait(lambda timeout_s: not self._fleet.setups().needs_clean_up or self._has_exited(timeout_s))
        self._fleet.output.show_new()
        if self._fleet.setups().needs_clean_up:
            self._say("warning: Locust did not finish the clean-up of the setups, so their data may remain")

    def release_locust(self) -> None:
        """Tell Locust to wait for no further step."""
        if self._fleet.commander.pid is not None:
            with contextlib.suppress(OSError):  # it is killed when it does not end in time
                release_file(self._run).touch()

    def end_locust(self) -> None:
        """Wait until all Locust processes have ended, and stop those that do not end by themselves."""
        fleet = self._fleet
        self.release_locust()
        is_shutting_down = ReadStatus.read(self._run) and not fleet.web_address
        if fleet.commander.pid is not None and not is_shutting_down:
            self._ends_early = True
            fleet.terminate()
        if not (watch := self.watch()).wait(self._has_exited):
            self._kill_stuck_locust(watch)
        if self._ends_early:
            fleet.stop()
        fleet.wait_for_workers()
        fleet.output.show_new()

    def abandon(self) -> None:
        """The run ends without a verdict. Wait for a Locust that removes the test's data."""
        fleet, status, setups = self._fleet, ReadStatus.read(self._run) or ReadStatus(), self._fleet.setups()
        if not (status.cleans_up or setups.is_running or setups.needs_clean_up) or fleet.commander.pid is None:
            return
        self._testbed.engine.abandon()
        self.release_locust()
        if status.stage == LOADING or fleet.web_address:
            fleet.commander.terminate()
        if problem := self._wait_for_clean_up():
            self._say(f"warning: Locust {problem} and was killed, so objects of the test may remain")
        fleet.output.show_new()

    def _wait_for_clean_up(self) -> str:
        """Return why Locust has not exited, or ""."""
        watch, began, is_skipped = self.watch(), time.monotonic(), False

        def skip(*_: object) -> None:
            nonlocal is_skipped
            is_skipped = time.monotonic() - began > _SAME_SIGNAL_WITHIN_S

        with handling([signal.SIGINT], skip):
            if (setups := self._fleet.setups()).is_running or setups.needs_clean_up:
                self._say("waiting for the clean-up; press Ctrl-C to skip it")
            else:
                self._say("deleting the test's objects; press Ctrl-C to list them instead")
            if not watch.wait(lambda timeout_s: is_skipped or self._has_exited(timeout_s)):
                return watch.describe_stall()
        if is_skipped:
            if (setups := self._fleet.setups()).is_running or setups.is_cleaning_up:
                return "had not finished the clean-up"
            with contextlib.suppress(OSError):
                skip_clean_up_file(self._run).touch()
        return "" if self._has_exited(_LISTED_WITHIN_S) else f"did not end within {_LISTED_WITHIN_S:g} s"

    def _has_exited(self, timeout_s: float) -> bool:
        self.heal_after_load()
        self._fleet.output.show_new()
        return self._fleet.commander.wait_for_exit(timeout_s)

    def _wait_for_end_of_load(self, *, keeps_locust: bool) -> None:
        watch = self.watch()
        if watch.wait(lambda timeout_s: self.poll().stage != LOADING or self._has_exited(timeout_s)):
            return
        if keeps_locust:
            self._say(f"warning: Locust {watch.describe_stall()}, so the test is checked without it")
            self.release_locust()
        else:
            self._kill_stuck_locust(watch)

    def _can_take(self, step: str) -> bool:
        status = self.poll()
        is_available = self._fleet.commander.pid is not None and not release_file(self._run).exists()
        return is_available and status.stage == READY and step in status.pending

    def _recover(self) -> dict[str, list[str]]:
        """Heal all faults and wait for the clusters, once. Returns the nodes that have not caught up, by cluster."""
        if self._late_nodes is None:
            self._testbed.engine.end_load()
            self._late_nodes = wait_for_clusters(self._testbed, self._say)
        return self._late_nodes

    def _read_stores(self, stores: Sequence[Written], *, keeps_locust: bool) -> list[dict[str, Any]]:
        problem = ""
        if self._can_take(STORES):
            if not self._fleet.web_address:
                self._fleet.wait_for_workers()  # one that hangs must not write during the reads
            problem = self._take(STORES, stores)
        if STORES in self.poll().begun:  # no second attempt: reading a queue empties it
            if not problem and self._fleet.commander.pid is None:
                problem = f"Locust {self._fleet.commander.describe_end()}"
            return read_answers(task_file(self._run, STORES), stores, problem)
        if keeps_locust:
            self.release_locust()
        else:
            self.end_locust()
        return read_stores(self._fleet, self._run, stores, self._say)

    def _take(self, step: str, stores: Sequence[Written] = ()) -> str:
        """Let Locust take a step, and wait for its end. Returns why Locust had to be killed, or ""."""
        try:
            write_task(task_file(self._run, step), stores)
        except OSError as error:
            problem = str(error)
        else:
            problem = self._wait_for_step(step, time_limit_s(stores))
        if problem:
            if step == APPLICATION:
                self._say(f"no final read: {problem}")
            self._kill_locust()
        self.poll()
        return problem

    def _wait_for_step(self, step: str, stores_within_s: float) -> str:
        preload_conclusion(
            lambda: step in self.poll().pending and not self._has_exited(0), has_targets=bool(self._testbed.targets)
        )
        heartbeat, watch = -1, ProgressWatch(self._run, self._say, is_exempt=self._is_cleaning_up)
        while step in (status := self.poll()).pending and not self._has_exited(POLL_S):
            if STORES in status.begun:  # a store's client may block
                watch.timer.limit_s = stores_within_s
            elif status.heartbeat != heartbeat:  # these readers enforce their limits, unless a call blocks Locust
                heartbeat = status.heartbeat
                watch.timer.restart()
            if watch.is_stalled():
                if STORES in status.begun:
                    return overdue(stores_within_s)
                return f"a reader or invariant blocked Locust for {watch.timer.limit_s:g} s; give it a timeout"
        return ""

    def _kill_stuck_locust(self, watch: ProgressWatch) -> None:
        self._say(f"warning: Locust {watch.describe_stall()} and was killed; see {self._fleet.commander.log_path}")
        self._kill_locust()

    def _kill_locust(self) -> None:
        self._fleet.commander.kill()
        self._fleet.stop()
        self._fleet.finished.set()

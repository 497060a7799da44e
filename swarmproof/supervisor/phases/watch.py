"""Gathers the state of a running load for `rules`. It reads only what the generator writes anyway."""

import time
from contextlib import suppress
from dataclasses import replace
from typing import Final

from swarmproof.core.machine_errors import cannot_write
from swarmproof.core.units import NS_PER_S
from swarmproof.faults.scheduling.engine import FaultProgress
from swarmproof.judge.outages.ending import Awaited, awaited
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.measurements.latency.tail import LatencyTail
from swarmproof.records.run import phases
from swarmproof.records.run.phases import CurrentPhase, Ending
from swarmproof.records.run.progress import WORKERS_LAG_S
from swarmproof.records.run.read_protocol import ReadStatus, end_load_file
from swarmproof.records.run.run_info import RunInfo, read_run_info
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError
from swarmproof.supervisor.phases.logins import LoginWait
from swarmproof.supervisor.phases.rules import HOW_LONG, LoadState, decide
from swarmproof.supervisor.phases.slow_start import SlowStart
from swarmproof.supervisor.request import HarnessFailed
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.supervisor.testbed import Testbed

#: It looks with each line of progress, and at this interval without one.
_LOOK_EVERY_S: Final = 2.0
#: The generator may share its core, so examining the requests gets only this share of the time.
_CPU_SHARE: Final = 0.05
_MAX_PAUSE_S: Final = 20.0
#: A worker on this machine writes its records once a second.
_LOCAL_LAG_S: Final = 1.2
#: A load that stops this close to its planned length is complete.
_EARLY_BY_S: Final = 0.5


class PhaseWatch:
    """Follows one load from its start, and sets `Testbed.phase`."""

    def __init__(self, run: RunDirectory, testbed: Testbed, resolved: ResolvedPlan, start_ns: int) -> None:
        self._run, self._testbed, self._start_s = run, testbed, start_ns / NS_PER_S
        self._info, self._info_stamp = RunInfo(), (0, 0)
        planned, load = resolved.plan.load, self._read_info().load
        #: For how long the load runs, if that is known yet.
        self.length_s = min(filter(None, (load.run_time_s, load.stages_s)), default=None)
        self.profile = load.profile
        self._state = LoadState(self._start_s, self._start_s, self._info, FaultProgress(), planned.warm_up or 0.0)
        self._ending = Ending()
        self._tail: LatencyTail | None = None
        is_remote = planned.kubernetes or resolved.launch.expect_workers
        self._lag_s = WORKERS_LAG_S if is_remote else _LOCAL_LAG_S if planned.workers else 0.0
        self._paused_until_s = 0.0
        self._how_to_end = f"press {'Stop' if resolved.is_interactive else 'Ctrl-C'} for the verdict"
        #: Whoever presses Stop in the web UI needs to know what is still awaited, too.
        self._runs_until_stop = resolved.is_interactive and bool(testbed.targets) and not resolved.ends_by_evidence
        # A class with a Load can outlast the stages of the plan's rate.
        awaits_evidence = resolved.ends_by_evidence or bool(resolved.schedule and load.profile.class_groups)
        has_end = self.length_s or load.has_shape or load.profile.is_finite
        #: False if only Ctrl-C or the Stop button ends the load.
        self.ends_by_itself = bool(has_end or (awaits_evidence and not self._runs_until_stop))
        if (awaits_evidence or self._runs_until_stop) and not has_end:
            self._tail = LatencyTail(run, start_ns, reads_sums=bool(is_remote))
            testbed.say(f"the load runs {'until you press Stop' if self._runs_until_stop else HOW_LONG}")
        testbed.load_can_wait = self._tail is not None and not self._runs_until_stop
        self._logins = LoginWait(planned.login_wait or 0.0, testbed.say)
        self._slow_start = SlowStart(testbed.request_counts)
        self._logging_in_s = 0.0

    def why_faults_wait(self) -> str:
        """Return why the load is not ready for a scheduled fault, or "". The fault engine's threads call it."""
        progress, can_wait = self._testbed.progress, self._testbed.load_can_wait
        if reason := self._logins.why_faults_wait(progress, awaits_ramp=can_wait, length_s=self.length_s):
            self._logging_in_s = time.monotonic()
            return reason
        return self._slow_start.why_faults_wait() if can_wait else ""

    @property
    def has_ended_load(self) -> bool:
        return bool(self._ending.cause)

    def look(self, *, has_progress: bool) -> None:
        """Update the phase, and end the load if its time has come. Raises HarnessFailed."""
        testbed, now_s = self._testbed, time.monotonic()
        is_due = (has_progress or now_s >= self._state.now_s + _LOOK_EVERY_S) and now_s >= self._paused_until_s
        if not is_due or self.has_ended_load or self._read_info().load.end_ns:
            return
        self._state = replace(self._state, now_s=now_s, info=self._info, faults=self._faults())
        if (tail := self._tail) is None:
            phase = self._state.current_phase()
            is_endless = phase.name == phases.CLOSING and not self.ends_by_itself
            testbed.phase = phase | CurrentPhase(reason=self._how_to_end) if is_endless else phase
            return
        tail.read_new()
        self._state = replace(
            self._state,
            spawning_s=now_s if testbed.progress.get("state") == "spawning" else self._state.spawning_s,
            logging_in_s=self._logging_in_s,
            has_users=bool(testbed.progress.get("users")),
            services_away=testbed.service_watch.coming_back(),
            last_writes=tail.store.evidence.last_writes,
            delays=(ReadStatus.read(self._run) or ReadStatus()).delays,
            classes=tail.store.evidence.load.classes,
        )
        phase, ending = decide(self._state, lambda: self._examine(tail))
        if self._runs_until_stop:
            is_free = ending.cause == phases.DECIDED
            texts = ["you to inject a fault or press Stop"] if is_free else phase.awaited
            testbed.phase = self._state.current_phase() | CurrentPhase(awaited=texts)
            return
        testbed.phase, self._ending = phase, ending
        if self.has_ended_load:
            self._end_load()

    def record(self, *, is_interrupted: bool, has_failed: bool) -> RunInfo:
        """Return `phases` and `ending` of run.json. Call it when the faults have been healed."""
        info, state = self._read_info(), self._state
        end_s = (info.load.end_ns or 0) / NS_PER_S or state.now_s
        held = [fault for fault in state.faults.held if not 0 < (fault.healed_ns or 0) < end_s * NS_PER_S]
        faults = self._faults()
        faults = faults._replace(held=held, healed=[fault for fault in faults.healed if fault not in held])
        length_s = self.length_s and min(self.length_s, info.load.run_time_s or self.length_s)  # a search shortens it
        if is_interrupted:
            cause = phases.BY_HAND
        elif self.has_ended_load and not info.load.aborted:
            cause = self._ending.cause
        elif info.load.is_complete or (
            self._tail is None and length_s and end_s - self._start_s >= length_s - _EARLY_BY_S
        ):
            cause = phases.RUN_TIME
        elif info.pairing.id and end_load_file(self._run).exists() and not (has_failed or info.load.aborted):
            cause = phases.SCRIPT if info.load.ended_by_script else phases.COMPARED
        else:
            cause = phases.ABORTED if has_failed or info.load.aborted else phases.SCRIPT
        self._tail = None  # the judge needs the memory
        whole = replace(state, now_s=end_s, info=info, faults=faults)
        return RunInfo(phases=whole.phases(), ending=self._ending | Ending(cause=cause))

    def _faults(self) -> FaultProgress:
        """The end of a mark is known in advance, so the load waits for it as it does for a deadline."""
        faults = self._testbed.engine.progress()
        return faults._replace(healed=[*faults.healed, *self._testbed.marks()])

    def _examine(self, tail: LatencyTail) -> Awaited | None:
        began_s, faults = time.thread_time(), self._state.faults
        complete_s = self._testbed.progress["at_ns"] / NS_PER_S - self._lag_s
        found = awaited(Requests(tail.store, self._info, complete_s), [*faults.healed, *faults.held])
        self._paused_until_s = time.monotonic() + min((time.thread_time() - began_s) / _CPU_SHARE, _MAX_PAUSE_S)
        return found

    def _end_load(self) -> None:
        self.length_s = self._state.now_s - self._start_s
        if self._ending.awaited:
            self._testbed.say(f"gave up waiting for {', '.join(self._ending.awaited)} at {self.length_s:.0f} s")
        try:
            end_load_file(self._run).touch()
        except OSError as error:
            raise HarnessFailed(cannot_write(f"the end of the load into {self._run.path}", error)) from error

    def _read_info(self) -> RunInfo:
        with suppress(OSError, RunDirectoryError):  # the conclusion reports it
            status = self._run.file(RUN_JSON).stat()
            if (stamp := (status.st_mtime_ns, status.st_size)) != self._info_stamp:
                self._info, self._info_stamp = read_run_info(self._run), stamp
        return self._info

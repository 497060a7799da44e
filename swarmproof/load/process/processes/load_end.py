"""When and why the load of a test ended, and the observations about an early or slow end."""

import contextlib
import time
from dataclasses import dataclass
from typing import Final

import gevent
from locust.env import Environment
from locust.runners import STATE_SPAWNING

from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.options.own import is_planned
from swarmproof.records.run.load_kinds import EARLY_END, SLOW_STOP
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run.read_protocol import load_ended_file
from swarmproof.records.run_directory import RunDirectory

#: A load that stops this close to its run time is complete.
_EARLY_BY_S: Final = 0.5
#: Closing even thousands of connections takes less.
_SLOW_STOP_S: Final = 10.0


@dataclass
class LoadEnd:
    """The end of one test. Its causes are set before `note_stopping`."""

    environment: Environment
    #: When the users were told to stop (monotonic); 0 while they have not been.
    stopping_ns: int = 0
    #: The threshold that aborted the test.
    aborted: str = ""
    #: Why a worker cannot reach the targets.
    unreachable: str = ""
    #: By the Stop button of the web UI.
    is_by_hand: bool = False
    has_setup_timed_out: bool = False
    has_internal_error: bool = False
    #: All workers had left or were leaving, and nothing else had stopped the test.
    is_without_workers: bool = False
    #: Early, and without any of the other causes.
    is_by_script: bool = False
    #: After the last stage of the rate, or by the supervisor.
    is_planned: bool = False
    #: As in `LoadInfo`.
    target_users: int = 0
    ramp_target_users: int = 0

    def note_target(self) -> None:
        """Note how many users are asked for. Call it once a second."""
        runner = runner_of(self.environment)
        if not self.stopping_ns:
            self.target_users = max(self.target_users, runner.target_user_count)
            if runner.state == STATE_SPAWNING:
                self.ramp_target_users = max(self.ramp_target_users, runner.target_user_count)

    def note_stopping(self, run: RunDirectory | None, start_ns: int, *, is_quitting: bool, has_workers: bool) -> None:
        """Call it in the greenlet that stops the test. After a signal, Locust announces `is_quitting` before that."""
        options = self.environment.parsed_options
        self.note_target()
        self.stopping_ns = time.monotonic_ns()
        if run and is_planned(options):
            with contextlib.suppress(OSError):  # the supervisor then heals the faults when the users have stopped
                load_ended_file(run).touch()
        elapsed_s, run_time_s = (self.stopping_ns - start_ns) / 1e9, getattr(options, "run_time", None) or 0
        is_complete = self.is_planned or gevent.getcurrent() is runner_of(self.environment).shape_greenlet
        is_early = elapsed_s < run_time_s - _EARLY_BY_S and not (self.has_setup_timed_out or is_complete)
        has_cause = is_quitting or self.aborted or self.unreachable or self.is_by_hand or self.has_internal_error
        self.is_without_workers = not (has_workers or has_cause)
        self.is_by_script = is_early and not (has_cause or self.is_without_workers)
        if is_early and is_quitting and run and not is_planned(options):
            text = f"a signal ended the run after {elapsed_s:.1f} s of {run_time_s:g} s"
            append_observation(run, Observation(EARLY_END, "", text))

    def note_stopped(self, run: RunDirectory | None) -> int:
        """Return the end of the load. Locust waits for each user's `on_stop`, which may wait for a hanging server."""
        end_ns = self.stopping_ns or time.monotonic_ns()
        took_s = (time.monotonic_ns() - end_ns) / 1e9
        if run is not None and took_s > (self.environment.stop_timeout or 0) + _SLOW_STOP_S:
            text = f"stopping the users took {took_s:.0f} s after the load; check what on_stop or test_stop waits for"
            append_observation(run, Observation(SLOW_STOP, "", text))
        return end_ns

"""Runs the setups of each test in a master or local runner, and their clean-ups in reverse order.

Locust's test does not begin until they have succeeded, so none of its clocks, statistics and listeners sees them.
The recorder holds their ledger blocks until then.
"""

import contextlib
import itertools
import logging
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import gevent
from gevent import GreenletExit
from locust.env import Environment
from locust.runners import MasterRunner

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_UNKNOWN
from swarmproof.load.final_reading.phase import READERS, FinalReader
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.locust_adapter.membership.start_gate import gate_starts, skip_test
from swarmproof.load.locust_adapter.run_time import RunTimer
from swarmproof.load.locust_adapter.runners import note_unhandled_exception
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.process.output.queue_counts import queue_counts
from swarmproof.load.script.listener_errors import listener_errors
from swarmproof.load.script.script_exceptions import place_of
from swarmproof.load.setups.registry import SETUPS, SetupCall, SetupError
from swarmproof.load.setups.sharing import ValueSender
from swarmproof.load.startup.script_output import announce_setup
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.lineage import lineage
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.run.run_info import read_run_info, update_load_info
from swarmproof.records.run.setup_status import SetupStatus
from swarmproof.records.run_directory import RunDirectory

logger = logging.getLogger("swarmproof.fleet")

#: A setup has no time limit, so the console says what the test waits for.
_REMIND_EVERY_S: Final = 30


class SetupPhase:
    """Create it at `init`, if the script has setups. `on_begin` must wait until the previous test is concluded."""

    def __init__(self, environment: Environment, timer: RunTimer, on_begin: Callable[[], None]) -> None:
        self._environment, self._timer, self._on_begin = environment, timer, on_begin
        options = environment.parsed_options
        #: The directory in which a supervisor follows the status of all tests.
        self._home = RunDirectory(Path(own_option(options, "run_dir"))) if is_planned(options) else None
        self._has_bodies = not (self._home and read_run_info(self._home).stored_plan.private_logs)
        self.status = SetupStatus()
        self._work: Any = None  # the greenlet that sets the test up
        self._greenlets: dict[str, Any] = {}  # of each setup that has begun
        self._to_clean_up: list[tuple[str, SetupCall]] = []
        self._is_ready = self._is_cancelled = False
        gate_starts(runner_of(environment), self._prepare, self._on_stop)
        if isinstance(environment.runner, MasterRunner):
            ValueSender(environment.runner)
        if SETUPS.has_clean_up:
            _PHASE.set(environment, self)
            READERS.add(_CleanUp)

    @property
    def is_running(self) -> bool:
        """Whether a test is being set up, or cleaned up after that has failed."""
        return bool(self._work)

    def _prepare(self) -> bool:
        """Return whether the test may begin. Locust may kill the caller, so another greenlet does the work."""
        if not self._is_ready:
            if not self._work:
                self._is_cancelled = False
                self._work = gevent.spawn(self._set_up)
            self._work.join()
        return self._is_ready

    def _set_up(self) -> None:
        self._timer.hold()
        self._on_begin()
        self.clean_up()  # of a test that was stopped before it was recorded
        SETUPS.replace({})
        recorder.hold_events()
        for listener in SETUPS.before:
            listener(environment=self._environment)
        self._greenlets, SETUPS.run_now = {}, self._run_now
        self._publish(is_running=True, failure="", start_ns=time.monotonic_ns())
        with contextlib.suppress(GreenletExit):
            for name in list(SETUPS.declared):
                self._run_now(name)
            self._is_ready = True
        gevent.joinall(list(self._greenlets.values()))
        SETUPS.run_now = None
        if not self._is_ready:
            self._give_up()
        self._publish(is_running=False)
        self._timer.release(will_start=self._is_ready)

    def _run_now(self, name: str) -> None:
        """Wait for a setup's value. If any setup has failed, that is reported once, and the caller only ends."""
        chains = (greenlet_state(greenlet).setup_chain for greenlet in lineage(gevent.getcurrent()))
        callers: tuple[str, ...] = next(filter(None, chains), ())
        if name in callers:
            raise SetupError(f"{name}() is needed for its own value: {' -> '.join((*callers, name))}")
        if name not in self._greenlets and not self._is_over:
            self._greenlets[name] = gevent.spawn(self._run, name)
            greenlet_state(self._greenlets[name]).setup_chain = (*callers, name)
        if not self._is_over:
            self._greenlets[name].join()
        if self._is_over or name not in SETUPS.encoded:
            raise GreenletExit

    @property
    def _is_over(self) -> bool:
        return self._is_cancelled or bool(self.status.failure)

    def _run(self, name: str) -> None:
        call = SETUPS.declared[name].prepare(self._environment)
        try:
            with self._announced(f"running {name}"):
                call.run()
        except BaseException as error:  # also `sys.exit` and `gevent.Timeout`
            if not self._is_over:
                why = call.explain(error, has_bodies=self._has_bodies)
                self._publish(failure=f"the setup {name} failed, so no load was started: {why}")
        if call.needs_clean_up:
            self._to_clean_up.append((name, call))
            self._publish(needs_clean_up=True)

    def _give_up(self) -> None:
        environment = self._environment
        skip_test(runner_of(environment))
        if self.status.failure and (environment.web_ui or not self._home):  # a supervisor exits with this message
            self._say(self.status.failure, logging.ERROR)
        self.clean_up()
        if not environment.web_ui:
            gevent.spawn(runner_of(environment).quit)

    def _on_stop(self) -> None:
        self._is_ready = False
        self.cancel()

    def cancel(self) -> None:
        """Interrupt the setups, if they are running. Those that have yielded are then cleaned up in the background."""
        if self._work and not self._is_cancelled:
            self._is_cancelled = True
            skip_test(runner_of(self._environment))
            gevent.killall(list(self._greenlets.values()), block=False)

    def clean_up(self) -> list[BaseException]:
        """Run the remaining clean-ups, and return their errors."""
        errors: list[BaseException] = []
        while self._to_clean_up:
            name, call = self._to_clean_up.pop()
            self._publish(is_cleaning_up=True)
            try:
                with self._announced(f"cleaning up {name}"):
                    call.clean_up()
            except KeyboardInterrupt, GreenletExit:
                self._to_clean_up.clear()
                self._say(f"the clean-up was interrupted in {name}, so data may remain", logging.WARNING)
                raise
            except BaseException as error:
                errors.append(error)
                why = call.explain(error, has_bodies=self._has_bodies)
                self._say(f"the clean-up of {name} failed, so its data may remain: {why}", logging.ERROR)
        self.status = self.status._replace(is_cleaning_up=False, needs_clean_up=False)
        return errors

    def clean_up_after_test(self) -> None:
        """An error counts like one in a listener of `test_stop`. It is recorded before the supervisor goes on."""
        errors = self.clean_up()

        def note(evidence: Any) -> None:
            for error in errors:
                evidence.add_raised(place_of(error, error.__traceback__), str(error), None)

        listener_errors.record(note)
        if errors and not self._home:
            note_unhandled_exception()
        self._publish()

    def finish(self) -> None:
        """Clean up what remains, and keep a test that never began from passing. Call it last in `quitting`."""
        with contextlib.suppress(KeyboardInterrupt):
            if self._work:
                self._work.join()
            if not self.status.is_cleaning_up:  # or else Ctrl-C has ended the wait for it
                self.clean_up()
                self._publish()
        environment = self._environment
        if self._home or environment.process_exit_code == EXIT_INVALID:
            return
        if self.status.failure:
            environment.process_exit_code = EXIT_HARNESS
        elif self._is_cancelled and not environment.web_ui:
            environment.process_exit_code = EXIT_UNKNOWN

    @contextlib.contextmanager
    def _announced(self, activity: str) -> Iterator[None]:
        def remind() -> None:
            for elapsed_s in itertools.count(_REMIND_EVERY_S, _REMIND_EVERY_S):
                gevent.sleep(_REMIND_EVERY_S)
                self._say(f"still {activity} after {elapsed_s} s")

        self._say(activity)
        reminder = gevent.spawn(remind)
        try:
            yield
        finally:
            reminder.kill(block=False)

    def _say(self, text: str, level: int = logging.INFO) -> None:
        if self._home:
            for line in text.splitlines():
                announce_setup(line)
        logger.log(level, "setup: %s" if level == logging.INFO else "%s", text)

    def _publish(self, **changes: Any) -> None:
        self.status = self.status._replace(**changes)
        if self._home:
            with contextlib.suppress(OSError):  # the supervisor then applies its usual time limits
                self.status.write(self._home)


_PHASE: Final = EnvironmentState[SetupPhase]("swarmproof_setup_phase")


class _CleanUp(FinalReader):
    """Reads nothing. As a reader, it waits until the faults are healed and all others have read and cleaned up."""

    rank, cleans_up = 1_000, True

    @classmethod
    def declared(cls, user_classes: Sequence[type]) -> list[str]:
        return []

    @classmethod
    def reads_in(cls, environment: Environment) -> bool:
        return True

    def read(self) -> None:
        pass

    def close(self) -> None:
        try:
            _PHASE.require(self.phase.environment).clean_up_after_test()
        finally:
            if (counts := queue_counts(self.phase.environment)).queues:
                update_load_info(self.phase.run, counts)

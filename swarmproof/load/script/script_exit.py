"""Keeps a script that ends the process from skipping the verdict, or from replacing it with exit code 0.

Once a recorded test has begun, `sys.exit` only chooses an exit code and asks for a regular end: the other listeners,
the final reads and the check still run. So does `os._exit` in a listener. An exit that cannot be put off keeps its
code, unless that is 0 and a verdict is missing or bad.
"""

import logging
import os
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, Final, NoReturn

import gevent
from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.core.exit_codes import EXIT_UNKNOWN
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.listeners import after_listeners, listener_frame
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.locust_adapter.runtime.processes import exit_now, intercept_exit
from swarmproof.load.options.own import is_planned
from swarmproof.load.script.script_endings import note_quit
from swarmproof.load.script.script_exceptions import is_ours
from swarmproof.targets.runtime.lost_output import flush_or_drop

logger = logging.getLogger("swarmproof.fleet")


def exit_status(code: object) -> int:
    """Return the status for an argument of `sys.exit`. A multiple of 256 becomes 1, or the system would report 0."""
    if isinstance(code, int):
        return int(code) if code % 256 or not code else 1
    return 0 if code is None else 1


class ScriptExit:
    """The exit that the script has asked for in this process."""

    def __init__(self) -> None:
        self._environment: Environment  # set by `attach`
        #: The process that called `attach`; 0 before that.
        self._pid = 0
        self._needs_verdict: Callable[[Environment], bool] = lambda _: False
        #: The first code other than 0, or 0; None if the script has not asked to exit.
        self.code: int | None = None
        self._has_begun = self._is_stopping = self._is_quitting = self._skips_cleanup = False
        self._final_code: int | None = None

    def attach(self, environment: Environment, needs_verdict: Callable[[Environment], bool]) -> None:
        """Call it before the script's listeners of `init`."""
        self._environment, self._pid, self._needs_verdict = environment, os.getpid(), needs_verdict
        after_listeners(environment.events.test_stop, self._after_test_stop)
        after_listeners(environment.events.quit, self._after_quit)
        intercept_exit(self._on_os_exit)

    def begin(self) -> None:
        """A recorded test has begun."""
        self._has_begun, self._is_stopping = True, False

    def is_ending(self, hook: Any) -> bool:
        """Return whether `hook` is one of the events that end a recorded test, all of whose listeners must run."""
        if not self._has_begun or self._final_code is not None:
            return False
        events = self._environment.events
        return hook in (events.test_stopping, events.test_stop, events.quitting, events.quit)

    def defer(self, error: SystemExit, hook: Any = None) -> bool:
        """Return whether the exit is put off. Otherwise the caller raises it. `hook` is the listener's event."""
        if self._pid != os.getpid():
            return False
        is_ending = self.is_ending(hook)
        # A worker that exits during the test is a lost worker.
        if not is_ending and (not self._has_begun or self._final_code is not None or self._is_worker):
            if not exit_status(error.code):
                error.code = self._instead_of_zero()
            return False
        if not isinstance(error.code, int | None):
            sys.stderr.write(f"{error.code}\n")
        self.code = self.code or exit_status(error.code)
        self.apply()
        if is_ending:
            self._is_stopping = True
        elif not self._is_stopping:
            note_quit(error.__context__)
            self._quit()
        return True

    def apply(self) -> None:
        """Set Locust's exit code, which a later listener may have reset."""
        if self.code is not None:
            self._environment.process_exit_code = self.code or self._environment.process_exit_code or 0

    def note_stopping(self) -> None:
        """The test is being stopped, and a second `quit` must not interrupt that."""
        self._is_stopping = True

    def note_quitting(self) -> None:
        """Locust is shutting down already."""
        self._is_stopping = self._is_quitting = True

    @property
    def _is_worker(self) -> bool:
        return isinstance(self._environment.runner, WorkerRunner)

    def _quit(self) -> None:
        def end() -> None:
            runner_of(self._environment).quit()
            if self._environment.web_ui:
                self._environment.web_ui.stop()

        if not self._is_quitting and not self._is_worker:
            self._is_quitting = True
            gevent.spawn(end)

    @guarded
    def _after_test_stop(self, **_: Any) -> None:
        self._is_stopping = self._is_quitting
        if self.code is not None:
            self._quit()

    @guarded
    def _after_quit(self, exit_code: Any, **_: Any) -> None:
        """Locust has chosen `exit_code` before the listeners of `quit`."""
        self._final_code = exit_status(exit_code) or self.code or 0
        if self._skips_cleanup:  # the script may have threads that never end
            logging.shutdown()
            flush_or_drop(sys.stdout)
            exit_now(self._final_code)
        if self._final_code != exit_status(exit_code):
            sys.exit(self._final_code)

    def _instead_of_zero(self) -> int:
        environment = self._environment
        if self._final_code is not None:
            return self._final_code
        if self._is_worker or is_planned(environment.parsed_options):
            return 0  # the master or the supervisor notices what is missing
        if (environment.web_ui and not self._has_begun) or not self._needs_verdict(environment):
            return 0
        logger.warning("there is no verdict: the locustfile ended the process before the test was checked")
        return EXIT_UNKNOWN

    def _on_os_exit(self, status: int, caller: FrameType | None) -> NoReturn:
        if self._pid != os.getpid() or (caller is not None and is_ours(caller)):
            exit_now(status)
        is_deferrable = self._has_begun and self._final_code is None and (self._is_stopping or not self._is_worker)
        if is_deferrable and (listener := listener_frame(caller)) and not is_ours(listener):
            self._skips_cleanup = True
            raise SystemExit(status)
        exit_now(exit_status(status) or self._instead_of_zero())


script_exit: Final = ScriptExit()

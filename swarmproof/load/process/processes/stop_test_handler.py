"""Ends the whole test when a user raises Locust's `StopTest`, also on a worker. Locust would only stop that user."""

import logging
from collections.abc import Callable
from typing import Final

import gevent
from locust.env import Environment
from locust.exception import StopTest
from locust.runners import MasterRunner, Runner, WorkerRunner

from swarmproof.core.redaction import redact
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.stop_requests import watch_stop_requests
from swarmproof.load.script.script_endings import note_quit
from swarmproof.records.measurements.evidence import TEXT_KEPT
from swarmproof.records.run.load_kinds import EARLY_END
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run_directory import RunDirectory

logger = logging.getLogger("swarmproof.fleet")

_STOP_TEST: Final = "swarmproof_stop_test"


class StopTestHandler:
    """Create it at `init`, in every process. `current_run` returns the directory of a recorded test."""

    def __init__(
        self, environment: Environment, runner: Runner, current_run: Callable[[], RunDirectory | None]
    ) -> None:
        self._environment, self._runner, self._current_run = environment, runner, current_run
        #: False between tests, and once the end has begun: many users may raise it at once.
        self._may_stop = False
        prepend_listener(environment.events.test_start, lambda **_: self._allow(may_stop=True))
        prepend_listener(environment.events.test_stopping, lambda **_: self._allow(may_stop=False))
        if isinstance(runner, MasterRunner):
            runner.register_message(_STOP_TEST, lambda msg, **_: self._stop(str(msg.data["reason"])))
        else:
            watch_stop_requests(runner, self._on_raised)

    def _allow(self, *, may_stop: bool) -> None:
        self._may_stop = may_stop

    def _on_raised(self, error: StopTest) -> None:
        if self._may_stop:
            note_quit(error.__context__)
            self._stop(redact(str(error)).strip().partition("\n")[0][:TEXT_KEPT])

    def _stop(self, reason: str) -> None:
        if not self._may_stop:
            return
        self._may_stop = False
        if isinstance(self._runner, WorkerRunner):
            self._runner.send_message(_STOP_TEST, {"reason": reason})
            return
        gevent.spawn(self._runner.stop if self._environment.web_ui else self._runner.quit)
        text = "the script raised StopTest" + (f": {reason}" if reason else "")
        logger.warning("%s", text)
        if run := self._current_run():
            append_observation(run, Observation(EARLY_END, "", text))

"""A Locust worker's side of joining: it sends its versions and the digests of its script before it reports ready."""

import logging
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any

from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.load.fleet.joining.channel import checking_key, exit_with_error
from swarmproof.load.fleet.joining.messages import (
    DECISION,
    INTRODUCTION,
    MASTER_VARIABLE,
    AdmissionDecision,
    Introduction,
    version_of,
)
from swarmproof.load.fleet.joining.notices import MAX_PEER_CHARS
from swarmproof.load.fleet.joining.scripts import describe_script
from swarmproof.load.fleet.joining.variables import WorkerVariables
from swarmproof.load.locust_adapter.channel.arrivals import around_connecting
from swarmproof.load.options.own import is_planned
from swarmproof.load.startup.jobs import COPY_VARIABLE
from swarmproof.records.plain_text import printable

logger = logging.getLogger("swarmproof.fleet")


def introduce_workers(is_extended: Callable[[Environment], bool]) -> None:
    """Call it once, as early as possible in the import of the locustfile."""
    introducer = _Introducer()
    around_connecting(
        lambda runner: introducer.connecting(runner) if is_extended(runner.environment) else nullcontext()
    )


class _Introducer:
    def __init__(self) -> None:
        self._start_folder = Path.cwd()
        self._is_admitted = False
        # Other processes have the master's variables, and are spared the watch.
        is_remote = "--worker" in sys.argv or os.environ.keys() & {"LOCUST_MODE_WORKER", MASTER_VARIABLE, COPY_VARIABLE}
        self._variables = WorkerVariables() if is_remote else None

    @contextmanager
    def connecting(self, runner: WorkerRunner) -> Iterator[None]:
        if DECISION in runner.custom_messages:  # a retry, which may reach another master
            runner.send_message(INTRODUCTION, dict(self._introduction))
            yield
            return
        self._introduction: Introduction = Introduction(
            version=version_of("swarmproof"),
            locust=version_of("locust"),
            master=os.environ.pop(MASTER_VARIABLE, ""),
            script=describe_script(runner.environment, self._start_folder),
        )
        runner.register_message(DECISION, self._on_decision)
        # A supervisor's workers have its key, and the agent of a pod would take the check for the worker's connection.
        has_same_key = is_planned(runner.environment.parsed_options)
        with nullcontext() if has_same_key else checking_key(runner.master_host, runner.master_port):
            runner.send_message(INTRODUCTION, dict(self._introduction))
            yield
        if self._is_admitted:
            logger.info("joined as worker %s", runner.client_id)  # the master's name for it
            if self._variables:
                self._variables.report_to_master(runner)
        elif runner.environment.parsed_locustfiles:
            logger.warning("the master runs plain Locust or a swarmproof before %s", version_of("swarmproof"))

    def _on_decision(self, msg: Any, **_: Any) -> None:
        decision: AdmissionDecision = msg.data
        if decision["refusal"]:
            exit_with_error(f"the master refused this worker: {decision['refusal']}")
        self._is_admitted = True
        for warning in decision["warnings"]:
            logger.warning("this worker joins, but %s", printable(warning[:MAX_PEER_CHARS]))

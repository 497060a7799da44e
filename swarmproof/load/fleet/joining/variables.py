"""Finds the environment variables that a worker's script looked for, and that only the master has.

Such a worker uses the script's default, which may be another host or account. Only names are sent and recorded.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from locust.exception import RPCError
from locust.runners import WorkerRunner

from swarmproof.load.fleet.joining.files import MACHINE_VARIABLES
from swarmproof.load.fleet.joining.messages import MISSING_VARIABLES
from swarmproof.load.locust_adapter.runtime.variable_watch import watch_variables
from swarmproof.load.script.script_exceptions import is_users
from swarmproof.records.run.load_kinds import MISSING_VARIABLE
from swarmproof.records.run.observations import Observation, append_observation, tolerate_options
from swarmproof.records.run_directory import RunDirectory

#: A script can make up names without end.
_MAX_NAMES: Final = 1000


class WorkerVariables:
    """Create it before the locustfile is imported."""

    def __init__(self) -> None:
        self._missing: set[str] = set()
        watch_variables(is_users, self._note)

    def report_to_master(self, runner: WorkerRunner) -> None:
        def report(**_: Any) -> None:
            if self._missing:
                with suppress(RPCError):  # the master then counts this worker as lost
                    names: Any = list(self._missing)  # Locust sends any plain data, but declares a dictionary
                    runner.send_message(MISSING_VARIABLES, names)

        runner.environment.events.test_stop.add_listener(report)

    def _note(self, name: str) -> None:
        if len(self._missing) < _MAX_NAMES and name.isprintable():
            self._missing.add(name)


class MasterVariables:
    """Create it before the locustfile is imported, which may set the same defaults in every process."""

    def __init__(self) -> None:
        self._names = frozenset(os.environ) - MACHINE_VARIABLES
        self._recorded: set[tuple[Path, str]] = set()

    def record(self, run: RunDirectory, host: str, missing: Iterable[str]) -> None:
        """Record each variable once in a run, however many workers lack it."""
        names = sorted(self._names.intersection(missing))
        step = (
            f"set {', '.join(names)} for the workers too, in their shell or in `env` of [load]; "
            f"if they need no value, add {tolerate_options('variables', names)}"
        )
        for name in (name for name in names if (run.path, name) not in self._recorded):
            self._recorded.add((run.path, name))
            text = f"the script reads the variable {name}, which the master has and a worker on {host} lacks"
            append_observation(run, Observation(MISSING_VARIABLE, name, text, next_step=step))

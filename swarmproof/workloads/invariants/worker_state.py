"""Finds the variables that an invariant reads in the master, but that only the workers have changed.

Every process takes fingerprints when Locust starts and when the users start. Workers send what has changed since then
when their users stop. A variable that the master has changed too is taken to be kept up to date, as by messages.

Running the invariant in the workers too would repeat its requests, and each worker has only a part of the state.
"""

import contextlib
import logging
from collections.abc import Callable, Mapping
from typing import Any, Final

from locust import events
from locust.exception import RPCError
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.workloads.invariants.script_state import CONSUMED, data_variables, fingerprints

logger = logging.getLogger(__name__)

_MESSAGE: Final = "swarmproof_invariant_state"
_INIT: Final = "init"
_START: Final = "start"

#: By invariant, the result of `fingerprints`.
_Prints = dict[str, dict[str, str]]


class WorkerState:
    """Compares the state of one process with that of the others. `functions` returns the invariants by name."""

    def __init__(self, functions: Callable[[], Mapping[str, Callable[..., Any]]]) -> None:
        self._functions = functions
        self._runner: Any = None
        self._at: dict[str, _Prints] = {}
        #: In the master: invariant, variable, the moment since which a worker has changed it, and its value there.
        self._changes: set[tuple[str, str, str, str]] = set()
        prepend_listener(events.init, self._on_init)

    def only_in_workers(self, invariant: str, before: Mapping[str, str]) -> list[str]:
        """Return the variables that an invariant could not see. `before` is `take` from before it was run."""
        # What the invariant itself has set, such as a connection or a cached token, does not depend on the users.
        after = self.take(invariant) | {label: one for label, one in before.items() if one.startswith(CONSUMED)}
        hidden = {
            label
            for name, label, moment, digest in self._changes
            if name == invariant
            and digest != before.get(label) == after.get(label) == self._at[moment].get(name, {}).get(label)
        }
        return self._names(invariant, hidden)

    def variables_of(self, invariant: str) -> list[str]:
        """Return the variables of an invariant that a lost worker could have changed without reporting it."""
        try:
            return self._names(invariant, data_variables(self._functions()[invariant]))
        except Exception:  # the script's objects can raise anything when they are inspected
            return ["its variables"]

    def _names(self, invariant: str, labels: set[str]) -> list[str]:
        # The search also follows the methods of every object that it meets, whether they are called or not.
        prefix = f"{getattr(self._functions()[invariant], '__qualname__', '')}:"
        direct = {label for label in labels if label.startswith(prefix)}
        return sorted({label.partition(":")[2] for label in direct or labels})

    def take(self, invariant: str) -> dict[str, str]:
        """Return the fingerprints of an invariant in this process, if a worker has changed anything that it reads."""
        return self._prints_of(invariant) if any(change[0] == invariant for change in self._changes) else {}

    def _prints_of(self, invariant: str) -> dict[str, str]:
        try:
            return fingerprints(self._functions()[invariant])
        except Exception:  # the script's objects can raise anything when they are inspected
            logger.warning("could not find out which variables the invariant %r reads", invariant, exc_info=True)
            return {}

    def _prints(self) -> _Prints:
        return {name: self._prints_of(name) for name in self._functions()}

    def _on_init(self, environment: Any, **_: Any) -> None:
        self._runner = environment.runner
        if not isinstance(self._runner, MasterRunner | WorkerRunner):
            return
        self._at = dict.fromkeys((_INIT, _START), self._prints())
        environment.events.test_start.add_listener(self._on_test_start)  # after those of the locustfile
        if isinstance(self._runner, MasterRunner):
            self._runner.register_message(_MESSAGE, self._on_changes)
        else:  # before the worker's last report, for which the final reads wait
            environment.events.test_stop.add_listener(self._on_test_stop)

    def _on_test_start(self, **_: Any) -> None:
        self._at[_START] = self._prints()
        self._changes.clear()

    def _on_test_stop(self, **_: Any) -> None:
        changes = [
            (name, label, moment, digest)
            for name, now in self._prints().items()
            for label, digest in now.items()
            for moment, then in self._at.items()
            if then.get(name, {}).get(label) != digest
        ]
        if changes:
            with contextlib.suppress(RPCError):  # the master then counts this worker as lost
                self._runner.send_message(_MESSAGE, changes)

    def _on_changes(self, msg: Any, **_: Any) -> None:
        self._changes.update(map(tuple, msg.data))

"""Finds the variables that an invariant reads in the master, but that only the workers have changed.

Every process takes fingerprints when Locust starts and when the users start. Workers send what has changed since then
when their users stop. A variable that the master has changed too is taken to be kept up to date, as by messages.

Running the invariant in the workers too would repeat its requests, and each worker has only a part of the state.
"""

import contextlib
import inspect
import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final

from locust import events
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import MasterRunner, Runner, WorkerRunner

from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.workloads.invariants.script_state import ScriptState

_MESSAGE: Final = "swarmproof_invariant_state"
_INIT: Final = "init"
_START: Final = "start"

#: Fingerprints by invariant and variable.
_Prints = dict[tuple[str, str], str]


class WorkerState:
    """Compares the state of one process with that of the others. `functions` returns the invariants by name."""

    def __init__(self, functions: Callable[[], Mapping[str, Callable[..., Any]]]) -> None:
        self._functions = functions
        self._runner: Runner | None = None
        self._at: dict[str, _Prints] = {}
        #: In the master: invariant, variable, the moment since which a worker has changed it, and its value there.
        self._changes: set[tuple[str, str, str, str]] = set()
        prepend_listener(events.init, self._on_init)

    @contextlib.contextmanager
    def watching(self, invariant: str) -> Iterator[list[str]]:
        """Surround an invariant. The list then has the variables that it could not see."""
        hidden: list[str] = []
        changes = [change for name, *change in self._changes if name == invariant]
        if not changes:
            yield hidden
            return
        before = ScriptState(self._functions()[invariant])
        yield hidden
        # What the invariant itself has set, such as a connection or a cached token, does not depend on the users.
        # A counter is the exception: it can only be read by changing it.
        after, at_start = ScriptState(self._functions()[invariant]).fingerprints, self._at[_START]
        hidden += _names(
            label
            for label, moment, digest in changes
            if digest != before.fingerprints.get(label) == after.get(label) == self._at[moment].get((invariant, label))
            or (type(before.values.get(label)) is itertools.count and digest != at_start.get((invariant, label)))
        )

    def variables_of(self, invariant: str) -> list[str]:
        """Return the variables of an invariant that a lost worker could have changed without reporting it."""
        values = ScriptState(self._functions()[invariant]).values
        return _names(label for label, value in values.items() if not (callable(value) or inspect.ismodule(value)))

    def _prints(self) -> _Prints:
        found = {name: ScriptState(function).fingerprints for name, function in self._functions().items()}
        return {(name, label): digest for name, prints in found.items() for label, digest in prints.items()}

    def _on_init(self, environment: Environment, **_: Any) -> None:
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
        now = self._prints()
        changes = [
            (*key, moment, digest) for moment, then in self._at.items() for key, digest in now.items() - then.items()
        ]
        if changes and self._runner:
            with contextlib.suppress(RPCError):  # the master then counts this worker as lost
                self._runner.send_message(_MESSAGE, changes)

    def _on_changes(self, msg: Any, **_: Any) -> None:
        self._changes.update(map(tuple, msg.data))


def _names(labels: Iterable[str]) -> list[str]:
    return sorted({label.partition(":")[2] for label in labels})

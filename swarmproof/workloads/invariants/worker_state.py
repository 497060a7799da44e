"""Finds the variables that an invariant reads in the master, but that only the workers have changed.

Every process takes fingerprints when Locust starts and when the users start. Workers send what has changed since then
when their users stop. A variable that the master has changed too is taken to be kept up to date, as by messages.

Running the invariant in the workers too would repeat its requests, and each worker has only a part of the state.
"""

import contextlib
import inspect
import itertools
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, Final

from locust import events
from locust.exception import RPCError
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.workloads.invariants.script_state import ScriptState
from swarmproof.workloads.invariants.watched_dict import WatchedDict

_MESSAGE: Final = "swarmproof_invariant_state"
_INIT: Final = "init"
_START: Final = "start"
_NUMBER: Final = re.compile(r"(?<![A-Za-z\d.])\d{1,30}(?![A-Za-z\d.])")

#: By invariant, the fingerprints of its variables.
_Prints = dict[str, dict[str, str]]


class WorkerState:
    """Compares the state of one process with that of the others. `functions` returns the invariants by name."""

    def __init__(self, functions: Callable[[], Mapping[str, Callable[..., Any]]]) -> None:
        self._functions = functions
        self._runner: Any = None
        self._at: dict[str, _Prints] = {}
        #: In the master: invariant, variable, the moment since which a worker has changed it, and its value there.
        self._changes: set[tuple[str, str, str, str]] = set()
        #: Counters stay out of date when an earlier invariant has drawn from them.
        self._counters: set[str] = set()
        prepend_listener(events.init, self._on_init)

    @contextlib.contextmanager
    def watching(self, invariant: str, sent_headers: Collection[str]) -> Iterator[list[str]]:
        """Surround an invariant, which fills `sent_headers`. The list then has the variables that it could not see."""
        hidden: list[str] = []
        if all(change[0] != invariant for change in self._changes):
            yield hidden
            return
        state = ScriptState(self._functions()[invariant])
        before = state.fingerprints
        stale = {
            label
            for name, label, moment, digest in self._changes
            if name == invariant
            and (label in self._counters or digest != before.get(label) == self._at[moment].get(name, {}).get(label))
        }
        known = {label: state.variables[label] for label in stale & before.keys()}
        counters = {label: repr(value) for label, (value, *_) in known.items() if type(value) is itertools.count}
        self._counters |= counters.keys()
        dicts = {
            label: WatchedDict(holder, key, value, state.texts)
            for label, (value, _, holder, key) in known.items()
            if isinstance(value, dict) and holder is not None and not state.texts.isdisjoint(value)
        }
        try:
            yield hidden
        finally:
            for watched in dicts.values():
                watched.remove()
        for label, watched in dicts.items():
            if not watched.is_wholly_read:
                used = tuple(f"{label}[{key!r}]" for key in watched.looked_up)
                stale -= {
                    label,
                    *(part for part in stale if part.startswith(f"{label}[") and not part.startswith(used)),
                }
        # What the invariant itself has set, such as a connection or a cached token, does not depend on the users.
        after = self._prints_of(invariant)
        stale = {label for label in stale if label in counters or before.get(label) == after.get(label)}
        computed = set(sent_headers) - state.texts - state.dict_texts
        stale -= {
            label for label, was in counters.items() if _numbers_requests(was, repr(known[label].value), computed)
        }
        hidden += _names(stale)

    def variables_of(self, invariant: str) -> list[str]:
        """Return the variables of an invariant that a lost worker could have changed without reporting it."""
        variables = ScriptState(self._functions()[invariant]).variables.items()
        return _names(label for label, (value, *_) in variables if not (callable(value) or inspect.ismodule(value)))

    def _prints_of(self, invariant: str) -> dict[str, str]:
        return ScriptState(self._functions()[invariant]).fingerprints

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
            (name, label, moment, now.get(label, ""))
            for name, now in self._prints().items()
            for moment, then in self._at.items()
            for label in now.keys() | then.get(name, {}).keys()
            if then.get(name, {}).get(label) != now.get(label)
        ]
        if changes:
            with contextlib.suppress(RPCError):  # the master then counts this worker as lost
                self._runner.send_message(_MESSAGE, changes)

    def _on_changes(self, msg: Any, **_: Any) -> None:
        self._changes.update(map(tuple, msg.data))


def _numbers_requests(before: str, after: str, headers: Iterable[str]) -> bool:
    """Return whether all that was drawn between two `repr`s of an `itertools.count` was sent in headers, as ids are."""
    start, stop = ([int(digits) for digits in _NUMBER.findall(text)] for text in (before, after))
    sent = {int(digits) for header in headers for digits in _NUMBER.findall(header)}
    return bool(start and stop and start < stop) and sent.issuperset(range(start[0], stop[0], *start[1:]))


def _names(labels: Iterable[str]) -> list[str]:
    return sorted({label.partition(":")[2] for label in labels})

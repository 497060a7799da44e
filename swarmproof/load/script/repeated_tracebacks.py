"""Lets each traceback reach the console once, and counts its repetitions. Log files and `--details` have them all."""

import hashlib
import logging
import os
import sys
from collections import Counter
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final

from swarmproof.core.details import wants_details
from swarmproof.core.listing import name_some
from swarmproof.load.locust_adapter.runtime.exceptions import filter_greenlet_tracebacks
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt
from swarmproof.load.locust_adapter.runtime.logs import SCRIPT_HANDLER
from swarmproof.load.options.own import is_planned
from swarmproof.load.script.script_exceptions import place_of
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.evidence import Place
from swarmproof.targets.runtime.lost_output import write_or_drop

if TYPE_CHECKING:
    from locust.env import Environment

_PYTHONS_HEADING: Final = "Traceback (most recent call last):"


class RepeatedTracebacks:
    """Two tracebacks are the same if the same type of exception was raised at the same line of the script."""

    def __init__(self) -> None:
        self._seen: set[Place] = set()
        self._hidden: Counter[Place] = Counter()
        self._is_planned = self._is_worker = False

    def watch(self, environment: Environment, *, is_worker: bool) -> None:
        """Start filtering. Call it after Locust has set up its logging."""
        self._is_planned, self._is_worker = is_planned(environment.parsed_options), is_worker
        for handler in logging.root.handlers:
            if handler.name == (SCRIPT_HANDLER if self._is_planned else "console"):
                handler.addFilter(lambda record: attempt(lambda: self._passes(record), True))
        filter_greenlet_tracebacks(self.is_shown)
        environment.events.test_stop.add_listener(self._print_counts)

    def is_shown(self, error: BaseException | None, tb: TracebackType | None) -> bool:
        """Decide whether to print the traceback of an exception that has ended a greenlet or a thread."""
        if error is None or tb is None or wants_details():
            return True
        # Locust logs an exception of `on_start`, and then lets it end the greenlet.
        state = exception_state(error)
        was_logged, state.is_logged = state.is_logged, False
        return not was_logged and self._is_first(place_of(error, tb))

    def _passes(self, record: logging.LogRecord) -> bool:
        error = record.exc_info[1] if record.exc_info else None
        if any(isinstance(part, str) and _PYTHONS_HEADING in part for part in (record.msg, *(record.args or ()))):
            error = error or sys.exception()  # Locust formats them itself
        if error is None or error.__traceback__ is None or wants_details():
            return True
        exception_state(error).is_logged = True
        return self._is_first(place_of(error, error.__traceback__))

    def _is_first(self, place: Place) -> bool:
        is_first = place not in self._seen and self._is_first_worker(place)
        self._seen.add(place)
        if not is_first:
            self._hidden[place] += 1
        return is_first

    def _is_first_worker(self, place: Place) -> bool:
        """Of the workers that share a console, the first to create a file in the run directory prints it."""
        if not self._is_worker or recorder.run is None:
            return True
        try:
            console = None if self._is_planned else os.fstat(2).st_ino
            name = hashlib.sha256(repr((console, place)).encode()).hexdigest()[:16]
            recorder.run.nodes_dir.mkdir(exist_ok=True)
            (recorder.run.nodes_dir / f".traceback-{name}").touch(exist_ok=False)
        except OSError as error:
            return not isinstance(error, FileExistsError)
        return True

    def _print_counts(self, **_: Any) -> None:
        if counts := [f"{count} × {place.exception} at {place.line}" for place, count in self._hidden.most_common()]:
            write_or_drop(sys.stderr, f"repeated tracebacks that were not printed (--details): {name_some(counts)}\n")
        self._seen.clear()
        self._hidden.clear()


repeated_tracebacks: Final = RepeatedTracebacks()

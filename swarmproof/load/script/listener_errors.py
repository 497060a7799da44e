"""Exceptions and failed asserts in a locustfile's event listeners count like those in its tasks.

Locust only logs them. Listeners also run where no recorder does: before a test, after it, and in a master.
"""

from collections.abc import Callable
from typing import Any, Final

from swarmproof.load.locust_adapter.frames import is_locusts
from swarmproof.load.locust_adapter.listeners import ENDINGS, report_listener_errors
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.script.script_exceptions import is_ours, on_user_error, place_of
from swarmproof.load.script.script_exit import script_exit
from swarmproof.load.tracking.internal_errors import internal_errors, is_internal
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.run.internal_errors import message_of


class ListenerErrors:
    """Keeps what is raised outside a recording until there is a run to write it to."""

    def __init__(self) -> None:
        self._pending = Evidence()
        self._write: Callable[[dict[str, Any]], None] | None = None

    def write_to(self, write: Callable[[dict[str, Any]], None] | None) -> None:
        """Set the function that writes evidence. With None, evidence is kept until the next call."""
        self._write = write
        self._flush()

    @guarded
    def add(self, error: BaseException) -> None:
        """Record an exception that Locust caught in a listener.

        Those of Locust's listeners are left to its exit code. They come from events with wrong arguments.
        """
        if is_internal(error):
            return
        called = error.__traceback__.tb_next if error.__traceback__ else None
        if called is not None:  # None: the listener does not accept the event's arguments
            frame = called.tb_frame
            if is_ours(frame):
                internal_errors.add(error)
            if is_ours(frame) or is_locusts(frame):
                return
        if recorder.run and isinstance(error, Exception) and not isinstance(error, ENDINGS):
            on_user_error(exception=error, tb=called)
        else:
            self.record(lambda evidence: evidence.add_raised(place_of(error, called), message_of(error), None))

    def record(self, note: Callable[[Evidence], None]) -> None:
        """Call `note` with the evidence of this process, whether or not it has a recorder running."""
        note(recorder.evidence if recorder.run else self._pending)
        if not recorder.run:
            self._flush()

    def _flush(self) -> None:
        if self._write is not None and (evidence := self._pending.take()):
            write, self._write = self._write, None  # writing may fire events whose listeners fail too
            try:
                write(evidence)
            finally:
                self._write = write


listener_errors: Final = ListenerErrors()


# On import, because listeners of `init` may run before ours.
report_listener_errors(listener_errors.add, script_exit.defer, script_exit.is_ending)

"""Records what tells a script that gave up from one that had finished: when it quit, and the errors that it knew of."""

import contextlib
import functools
import logging
import queue
from typing import TYPE_CHECKING, Final

from swarmproof.load.locust_adapter.listeners import ENDINGS
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.locust_adapter.runtime.logs import observe_log_records
from swarmproof.load.script.script_source import is_script_file
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import note_error
from swarmproof.records.measurements.evidence import ITERATIONS_DONE, QUITS
from swarmproof.records.run.internal_errors import message_of

if TYPE_CHECKING:
    from locust.runners import Runner

#: How iterators, lists and queues say that the test data is used up.
_EXHAUSTED: Final = (StopIteration, LookupError, queue.Empty)


def is_error(handled: BaseException | None) -> bool:
    """Whether a script that stops while it handles this exception has given up."""
    return isinstance(handled, Exception) and not isinstance(handled, (*_EXHAUSTED, *ENDINGS))


@guarded
def note_quit(handled: BaseException | None) -> None:
    """The script asks to end the load, while it handles this exception."""
    if _is_loading():
        recorder.evidence.count_activity(QUITS, 1)
        if handled is not None and is_error(handled):
            recorder.evidence.note_script_error(f"{type(handled).__name__}: {message_of(handled)}")


def note_iterations(runner: Runner) -> None:
    """Note whether the `--iterations` of locust-plugins have all run."""
    if getattr(runner, "iteration_target_reached", False):
        recorder.evidence.count_activity(ITERATIONS_DONE, 1)


@functools.cache
def watch_logged_errors() -> None:
    """From now on, record the errors that the script logs during the load."""
    observe_log_records(_note_logged_error)


@guarded
def _note_logged_error(record: logging.LogRecord) -> None:
    if record.levelno >= logging.ERROR and _is_loading() and is_script_file(record.pathname):
        message = record.levelname
        with contextlib.suppress(Exception):  # logging reports a wrong format itself
            message = record.getMessage()
        recorder.evidence.note_script_error(message)
        note_error(message)


def _is_loading() -> bool:
    return bool(recorder.run) and recorder.latency.stopped_ns is None

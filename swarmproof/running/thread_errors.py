"""Reports an exception that ends one of the supervisor's threads: what that thread watched or recorded is missing."""

import threading
from collections.abc import Callable

from swarmproof.records.internal_errors import line_of, message_of
from swarmproof.records.run.load_kinds import INTERNAL_ERROR
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run_directory import RunDirectory


def observe_thread_errors(current_run: Callable[[], RunDirectory]) -> Callable[[], None]:
    """Add each such exception to the current run's observations, until the returned function is called."""
    previous = threading.excepthook

    def hook(arguments: threading.ExceptHookArgs) -> None:
        try:  # printing comes second, because a closed stream may be what has ended the thread
            if isinstance(error := arguments.exc_value, Exception):
                line = line_of(error)
                text = f"swarmproof's supervisor raised {type(error).__name__} at {line}: {message_of(error)}"
                append_observation(current_run(), Observation(INTERNAL_ERROR, line, text))
        finally:
            previous(arguments)

    def stop() -> None:
        if threading.excepthook is hook:
            threading.excepthook = previous

    threading.excepthook = hook
    return stop

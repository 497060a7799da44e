"""Reports an exception that ends one of the supervisor's threads: what that thread watched or recorded is missing."""

import sys
import threading
from collections.abc import Callable

from swarmproof.core.machine_errors import machine_failure
from swarmproof.records.run.internal_errors import InternalError
from swarmproof.records.run.observations import append_observation
from swarmproof.records.run_directory import RunDirectory


def observe_thread_errors(current_run: Callable[[], RunDirectory]) -> Callable[[], None]:
    """Add each such exception to the current run's observations, until the returned function is called."""
    previous = threading.excepthook

    def hook(arguments: threading.ExceptHookArgs) -> None:
        try:  # printing comes second, because a closed stream may be what has ended the thread
            if isinstance(error := arguments.exc_value, Exception):
                raised = InternalError.of(error, "swarmproof's supervisor raised")
                append_observation(current_run(), raised.observation())
        finally:
            if arguments.exc_value and (failure := machine_failure(arguments.exc_value)):
                print(f"error: {failure.sentence}", file=sys.stderr)
            else:
                previous(arguments)

    def stop() -> None:
        if threading.excepthook is hook:
            threading.excepthook = previous

    threading.excepthook = hook
    return stop

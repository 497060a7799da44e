"""Reports an exception that ends one of the supervisor's threads: what that thread watched or recorded is missing."""

import threading
import traceback
from collections.abc import Callable
from pathlib import Path

from swarmproof.records.run.load_kinds import INTERNAL_ERROR
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run_directory import RunDirectory


def observe_thread_errors(current_run: Callable[[], RunDirectory]) -> Callable[[], None]:
    """Add each such exception to the current run's observations, until the returned function is called."""
    previous = threading.excepthook

    def hook(arguments: threading.ExceptHookArgs) -> None:
        previous(arguments)
        if isinstance(arguments.exc_value, Exception):
            frames = traceback.extract_tb(arguments.exc_traceback)
            line = f"{Path(frames[-1].filename).name}:{frames[-1].lineno}" if frames else ""
            text = f"swarmproof's supervisor raised {arguments.exc_type.__name__} at {line}: {arguments.exc_value}"
            append_observation(current_run(), Observation(INTERNAL_ERROR, line, text))

    def stop() -> None:
        if threading.excepthook is hook:
            threading.excepthook = previous

    threading.excepthook = hook
    return stop

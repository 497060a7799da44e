"""Wrappers of Python's logging: they observe its records, and redact what handlers write."""

import functools
import logging
from collections.abc import Callable
from typing import Any, Final

from swarmproof.core.redaction import redact
from swarmproof.core.redaction.streams import redact_writes
from swarmproof.load.locust_adapter.patches import Function, around, wrap

#: The name of the log handler that marks the lines of a script for a supervisor.
SCRIPT_HANDLER: Final = "swarmproof.script"


@functools.cache
def redact_logs() -> None:
    """From now on, in this process."""
    wrap(logging.Handler, "format", lambda original: lambda handler, record: redact(original(handler, record)))


def redact_streams(*names: str) -> None:
    """Redact these streams of `sys`, and the output of every log handler. Idempotent."""
    redact_writes(*names)
    redact_logs()


def observe_log_records(observe: Callable[[logging.LogRecord], None]) -> None:
    """Call `observe` with the records of every logger.

    A handler would miss loggers that do not propagate, and disable the script's `basicConfig`.
    """

    @around(logging.Logger, "makeRecord")
    def make_record(original: Function, *arguments: Any, **named: Any) -> logging.LogRecord:
        record: logging.LogRecord = original(*arguments, **named)
        observe(record)
        return record

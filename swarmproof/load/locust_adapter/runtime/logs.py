"""Redacts what log handlers write, wherever they write it."""

import functools
import logging

from swarmproof.core.redaction import redact
from swarmproof.core.redaction.streams import redact_writes
from swarmproof.load.locust_adapter.patches import wrap


@functools.cache
def redact_logs() -> None:
    """From now on, in this process."""
    wrap(logging.Handler, "format", lambda original: lambda handler, record: redact(original(handler, record)))


def redact_streams(*names: str) -> None:
    """Redact these streams of `sys`, and the output of every log handler. Idempotent."""
    redact_writes(*names)
    redact_logs()

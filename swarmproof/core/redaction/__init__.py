"""Replaces secrets with `***` in what is printed or written. It imports nothing else of swarmproof.

A secret is recognised by its position (`--password X`, `?token=X`), and by its value once `remember` has seen it in an
input. Redact a text before you shorten, escape or encode it.

Records are redacted on writing and again on reading, which covers older runs. Histories are evidence, and never change.
"""

from swarmproof.core.redaction.data import redact_data, remember, remember_process
from swarmproof.core.redaction.known import (
    environment_for_children,
    redact,
    redact_bytes,
    redact_known,
    remember_secret,
)
from swarmproof.core.redaction.names import HIDDEN

__all__ = [
    "HIDDEN",
    "environment_for_children",
    "redact",
    "redact_bytes",
    "redact_data",
    "redact_known",
    "remember",
    "remember_process",
    "remember_secret",
]

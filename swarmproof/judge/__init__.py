"""The judge: from the records of a run to its verdict. Checks belong here, and they read nothing but records.

A history becomes a verdict in this order:

>>> from swarmproof.judge import judge
>>> judge("runs/latest").verdict
'valid'

Pure and offline: it reads a run directory (or a history) and writes verdict.json; it imports only ``records``.
"""

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
lazy from swarmproof.judge.files import judge_file
lazy from swarmproof.judge.judging import check_history, judge
lazy from swarmproof.judge.order.linearizability import Limits
lazy from swarmproof.judge.verdict import (
    INVALID,
    MISSED,
    NOT_APPLICABLE,
    UNKNOWN,
    VALID,
    Check,
    Verdict,
)

__all__ = [
    "EXIT_INVALID",
    "EXIT_THRESHOLD",
    "EXIT_UNKNOWN",
    "EXIT_VALID",
    "INVALID",
    "MISSED",
    "NOT_APPLICABLE",
    "UNKNOWN",
    "VALID",
    "Check",
    "Limits",
    "Verdict",
    "check_history",
    "judge",
    "judge_file",
]

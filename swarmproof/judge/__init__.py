"""The judge: from the records of a run to its verdict. Checks belong here, and they read nothing but records.

A history becomes a verdict in this order:

>>> from swarmproof.judge import judge
>>> judge("runs/latest").verdict
'valid'

Pure and offline: it reads a run directory (or a history) and writes verdict.json; it imports only ``records``.
"""

from typing import TYPE_CHECKING, Any

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID

if TYPE_CHECKING:
    from swarmproof.judge.files import judge_file
    from swarmproof.judge.judging import check_history, judge
    from swarmproof.judge.order.linearizability import Limits
    from swarmproof.judge.verdict import (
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

_HOMES = {
    "Limits": "order.linearizability",
    "check_history": "judging",
    "judge": "judging",
    "judge_file": "files",
}


def __getattr__(name: str) -> Any:
    """What is asked for is loaded then: a load with a threshold needs the one module that reads thresholds."""
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from importlib import import_module

    value = globals()[name] = getattr(import_module(f"{__name__}.{_HOMES.get(name, 'verdict')}"), name)
    return value

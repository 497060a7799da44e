"""Errors of failed operations that say something about the data.

Only an error's name counts, never its message: `[:not-leader "term mismatch"]` reports no comparison.
"""

import re
from typing import Any, Final

#: A cas found another value than the one that it required.
COMPARED: Final = re.compile(
    r"((cas|compare|value|expected-value)-)?(did-not-succeed|mismatch|not-equal)|precondition"
    r"|(cas|compare|precondition)-failed"
)
ABSENT: Final = re.compile(r"key-does-not-exist|key-not-found|no-such-key")
EMPTY: Final = re.compile(r"(the-)?(queue-)?((is|was)-)?empty(-queue)?")
#: An acquire found the lock with another client.
TAKEN: Final = re.compile(r"(the-)?(lock-)?(is-)?(already-)?(taken|held|locked|busy)|not-acquired")

_WORD: Final = re.compile(r"[A-Z]?[a-z]+|[A-Z]+")


def error_name(error: Any) -> str:
    """`not-leader` for `:not-leader`, `[11 :not-leader "why"]`, `{:type :db/not-leader}` and `"NotLeader: why"`."""
    if isinstance(error, dict):
        error = [error.get(field) for field in ("type", "name", "code", "error", "message")]
    if isinstance(error, list):
        error = next((part for part in error if isinstance(part, str)), None)
    if not isinstance(error, str):
        return ""
    return "-".join(_WORD.findall(error.lstrip(":").partition(":")[0].rpartition("/")[2])).lower()

"""The kind of a violation: what two runs must share to show the same bug."""

from collections.abc import Iterable, Iterator
from typing import Final

from swarmproof.supervisor.api.result import CheckResult

#: Nearly every other violation also breaks these, so they identify a bug only if nothing else does.
_GENERAL: Final = ("linearizability", "sequential")
#: Keys of a check's evidence that count different violations.
_COUNTS: Final = {
    "lost_writes": "lost writes",
    "duplicated_writes": "duplicated writes",
    "refused_present": "refused writes",
}


def violations_of(checks: Iterable[CheckResult]) -> dict[str, CheckResult]:
    """By kind, such as `durability: lost writes`, the most specific first."""
    invalid = sorted((check for check in checks if check.verdict == "invalid"), key=lambda one: one.name in _GENERAL)
    return {kind: check for check in invalid for kind in _kinds(check)}


def _kinds(check: CheckResult) -> Iterator[str]:
    details = [words for key, words in _COUNTS.items() if check.evidence.get(key)]
    details += check.evidence.get("violations_by_kind", ())
    yield from (f"{check.name}: {detail}" for detail in details) if details else [check.name]

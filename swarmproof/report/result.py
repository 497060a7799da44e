"""The result of a run in a few facts, the same in the console, the report, JUnit and Markdown.

The headline is derived from the exit code, so no output can be green while the command fails.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.report.json_values import objects, texts
from swarmproof.report.ledgers import follower_losses
from swarmproof.report.numbers import count

#: By exit code: the headline, and the verdict whose colour it has.
_HEADLINES: Final[dict[int | None, tuple[str, str]]] = {
    EXIT_VALID: ("VALID", "valid"),
    EXIT_INVALID: ("INVALID", "invalid"),
    EXIT_UNKNOWN: ("UNKNOWN", "unknown"),
    EXIT_HARNESS: ("HARNESS ERROR", "unknown"),
    EXIT_THRESHOLD: ("THRESHOLD MISSED", "unknown"),
    None: ("NOT JUDGED", "none"),
}
_CODES: Final = {"valid": EXIT_VALID, "invalid": EXIT_INVALID, "unknown": EXIT_UNKNOWN}


@dataclass(frozen=True, slots=True)
class Result:
    """`exit_code` is None for a run without a verdict. `reason` is the main reason for the headline."""

    exit_code: int | None
    reason: str
    harness_problems: tuple[str, ...]
    lost: str
    not_checked: tuple[str, ...]

    @property
    def headline(self) -> str:
        return _HEADLINES[self.exit_code][0]

    @property
    def colour(self) -> str:
        return _HEADLINES[self.exit_code][1]


def headline_of(exit_code: int) -> tuple[str, str]:
    """The headline and its colour."""
    return _HEADLINES[exit_code]


def result_of(verdict: Mapping[str, Any], problems: Sequence[str] = ()) -> Result:
    """Of a verdict.json, which may be damaged. `problems`: harness errors that happened after it was written."""
    harness = tuple(dict.fromkeys([*texts(verdict.get("harness_problems")), *problems]))
    missed = [str(one.get("reason", "")) for one in objects(verdict.get("checks")) if one.get("verdict") == "missed"]
    code = _CODES.get(str(verdict.get("verdict")))
    reason = str(verdict.get("summary") or "")
    if harness and code != EXIT_INVALID:
        code, reason = EXIT_HARNESS, harness[0]
    elif missed and code == EXIT_VALID:
        code, reason = EXIT_THRESHOLD, missed[0]
    return Result(code, reason, harness, _lost(verdict), texts(verdict.get("not_checked")))


def threshold_verdict(result: Mapping[str, Any]) -> str:
    """Of one entry in the evidence of the thresholds check."""
    holds = result.get("holds")
    return "unknown" if holds is None else "valid" if holds else "missed"


def _lost(verdict: Mapping[str, Any]) -> str:
    losses = verdict.get("losses")
    if not isinstance(losses, dict):
        # A verdict.json of an earlier release has neither key, whatever its checks examined.
        return "not checked" if "not_checked" in verdict else "see the checks"
    acknowledged, lost, duplicated = (
        number if isinstance(number := losses.get(name), int) else 0 for name in ("acknowledged", "lost", "duplicated")
    )
    total = f"of {count(acknowledged)} {losses.get('what') or 'acknowledged writes'}"
    if not losses.get("at_least"):
        text = f"{count(lost)} {total}"
    else:
        text = f"at least {count(lost)} {total}" if lost else f"unknown: no loss proven {total}"
    text = "; ".join([text, *follower_losses(verdict)])
    return f"{text}; {count(duplicated)} applied more than once" if duplicated else text

"""The typed result of a run. The console, the reports, JUnit, the web page and `RunResult` all show this.

The headline is derived from the exit code, so no output can be green while the command fails.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID, exit_code
from swarmproof.core.listing import first_clause
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.records.run import old_texts
from swarmproof.records.run.load_info import LocustExit
from swarmproof.report.json_values import objects, texts
from swarmproof.report.numbers import count
from swarmproof.report.topics.ledgers import follower_losses, undeleted_objects

#: By exit code: the headline, and the verdict whose colour it has.
_HEADLINES: Final[dict[int | None, tuple[str, str]]] = {
    EXIT_VALID: ("VALID", "valid"),
    EXIT_INVALID: ("INVALID", "invalid"),
    EXIT_UNKNOWN: ("UNKNOWN", "unknown"),
    EXIT_HARNESS: ("HARNESS ERROR", "unknown"),
    EXIT_THRESHOLD: ("THRESHOLD MISSED", "unknown"),
    None: ("NOT JUDGED", "none"),
}


@dataclass(frozen=True, slots=True)
class Result:
    """What a run established, as `result_of` derives it from the verdict and the harness errors."""

    #: None for a run that has not been judged.
    exit_code: int | None
    #: The main reason for the headline.
    reason: str
    harness_problems: tuple[str, ...]
    #: The lost writes in words, such as "6 of 29 acknowledged writes".
    lost: str
    not_checked: tuple[str, ...]
    #: Under plain `locust`, the exit code that Locust or the locustfile chose.
    locust: LocustExit | None = None
    #: The abnormal things that the run saw, as verdict.json has them.
    observations: tuple[Mapping[str, Any], ...] = ()
    #: For each resource, the objects that the run created and failed to delete.
    left_behind: tuple[str, ...] = ()
    #: Whether the run has a workload, an invariant or a threshold.
    has_claims: bool = True

    @property
    def short_reason(self) -> str:
        """What is shown beside the headline where there is only one line."""
        return first_clause(self.reason)

    @property
    def observed(self) -> list[str]:
        """The observations to show beside the result. Those that decide it are in the reasons of their checks."""
        shown = [
            one for one in self.observations if one.get("is_listed") and one.get("effect") not in (INVALID, UNKNOWN)
        ]
        shown.sort(key=lambda one: bool(one.get("explained_by")))
        return [
            f"{one.get('sentence')}, explained by {why}"
            if (why := one.get("explained_by"))
            else str(one.get("sentence"))
            for one in shown
        ]

    @property
    def has_reservations(self) -> bool:
        """Whether something abnormal is neither explained nor reflected in the verdict."""
        return any(one.get("effect") == "noted" for one in self.observations)

    @property
    def exit_note(self) -> str:
        """Why plain `locust` exits with another code than `exit_code`; "" if it does not."""
        if self.locust is None or self.exit_code is None:
            return ""
        code = process_exit_code(self.exit_code, self.locust)
        return "" if code == self.exit_code else f"Locust exits with {code}: {self.locust.reason}"

    @property
    def headline(self) -> str:
        """The result in capitals, such as "VALID" or "THRESHOLD MISSED"."""
        return _HEADLINES[self.exit_code][0]

    @property
    def colour(self) -> str:
        """The style of the headline: "valid", "invalid", "unknown" or "none"."""
        return "unknown" if self.exit_code == EXIT_VALID and self.has_reservations else _HEADLINES[self.exit_code][1]


def headline_of(exit_code: int) -> tuple[str, str]:
    """Return the headline and its style for an exit code from 0 to 4."""
    return _HEADLINES[exit_code]


def result_of(verdict: Mapping[str, Any], problems: Sequence[str] = (), locust: LocustExit | None = None) -> Result:
    """Derive the result from the contents of verdict.json, which may be empty or damaged.

    `problems` are harness errors that the file may lack.
    """
    harness = tuple(dict.fromkeys([*texts(verdict.get("harness_problems")), *problems]))
    missed = [str(one.get("reason", "")) for one in objects(verdict.get("checks")) if one.get("verdict") == "missed"]
    word, code = str(verdict.get("verdict")), None
    if harness or word in (VALID, INVALID, UNKNOWN):
        code = exit_code(word, missed_threshold=bool(missed), harness_failed=bool(harness))
    reason = str(verdict.get("summary") or "")
    if code in (EXIT_HARNESS, EXIT_THRESHOLD):
        reason = (harness or missed)[0]
    observations = tuple(objects(verdict.get("observations")))
    not_checked, left_behind = texts(verdict.get("not_checked")), tuple(undeleted_objects(verdict))
    has_claims = bool(verdict["has_claims"]) if "has_claims" in verdict else old_texts.has_claims(verdict)
    return Result(code, reason, harness, _lost(verdict), not_checked, locust, observations, left_behind, has_claims)


def process_exit_code(exit_code: int, locust: LocustExit) -> int:
    """The exit code of plain `locust`, from that of the result and its own. It is 0 only if both are."""
    return (locust.code or exit_code) if locust.has_priority else (exit_code or locust.code)


def threshold_verdict(result: Mapping[str, Any]) -> str:
    """Return "valid", "missed" or "unknown" for one threshold in the evidence of the check `thresholds`."""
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

"""The typed result of a run. The console, the reports, JUnit, the web page and `RunResult` all show this.

The headline is derived from the exit code, so no output can be green while the command fails.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.judge.answers import Decision, Finding
from swarmproof.judge.stored_decision import decision_of
from swarmproof.judge.verdict import INVALID, UNKNOWN
from swarmproof.records.run import old_texts
from swarmproof.records.run.load_info import LocustExit, process_exit_code
from swarmproof.records.run.service_kinds import EXIT
from swarmproof.report.ledgers import follower_losses, undeleted_objects
from swarmproof.report.numbers import count
from swarmproof.report.stored_verdict import StoredObservation, StoredVerdict

#: By exit code: the headline, and the verdict whose colour it has.
_HEADLINES: Final[dict[int | None, tuple[str, str]]] = {
    EXIT_VALID: ("VALID", "valid"),
    EXIT_INVALID: ("INVALID", "invalid"),
    EXIT_UNKNOWN: ("UNKNOWN", "unknown"),
    EXIT_HARNESS: ("HARNESS ERROR", "unknown"),
    EXIT_THRESHOLD: ("THRESHOLD MISSED", "unknown"),
    None: ("NOT JUDGED", "none"),
}

_WITHOUT_DEFAULT: Final = "that is the run's own result without the default limit"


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
    #: The five answers and their findings. None for a run that has not been judged.
    decision: Decision | None = None

    @property
    def short_reason(self) -> str:
        """What is shown beside the headline where there is only one line."""
        return self.decision.reason if self.decision else self.reason

    @property
    def observed(self) -> list[str]:
        """The observations to show beside the result. Those that decide it are in the reasons of their checks."""
        shown = [ruling for ruling in self.rulings if ruling.is_listed and ruling.effect not in (INVALID, UNKNOWN)]
        shown.sort(key=lambda ruling: bool(ruling.explained_by))
        return [", explained by ".join(filter(None, [ruling.sentence, ruling.explained_by])) for ruling in shown]

    @property
    def rulings(self) -> list[StoredObservation]:
        """`observations` with typed fields."""
        return list(map(StoredObservation.from_json, self.observations))

    @property
    def has_reservations(self) -> bool:
        """Whether something abnormal is neither explained nor reflected in the verdict."""
        return any(ruling.effect == "noted" for ruling in self.rulings)

    @property
    def code_for_locust(self) -> int | None:
        """What the result contributes to the exit code of plain `locust`, in which the default limit has no part."""
        if self.locust is None or self.locust.verdict_code is None or self.harness_problems:
            return self.exit_code
        return self.locust.verdict_code

    @property
    def exit_note(self) -> str:
        """Why plain `locust` exits with another code than `exit_code`; "" if it does not."""
        if self.locust is None or self.exit_code is None or self.code_for_locust is None:
            return ""
        code = process_exit_code(self.code_for_locust, self.locust)
        if code == self.exit_code:
            return ""
        is_its_own = code and code == self.locust.code
        return f"Locust exits with {code}: {self.locust.reason if is_its_own else _WITHOUT_DEFAULT}"

    @property
    def headline(self) -> str:
        """The result in capitals, such as "VALID" or "THRESHOLD MISSED"."""
        return _HEADLINES[self.exit_code][0]

    @property
    def fatal_exit(self) -> Finding | None:
        """The exit of a service, if that ended the run and gives it its exit code."""
        worst = self.decision.problems[0] if self.decision and self.exit_code == EXIT_HARNESS else None
        return worst if worst and worst.kind == EXIT else None

    @property
    def shown_headline(self) -> str:
        """The headline for people. Programs get `headline`, which has one value for each exit code."""
        return "SERVICE DIED" if self.fatal_exit else self.headline

    @property
    def colour(self) -> str:
        """The style of the headline: "valid", "invalid", "unknown" or "none"."""
        return "unknown" if self.exit_code == EXIT_VALID and self.has_reservations else _HEADLINES[self.exit_code][1]


def headline_of(exit_code: int) -> tuple[str, str]:
    """Return the headline and its style for an exit code from 0 to 4."""
    return _HEADLINES[exit_code]


def result_of(verdict: StoredVerdict, problems: Sequence[str] = (), locust: LocustExit | None = None) -> Result:
    """Derive the result from the contents of verdict.json, which may be empty or damaged.

    `problems` are harness errors that the file may lack.
    """
    harness = tuple(dict.fromkeys([*verdict.harness_problems, *problems]))
    decision = decision_of(verdict.to_json(), problems)
    code = decision.exit_code if decision else None
    reason = verdict.summary
    if code in (EXIT_HARNESS, EXIT_THRESHOLD):
        reason = [*harness, *(check.reason for check in verdict.checks if check.verdict == "missed")][0]
    observations = tuple(observation.to_json() for observation in verdict.observations)
    not_checked, left_behind = tuple(verdict.not_checked or ()), tuple(undeleted_objects(verdict))
    has_claims = old_texts.has_claims(verdict.to_json()) if verdict.has_claims is None else verdict.has_claims
    return Result(
        code, reason, harness, _lost(verdict), not_checked, locust, observations, left_behind, has_claims, decision
    )


def _lost(verdict: StoredVerdict) -> str:
    if (losses := verdict.losses) is None:
        # A verdict.json of an earlier release has neither key, whatever its checks examined.
        return "see the checks" if verdict.not_checked is None else "not checked"
    total = f"of {count(losses.acknowledged)} {losses.what}"
    if not losses.at_least:
        text = f"{count(losses.lost)} {total}"
    else:
        text = f"at least {count(losses.lost)} {total}" if losses.lost else f"unknown: no loss proven {total}"
    text = "; ".join([text, *follower_losses(verdict)])
    return f"{text}; {count(losses.duplicated)} applied more than once" if losses.duplicated else text

"""One run of a series, and the figures that its table shows."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from swarmproof.core.exit_codes import BY_SEVERITY, EXIT_HARNESS, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.judge.questions import NOTED
from swarmproof.records.run.run_info import RunInfo, read_run_info
from swarmproof.records.run_directory import REPORT_HTML, VERDICT_JSON, RunDirectory
from swarmproof.report.contents import BROKEN
from swarmproof.report.hops.waiting import WaitingPlace
from swarmproof.report.json_values import mapping
from swarmproof.report.published.lines import NOT_JUDGED, main_reason
from swarmproof.report.result import headline_of, result_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.supervisor.api.result import RunResult
from swarmproof.supervisor.search.violations import violations_of

SEVERITY: Final = BY_SEVERITY


@dataclass
class SeriesTrial:
    """`result` is None if the run ended without one; `error` then says why."""

    number: int
    label: str
    seed: int
    directory: Path
    result: RunResult | None = None
    error: str = ""
    wall_s: float = 0.0
    #: False after a harness error, which says nothing about the system.
    counts: bool = True
    #: Where its requests waited, if a recovery or a time limit failed. Only `explore` sets it.
    waiting: WaitingPlace | None = None
    #: What a file for CI has in place of `reason`.
    published_reason: str = NOT_JUDGED

    @property
    def exit_code(self) -> int:
        return self.result.exit_code if self.result is not None else EXIT_HARNESS

    @property
    def severity(self) -> int:
        return SEVERITY.index(self.exit_code)

    @property
    def headline(self) -> str:
        return headline_of(self.exit_code)[0]

    @property
    def colour(self) -> str:
        return "unknown" if self.reservations else headline_of(self.exit_code)[1]

    @property
    def reservations(self) -> list[str]:
        """The observations that made a passing run "VALID but"."""
        observations = self.result.observations if self.result is not None and self.exit_code == EXIT_VALID else ()
        return [str(one.get("sentence")) for one in observations if one.get("effect") == NOTED]

    @property
    def claims_nothing(self) -> bool:
        """Whether it passed without a ledger, an invariant or a threshold."""
        return self.exit_code == EXIT_VALID and self.result is not None and not self.result.has_claims

    @property
    def reason(self) -> str:
        return self.result.reason if self.result is not None else self.error

    @property
    def short_reason(self) -> str:
        return (self.result.summary if self.result is not None else "") or self.reason

    @property
    def link(self) -> str | None:
        """Relative to the series' folder; None once the run has been removed."""
        if (self.directory / REPORT_HTML).is_file():
            return f"{self.directory.name}/{REPORT_HTML}"
        return f"{self.directory.name}/" if self.directory.is_dir() else None

    def read_info(self) -> RunInfo:
        """Return its run.json; empty once the run has been removed."""
        return read_run_info(RunDirectory(self.directory))

    def read_published_reason(self) -> None:
        """Set `published_reason`, while the run has not been removed."""
        with suppress(*BROKEN):
            verdict = StoredVerdict.from_json(mapping(RunDirectory(self.directory).read_json(VERDICT_JSON)))
            self.published_reason = main_reason(result_of(verdict, self.read_info().harness_problems), verdict)

    def checks_with(self, verdict: str) -> list[str]:
        checks = self.result.checks if self.result is not None else {}
        return [name for name, check in checks.items() if check.verdict == verdict]

    @property
    def violations(self) -> list[str]:
        """Their kinds, the most specific first."""
        return list(violations_of(self.result.checks.values())) if self.result is not None else []

    @property
    def has_recovered(self) -> bool:
        return self.result is not None and not any(outage.not_recovered for outage in self.result.outages)

    @property
    def slowdown_s(self) -> float:
        """The longest time from a fault until slow requests were normal again; 0 without any, or infinite."""
        liveness = self.result.checks.get("liveness") if self.result is not None else None
        slowdowns = RecoveryTime.of(liveness.evidence).slowdowns if liveness else ()
        return max((slow.after_s or float("inf") for slow in slowdowns), default=0.0)

    @property
    def outage_s(self) -> float | None:
        """The longest; None without a fault that took effect, or if one was not measured to its end."""
        times = [outage.outage_s for outage in self.result.outages] if self.result is not None else []
        return max(one for one in times if one is not None) if times and None not in times else None

    def requests(self, outcome: str) -> int | None:
        """How many were `failed` or `unknown`. A refused connection is no request: the call that needed it counts."""
        return None if self.result is None else int(getattr(self.result.total, outcome))

    def writes(self, kind: str) -> int | None:
        """How many were `lost` or `duplicated`; None if no check could count them."""
        checks = self.result.checks.values() if self.result is not None else ()
        key = f"{kind}_writes"
        counts = [one.evidence[key] for one in checks if key in one.evidence and one.verdict != "unknown"]
        is_open = any(one.verdict == "unknown" and {key, "acknowledged_writes"} & set(one.evidence) for one in checks)
        is_open |= kind == "duplicated" and any(one.evidence.get("shows_duplicates") is False for one in checks)
        return sum(counts) if counts and (sum(counts) or not is_open) else None

    @property
    def lost_at_least(self) -> bool:
        checks = self.result.checks.values() if self.result is not None else ()
        return bool(self.writes("lost")) and any(one.evidence.get("lost_at_least") for one in checks)

    def to_json(self) -> dict[str, Any]:
        return {
            "number": self.number,
            "label": self.label,
            "seed": self.seed,
            "verdict": self.result.verdict if self.result is not None else "unknown",
            "headline": self.headline,
            "exit_code": self.exit_code,
            "reason": self.reason,
            "reservations": self.reservations,
            "counts": self.counts,
            "outage_s": self.outage_s,
            "failed_requests": self.requests("failed"),
            "unknown_requests": self.requests("unknown"),
            "lost_writes": self.writes("lost"),
            "lost_at_least": self.lost_at_least,
            "duplicated_writes": self.writes("duplicated"),
            "directory": str(self.directory) if self.directory.is_dir() else None,
            "wall_s": round(self.wall_s, 1),
        }


def worst_of(trials: Iterable[SeriesTrial]) -> SeriesTrial | None:
    """Of the runs with the worst outcome, the one that damaged most writes: it is the most likely to repeat.

    Further ties go to a run with observations, then to the longest outage.
    """

    def badness(trial: SeriesTrial) -> tuple[int, int, bool, float]:
        damaged = (trial.writes("lost") or 0) + (trial.writes("duplicated") or 0)
        return trial.severity, damaged, bool(trial.reservations), trial.outage_s or 0.0

    return max(trials, key=badness, default=None)


def worst_code(trials: Iterable[SeriesTrial]) -> int:
    """Unknown without any."""
    worst = worst_of(trials)
    return EXIT_UNKNOWN if worst is None else worst.exit_code

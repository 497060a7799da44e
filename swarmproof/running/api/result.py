"""The result of a run, as plain data."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from swarmproof.core.exit_codes import EXIT_VALID


@dataclass(frozen=True)
class CheckResult:
    """One check of the verdict, such as "durability" or "ledger orders".

    `reason` is one sentence. `evidence` has the counts behind it, as in verdict.json. `counterexample` is None, or a
    dict with a `sentence` and the `operations` that prove a violation.
    """

    name: str
    verdict: Literal["valid", "invalid", "unknown", "missed", "not applicable", "not claimed"]
    reason: str
    evidence: dict[str, Any] = field(default_factory=dict, repr=False)
    counterexample: dict[str, Any] | None = field(default=None, repr=False)


@dataclass(frozen=True)
class AnswerResult:
    """The answer to one of the five questions. `text` is its line on the console, which follows `label` there."""

    value: Literal["yes", "no", "unknown", "not asked"]
    label: str
    text: str

    def __bool__(self) -> bool:
        """Whether it is "yes". Otherwise `assert result.answers["data"]` could never fail."""
        return self.value == "yes"


@dataclass(frozen=True)
class Percentiles:
    """Response times in milliseconds. Without a measurement they are NaN, which satisfies no limit."""

    min_ms: float
    mean_ms: float
    p50_ms: float
    p90_ms: float
    p95_ms: float
    p99_ms: float
    p999_ms: float
    p9999_ms: float
    max_ms: float


@dataclass(frozen=True)
class RequestStats:
    """The requests of one name, or of all names.

    `count` includes the `failed` ones and those whose outcome is `unknown`. `rate` is in requests per second.
    """

    count: int
    failed: int
    unknown: int
    rate: float
    percentiles: Percentiles


@dataclass(frozen=True)
class MetricStats:
    """The values of one metric or group. Times are in milliseconds, and then `unit` is "ms".

    `count` and the figures cover a group's completed blocks only. Without any, the figures are NaN.
    """

    unit: str
    count: int
    failed: int
    unfinished: int
    min: float
    mean: float
    p1: float
    p5: float
    p10: float
    p50: float
    p90: float
    p95: float
    p99: float
    max: float


@dataclass(frozen=True)
class Outage:
    """What one fault cost the clients: the main columns of outages.csv. None means not measured."""

    kind: str
    chosen: str = ""
    elapsed_s: float | None = None
    detection_s: float | None = None
    new_leader_s: float | None = None
    first_ack_s: float | None = None
    recovery_s: float | None = None
    back_to_baseline_s: float | None = None
    worst_client_gap_s: float | None = None
    healed_after_s: float | None = None
    failed: int | None = None
    unknown: int | None = None
    delayed: int | None = None
    not_recovered: int | None = None
    source: str = ""
    #: The most that an outage lasted; 0 without one. None also if it had not ended: see `not_recovered`.
    outage_s: float | None = None
    #: The lower bounds of `outage_s` and `recovery_s`: for so long requests failed or waited.
    outage_at_least_s: float | None = None
    recovery_at_least_s: float | None = None


@dataclass(frozen=True)
class LedgerResult:
    """The counts of one ledger, in writes. None means that the reader could not establish the count."""

    verdict: Literal["valid", "invalid", "unknown"]
    reason: str
    acknowledged: int
    refused: int
    indeterminate: int
    retries: int
    found: int | None
    lost: int | None
    duplicated: int | None
    refused_present: int | None
    #: The earliest 1,000 of each.
    lost_refs: tuple[str, ...] = field(default=(), repr=False)
    duplicated_refs: tuple[str, ...] = field(default=(), repr=False)
    refused_present_refs: tuple[str, ...] = field(default=(), repr=False)
    #: The acknowledged changes and deletions. The other counts are None for a ledger without values or deletions.
    changes: int = 0
    deletions: int = 0
    lost_edits: int | None = None
    came_back: int | None = None
    wrong_contents: int | None = None
    refused_edits: int | None = None
    stale_reads: int | None = None
    #: The writes that arrived after `within`, at least. `lost` includes them.
    late: int = 0


@dataclass(frozen=True)
class ServiceStats:
    """One service with its child processes during the load. 100 percent is one core; NaN means not measured."""

    mean_cpu_percent: float
    peak_cpu_percent: float
    peak_memory_mib: float
    restarts: int
    peak_processes: int = 0


@dataclass(frozen=True, repr=False)
class RunResult:
    """What `run_plan` returns. It is true if the run passed, so `assert run_plan(...)` works.

    `verdict` covers correctness only. `exit_code`, `headline` and `ok` also cover thresholds and harness errors, and
    `reason` explains the headline. `checks`, `requests`, `services` and `ledgers` are keyed by name. `operations` is
    the size of the checked history, `report` the path of report.html, and `output` what the run printed.
    """

    verdict: Literal["valid", "invalid", "unknown"]
    exit_code: int
    headline: str
    reason: str
    checks: dict[str, CheckResult]
    not_checked: tuple[str, ...]
    operations: int
    total: RequestStats
    requests: dict[str, RequestStats]
    outages: tuple[Outage, ...]
    directory: Path
    report: Path | None
    output: str = ""
    services: dict[str, ServiceStats] = field(default_factory=dict)
    ledgers: dict[str, LedgerResult] = field(default_factory=dict)
    #: The abnormal things that the run saw, each with the keys that it has in verdict.json.
    observations: tuple[dict[str, Any], ...] = ()
    #: The outages that no fault caused, each with `name`, `symptom`, `from_s`, `to_s` and `has_ended`.
    unplanned_outages: tuple[dict[str, Any], ...] = ()
    #: The script's metrics and groups, and the built-in ones, by name.
    metrics: dict[str, MetricStats] = field(default_factory=dict)
    #: Whether the run has a ledger, a store, an invariant or a threshold.
    has_claims: bool = True
    #: By question: "replies", "data", "recovery", "limits" and "test".
    answers: dict[str, AnswerResult] = field(default_factory=dict)
    #: The sentence beside the headline on the console; `reason` has those of all checks.
    summary: str = ""
    #: What to do about each problem, the worst first.
    next_steps: tuple[str, ...] = ()

    @property
    def ok(self) -> bool:
        """Whether the exit code is 0: the run is valid, met its thresholds and had no harness error."""
        return self.exit_code == EXIT_VALID

    @property
    def percentiles(self) -> Percentiles:
        """The response times of all requests together."""
        return self.total.percentiles

    def __bool__(self) -> bool:
        """Otherwise `assert run_plan(...)` could never fail."""
        return self.ok

    def __str__(self) -> str:
        return f"{self.headline}: {self.reason}; see {self.report or self.directory}"

    def __repr__(self) -> str:
        return _Unabridged(f"<RunResult {self} >")


class _Unabridged(str):
    """pytest cuts the middle out of a repr whose len() exceeds 240, and has no hook for a plain `assert x.ok`."""

    def __len__(self) -> int:
        return min(super().__len__(), 240)

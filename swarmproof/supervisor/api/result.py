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

    #: Its key in `RunResult.checks`.
    name: str
    #: The result of this check alone. "missed" is for thresholds.
    verdict: Literal["valid", "invalid", "unknown", "missed", "not applicable", "not claimed"]
    reason: str
    evidence: dict[str, Any] = field(default_factory=dict, repr=False)
    counterexample: dict[str, Any] | None = field(default=None, repr=False)


@dataclass(frozen=True)
class AnswerResult:
    """The answer to one of the five questions of a verdict."""

    #: The answer. The object is true if this is "yes".
    value: Literal["yes", "no", "unknown", "not asked"]
    #: The word that the console shows before `text`.
    label: str
    #: The explanation, in one line.
    text: str

    def __bool__(self) -> bool:
        """Whether it is "yes". Otherwise `assert result.answers["data"]` could never fail."""
        return self.value == "yes"


@dataclass(frozen=True)
class Percentiles:
    """Response times in milliseconds. Without a measurement they are NaN, which satisfies no limit."""

    #: The shortest response time.
    min_ms: float
    #: The arithmetic mean.
    mean_ms: float
    #: The median.
    p50_ms: float
    #: The 90th percentile.
    p90_ms: float
    #: The 95th percentile.
    p95_ms: float
    #: The 99th percentile.
    p99_ms: float
    #: The 99.9th percentile.
    p999_ms: float
    #: The 99.99th percentile.
    p9999_ms: float
    #: The longest response time.
    max_ms: float


@dataclass(frozen=True)
class RequestStats:
    """The requests of one name, class or stage, or of the whole run.

    `count` includes the `failed` ones and those whose outcome is `unknown`. `rate` is in requests per second.
    """

    count: int
    failed: int
    unknown: int
    rate: float
    #: The response times of these requests.
    percentiles: Percentiles


@dataclass(frozen=True)
class StageStats:
    """One stage of a rate or a `Load`, one step of a load shape, or one part of a long ramp.

    A request counts in the stage in which it ended. `asked`, `sent`, `ended` and the rate of `requests` are means over
    the stage's whole seconds.
    """

    #: The class whose `Load` has this stage; "" for `--rate` and load shapes.
    user_class: str
    #: Its place among the stages of its schedule, from 1. The parts of a ramp have the ramp's number.
    number: int
    #: When it began, in seconds from the start of the load.
    begin_s: float
    #: When it ended.
    end_s: float
    #: What `first`, `last`, `asked` and `sent` count: "requests" or "tasks" a second, or "users".
    unit: str
    #: The level at its beginning.
    first: float
    #: The level at its end, which differs from `first` in a ramp.
    last: float
    #: More than 1 if short or very many stages were joined. `first` and `last` are then their lowest and highest level.
    joined: int
    #: The level that the schedule asked for.
    asked: float
    #: The requests sent or tasks started each second, or the running users. None if that was not recorded.
    sent: float | None
    #: The requests of the classes that followed this schedule.
    requests: RequestStats
    #: The tasks that ended each second, also by failing. None unless `unit` is "tasks", or if that was not recorded.
    ended: float | None = None


@dataclass(frozen=True)
class MetricStats:
    """The values of one metric or group. Times are in milliseconds, and then `unit` is "ms".

    `count` and the figures cover a group's completed blocks only. Without any, the figures are NaN.
    """

    #: The unit of the figures.
    unit: str
    #: The number of values.
    count: int
    #: A group's blocks that failed.
    failed: int
    #: A group's blocks that were interrupted when the load ended or ramped down.
    unfinished: int
    #: The smallest value.
    min: float
    #: The arithmetic mean.
    mean: float
    #: The 1st percentile.
    p1: float
    #: The 5th percentile.
    p5: float
    #: The 10th percentile.
    p10: float
    #: The median.
    p50: float
    #: The 90th percentile.
    p90: float
    #: The 95th percentile.
    p95: float
    #: The 99th percentile.
    p99: float
    #: The largest value.
    max: float


@dataclass(frozen=True)
class QuerySeries:
    """One series of the answer to a Prometheus query."""

    #: Its labels, such as `{"instance": "b"}`.
    labels: dict[str, str]
    #: For each scrape during the load, its time in seconds from the start of the load, and the query's value.
    points: tuple[tuple[float, float], ...] = field(repr=False)
    #: The same for up to five minutes before the load. These times are negative.
    before: tuple[tuple[float, float], ...] = field(repr=False)
    #: The periods without the scrapes that were due, in seconds from the start of the load.
    gaps: tuple[tuple[float, float], ...] = ()


@dataclass(frozen=True)
class QueryResult:
    """What Prometheus answered to one query after the load."""

    #: The PromQL text.
    query: str
    #: Its series.
    series: tuple[QuerySeries, ...]
    #: Why there are no series; otherwise "".
    problem: str = ""
    #: The server's warnings.
    warnings: tuple[str, ...] = ()
    #: The number of series that exceeded the limits of a query, and were not stored.
    omitted: int = 0


@dataclass(frozen=True)
class AffectedUsers:
    """What one fault did to the users. Affected users that left as planned, or never asked again, have no outcome."""

    #: The users that ran during the fault or its outage.
    present: int = 0
    #: Those whose requests failed, hung or were redirected elsewhere, or whose regular pushes paused.
    affected: int = 0
    #: The affected users that were served again.
    served_again: int = 0
    #: The affected users that were never served again.
    unserved: int = 0
    #: Those of the `unserved` whose requests were redirected elsewhere.
    redirected: int = 0
    #: The paths to which they were redirected.
    redirected_to: tuple[str, ...] = ()
    #: The time from the fault until the last of `served_again` was served. It may include a think time.
    after_s: float | None = None
    #: The time from the fault until one of them last failed or waited.
    at_least_s: float | None = None
    #: Those that were still waiting for a regular push, but not for long enough to count as `unserved`.
    waiting: int = 0
    #: Those that had a connection again, but got no reply or push on it other than a greeting.
    reconnected: int = 0
    #: The visits of the whole run, under `fresh_session`. The fields above leave out these classes.
    visits: int = 0
    #: The visits that failed from the fault until its deadline, or until its outage ended if that was later.
    failed_visits: int = 0


@dataclass(frozen=True)
class Outage:
    """What one fault cost the clients: the main columns of outages.csv. None means not measured."""

    #: The kind of fault, such as "kill".
    kind: str
    #: The nodes that the fault selected.
    chosen: str = ""
    #: When the fault began, in seconds into the run.
    elapsed_s: float | None = None
    #: The time until the first error or silence.
    detection_s: float | None = None
    #: The time until a new leader was seen.
    new_leader_s: float | None = None
    #: The time until a write was acknowledged.
    first_ack_s: float | None = None
    #: The upper bound of the recovery time.
    recovery_s: float | None = None
    #: The time until there were no errors and p99 was within twice its earlier value.
    back_to_baseline_s: float | None = None
    #: The longest time for which one client had no success.
    worst_client_gap_s: float | None = None
    #: The time until the fault was healed.
    healed_after_s: float | None = None
    #: The number of failed requests.
    failed: int | None = None
    #: The number of requests whose outcome is unknown.
    unknown: int | None = None
    #: The number of requests that took over 100 ms.
    delayed: int | None = None
    #: The number of request names that did not recover.
    not_recovered: int | None = None
    #: "history" if the figures other than outage and recovery are exact, or "seconds" if they are rounded.
    source: str = ""
    #: The most that an outage lasted; 0 without one. None also if it had not ended: see `not_recovered`.
    outage_s: float | None = None
    #: The lower bound of `outage_s`: requests failed or waited for this long.
    outage_at_least_s: float | None = None
    #: The lower bound of `recovery_s`.
    recovery_at_least_s: float | None = None
    #: How many users were affected, and whether they were served again.
    users: AffectedUsers | None = None


@dataclass(frozen=True)
class LedgerResult:
    """The counts of one ledger, in writes. None means that the reader could not establish the count."""

    #: The verdict of this ledger alone.
    verdict: Literal["valid", "invalid", "unknown"]
    #: One sentence that explains the verdict.
    reason: str
    #: Writes that the application confirmed.
    acknowledged: int
    #: Writes that the application rejected, so they must not exist.
    refused: int
    #: Writes whose outcome is unknown.
    indeterminate: int
    #: Attempts after the first of a write.
    retries: int
    #: Writes that the final read found.
    found: int | None
    #: Acknowledged writes that are missing.
    lost: int | None
    #: Writes that exist more than once.
    duplicated: int | None
    #: Refused writes that exist nevertheless.
    refused_present: int | None
    #: The refs of the earliest 1,000 lost writes.
    lost_refs: tuple[str, ...] = field(default=(), repr=False)
    #: The refs of the earliest 1,000 duplicated writes.
    duplicated_refs: tuple[str, ...] = field(default=(), repr=False)
    #: The refs of the earliest 1,000 refused writes that exist.
    refused_present_refs: tuple[str, ...] = field(default=(), repr=False)
    #: Acknowledged edits.
    changes: int = 0
    #: Acknowledged deletions.
    deletions: int = 0
    #: Acknowledged edits that are missing. This and the next four are None without values or deletions.
    lost_edits: int | None = None
    #: Entries that exist after an acknowledged deletion.
    came_back: int | None = None
    #: Entries with a value that was not written to them.
    wrong_contents: int | None = None
    #: Refused edits that took effect nevertheless.
    refused_edits: int | None = None
    #: Reads that missed an edit which was acknowledged before they began.
    stale_reads: int | None = None
    #: The writes that arrived after `within`, at least. `lost` includes them.
    late: int = 0


@dataclass(frozen=True)
class LoadResult:
    """What became of the tasks of one `Load`, or of `--rate` and `--iterations`.

    A rate of requests without iterations counts requests instead, and has no `finished` or `cut_off`.
    """

    #: The user classes that followed this schedule.
    classes: tuple[str, ...]
    #: What the rate counted: "requests" or "tasks"; "" without a rate.
    rate_counts: str
    #: The iterations, or else the tasks that were due. None for users that only loop.
    asked: int | None
    #: Tasks that began.
    started: int
    #: Tasks that ran to their end, or raised an exception.
    finished: int
    #: Tasks that a stop interrupted, or that were running in a lost worker.
    cut_off: int
    #: Tasks whose new user ended first, for example in `on_start`.
    failed_starts: int
    #: Tasks that found no user within `--max-lateness`.
    dropped: int
    #: Tasks that were left when the schedule ended, such as iterations that the run time cut short.
    not_started: int
    #: Tasks that a lost worker may have begun. They were not repeated.
    lost: int
    #: Tasks that had to wait because the class had reached its limit of users.
    waited_at_limit: int
    #: Why the schedule ended: "complete", "run time", "no users" or "stopped".
    ending: str
    #: The class that had to finish before this one began, or a tuple of several; "" without one.
    after: str | tuple[str, ...] = ""
    #: When it began, in seconds from the start of the load. None if it was still waiting for `after` at the end.
    start_s: float | None = 0.0


@dataclass(frozen=True)
class UserStats:
    """What became of the users of one class and of their tasks, including the warm-up.

    Each step of a sequence counts as a task.
    """

    #: The most users that the test asked for at one time.
    asked: int
    #: Users that started, including those that replaced others.
    started: int
    #: Those of them that did some of the class's work.
    active: int
    #: Users that ended by themselves after their work.
    finished: int
    #: Users that ended after a failure.
    gave_up: int
    #: Users that kept running after a failure, and sent nothing more.
    idle: int
    #: Users that never got a row of a feed.
    without_row: int
    #: Tasks that ended without a failure.
    tasks_completed: int
    #: Tasks that had a failed request, or raised an exception.
    tasks_failed: int
    #: Tasks that ended without a request.
    tasks_sent_nothing: int
    #: Tasks that the end of the load or a ramp-down interrupted.
    tasks_cut_off: int
    #: The visits that began, under `fresh_session`.
    visits: int = 0
    #: Those that had a failed request, or raised an exception. None without visits, and for runs up to 0.5.0.
    failed_visits: int | None = None


@dataclass(frozen=True)
class QueueStats:
    """The rows of one `Feed.queue`. `put` is the sum of `taken`, `left` and `lost`."""

    #: Rows that were put into it.
    put: int
    #: Rows that a user or a clean-up got.
    taken: int
    #: Those of them that a clean-up got.
    cleaned_up: int
    #: Rows that nobody took.
    left: int
    #: Rows that lost workers held. Their users may or may not have used them.
    lost: int


@dataclass(frozen=True)
class ServiceStats:
    """One service with its child processes during the load. 100 percent is one core; NaN means not measured."""

    #: The average CPU usage.
    mean_cpu_percent: float
    #: The highest sampled CPU usage.
    peak_cpu_percent: float
    #: The highest sampled memory usage.
    peak_memory_mib: float
    #: How often the service was restarted.
    restarts: int
    #: The largest number of processes.
    peak_processes: int = 0


@dataclass(frozen=True)
class WaitingResult:
    """Where requests waited in a run that failed a recovery or a time limit. It is a measurement, not a cause."""

    #: The plan's name of the last service at which calls waited, or the address of one outside the plan. None if
    #: sockets cannot tell, or no calls waited.
    service: str | None
    #: The console's line, without its label.
    text: str


@dataclass(frozen=True)
class SlowRequest:
    """One of the slowest requests of its name. Its texts are redacted."""

    #: Its key in `RunResult.requests`.
    name: str
    #: Its response time.
    response_ms: float
    #: When it was sent, in ISO 8601 with its zone.
    sent_at: str
    #: The method, path and query; for other protocols, the type and name.
    request: str
    #: The HTTP status or the protocol's error code; "" if there is none.
    status: str
    #: Why it failed; "" for a success.
    error: str
    #: The request and trace ids of the request and its reply, by the name of their header.
    ids: dict[str, str]
    #: The part of `response_ms` before it was sent.
    unsent_ms: float
    #: The time from sending until the reply began. None if the client does not know it.
    first_byte_ms: float | None
    #: The reply's `Server-Timing` header, or "".
    server_timing: str
    #: The value of the header of `split_by`, or "".
    split_value: str
    #: The class of its user.
    user_class: str
    #: The qualified name of its task; "" outside a task.
    task: str


@dataclass(frozen=True)
class SplitStats:
    """The requests with one value of a header. Their times count from when they were sent."""

    #: Including the failed ones.
    count: int
    #: Including those whose outcome is unknown.
    failed: int
    #: The median.
    p50_ms: float
    #: The 95th percentile.
    p95_ms: float
    #: The 99th percentile.
    p99_ms: float
    #: The longest time.
    max_ms: float


@dataclass(frozen=True)
class SplitResult:
    """The HTTP requests of a run, divided by a header of their replies."""

    #: As `split_by` names it.
    header: str
    #: The `SplitStats` of each value, and of "(other values)", "(no header)" and "(no reply)".
    values: dict[str, SplitStats]
    #: The values that are clearly slower than the others.
    slower: tuple[str, ...]
    #: The values that clearly fail more.
    failing: tuple[str, ...]
    #: The console's line, without its label.
    text: str


@dataclass(frozen=True, repr=False)
class RunResult:
    """What `run_plan` returns. It is true if the run passed, so `assert run_plan(...)` works.

    `verdict` covers correctness only. `exit_code`, `headline` and `ok` also cover thresholds and harness errors.
    """

    #: Whether the system behaved correctly.
    verdict: Literal["valid", "invalid", "unknown"]
    #: The exit code of `swarmproof run`.
    exit_code: int
    #: The result as the console announces it.
    headline: str
    #: The reasons of all deciding checks.
    reason: str
    #: A `CheckResult` for each check.
    checks: dict[str, CheckResult]
    #: What the verdict does not cover, in one phrase each.
    not_checked: tuple[str, ...]
    #: The number of operations in the checked history.
    operations: int
    #: The `RequestStats` of all requests together.
    total: RequestStats
    #: The `RequestStats` of each request name.
    requests: dict[str, RequestStats]
    #: An `Outage` for each fault that took effect.
    outages: tuple[Outage, ...]
    #: The absolute path of the run directory.
    directory: Path
    #: The absolute path of report.html, if there is one.
    report: Path | None
    #: The end of the console output, including warnings.
    output: str = ""
    #: The `ServiceStats` of each node, by name.
    services: dict[str, ServiceStats] = field(default_factory=dict)
    #: A `LedgerResult` for each ledger and resource, by name.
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
    #: A `LoadResult` for each class with a `Load`, by name. The classes of `--rate` or `--iterations` are under "".
    loads: dict[str, LoadResult] = field(default_factory=dict)
    #: The `UserStats` of each user class, by name.
    users: dict[str, UserStats] = field(default_factory=dict)
    #: The `RequestStats` of each user class, by name.
    classes: dict[str, RequestStats] = field(default_factory=dict)
    #: The `StageStats` of each schedule that has several stages or a long ramp, in order.
    stages: tuple[StageStats, ...] = ()
    #: Where requests waited. None unless a recovery or a time limit failed, and the plan started processes on Linux.
    waiting: WaitingResult | None = None
    #: The `SlowRequest`s of each name, beginning with the slowest. There are none with private logs.
    slowest: tuple[SlowRequest, ...] = ()
    #: The times by the header of `split_by`; None without it.
    split: SplitResult | None = None
    #: The labels of the plan and of `--label`.
    labels: dict[str, str] = field(default_factory=dict)
    #: A `QueryResult` for each Prometheus query, by name.
    prometheus: dict[str, QueryResult] = field(default_factory=dict)
    #: The `QueueStats` of each `Feed.queue`, by name.
    queues: dict[str, QueueStats] = field(default_factory=dict)
    #: The `StageStats` of each part of the long ramps among `stages`, in order.
    ramp_parts: tuple[StageStats, ...] = ()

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


# A worker of pytest-xdist sends such a repr by the name of its class, and crashes on a name that it does not know.
_Unabridged.__name__ = "str"

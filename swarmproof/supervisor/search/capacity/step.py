"""One step of a capacity search, as read from its run: did the system keep up, and if not, whose limit was it?"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from itertools import groupby
from pathlib import Path
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_UNKNOWN
from swarmproof.core.lookups import reading_once
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.checks.delivery.empty_feeds import empty_feeds
from swarmproof.judge.checks.delivery.lag import MAX_THROTTLED_SHARE, was_bottleneck
from swarmproof.judge.checks.delivery.late_waking import lost_tasks
from swarmproof.judge.checks.performance.measuring import why_inapplicable
from swarmproof.judge.checks.performance.stalled_limits import Delays
from swarmproof.judge.limit_language.statistics import MIN
from swarmproof.records.breakdown.stage_period import StagePeriod
from swarmproof.records.breakdown.steps import Step
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.latency import RESPONSE
from swarmproof.records.run.resources import ResourceReader
from swarmproof.records.run.run_info import Machine
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.hops.waiting import WaitingPlace
from swarmproof.report.reading import read_figures
from swarmproof.supervisor.search.capacity.bracket import GROWTH
from swarmproof.supervisor.search.capacity.doubts import StepLimits
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.sample_size import SampleSize, sample_size
from swarmproof.supervisor.search.capacity.waiting import waiting_in
from swarmproof.supervisor.search.capacity.window import BACKLOG, SHORTFALL, Breach, MeasuredWindow, name_of
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.supervisor.search.waiting import waiting_json

#: A process that uses more of a core than this delays its own requests.
GENERATOR_CPU_SHARE: Final = 0.88
#: Unless they are queued for so many times its own lag: then they wait in the system. A busy generator with time to
#: spare just reads fewer replies at once.
QUEUED_LAGS: Final = 3
#: Beyond this share of all cores, the generator and the services compete.
MACHINE_CPU_SHARE: Final = 0.85
#: The purposes of steps.
SEARCH, CONFIRM, DRAIN = "search", "confirm", "drain"
#: The breaches that no waiting explains.
_CORRECTNESS, _CRASH, _EXIT_CODE = "correctness", "a service crashed", "the locustfile's own"


@dataclass
class CapacityStep:
    """`level` is a rate, or a number of users. Times are in seconds."""

    level: float
    users: int
    purpose: str
    trial: SeriesTrial
    breaches: list[Breach] = field(default_factory=list)
    #: Why the step shows nothing about the system, although it did not pass.
    doubt: str = ""
    #: How the generator was at its limit.
    generator: str = ""
    #: In the goal's unit: successful requests, or started tasks.
    throughput_per_s: float = 0.0
    requests_per_s: float = 0.0
    #: The mean duration of a task, if the rate counts tasks.
    task_s: float = 0.0
    standard_error_per_s: float = 0.0
    fail_ratio: float | None = None
    p50_s: float | None = None
    p99_s: float | None = None
    #: The figure of the tightest limit on latency, or else p99.
    latency_s: float | None = None
    response_s: float = 0.0
    service_s: float = 0.0
    #: The part of `service_s` beyond that of the quickest step so far.
    queued_s: float = 0.0
    #: The mean of each service; 100 is one core.
    cpu_percent: dict[str, float] = field(default_factory=dict)
    #: The services that may have used more than that.
    partly_measured: list[str] = field(default_factory=list)
    shares_busy_cores: bool = False
    estimate: float | None = None
    ceiling: float = math.inf
    growth: float = GROWTH
    #: Whether a lower load is of no use: even its quickest reply broke a threshold, or its tasks sent nothing.
    is_hopeless: bool = False
    #: Whether a stall or the lateness of the generator could explain all its breaches.
    has_stalled: bool = False
    #: The most frequent error.
    failure: str = ""
    measured_s: float = 0.0
    #: None if its outcome does not depend on the number of requests.
    size: SampleSize | None = None
    #: Where its requests waited, if it failed by its times, rate or failures, and its hops were recorded.
    waiting: WaitingPlace | None = None
    #: Whether a feed had no row for some users, so that further ones would get none either.
    lacks_rows: bool = False
    #: Whether its outcome may be due to users of a closed load that had ended.
    lacks_users: bool = False
    #: How many of its measured requests have a response time.
    timed: int = 0
    #: The time within which the quickest tenth of them ended.
    quick_s: float = 0.0
    #: From when the load was at its level, with all users at their tasks, and the measured seconds (monotonic).
    begin_s: float = 0.0
    seconds: tuple[int, int] = (0, 0)
    #: Whether the load ended by itself before the step did.
    is_cut: bool = False
    #: Whether the system had not recovered from an overload, so that the step says nothing about its capacity.
    is_after_collapse: bool = False
    label: str = ""
    #: A plan with only this step.
    plan: Path | None = None

    @property
    def passed(self) -> bool:
        return not self.breaches and not self.doubt

    @property
    def outcome(self) -> str:
        return "passed" if self.passed else "unknown" if self.doubt else "failed"

    @property
    def colour(self) -> str:
        return {"passed": "valid", "failed": "invalid", "unknown": "unknown"}[self.outcome]

    @property
    def reason(self) -> str:
        cause = f" ({self.failure})" if self.fail_ratio and self.failure else ""
        return self.doubt or (self.breaches[0].text + cause if self.breaches else "")

    @property
    def published_reason(self) -> str:
        """What a file for CI has in place of `reason`, which may quote a reply or a log."""
        if self.doubt:
            return f"inconclusive: the load generator {self.generator}" if self.generator else "inconclusive"
        broken = ", ".join(dict.fromkeys(breach.limit for breach in self.breaches))
        return f"broken: {broken}" if broken else ""

    def shown_times_s(self, goal: Goal) -> tuple[float | None, float | None]:
        """Return `p50_s` and `latency_s`, or None with too few requests. The figure of a limit is always shown."""
        has_latency = goal.latency_limit or supports(self.timed, 99)
        return self.p50_s if supports(self.timed, 50) else None, self.latency_s if has_latency else None

    def to_json(self) -> dict[str, Any]:
        times = {"p50_ms": self.p50_s, "p99_ms": self.p99_s, "latency_ms": self.latency_s}
        return {
            "run": self.trial.number,
            "purpose": self.purpose,
            "level": self.level,
            "users": self.users,
            "outcome": self.outcome,
            "reason": self.reason,
            "broken": list(dict.fromkeys(breach.limit for breach in self.breaches)),
            "throughput_per_s": round(self.throughput_per_s, 2),
            "requests_per_s": round(self.requests_per_s, 2),
            "fail_ratio": self.fail_ratio,
            **{name: None if time_s is None else round(time_s * 1000, 3) for name, time_s in times.items()},
            "samples": self.size and self.size.present,
            "samples_needed": self.size and self.size.needed,
            "generator_saturated": bool(self.generator),
            "plan": str(self.plan) if self.plan and self.plan.is_file() else None,
            "waiting": None if self.doubt else waiting_json(self.waiting),
        }


def contents_of(trial: SeriesTrial) -> Contents:
    return read_figures(RunDirectory(trial.directory))


@reading_once()
def read_step_so_far(
    step: CapacityStep, goal: Goal, contents: Contents, earlier: Sequence[CapacityStep]
) -> CapacityStep:
    """Fill in what a load that is still running has measured in the step's seconds."""
    window = MeasuredWindow(contents.latency, *step.seconds, step.seconds[1])
    limits, counted = _read_window(step, goal, contents, window, earlier)
    if step.generator and step.breaches:
        step.doubt = f"the load generator {step.generator}"
    _read_outcome(step, limits, counted)
    if not goal.by_rate and all(breach.limit == SHORTFALL for breach in step.breaches):
        step.lacks_users = _lacks_users(window, step.level)
    return step


def _lacks_users(window: MeasuredWindow, users: float) -> bool:
    """Locust replaces users that have ended only while their number changes. A worker's last count may be late."""
    accounts = window.store.evidence.load.classes.values()
    running = (sum(account.running[at_s] for account in accounts) for at_s in range(window.start, window.end))
    return bool(accounts) and max(running, default=users) < (1 - MAX_MISSING_SHARE) * users


@reading_once()
def read_step(
    step: CapacityStep,
    goal: Goal,
    contents: Contents | None,
    earlier: Sequence[CapacityStep],
    *,
    is_last: bool,
    is_alone: bool,
) -> None:
    """Read a step again from its finished run. That may take a pass away, but gives none.

    `is_last`: the load ended at this step's level, or on its way there. `is_alone`: it had no other step.
    """
    if contents is None:
        step.doubt = step.trial.error or "its run has no verdict"
        return
    store, (start, end) = contents.latency, step.seconds
    if step.is_cut:
        start = start or store.span().whole_seconds()[0]
        end = max(start, store.span().whole_seconds()[1])
    window = MeasuredWindow(store, start, end, end)
    breaches, doubt, generator, step.doubt = step.breaches, step.doubt, step.generator, ""
    limits, counted = _read_window(step, goal, contents, window, earlier)
    if breaches and not step.breaches:
        doubt = doubt or "it seemed to fail, but its records were late"
    step.breaches = [] if step.is_cut else step.breaches
    step.doubt = doubt or ("" if breaches else step.doubt)
    step.generator = generator or step.generator
    _read_failure(step, goal, contents)
    _read_services(step, contents, window)
    _read_verdict(step, contents, is_last=is_last, is_alone=is_alone)
    _read_outcome(step, limits, counted)
    if step.outcome == "failed" and step.breaches[0].limit not in (_CORRECTNESS, _CRASH, _EXIT_CODE):
        usual_p99_s = min((one.p99_s for one in earlier if one.passed and one.p99_s is not None), default=None)
        step.waiting = waiting_in(contents, window, goal, usual_p99_s)


def _read_window(
    step: CapacityStep, goal: Goal, contents: Contents, window: MeasuredWindow, earlier: Sequence[CapacityStep]
) -> tuple[StepLimits, list[Breach]]:
    """Fill in the figures, breaches and doubts. Return the limits, and the breaches that the figures alone show."""
    store, seconds = window.store, (window.start, window.end)
    begin_s = store.span().begin_s
    held = Step(window.start - begin_s, window.end - begin_s, step.level, step.level)
    period = StagePeriod(0, (), held, begin_s, seconds)
    limits = StepLimits(goal, window, contents, period if window.end > window.start else None)
    _read_figures(step, goal, window, earlier)
    offered_per_s = step.level if goal.by_rate else None
    counted = list(window.breaches(goal, offered_per_s, needs_samples=step.purpose != DRAIN))
    step.breaches = list(counted or limits.unproven())
    unfit = (f"{limit}: {why.text}" for limit in goal.limits if (why := why_inapplicable(store, limit)))
    step.doubt = next(unfit, "") or limits.why_undecided(step.breaches)
    step.is_hopeless |= not step.breaches and bool(limits.empty)
    _read_generator(step, contents, window)
    return limits, counted


def _read_outcome(step: CapacityStep, limits: StepLimits, counted: Sequence[Breach]) -> None:
    goal = limits.goal
    _read_feeds(step, goal, limits.contents, limits.window)
    _read_delays(step, limits, counted)
    if not step.doubt and (step.breaches == counted or _are_shares(step.breaches, goal)):
        step.size = sample_size(limits.window, goal, step.breaches)  # a crash or a wrong reply needs no more requests
    step.estimate = _estimate(step, goal)


def _are_shares(breaches: Sequence[Breach], goal: Goal) -> bool:
    """Whether all are of limits on failures. One request that hung is as little evidence as one that failed."""
    ratios = {name_of(limit) for limit in (*goal.limits, goal.failure_limit) if limit.statistic.is_ratio}
    return all(breach.limit in ratios for breach in breaches)


def _read_figures(step: CapacityStep, goal: Goal, window: MeasuredWindow, earlier: Sequence[CapacityStep]) -> None:
    span = window.store.span()
    step.measured_s = max(1, window.end - window.start)
    step.throughput_per_s, step.standard_error_per_s = window.throughput(goal.unit)
    step.requests_per_s, step.task_s = window.throughput()[0], window.task_s()
    step.fail_ratio, step.response_s, step.service_s = window.fail_ratio(), window.mean_s(RESPONSE), window.mean_s()
    if (times := window.times()).total:
        step.timed = times.total
        step.quick_s, step.p50_s, step.p99_s = (time_us / 1e6 for time_us in times.percentiles_us((10, 50, 99)))
    step.latency_s = window.measure(goal.latency_limit) if goal.latency_limit else step.p99_s
    step.queued_s = step.service_s - min((one.service_s for one in (*earlier, step) if one.service_s), default=0.0)
    whole = replace(window, start=math.floor(span.begin_s))
    quickest = ((one, whole.measure(replace(one, metric=MIN.name, window_s=None))) for one in goal.latency_limits)
    step.is_hopeless = any(time_s is not None and not limit.holds(time_s) for limit, time_s in quickest)


def _read_failure(step: CapacityStep, goal: Goal, contents: Contents) -> None:
    expected = {*goal.tolerated, *(one.operation for one in goal.limits if one.statistic.counts_failures)}
    failures = sorted(contents.failures, key=lambda one: one.operation in expected)
    step.failure = next((f"{one.operation}: {one.text}" for one in failures), "")


def _read_services(step: CapacityStep, contents: Contents, window: MeasuredWindow) -> None:
    services = ResourceReader(contents.run, window.start * NS_PER_S).read(window.end * NS_PER_S)
    step.cpu_percent = {name: used.mean_cpu_percent for name, used in services.items() if used.points}
    step.partly_measured = [name for name, used in services.items() if used.cpu_is_partial]
    info = contents.info
    if info.stored_plan.load.kubernetes:
        return  # the workers use none of this machine's cores
    cores = sum(step.cpu_percent.values()) / 100 + _cpu_share(contents, window) * max(1, info.stored_plan.load.workers)
    cpus = info.host.cpus if isinstance(info.host, Machine) else None
    step.shares_busy_cores = bool(step.cpu_percent) and cores > MACHINE_CPU_SHARE * (cpus or math.inf)


def _read_delays(step: CapacityStep, limits: StepLimits, counted: Sequence[Breach]) -> None:
    """Note whether the generator's delays can explain every breach. They explain only those that were `counted`."""
    if not step.breaches or (step.doubt and not step.generator):
        return
    store = limits.window.store
    has_stalled = bool(store.evidence.stalls.long(limits.window.start, limits.window.until))
    delays, how = (Delays.ALL, "stalled") if has_stalled else (Delays.LATENESS, "was late by that much")
    excused = limits.excused(delays)
    if all(breach in counted and breach.limit in excused for breach in step.breaches):
        step.has_stalled = True
        step.doubt = step.doubt or f"{step.breaches[0].text}, but the load generator {how}"


def _read_verdict(step: CapacityStep, contents: Contents, *, is_last: bool, is_alone: bool) -> None:
    """A verdict is about the whole run. It lets no step pass unless it is sound, but can blame only the sole one."""
    trial, load = step.trial, contents.info.load
    deaths = contents.info.unexpected_deaths
    has_crashed = deaths and trial.exit_code in (EXIT_UNKNOWN, EXIT_HARNESS)  # or a fault or a tolerance explains them
    if trial.exit_code == EXIT_INVALID and is_alone:
        step.doubt = "" if step.is_cut else step.doubt
        step.breaches.insert(0, Breach(_CORRECTNESS, f"INVALID: {trial.short_reason}"))
    elif deaths and has_crashed and is_last and (is_alone or step.is_cut):
        step.doubt = ""
        step.breaches.insert(0, Breach(_CRASH, deaths[0].partition("\n")[0].removesuffix(":")))
    elif step.breaches:  # overload explains an unknown verdict
        step.doubt = f"the load generator {step.generator}" if step.generator else step.doubt
    elif trial.exit_code in (EXIT_INVALID, EXIT_HARNESS, EXIT_UNKNOWN):
        step.doubt = f"{trial.headline}: {trial.reason}"
    elif load.dropped and contents.faults:  # the verdict did not know the goal's limits
        step.doubt = f"{load.dropped} arrivals were dropped in an outage; raise max_lateness in [load] above its length"
    elif (chosen := load.chosen_exit_code) and is_alone:
        step.breaches.append(Breach(_EXIT_CODE, f"the locustfile set exit code {chosen}"))
    elif chosen:
        step.doubt = f"the locustfile set exit code {chosen}"


def _read_feeds(step: CapacityStep, goal: Goal, contents: Contents, window: MeasuredWindow) -> None:
    """A rate that lacks users builds a backlog in the generator, which is no limit of the system."""
    feeds = empty_feeds(contents.info.load, window.store, until_s=window.until)
    step.lacks_rows = bool(feeds)
    if not feeds or step.passed:
        return
    of_system = (_CORRECTNESS, _CRASH, name_of(goal.failure_limit))
    limit = goal.latency_limit
    is_slow = step.queued_s > step.service_s / 2 or (limit is not None and not limit.holds(step.service_s))
    is_backlog = goal.by_rate and not is_slow and not any(breach.limit in of_system for breach in step.breaches)
    if is_backlog or (feeds.is_major and not step.breaches):
        step.doubt = f"{feeds}; {feeds.remedy}, or lower --max-users"


def _read_generator(step: CapacityStep, contents: Contents, window: MeasuredWindow) -> None:
    load, evidence = contents.info.load, window.store.evidence
    lines = [line for line in contents.progress if line["at_ns"] <= (window.end + 1) * NS_PER_S]
    share, lag_s = _cpu_share(contents, window), lines[-1].get("hub_lag_p99_s") if lines else None
    seconds = set(range(window.start, window.end))
    if not was_bottleneck(load):  # one brief stall can touch most seconds of a short step
        seconds = {second for second in seconds if not evidence.stalls.long(second, second + 1)}
    lagged = len(seconds.intersection(load.lagged_seconds))
    if evidence.refused and evidence.had_shortage(step.begin_s, window.end):
        step.generator = f"ran out of {' and '.join(evidence.refused)}"
    elif (throttled := load.generator_throttled_share or 0.0) > MAX_THROTTLED_SHARE:
        step.generator = f"was stopped by its pod's CPU limit for {throttled:.0%} of the time"
    elif share > GENERATOR_CPU_SHARE and (lag_s is None or step.queued_s < QUEUED_LAGS * lag_s):
        step.generator = f"used {min(share, 1):.0%} of a core"
    elif not step.breaches and (lost := lost_tasks(window.store, load, (window.start, window.end))):
        step.generator = lost.text
    elif 2 * lagged > window.end - window.start and (lag_s or 0) > (step.latency_s or 0) / 4:
        step.generator = f"was up to {(load.hub_lag_max_s or 0) * 1000:.0f} ms late"


def _cpu_share(contents: Contents, window: MeasuredWindow) -> float:
    """Progress lines have the mean since the start, and repeat it until a worker reports again."""
    lines = [line for line in contents.progress if line["at_ns"] <= (window.end + 1) * NS_PER_S]
    fresh = [next(alike) for _, alike in groupby(lines, lambda line: line.get("generator_cpu_share", 0))]
    within = [line for line in fresh if line["at_ns"] >= (window.start - 1) * NS_PER_S]
    if not (used := within if within[1:] else fresh[-2:])[1:]:
        return float(used[0].get("generator_cpu_share", 0)) if used else 0.0
    (first_s, first), (last_s, last) = ((one["elapsed_s"], one["generator_cpu_share"]) for one in (used[0], used[-1]))
    return float((last_s * last - first_s * first) / (last_s - first_s))


def _estimate(step: CapacityStep, goal: Goal) -> float | None:
    """An overloaded system delivers about its capacity."""
    if step.passed or not step.throughput_per_s:
        return None
    if goal.by_rate:
        is_overloaded = any(one.limit in (BACKLOG, SHORTFALL, name_of(goal.failure_limit)) for one in step.breaches)
        return min(step.throughput_per_s, step.level) if is_overloaded else None
    limit = goal.latency_limit
    if step.fail_ratio and any(one.limit == name_of(goal.failure_limit) for one in step.breaches):
        return step.level * (1 - step.fail_ratio)
    if limit is None or step.latency_s is None or step.p50_s is None or step.p50_s < limit.value / 2:
        return None
    # By Little's law, so many users wait for a reply. Without the excess, the wait would just meet the limit.
    waiting = min(step.level, step.throughput_per_s * step.response_s)
    return step.level - waiting * max(0.0, 1 - limit.value / step.latency_s)

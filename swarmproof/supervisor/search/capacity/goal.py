"""What a capacity search is asked for, checked before anything starts."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from swarmproof.faults.schedule import FaultSpec, parse_fault
from swarmproof.faults.variants import implementation
from swarmproof.judge.checks.performance.doubts import Caller, OfLimit, Outcome, decide
from swarmproof.judge.limit_language.limit_names import METRIC_PREFIX
from swarmproof.judge.limit_language.limits import DEFAULT_LIMIT, Limit, limit_table, read_limit, sides_of
from swarmproof.judge.limit_language.query_names import query_named
from swarmproof.judge.limit_language.selector_syntax import parse_selector
from swarmproof.judge.observations.tolerances import parse_tolerance
from swarmproof.load.startup.plan_options import key_of
from swarmproof.records.loads.demand import constant_rate
from swarmproof.records.loads.profile import LoadGroup, LoadProfile
from swarmproof.records.measurements.offered import REQUESTS, TASKS
from swarmproof.records.measurements.request_names import covers
from swarmproof.records.periods import parse_duration_s
from swarmproof.records.rates import MAX_RATE_PER_S, parse_stages
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override, parsed, typed_limits
from swarmproof.supervisor.search.variants import BasePlan

#: A server that sheds load answers quickly, and would meet any limit on latency.
DEFAULT_FAILURES: Final = read_limit(*sides_of(DEFAULT_LIMIT))
#: The faults of `--fault` are injected so long after the start, under a light load.
FAULT_AT_S: Final = 2.0
#: A growing backlog shows only in three whole seconds.
MIN_HOLD_S: Final = 4


class CapacityOptions(NamedTuple):
    """The options as typed."""

    thresholds: Sequence[str]
    faults: Sequence[str]
    by: str | None
    arrivals: str | None
    max_rate: str | None
    max_users: int
    warm_up: str
    hold: str


@dataclass(frozen=True)
class Goal:
    limits: tuple[Limit, ...]
    by_rate: bool = True
    #: What the rate and the throughput count.
    unit: str = REQUESTS
    faults: tuple[FaultSpec, ...] = ()
    arrivals: str | None = None
    max_rate_per_s: float = MAX_RATE_PER_S
    max_users: int = 5000
    warm_up_s: float = 1.0
    hold_s: float = MIN_HOLD_S
    #: What the search leaves out of the plan.
    notes: tuple[str, ...] = ()
    #: The request names whose failures the plan tolerates.
    tolerated: tuple[str, ...] = ()
    #: The share of the rate that each class gets, if the classes have `Load`s.
    shares: tuple[tuple[str, float], ...] = ()

    @property
    def outcome(self) -> str:
        """What makes a request or a task count as throughput."""
        return "started" if self.unit == TASKS else "succeeded"

    @property
    def latency_limits(self) -> list[Limit]:
        return [one for one in self.limits if not one.statistic.is_ratio and not _is_on_a_number(one)]

    @property
    def latency_limit(self) -> Limit | None:
        """The tightest."""
        return min(self.latency_limits, key=lambda one: one.value, default=None)

    @property
    def task_time_limits(self) -> list[Limit]:
        selectors = ((one, parse_selector(one.operation)) for one in self.latency_limits)
        return [one for one, selector in selectors if selector and selector.task]

    @property
    def failure_limit(self) -> Limit:
        """The limit on failed and unanswered requests together, of the names without a limit of their own."""
        general = [one for one in self.limits if one.statistic.is_ratio and one.operation is None]
        return max(general, key=lambda one: one.value, default=DEFAULT_FAILURES)

    def tolerates(self, name: str) -> bool:
        """Whether the plan tolerates the failures of this request name."""
        return any(covers(subject, name) for subject in self.tolerated)


def read_goal(base: BasePlan, wishes: CapacityOptions) -> Goal:
    """Errors: PlanError, TargetError."""
    plan = base.plan
    limits, notes = _limits_of(base, wishes)
    if plan.fault:
        notes.append("the plan's own faults were left out; --fault gives the capacity under a fault")
    if wishes.by not in (None, "rate", "users"):
        raise PlanError(f"--by {wishes.by!r} must be rate or users")
    if wishes.arrivals not in (None, "constant", "poisson"):
        raise PlanError(f"--arrivals {wishes.arrivals!r} must be constant or poisson")
    hold_s = parsed("--hold: ", parse_duration_s, wishes.hold)
    if hold_s < MIN_HOLD_S:
        raise PlanError(f"--hold must be at least {MIN_HOLD_S}s, or a growing backlog would go unnoticed")
    goal = Goal(
        limits,
        faults=tuple(_fault(base, text) for text in wishes.faults),
        arrivals=wishes.arrivals,
        max_rate_per_s=parsed("--max-rate: ", _one_rate, wishes.max_rate) if wishes.max_rate else MAX_RATE_PER_S,
        max_users=wishes.max_users,
        warm_up_s=parsed("--warm-up: ", parse_duration_s, wishes.warm_up),
        hold_s=max(hold_s, *(one.window_s or 0 for one in limits)),
        notes=tuple(notes),
        tolerated=tuple(
            one.subject for one in map(parse_tolerance, plan.tolerate) if one.name == "failures" and one.subject
        ),
    )
    script = base.resolved.checked_defines
    if any(parse_selector(one.operation) for one in limits):  # the steps' plans do not have the limits
        with_limits = plan.model_copy(update={"thresholds": limit_table((one.left, one.right) for one in limits)})
        replace(base.resolved, plan=with_limits).check_loads()
    if script.shapes:
        raise PlanError(f"the load shape {script.shapes[0]} would override the search; set `abstract = True` in it")
    if base.profile.has_load_or_iterations:
        return _with_shares(goal, base.profile, wishes)
    return _with_unit(goal, base, wishes)


def _limits_of(base: BasePlan, wishes: CapacityOptions) -> tuple[tuple[Limit, ...], list[str]]:
    """Return the limits of the search, and notes on what it leaves out of the plan."""
    plan = base.plan
    of_queries = [limit for limit in plan.limits if query_named(limit, plan.queries)]
    typed_stages = _of_stages(base, [read_limit(left, right) for left, right in typed_limits(wishes.thresholds)])
    if typed_stages:
        raise PlanError(f"--threshold '{typed_stages[0]}' names a stage, but a search has none; leave the stage out")
    of_stages = _of_stages(base, [limit for limit in plan.limits if limit not in of_queries])
    of_load = [limit for limit in plan.limits if limit not in (*of_queries, *of_stages)]
    limits, notes = combine_limits(of_load, wishes.thresholds)
    notes += [f"the plan's threshold '{limit}' is on a stage, and was left out" for limit in of_stages]
    if typed := next((limit for limit in limits if query_named(limit, plan.queries)), None):
        raise PlanError(f"--threshold '{typed}' is on a Prometheus query, which cannot limit a search")
    notes += [f"the plan's threshold '{limit}' is on a Prometheus query, and was left out" for limit in of_queries]
    return limits, notes


def _with_unit(goal: Goal, base: BasePlan, wishes: CapacityOptions) -> Goal:
    """Choose what a script without `Load`s is searched by: users, requests or tasks."""
    plan, script = base.plan, base.resolved.checked_defines
    counts = {key_of(name): value for name, value in plan.load.locust_options.items()}.get("rate_counts", "auto")
    if wishes.by == "users" and wishes.arrivals:
        raise PlanError("--arrivals needs a search by rate; leave out --by users")
    if wishes.by == "users" or not (script.follows_rate or wishes.by or wishes.arrivals or counts != "auto"):
        return replace(goal, by_rate=False)
    if counts == REQUESTS and not script.follows_rate:
        raise PlanError(
            "a search by requests per second needs swarmproof's user classes only; let the rate count tasks"
        )
    return replace(goal, unit=REQUESTS if script.follows_rate and counts != TASKS else TASKS)


def _of_stages(base: BasePlan, limits: Sequence[Limit]) -> list[Limit]:
    selectors = (
        (limit, base.resolved.selectable.selector_of(limit)) for limit in limits if ":" in (limit.operation or "")
    )
    return [limit for limit, selector in selectors if selector and selector.stage]


def _with_shares(goal: Goal, profile: LoadProfile, wishes: CapacityOptions) -> Goal:
    """Search by the sum of the classes' rates, and keep their proportions."""
    for group in profile.groups:
        if why := _why_unscalable(group):
            raise PlanError(f"capacity scales only constant rates, but {why}")
    if wishes.by == "users":
        raise PlanError("--by users cannot vary classes that have a rate; leave it out")
    rates = {group.name: constant_rate(group) or 0.0 for group in profile.groups}
    notes = [
        f"the search replaced the limit of users of {group.name}; --max-users limits each class"
        for group in profile.groups
        if not group.has_default_limit
    ]
    shares = tuple((name, rate / sum(rates.values())) for name, rate in rates.items())
    return replace(goal, unit=TASKS, shares=shares, notes=(*goal.notes, *notes))


def _why_unscalable(group: LoadGroup) -> str:
    name = group.classes[0]
    where = f"in its Load, or under [load.classes.{name}]"
    if group.is_common and group.iterations:
        return "the plan has iterations; leave them out"
    if group.is_common:
        return f"{name} has no Load with a rate; give it one, or set `rate` under [load.classes.{name}]"
    if not constant_rate(group):
        return f"{name} has {'a changing rate' if group.rate else 'no rate'}; set a constant one {where}"
    if group.iterations or group.start_s:
        key = "iterations" if group.iterations else "start"
        return f"{name} has `{key}`; remove it, or set {key} = false under [load.classes.{name}]"
    return ""


def _is_on_a_number(limit: Limit) -> bool:
    """Whether the limit can only be meant for a metric that is not a time, such as `mean{tokens per second} > 20`."""
    if limit.operation is None or limit.unit is not None or limit.statistic.is_rate or limit.statistic.is_ratio:
        return False
    return not limit.is_upper or limit.operation.startswith(METRIC_PREFIX)


def combine_limits(of_plan: Sequence[Limit], given: Sequence[str]) -> tuple[tuple[Limit, ...], list[str]]:
    typed = [read_limit(left, right) for left, right in typed_limits(given)]
    limits, notes = [], []
    for limit in dict.fromkeys([*of_plan, *typed]):
        is_number, statistic = _is_on_a_number(limit), limit.statistic
        is_time = statistic.can_be_time and not (is_number or statistic.is_amount)
        if is_time and limit.unit is None and limit.value >= 1:
            hint = f"; for a metric, write {{{METRIC_PREFIX}{limit.operation}}}" if limit.operation else ""
            if limit in typed:
                raise PlanError(f"--threshold '{limit}' needs a unit: {limit.value:g}ms or {limit.value:g}s{hint}")
            notes.append(f"the plan's threshold '{limit}' has no unit, so it allows {limit.value:g} seconds{hint}")
        depends_on_faults = limit.needs_a_fault or limit.is_without_faults
        # A step's size and its outcome come from the number of samples that are beyond the limit.
        has_bad_samples = statistic.is_ratio or statistic.is_ordered
        if has_bad_samples and not depends_on_faults and (limit.is_upper or is_number):
            if merged := decide(OfLimit(Outcome.MET, None, limit), Caller.CAPACITY).why:
                raise PlanError(f"the threshold '{limit}' can never pass: {merged.text}")
            limits.append(limit)
        elif limit in typed:
            raise PlanError(
                f"--threshold '{limit}' cannot limit the load; use an upper limit on latency or failures "
                "without a phase, such as 'p99 < 200ms'"
            )
        else:
            notes.append(f"the plan's threshold '{limit}' does not limit the load, and was left out")
    if not limits:
        raise PlanError("capacity needs a limit on latency or failures, such as --threshold 'p99 < 200ms'")
    return tuple(limits), notes


def _fault(base: BasePlan, text: str) -> FaultSpec:
    advice = f'--fault {text!r}: here a fault lasts for the whole step, so give it no times, as in "kill follower"'
    if "@" in text or "at" in text.lower().split():
        raise PlanError(advice)
    timed = f"{text} @{FAULT_AT_S:g}s"
    override(base.plan.model_copy(update={"fault": []}), Overrides(faults=[timed]))
    spec = parse_fault(timed)
    if spec.every_s or spec.heal_after_s is not None or spec.is_conditional:
        raise PlanError(advice)
    fault = implementation(spec.kind, base.plan.services.resolve(spec).targets)
    if fault.is_instant or not fault.has_one_outage:
        raise PlanError(f"--fault {text!r}: {spec.kind} ends by itself, so it cannot last for a whole step")
    return spec


def _one_rate(text: str) -> float:
    first, *others = parse_stages(text)
    if others or first.duration_s is not None or not math.isclose(first.first_per_s, first.last_per_s):
        raise ValueError(f"{text!r} must be one rate, such as 500/s")
    return first.first_per_s

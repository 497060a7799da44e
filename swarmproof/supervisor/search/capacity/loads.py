"""Runs a plan at given loads, in requests or tasks per second or in users, and chooses how many users a rate needs."""

import itertools
import json
from collections.abc import Sequence
from importlib import resources
from typing import Any, Final, NamedTuple

from swarmproof.judge.kinds import OVERLOAD
from swarmproof.judge.limit_language.limits import as_written, limit_table
from swarmproof.load.startup.plan_options import key_of
from swarmproof.records.measurements.offered import TASKS
from swarmproof.report.numbers import count, some
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.series import RunSeries
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.supervisor.search.variants import BasePlan

#: The kernel's timestamps can halve a process's highest rate. Its own can only overstate a response time.
KERNEL_TIMES_BELOW_PER_S: Final = 8000
_SHAPE: Final = str(resources.files("swarmproof") / "locustfiles" / "_user_steps.py")


class LevelStage(NamedTuple):
    level: float
    duration_s: int


def run_stages(
    series: RunSeries, goal: Goal, label: str, stages: Sequence[LevelStage], users: int, *, warm_up_s: float = 0
) -> SeriesTrial:
    """`users` carry an open load; in a closed one the levels are the users. Errors: OutOfTime, PlanError."""
    base = series.base
    load = _load_table(base, goal, stages, users, warm_up_s)
    values = base.variant(f"{base.name}: {label}", goal.faults, sum(one.duration_s for one in stages), **load)
    values.pop("thresholds", None)  # they apply to the measured seconds, which only the search knows
    if timed := goal.task_time_limits:  # a run times all runs of a task only for such a threshold
        values["thresholds"] = as_written(
            limit_table((one.left, one.right.removesuffix("abort").strip()) for one in timed)
        )
    # A collapse, or too many failures, fails the step.
    values["tolerate"] = list(dict.fromkeys([*values.get("tolerate", ()), OVERLOAD, "failures"]))
    if goal.faults:  # the light load before a fault is not meant to put writes at risk
        values["evidence"] = values.get("evidence", {}) | {"writes_before_kill": 0}
    return series.run(label, values)


def _load_table(
    base: BasePlan, goal: Goal, stages: Sequence[LevelStage], users: int, warm_up_s: float
) -> dict[str, Any]:
    """Return what a step changes in the plan's `[load]`. None removes a key."""
    load: dict[str, Any] = {"users": users, "spawn_rate": None, "warm_up": None, "stage": None, "rate": None}
    if warm_up_s and not goal.faults:  # a fault needs the seconds before it as its baseline
        load["warm_up"] = f"{warm_up_s:.3f}s"
    options = base.values["load"].get("options", {})
    options = {name: value for name, value in options.items() if key_of(name) != "rate_counts"}
    load |= {"rate_counts": TASKS if goal.unit == TASKS else None, "options": options or None}
    if goal.by_rate:
        load |= _class_loads(base.plan, goal, stages, users) if goal.shares else {"rate": _rate_text(stages)}
        load |= {"arrivals": goal.arrivals} if goal.arrivals else {}
        if (
            max(one.level for one in stages) >= KERNEL_TIMES_BELOW_PER_S
            and goal.unit != TASKS  # stock users do not have the option
            and plan_option(base.plan, "receive_times") is None
        ):
            load["options"] = options | {"receive_times": "process"}
    else:
        load |= {"arrivals": None, "max_lateness": None}
    if not goal.by_rate and len(stages) > 1:
        ends_s = itertools.accumulate(one.duration_s for one in stages)
        steps = [[int(one.level), end_s - 0.1] for one, end_s in zip(stages, ends_s, strict=True)]
        load["env"] = base.values["load"].get("env", {}) | {"SWARMPROOF_USER_STEPS": json.dumps(steps)}
        load["locustfile"] = f"{base.values['load']['locustfile']},{_SHAPE}"
    return load


def _rate_text(stages: Sequence[LevelStage], share: float = 1.0) -> str:
    rates = [f"{stage.level * share:.9f}".rstrip("0").rstrip(".") for stage in stages]
    timed = (f"{rate} for {stage.duration_s}s" for rate, stage in zip(rates, stages[:-1], strict=False))
    return " then ".join([*timed, rates[-1]])


def _class_loads(plan: Plan, goal: Goal, stages: Sequence[LevelStage], users: int) -> dict[str, Any]:
    """Each class may have all `users`, since a rare one can be the slowest. A graceful end would dilute the rates."""
    classes = plan.load.class_loads
    for name, share in goal.shares:
        classes[name] = classes.get(name, {}) | {"rate": _rate_text(stages, share), "users": users, "stop_timeout": 0}
    return {"classes": classes, "users": None, "rate_counts": None}


def plan_option(plan: Plan, name: str) -> Any:
    """Of `[load.options]`, in either spelling; None if it is not set."""
    return {key_of(key): value for key, value in plan.load.options.items()}.get(name)


def level_text(goal: Goal, level: float) -> str:
    unit = " tasks" if goal.unit == TASKS else ""
    return f"{per_second(level)}{unit}/s" if goal.by_rate else some(round(level), "user")


def per_second(rate: float) -> str:
    """At least three digits."""
    return count(round(rate)) if rate >= 99.95 else f"{rate:.3g}"

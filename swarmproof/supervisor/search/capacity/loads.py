"""The plans of a search: at given loads, in requests or tasks per second or in users."""

import itertools
import json
import math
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
from swarmproof.supervisor.search.variants import BasePlan, Values

#: The kernel's timestamps can halve a process's highest rate. Its own can only overstate a response time.
KERNEL_TIMES_BELOW_PER_S: Final = 8000
_SHAPE: Final = str(resources.files("swarmproof") / "locustfiles" / "_user_steps.py")


class LevelStage(NamedTuple):
    level: float
    duration_s: float


def plan_for(
    base: BasePlan,
    goal: Goal,
    label: str,
    stages: Sequence[LevelStage],
    users: int,
    *,
    highest: float = 0.0,
    joining: tuple[float, float] | None = None,
) -> Values:
    """`users` carry an open load; in a closed one the levels are the users.

    `highest` is a level that will follow the stages. `joining` has the users to start per second, and the warm-up.
    """
    load = _load_table(base, goal, stages, users, max(highest, *(one.level for one in stages)))
    if joining and not goal.faults:  # a fault needs the seconds before it as its baseline
        load |= {"spawn_rate": None if goal.shares else joining[0], "warm_up": f"{joining[1]:g}s"}
    length_s = math.ceil(sum(one.duration_s for one in stages))
    values = base.variant(f"{base.name}: {label}", goal.faults, length_s, **load)
    values.pop("thresholds", None)  # they apply to the measured seconds, which only the search knows
    if timed := goal.task_time_limits:  # a run times all runs of a task only for such a threshold
        values["thresholds"] = as_written(
            limit_table((one.left, one.right.removesuffix("abort").strip()) for one in timed)
        )
    # A collapse, or too many failures, fails the step.
    values["tolerate"] = list(dict.fromkeys([*values.get("tolerate", ()), OVERLOAD, "failures"]))
    if goal.faults:  # the light load before a fault is not meant to put writes at risk
        values["evidence"] = values.get("evidence", {}) | {"writes_before_kill": 0}
    return values


def _load_table(base: BasePlan, goal: Goal, stages: Sequence[LevelStage], users: int, highest: float) -> dict[str, Any]:
    """Return what a step changes in the plan's `[load]`. None removes a key."""
    load: dict[str, Any] = {"users": users, "spawn_rate": None, "warm_up": None, "stage": None, "rate": None}
    options = base.values["load"].get("options", {})
    options = {name: value for name, value in options.items() if key_of(name) != "rate_counts"}
    load |= {"rate_counts": TASKS if goal.unit == TASKS else None, "options": options or None}
    if goal.by_rate:
        load |= _class_loads(base.plan, goal, stages, users) if goal.shares else {"rate": _rate_text(stages)}
        load |= {"arrivals": goal.arrivals} if goal.arrivals else {}
        if (
            highest >= KERNEL_TIMES_BELOW_PER_S
            and goal.unit != TASKS  # stock users do not have the option
            and plan_option(base.plan, "receive_times") is None
        ):
            load["options"] = options | {"receive_times": "process"}
    else:
        load |= {"arrivals": None, "max_lateness": None}
    if not goal.by_rate and len(stages) > 1:
        ends_s = itertools.accumulate(one.duration_s for one in stages)
        steps = [[int(one.level), round(end_s - 0.1, 1)] for one, end_s in zip(stages, ends_s, strict=True)]
        load["env"] = base.values["load"].get("env", {}) | {"SWARMPROOF_USER_STEPS": json.dumps(steps)}
        load["locustfile"] = f"{base.values['load']['locustfile']},{_SHAPE}"
    return load


def _rate_text(stages: Sequence[LevelStage], share: float = 1.0) -> str:
    rates = [f"{stage.level * share:.9f}".rstrip("0").rstrip(".") for stage in stages]
    timed = (f"{rate} for {stage.duration_s:g}s" for rate, stage in zip(rates, stages[:-1], strict=False))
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

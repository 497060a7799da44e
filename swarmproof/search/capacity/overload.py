"""Whether a system recovers from overload: one run that exceeds the capacity, then returns well below it."""

import math
from dataclasses import dataclass
from typing import Final

from swarmproof.search.capacity.goal import Goal
from swarmproof.search.capacity.loads import ARRIVALS_LEAD_S, Stage
from swarmproof.search.capacity.step import contents_of
from swarmproof.search.capacity.window import Window
from swarmproof.search.trial import Trial

OVERLOAD: Final = 1.5
#: Retry storms persist at this share of the capacity, while a plain queue drains in 1.7 times the overload's length.
NORMAL: Final = 0.7
WATCHED_HOLDS: Final = 4
#: It has recovered once so many periods in a row meet the thresholds, and most of the later ones do.
_PERIODS_IN_A_ROW: Final = 3
_LATER_SHARE: Final = 0.75
_REQUESTS_IN_A_PERIOD: Final = 10


@dataclass(frozen=True)
class Recovery:
    """`recovers` is None if the run does not show it; `reason` then says why, or else what still failed."""

    trial: Trial
    overload: Stage
    after: Stage
    recovers: bool | None
    after_s: float | None = None
    reason: str = ""


def stages_for(goal: Goal, passing: float, failing: float, highest: float, hold_s: int) -> list[Stage]:
    """Normal load, overload, normal load."""
    normal, overload = NORMAL * passing, min(highest, max(OVERLOAD * passing, failing))
    levels = [float(f"{level:.4g}") if goal.by_rate else max(1, round(level)) for level in (normal, overload)]
    before_s = math.ceil(goal.warm_up_s) + 2
    return [Stage(levels[0], before_s), Stage(levels[1], hold_s), Stage(levels[0], WATCHED_HOLDS * hold_s)]


def read_recovery(trial: Trial, goal: Goal, stages: list[Stage], capacity_per_s: float) -> Recovery:
    overload, after = stages[-2:]
    if trial.result is None:
        return Recovery(trial, overload, after, None, reason=trial.error)
    contents = contents_of(trial)
    if (deaths := contents.info.unexpected_deaths) and "services" not in trial.checks_with("valid"):
        return Recovery(trial, overload, after, False, reason=deaths[0].partition("\n")[0].removesuffix(":"))
    store = contents.latency
    ended_s = store.span().begin_s + sum(one.duration_s for one in stages[:-1]) + ARRIVALS_LEAD_S * goal.by_rate

    def first_breach(start: int, end: int, level: float) -> str:
        breaches = Window(store, start, end, end).breaches(goal, level if goal.by_rate else None)
        return next((breach.text for breach in breaches), "")

    length = math.ceil(_REQUESTS_IN_A_PERIOD / (NORMAL * capacity_per_s))
    starts = range(math.ceil(ended_s), store.span().whole_seconds()[1] - length + 1, length)
    found = [first_breach(start, start + length, after.level) for start in starts]
    if len(found) < _PERIODS_IN_A_ROW:
        return Recovery(trial, overload, after, None, reason=f"the run ended early: {trial.reason}")
    if not (first_breach(math.ceil(ended_s - overload.duration_s), math.floor(ended_s), overload.level) or found[0]):
        return Recovery(trial, overload, after, None, reason="the overload was too short to break a limit")
    for place in range(len(found) - _PERIODS_IN_A_ROW + 1):
        later = found[place:]
        if not any(later[:_PERIODS_IN_A_ROW]) and later.count("") >= _LATER_SHARE * len(later):
            return Recovery(trial, overload, after, True, round(starts[place] - ended_s, 1))
    return Recovery(trial, overload, after, False, reason=next(filter(None, reversed(found))))

"""Whether a system recovers from overload: one run that exceeds the capacity, then returns well below it."""

import math
from dataclasses import dataclass
from typing import Final

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.loads import LevelStage
from swarmproof.supervisor.search.capacity.step import CapacityStep, contents_of, read_step
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from swarmproof.supervisor.search.trial import SeriesTrial

OVERLOAD: Final = 1.5
#: Retry storms persist at this share of the capacity, while a plain queue drains in 1.7 times the overload's length.
NORMAL: Final = 0.7
WATCHED_HOLDS: Final = 4
#: It has recovered once so many periods in a row meet the thresholds, most of the later ones do, and the rest of
#: the run does as a whole. It has not if so many fail at the end.
_PERIODS_IN_A_ROW: Final = 3
_LATER_SHARE: Final = 0.75
_REQUESTS_IN_A_PERIOD: Final = 10


@dataclass(frozen=True)
class OverloadRecovery:
    """`recovers` is None if the run does not show it; `reason` then says why, or else what still failed."""

    trial: SeriesTrial
    overload: LevelStage
    after: LevelStage
    recovers: bool | None
    after_s: float | None = None
    reason: str = ""


def stages_for(goal: Goal, passing: float, failing: float, highest: float, hold_s: int) -> list[LevelStage]:
    """Normal load, overload, normal load."""
    normal, overload = NORMAL * passing, min(highest, max(OVERLOAD * passing, failing))
    levels = [float(f"{level:.4g}") if goal.by_rate else max(1, round(level)) for level in (normal, overload)]
    before_s = math.ceil(goal.warm_up_s) + 2
    return [
        LevelStage(levels[0], before_s),
        LevelStage(levels[1], hold_s),
        LevelStage(levels[0], WATCHED_HOLDS * hold_s),
    ]


def read_recovery(trial: SeriesTrial, goal: Goal, stages: list[LevelStage], capacity_per_s: float) -> OverloadRecovery:
    overload, after = stages[-2:]
    if trial.result is None:
        return OverloadRecovery(trial, overload, after, None, reason=trial.error)
    contents = contents_of(trial)
    if (deaths := contents.info.unexpected_deaths) and "services" not in trial.checks_with("valid"):
        return OverloadRecovery(trial, overload, after, False, reason=deaths[0].partition("\n")[0].removesuffix(":"))
    ended_s = sum(one.duration_s for one in stages[:-1])
    recovers, after_s, reason = judge(contents.latency, goal, stages, ended_s, capacity_per_s)
    if recovers is False and (late := read_step(CapacityStep(after.level, 0, "", trial), goal, ended_s, ()).generator):
        return OverloadRecovery(trial, overload, after, None, reason=f"the load generator {late}")
    return OverloadRecovery(trial, overload, after, recovers, after_s, reason)


def judge(
    store: LatencyStore, goal: Goal, stages: list[LevelStage], elapsed_s: float, capacity_per_s: float
) -> tuple[bool | None, float | None, str]:
    """Return whether it recovered, after how long, and why not. The overload ended `elapsed_s` into the load."""
    overload, after = stages[-2:]
    span = store.span()
    ended_s, last = span.begin_s + elapsed_s, span.whole_seconds()[1]

    def first_breach(start: int, end: int, level: float, *, is_rest: bool = False) -> str:
        """A period may lack a rare request. The rest of the run may not, and includes those that its end cut off."""
        window = MeasuredWindow(store, start, end, math.ceil(span.end_s) + 1 if is_rest else end)
        breaches = window.breaches(goal, level if goal.by_rate else None, needs_samples=is_rest)
        return next((breach.text for breach in breaches), "")

    length = math.ceil(_REQUESTS_IN_A_PERIOD / (NORMAL * capacity_per_s))
    starts = range(math.ceil(ended_s), last - length + 1, length)
    found = [first_breach(start, start + length, after.level) for start in starts]
    if len(found) < _PERIODS_IN_A_ROW:
        return None, None, "the run ended early"
    if all(found[-_PERIODS_IN_A_ROW:]):
        return False, None, found[-1]
    if not (first_breach(math.ceil(ended_s - overload.duration_s), math.floor(ended_s), overload.level) or any(found)):
        return None, None, "the overload was too short to break a limit"
    reason = next(filter(None, reversed(found)), "")
    for place in range(len(found) - _PERIODS_IN_A_ROW + 1):
        later = found[place:]
        is_steady = not any(later[:_PERIODS_IN_A_ROW]) and later.count("") >= _LATER_SHARE * len(later)
        if is_steady and not (reason := first_breach(starts[place], last, after.level, is_rest=True)):
            return True, round(starts[place] - ended_s, 1), ""
    return None, None, f"it did not meet the limits steadily: {reason}"

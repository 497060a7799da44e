"""Whether a system recovers from overload: the load exceeds the capacity, then returns well below it."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.loads import LevelStage
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from swarmproof.supervisor.search.trial import SeriesTrial

OVERLOAD: Final = 1.5
#: A step that was so far above the capacity makes a further overload unnecessary.
CLEAR_OVERLOAD: Final = 1.25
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


def rounded(goal: Goal, level: float) -> float:
    return float(f"{level:.4g}") if goal.by_rate else max(1, round(level))


def period_s(capacity_per_s: float) -> int:
    """Return the length of a period that has enough requests under the normal load."""
    return math.ceil(_REQUESTS_IN_A_PERIOD / (NORMAL * capacity_per_s))


def with_verdict(recovery: OverloadRecovery) -> OverloadRecovery:
    """Add what only the end of its run shows."""
    trial = recovery.trial
    if trial.result is None:
        return replace(recovery, recovers=None, after_s=None, reason=trial.error)
    if (deaths := trial.read_info().unexpected_deaths) and "services" not in trial.checks_with("valid"):
        return replace(recovery, recovers=False, after_s=None, reason=deaths[0].partition("\n")[0].removesuffix(":"))
    return recovery


def calm_since(store: LatencyStore, goal: Goal, level: float, seconds: range, length: int) -> int | None:
    """Return the beginning of the last periods in these seconds if they all meet the limits, and otherwise None."""
    first = seconds.stop - _PERIODS_IN_A_ROW * length
    if first < seconds.start:
        return None
    periods = [(start, start + length) for start in range(first, seconds.stop, length)]
    return None if any(_first_breach(store, goal, level, *one) for one in (*periods, (first, seconds.stop))) else first


def _first_breach(
    store: LatencyStore, goal: Goal, level: float, start: int, end: int, *, needs_samples: bool = False
) -> str:
    window = MeasuredWindow(store, start, end, end)
    breaches = window.breaches(goal, level if goal.by_rate else None, needs_samples=needs_samples)
    return next((breach.text for breach in breaches), "")


def judge(
    store: LatencyStore, goal: Goal, stages: Sequence[LevelStage], watched: tuple[float, int], capacity_per_s: float
) -> tuple[bool | None, float | None, str]:
    """Return whether it recovered, after how long, and why not. `watched` begins at the end of the overload."""
    (overload, after), (ended_s, last) = stages, watched

    def first_breach(start: int, end: int, level: float, *, is_rest: bool = False) -> str:
        """A period may lack a rare request. The rest of the watch may not."""
        return _first_breach(store, goal, level, start, end, needs_samples=is_rest)

    length = period_s(capacity_per_s)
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

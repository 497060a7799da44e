"""Which stage `{stage:2}` means: before the load from the profile, and afterwards as seconds of the records.

A stage belongs to the schedule of the limit's class or task. If the limit has none, or that has no stages, it belongs
to the run's schedules that have stages, and these must agree on its period.
"""

import math
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.limit_language.limits import Limit, Result, Stretch
from swarmproof.judge.limit_language.selector_syntax import Selector
from swarmproof.judge.limit_language.selectors import selection_of, selector_of
from swarmproof.judge.wording import plural
from swarmproof.records.breakdown.stage_period import StagePeriod, seconds_around
from swarmproof.records.breakdown.steps import (
    SHORTEST_S,
    declared_steps,
    first_seconds,
    has_one_level,
    place_of,
    planned_steps,
)
from swarmproof.records.breakdown.table import Schedule
from swarmproof.records.loads.profile import LoadGroup
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_info import LoadInfo

#: By then the next stage has a row in the records, so the seconds of the one before it no longer change.
SETTLED_AFTER_S: Final = 3
_NO_STAGES: Final = Message(
    "this load has no stages", "leave out the stage, or give a Load or --rate some, such as '10 for 1m, 20 for 1m'"
)


def is_by_shape(groups: Sequence[LoadGroup], *, has_shape: bool) -> bool:
    """Whether the stages are the steps of a `LoadTestShape`, which only the run shows."""
    return has_shape and all(map(has_one_level, groups))


def schedules_of(groups: Sequence[LoadGroup], number: int, classes: Collection[str]) -> list[LoadGroup] | Message:
    """Return the schedules whose stage is meant, or why there are none. `classes` are those that the limit names."""
    steps = {group.name: declared_steps(group) for group in groups}
    staged = _with_stages(groups)
    chosen = [group for group in staged if not set(group.classes).isdisjoint(classes)] or staged
    if not chosen:
        return _NO_STAGES
    if number > (count := max(len(steps[group.name]) for group in chosen)):
        whose = chosen[0].name if chosen[0].name and not chosen[1:] else "the load"
        return Message(f"{whose} has only {plural(count, 'stage')}", "name one of them, counting from 1")
    periods = {
        (frozenset(group.awaited), *(step[:2] for step in steps[group.name][number - 1 : number])) for group in chosen
    }
    if len(periods) > 1:
        names = [group.classes[0] for group in chosen if group.classes]
        example = next(group for group in chosen if steps[group.name][number - 1 :]).classes[0]
        return Message(
            f"{name_some(names)} have different stages",
            f"name the class too, as in {{stage:{number}, class:{example}}}",
        )
    if round(steps[chosen[0].name][number - 1].length_s, 6) < SHORTEST_S:
        return Message(f"stage {number} lasts under a second, and requests are recorded by the second", "lengthen it")
    return chosen


def _with_stages(groups: Sequence[LoadGroup]) -> list[LoadGroup]:
    """Return the schedules whose load changes. If there are none, those that end have one stage."""
    steps = [(group, declared_steps(group)) for group in groups]
    changing = [group for group, own in steps if any(step.number > 1 or step.first != step.last for step in own)]
    return changing or [group for group, own in steps if any(step.end_s < math.inf for step in own)]


def why_outside(group: LoadGroup, number: int, warm_up_s: float, run_time_s: float | None) -> Message | None:
    """Return why the measured period of a planned run cannot have this stage; None if it may."""
    step = declared_steps(group)[number - 1]
    if run_time_s and run_time_s - step.begin_s < SHORTEST_S:
        text = f"stage {number} begins at {step.begin_s:g} s, and the run ends at {run_time_s:g} s"
        return Message(text, "raise the run time, or leave it out")
    if step.end_s - warm_up_s < SHORTEST_S and not group.is_waiting:
        return Message(f"stage {number} lies in the warm-up of {warm_up_s:g} s", "shorten that, or name a later stage")
    return None


def locate(store: LatencyStore, load: LoadInfo, limit: Limit, *, is_interrupted: bool = False) -> Limit | Result:
    """Return the limit with its `stage` in place of that part of its name, or the result if the run has no such period.

    A limit without a stage is returned as it is.
    """
    if (selector := staged_selector(store, limit)) is None:
        return limit
    if not (load.profile.groups and load.start_ns):
        return Result.unknown(limit, Message("this run's records do not have its stages", "repeat the run"))
    groups, number = _schedules(store, load, selector), selector.stage
    if isinstance(groups, Message):
        return _unmeasured(limit, groups)
    schedules = [Schedule.of(group, load, store) for group in groups]
    found = [period for schedule in schedules if (period := schedule.period_of(number))]
    is_step = is_by_shape(groups, has_shape=load.has_shape)
    is_stopped = bool(is_interrupted or load.aborted or load.ended_without_workers)
    if len(found) == len(groups):
        stage = _together(found)
        if is_step and is_stopped and stage.shared[1] is None:  # the shape might have held its last level longer
            stage = replace(stage, is_cut=True)
        if selector.user_class and not is_step and all(selector.user_class not in one.classes for one in groups):
            stage = stage.as_mere_period(store.span().blur_s)
        return _with_stage(limit, selector, stage, groups, load)
    return _result_without_stage(limit, number, schedules[0], is_step=is_step, is_stopped=is_stopped)


def _result_without_stage(limit: Limit, number: int, schedule: Schedule, *, is_step: bool, is_stopped: bool) -> Result:
    """A planned stage that was not measured is unknown. A step that a whole load shape never had is a miss."""
    if not is_step and schedule.is_in_warm_up(number):
        return Result.unknown(limit, Message(f"stage {number} lies in the warm-up", "name a later stage"))
    if not is_step or is_stopped:
        return Result.unknown(limit, Message(f"the load ended before stage {number}", "let the load reach it"))
    text = f"the load shape had only {plural(len(schedule.steps), 'step')} of a second or more"
    return _unmeasured(limit, Message(text, "name a row of the table by stage"))


def in_stage(store: LatencyStore, load: LoadInfo, limit: Limit) -> Limit:
    """As `locate`. A limit whose stage the run does not have stays as it is, and selects nothing."""
    return located if isinstance(located := locate(store, load, limit), Limit) else limit


def in_stage_so_far(store: LatencyStore, load: LoadInfo, limit: Limit, known: Stretch) -> tuple[Limit, Stretch] | None:
    """As `locate` during the load: return the limit with its part of the `known` seconds; None if it has none yet."""
    if (selector := staged_selector(store, limit)) is None:
        return limit, known
    groups = _schedules(store, load, selector)
    if isinstance(groups, Message) or is_by_shape(groups, has_shape=load.has_shape) or not load.start_ns:
        return None
    start_s, number = load.start_ns / NS_PER_S, selector.stage
    planned = planned_steps(groups[0], 0.0, known[1] - start_s + SETTLED_AFTER_S)
    steps, place = place_of(planned, number)
    if place is None:
        return None
    first, stop = first_seconds(steps, start_s)[place : place + 2]
    if known[1] >= stop + SETTLED_AFTER_S:
        located = in_stage(store, load, limit)
        return (located, located.stage.seconds) if located.stage else None
    stage = StagePeriod(number, (groups[0].name,), steps[place], start_s, (first, stop))
    # A shared second has samples of another stage, and so has the row of a stage that a short one has joined.
    own, blur_s = next(step for step in planned if step.number == number), store.span().blur_s
    first = max(first, known[0], seconds_around(start_s + own.begin_s, blur_s)[1])
    stop = min(stop, known[1], seconds_around(start_s + own.end_s, blur_s)[0])
    stage = replace(stage, step=stage.step._replace(end_s=min(stage.step.end_s, known[1] - start_s)))
    return (_with_stage(limit, selector, stage, groups, load), (first, stop)) if first < stop else None


def staged_selector(store: LatencyStore, limit: Limit) -> Selector | None:
    """Return the limit's selector if that names a stage."""
    selector = selector_of(store, limit.operation) if limit.statistic.is_of_samples else None
    return selector if selector and selector.stage else None


def _schedules(store: LatencyStore, load: LoadInfo, selector: Selector) -> list[LoadGroup] | Message:
    groups = list(load.profile.groups)
    if groups and is_by_shape(groups, has_shape=load.has_shape):
        return groups[-1:]
    of_task = selection_of(store, str(replace(selector, stage=0))) if selector.task else None
    classes = [selector.user_class] if selector.user_class else of_task.classes if of_task else ()
    return schedules_of(groups, selector.stage, classes)


def _together(periods: Sequence[StagePeriod]) -> StagePeriod:
    """Join the same stage of several schedules. At each edge, one with a neighbour there decides the seconds."""

    def arrivals() -> tuple[float, float] | None:
        known = [pair for period in periods if (pair := period.arrivals()) and pair[0]]
        return min(known, key=lambda pair: pair[1] / pair[0], default=None)

    entry = next((one for one in periods if one.shared[0]), min(periods, key=lambda one: one.seconds[0]))
    leaving = next((one for one in periods if one.shared[1]), max(periods, key=lambda one: one.seconds[1]))
    own, widest = (entry.own_seconds[0], leaving.own_seconds[1]), (entry.widest_seconds[0], leaving.widest_seconds[1])
    return replace(
        periods[0],
        seconds=(entry.seconds[0], leaving.seconds[1]),
        shared=(entry.shared[0], leaving.shared[1]),
        bounds=None if own == widest else ((own[0], max(own)), widest),
        is_cut=any(period.is_cut for period in periods),
        arrivals=arrivals,
    )


def _with_stage(
    limit: Limit, selector: Selector, stage: StagePeriod, groups: Sequence[LoadGroup], load: LoadInfo
) -> Limit:
    has_others = len(groups) < len(load.profile.groups)
    classes = tuple(name for group in groups for name in group.classes) if has_others else ()
    stage = replace(stage, schedules=tuple(group.name for group in groups), classes=classes)
    return replace(limit, operation=str(replace(selector, stage=0)) or None, stage=stage)


def _unmeasured(limit: Limit, why: Message) -> Result:
    return Result(None, False, why.with_prefix(f"{limit.left} was not measured: "))

"""What to do about an inconclusive comparison: the load that would decide it, or the limit that it does confirm."""

import math
from collections.abc import Iterator, Sequence
from typing import Final

from swarmproof.core.portable import system
from swarmproof.core.units import NS_PER_S
from swarmproof.report.comparison.change import KEPT, UNKNOWN, Change, Objection, Outcome, Shortage, read_change
from swarmproof.report.comparison.estimates import LEAST_PAIRED
from swarmproof.report.comparison.gate import judge_changes
from swarmproof.report.comparison.periods import PAIRED_PERIOD_S, Timing, timing_of
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, some

#: Nobody would wait for more than so many times the load.
_MOST_FACTOR: Final = 100
#: Many more users would measure another system: an overloaded one.
_MOST_USERS_FACTOR: Final = 4
#: No number of users decides a shorter load.
_LEAST_S: Final = 2 * LEAST_PAIRED * PAIRED_PERIOD_S


def next_steps(changes: Sequence[Change], outcomes: Sequence[Outcome], base: Contents, run: Contents) -> Iterator[str]:
    """Yield the advice for the limits that lack data. `outcomes` are those of `judge_runs`."""
    if any(isinstance(found, Objection) for found in outcomes):
        return
    load, is_paired = run.info.load, timing_of(base, run) is not Timing.SEPARATE
    length_s = (load.end_ns - load.start_ns) / NS_PER_S if load.end_ns and load.start_ns else 0.0
    users = None if load.rate or load.profile.class_groups else round(load.target_users or load.users or 0)
    can_be_longer = length_s and not (load.has_shape or load.ended_by_schedules)
    for change, found in zip(changes, outcomes, strict=True):
        if found.outcome != UNKNOWN or found.shortage is None:
            continue
        yield shortage_text(found.shortage, change.text)
        if can_be_longer and (options := load_options(found.shortage, length_s, users)):
            yield options if is_paired else f"for both runs, {options}"
        if is_paired and (margin := _confirmed_margin(change, found, base, run)):
            yield margin


def shortage_text(shortage: Shortage, subject: str) -> str:
    """`subject` stands for a missing name."""
    has = f"{shortage.name or subject} is open after {some(shortage.count, 'request')}"
    if shortage.factor > _MOST_FACTOR:
        return f"{has}; even {_MOST_FACTOR} times as many may not decide it"
    times = f"{count(math.ceil(shortage.factor))} times as many"
    return f"{has}; it needs at least {times}" if shortage.is_least else f"{has}; at this noise it needs about {times}"


def load_options(shortage: Shortage, length_s: float, users: int | None) -> str:
    """Say how to get the requests that a load of this length lacks, or return "". `users` is None with a rate."""
    if shortage.factor > _MOST_FACTOR:
        return ""
    factor = math.ceil(shortage.factor)
    needed_s = max(_LEAST_S, factor * length_s)
    more = min(factor, _MOST_USERS_FACTOR)
    longer = f"use -t {_time_option(needed_s)}"
    if not users or needed_s / more < _LEAST_S:
        return longer
    return f"{longer}, or -u {users * more} -t {_time_option(needed_s / more)} if the builds can take that many users"


def _time_option(seconds: float) -> str:
    return f"{math.ceil(round(seconds) / 60)}m"


def _confirmed_margin(change: Change, found: Outcome, base: Contents, run: Contents) -> str:
    """The intervals hold for any limit, also for one that is chosen afterwards. The gate must agree to it."""
    intervals = [one.interval for one in found.names if one.outcome == UNKNOWN] or [found.interval]
    worst = max((one.high if change.above else -one.low) if one else math.inf for one in intervals)
    if not 0 < worst < (math.inf if change.above and not change.statistic.is_ratio else 0.99):
        return ""
    steps = 100 if change.statistic.is_ratio else 1
    percent, (sign, direction) = (math.floor(100 * steps * worst) + 1) / steps, ">+" if change.above else "<-"
    wider = read_change(f"{change.subject} {sign} {direction}{percent:g}%")
    (confirmed,) = judge_changes([wider], base, run)
    if confirmed.outcome != KEPT:
        return ""
    passes = f"--fail-if {system.quote(wider.text)} passes"
    if change.above and change.statistic.is_ordered and any(one.outcome == KEPT for one in confirmed.names):
        return f"these runs show that no compared name is more than {percent:g}% slower: {passes}"
    return f"with these runs, {passes}"

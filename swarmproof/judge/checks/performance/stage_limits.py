"""What a stage's samples leave open about a limit that they keep.

A request counts in the stage in which it ended. So the slowest of a stage can be missing from it, and a stage that the
server froze in would have only quick ones.
"""

import math
from collections.abc import Callable, Collection, Mapping
from typing import Final

import numpy as np

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.stalled_limits import times_in
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.phases import seconds_with_requests
from swarmproof.judge.wording import grouped, plural
from swarmproof.records.breakdown.stage_period import StagePeriod
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.metrics import METRIC
from swarmproof.records.run.load_info import LoadInfo

#: Random arrivals fall short of their mean by more standard deviations in about one stage of a thousand.
_CHANCE_DEVIATIONS: Final = 3
#: The requests of a larger burst share so many times.
_MAX_POINTS: Final = 10_000
_TIMED: Final = (Ending.SUCCEEDED, Ending.FAILED, Ending.NO_RESPONSE)


def why_stage_was_cut(limit: Limit, *, is_missed: bool) -> Message | None:
    """A part of a stage can miss a limit, but cannot meet one, or show that a total was not reached."""
    if limit.stage is None or not limit.stage.is_cut or (is_missed and not limit.awaits_total):
        return None
    text = f"only a part of stage {limit.stage.number} ran, until {limit.stage.step.end_s:.1f} s"
    return Message(text, "let the load run to the end of that stage")


def why_load_was_spared(stage: StagePeriod | None, load: LoadInfo, of_run: Message | None) -> Message | None:
    """Return why the server did not get its rate, or that of a stage. `of_run` says so for the whole run.

    An overload in a later stage does not concern a stage that got its rate.
    """
    if stage is None or (arrivals := stage.arrivals()) is None:
        return of_run
    asked, sent = arrivals
    beyond_allowed = (1 - MAX_MISSING_SHARE) * asked - sent
    if beyond_allowed > _CHANCE_DEVIATIONS * math.sqrt(asked) * (not of_run):
        text = f"stage {stage.number} sent only {grouped(round(sent))} of its {plural(round(asked), 'arrival')}"
        return of_run or Message(text, "see what was asked and sent in the table by stage, and add users")
    held_back = {name for name, outcome in load.outcomes.items() if outcome.waited_at_limit}
    return None if held_back <= set(stage.schedules) else of_run


def why_later_ends_may_miss(samples: Samples, tolerated_s: Callable[[float], float]) -> Message | None:
    """Return why a limit is unknown; None if it also holds with what was still running at the end of its stage.

    `tolerated_s` returns how much of the users' time a percentile leaves out in a period of a given length.
    """
    limit, info, stage = samples.limit, samples.info, samples.limit.stage
    is_of_waits = limit.is_upper and not (info and (info.kind == METRIC or not info.is_time))
    if stage is None or not is_of_waits or not (limit.bounds_waits or limit.statistic.is_ratio):
        return None
    if not (last := [window for window in samples.windows() if window.stretches[-1][1] == stage.seconds[1]]):
        return None  # the limit's phase is over before the stage is
    running = _running_at(samples, stage.seconds[1], stage.span.end_s)
    if limit.statistic.is_ratio:
        text = _later_failures(last[-1], stage, running)
    else:
        text = _later_times(last[-1], stage, running, tolerated_s(stage.step.length_s))
    return (
        Message(text, "add a stage at the same level, in which they can end, and limit that one too") if text else None
    )


def _noun(samples: Samples) -> str:
    return "block" if samples.info else "task" if samples.task else "request"


def _later_failures(last: Samples, stage: StagePeriod, running: Mapping[int, Histogram]) -> str:
    """Describe those that failed after the stage, if they would miss the limit in its `last` window."""
    bad = sum(_bad_among(last, at_s, stage.span.end_s) for at_s in running)
    total = sum(times.total for times in running.values())
    if not bad or last.limit.holds((_bad_outcomes(last) + bad) / (_size(last) + total)):
        return ""
    return f"up to {plural(bad, _noun(last))} began before the stage's end and failed after it"


def _later_times(last: Samples, stage: StagePeriod, running: Mapping[int, Histogram], tolerated_s: float) -> str:
    """Describe the slow ones that ended after the stage, if they would miss the limit in its `last` window."""
    limit, later = last.limit, merge(list(running.values()))
    if not (slow := later.above(limit.value * US_PER_S)).total:
        return ""
    own = merge([times_in(last, *stretch) for stretch in last.stretches])
    # A user that waits sends nothing else, so a long wait is also weighed by its part of the stage.
    waited_s, (first, stop) = 0.0, stage.seconds
    for at_s, times in running.items():
        after_s = at_s + 1 - stage.span.end_s
        long = times.above((after_s + max(limit.value, BLOCKED_AFTER_S)) * US_PER_S)
        waited_s += min(long.sum_us / US_PER_S - long.total * after_s, long.total * (stop - first))
    if limit.holds(last.figure_of(merge([own, later]))) and waited_s <= tolerated_s:
        return ""
    began = f"{plural(slow.total, _noun(last))} began before the stage's end"
    return f"{began}, and took up to {slow.max_us / US_PER_S:.1f} s, which counts in a later stage"


def _running_at(samples: Samples, stop: int, end_s: float) -> dict[int, Histogram]:
    """Return, for each second from `stop` on, the times of its samples that had begun before `end_s`."""
    store = samples.store
    if samples.info:
        values, end = samples.info.values(), (store.metrics.extent or (0, 0))[1]
        longest_s = max((part.maximum for part in (values.complete, values.incomplete) if part.count), default=0.0)
    else:
        longest_s = store.histogram(samples.request).max_us / US_PER_S
        end = max(seconds_with_requests(store), default=0) + 1
    found = {
        at_s: max(_too_long(samples, at_s, end_s), _sent_before(samples, at_s, end_s), key=lambda times: times.total)
        for at_s in range(stop, min(math.ceil(end_s + longest_s), end))
    }
    return {at_s: times for at_s, times in found.items() if times.total}


def _too_long(samples: Samples, second: int, end_s: float) -> Histogram:
    """Return the times of one second that are too long to have begun after `end_s`."""
    return times_in(samples, second, second + 1).above((second + 1 - end_s) * US_PER_S)


def _sent_before(samples: Samples, second: int, end_s: float, endings: Collection[Ending] = _TIMED) -> Histogram:
    """Return the times of one second's requests that were sent before `end_s`, as far as their bursts show it.

    A burst of slow requests has its first and last times. The others are taken to be evenly spread between those.
    """
    found, before_s = [], end_s - samples.store.blur_ns / NS_PER_S
    for burst in () if samples.info else samples.store.bursts(samples.request, second, second + 1):
        has_waited = burst.first_sent_s < burst.first_ended_s
        if burst.ending in endings and has_waited and burst.first_sent_s < before_s:
            count = max(min(int(burst.requests), _MAX_POINTS), 1)
            sent_s = np.linspace(burst.first_sent_s, burst.last_sent_s, count)
            took_s = (np.linspace(burst.first_ended_s, burst.last_ended_s, count) - sent_s)[sent_s < before_s]
            weights = np.full(len(took_s), math.ceil(burst.requests / count))
            found.append(Histogram.of((took_s * US_PER_S).round().astype(np.int64), weights))
    return merge(found)


def _bad_among(samples: Samples, second: int, end_s: float) -> int:
    """Count the bad outcomes of one second that may be of samples which began before `end_s`."""
    running = max(_too_long(samples, second, end_s).total, _sent_before(samples, second, end_s, [Ending.FAILED]).total)
    return min(running, _bad_outcomes(samples.within((second, second + 1))))


def _bad_outcomes(samples: Samples) -> int:
    if samples.info:
        return samples.values.failed + samples.values.unfinished
    return samples.outcomes[1 if samples.limit.statistic.counts_failures else 2]


def _size(samples: Samples) -> int:
    return samples.values.complete.count + samples.values.failed if samples.info else sum(samples.outcomes)

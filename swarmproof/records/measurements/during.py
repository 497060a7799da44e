"""Decides which response times are those during faults, for thresholds, outages.csv and the report.

Requests are recorded by the second in which they ended, so the seconds in which a fault begins and ends also hold
requests that it never met. If it slows a closed load, those outnumber the requests that it did meet. A figure is
therefore the higher of two: that of every request that may have met a fault, and that of those that certainly did.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from swarmproof.core import intervals
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.metric_store import MetricInfo, MetricStore, Values
from swarmproof.records.run.faults import FaultRecord, faults_of_phases


class Period(NamedTuple):
    """When a fault was requested, when it was seen to be in force, and when it ended."""

    begin_ns: int
    effect_ns: int
    end_ns: int


class TimesDuring(NamedTuple):
    """The response times of the requests that may have met a fault, and of those among them that certainly did."""

    possible: Histogram
    certain: Histogram

    @property
    def total(self) -> int:
        return self.possible.total

    def figure(self, of: Callable[[Histogram], float]) -> float | None:
        """Return a figure such as the mean; None without a request."""
        return max((of(times) for times in self if times.total), default=None)

    def percentiles_us(self, percents: Sequence[float]) -> list[float]:
        return list(map(max, self.possible.percentiles_us(percents), self.certain.percentiles_us(percents)))


def periods_of(faults: Iterable[FaultRecord], stop: int) -> list[Period]:
    """Return the periods of the faults that took effect. One that was not healed lasts until second `stop`."""
    return [
        Period(
            min(fault.requested_ns or fault.effect_ns, fault.effect_ns),
            fault.effect_ns,
            stop * NS_PER_S if fault.healed_ns is None else fault.healed_ns,
        )
        for fault in faults_of_phases(faults)
        if fault.effect_ns is not None
    ]


def touched_seconds(periods: Iterable[Period], first: int, stop: int) -> set[int]:
    """Return the seconds from `first` to before `stop` in which a fault may have been in force at some moment."""
    spans = ((one.begin_ns // NS_PER_S, one.end_ns // NS_PER_S + 1) for one in periods)
    return {at_s for begin, end in spans for at_s in range(max(first, begin), min(stop, end))}


def filled_seconds(periods: Iterable[Period], first: int, stop: int) -> set[int]:
    """Return the seconds from `first` to before `stop` throughout which a fault was in force."""
    spans = ((-(-one.effect_ns // NS_PER_S), one.end_ns // NS_PER_S) for one in periods)
    return {at_s for begin, end in spans for at_s in range(max(first, begin), min(stop, end))}


def joined(seconds: Iterable[int]) -> list[tuple[int, int]]:
    """Return each run of consecutive seconds as (first, stop)."""
    return intervals.joined((second, second + 1) for second in seconds)


def times_during(
    ended_in: Callable[[int, int], Histogram],
    periods: Sequence[Period],
    first: int,
    stop: int,
    *,
    whole: Histogram | None = None,
) -> TimesDuring:
    """Return the times during these faults. `ended_in(first, stop)` gives those of the requests that ended then.

    `whole` is the result of that call, if the caller has it already.
    """
    whole = ended_in(first, stop) if whole is None else whole
    touched, filled = touched_seconds(periods, first, stop), filled_seconds(periods, first, stop)
    possible = [ended_in(*stretch) for stretch in joined(touched)]
    certain = [ended_in(*stretch) for stretch in joined(filled)]
    for at_s, since_ns in _since_heal_ns(periods, whole.max_us // US_PER_S, first, stop).items():
        in_flight = ended_in(at_s, at_s + 1).above(since_ns / 1000)
        if at_s not in touched:
            possible.append(in_flight)
        if filled:  # alone, these would be only the slowest requests
            certain.append(in_flight)
    return TimesDuring(merge(possible), merge(certain))


def times_after(
    ended_in: Callable[[int, int], Histogram], periods: Sequence[Period], first: int, stop: int
) -> Histogram:
    """Return the times of the requests that ended from second `first` to before `stop`, and certainly met no fault."""
    calm = set(range(first, stop)) - touched_seconds(periods, first, stop)
    since_ns = _since_heal_ns(periods, ended_in(first, stop).max_us // US_PER_S, first, stop)
    early = [ended_in(at_s, at_s + 1).not_above((since_ns[at_s] - NS_PER_S) / 1000) for at_s in calm & since_ns.keys()]
    return merge([*early, *(ended_in(*stretch) for stretch in joined(calm - since_ns.keys()))])


def values_during(
    store: MetricStore, info: MetricInfo, periods: Sequence[Period], whole: tuple[int, int]
) -> list[Values]:
    """As `times_during`, for a metric or group of times: the possible values, and the certain ones."""
    touched, filled = touched_seconds(periods, *whole), filled_seconds(periods, *whole)
    possible, certain = [store.values(info.name, joined(touched))], [store.values(info.name, joined(filled))]
    every = info.values()
    longest_s = max((int(one.maximum) for one in (every.complete, every.incomplete) if one.count), default=0)
    for at_s, since_ns in _since_heal_ns(periods, longest_s, *whole).items():
        in_flight = store.values(info.name, [(at_s, at_s + 1)]).above(since_ns / NS_PER_S)
        if at_s not in touched:
            possible.append(in_flight)
        if filled:
            certain.append(in_flight)
    return [Values.merged(possible), Values.merged(certain)]


def _since_heal_ns(periods: Sequence[Period], longest_s: int, first: int, stop: int) -> dict[int, int]:
    """By second, the time from the latest heal to its end. What took longer was in flight at the heal."""
    filled = filled_seconds(periods, first, stop)
    return {
        at_s: (at_s + 1) * NS_PER_S - one.end_ns
        for one in sorted(periods, key=lambda one: one.end_ns)
        for at_s in range(max(one.end_ns // NS_PER_S, first), min(one.end_ns // NS_PER_S + longest_s + 2, stop))
        if at_s not in filled
    }

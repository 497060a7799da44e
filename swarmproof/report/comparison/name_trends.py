"""The response times of each request name over several runs, and the names that have drifted."""

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import median
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.comparison.drift import LEAST_RUNS, has_drifted
from swarmproof.report.comparison.load_settings import NOT_SET, load_settings, option_settings
from swarmproof.report.contents import Contents
from swarmproof.report.topics.load_account import class_schedules

#: The percentiles that are followed, with the requests that a run needs for each.
LEAST_REQUESTS: Final = {"p50": 5, "p95": 100}
#: The series that show how slow a run was as a whole.
_MOST_WITNESSES: Final = 20
#: A build number or a version. A commit's hash is hardly ever one, and never in all runs.
_NUMBERED: Final = re.compile(r"v?[0-9]+(\.[0-9]+)*")

#: The name and the text of each setting of a load.
type Settings = frozenset[tuple[str, str]]


class NameFigures(NamedTuple):
    """What a trend keeps of one request name in one run."""

    requests: int
    p50_us: float
    p95_us: float
    max_us: int


def name_figures(store: LatencyStore) -> dict[str, NameFigures]:
    summaries = ((name, store.summary(name)) for name in store.operations())
    return {name: NameFigures(one.count, one.p50_us, one.p95_us, int(one.max_us)) for name, one in summaries}


@dataclass(slots=True)
class Drift:
    """A percentile that has risen, from its value in the first run that was compared to that in the last."""

    figure: str
    #: Places in the trend's runs.
    first: int
    last: int
    runs: int


@dataclass(slots=True)
class NameTrend:
    """One request name. Each list has an entry for every run; a time is None where there were too few requests."""

    name: str
    counts: list[int]
    #: By percentile.
    times_us: dict[str, list[float | None]] = field(default_factory=dict)
    drift: Drift | None = None


def axis_label(labels: Sequence[Mapping[str, str]]) -> str:
    """Return the name of the label that tells the most runs apart, preferably by numbers; "" if none differs."""
    names = dict.fromkeys(name for of_run in labels for name in of_run)
    values = {name: {of_run.get(name, "") for of_run in labels} for name in names}
    differing = [name for name in names if len(values[name]) > 1]
    return max(differing, key=lambda name: (len(values[name]), _are_numbered(values[name])), default="")


def _are_numbered(values: Iterable[str]) -> bool:
    return all(map(_NUMBERED.fullmatch, values))


def in_order(places: Sequence[int], values: Sequence[str]) -> list[int]:
    """Sort runs by a label that numbers them all, since an old build may be run again later. Otherwise keep them."""
    if not _are_numbered(values):
        return list(places)
    return sorted(places, key=lambda place: [int(part) for part in values[place].removeprefix("v").split(".")])


def comparable(runs: Iterable[Settings]) -> tuple[list[int], list[str]]:
    """Return the places of the runs with the most frequent `load_of`, and the settings in which the others differ."""
    loads = {place: load for place, load in enumerate(runs) if load}
    if not loads:
        return [], []
    ((usual, _),) = Counter(reversed(loads.values())).most_common(1)  # of equally frequent ones, the newest
    differing = {name for load in loads.values() for name, _ in load ^ usual}
    return [place for place, load in loads.items() if load == usual], sorted(differing)


def load_of(run: Contents) -> Settings:
    """Return what a run was asked for; nothing if it has no requests.

    A server's port and the moment of a Ctrl-C often differ, and change no time.
    """
    if not run.latency.operations():
        return frozenset()
    info = run.info
    settings = {name: one.text for name, one in (load_settings(info) | (option_settings(info) or {})).items()}
    settings |= {f"load of {name}": text for name, text in class_schedules(info.load).items()}
    settings |= {
        "run time": str(info.load.run_time_s),
        "stages": str(info.load.stages_s),
        "faults": str(info.stored_plan.fault),
        "--fast-requests": str(bool(info.load.fast_requests)),
        "--host": _without_ports(settings.get("--host", NOT_SET)),
    }
    return frozenset(settings.items())


def _without_ports(hosts: str) -> str:
    try:
        return urlsplit(hosts).hostname or hosts
    except ValueError:
        return hosts


def name_trends(runs: Sequence[Mapping[str, NameFigures]], compared: Sequence[int]) -> list[NameTrend]:
    """Return the names that have drifted over the `compared` places, and then the others, the busiest first."""
    names = dict.fromkeys(name for run in runs for name in run)
    trends = [_trend_of(name, [run.get(name) for run in runs]) for name in names]
    series = [
        (trend, figure, {place: time_us for place in compared if (time_us := times_us[place])})
        for trend in trends
        for figure, times_us in trend.times_us.items()
    ]
    examined = [one for one in series if len(one[2]) >= LEAST_RUNS]
    busiest = sorted(examined, key=lambda one: -sum(one[0].counts))[:_MOST_WITNESSES]
    for trend, figure, points in examined:
        others = [of_other for other, its_figure, of_other in busiest if other is not trend and its_figure == figure]
        if trend.drift is None and has_drifted(list(points.values()), len(examined), _slowness(others, points)):
            trend.drift = Drift(figure, min(points), max(points), len(points))
    return sorted(trends, key=lambda trend: (trend.drift is None, -sum(trend.counts)))


def _trend_of(name: str, by_run: Sequence[NameFigures | None]) -> NameTrend:
    trend = NameTrend(name, [one.requests if one else 0 for one in by_run])
    for figure, least in LEAST_REQUESTS.items():
        trend.times_us[figure] = [
            getattr(one, f"{figure}_us") or None if one and one.requests >= least else None for one in by_run
        ]
    return trend


def _slowness(series: Sequence[Mapping[int, float]], places: Iterable[int]) -> list[float]:
    """Return the median factor by which these series exceed their own medians, at each place."""
    usual = [(points, median(points.values())) for points in series]
    return [median([points[at] / us for points, us in usual if at in points] or [1.0]) for at in places]

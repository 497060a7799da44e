"""The result of a trend: what changed from the first run to the newest, and the figures of all runs."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.report.comparison.drift import (
    LEAST_RISE,
    LEAST_RUNS,
    PLAIN_JUMP,
    has_drifted,
    largest_spike,
    runs_since_jump,
)
from swarmproof.report.comparison.estimates import HIGHER, LOWER, TOO_FEW, WITHIN
from swarmproof.report.comparison.name_trends import (
    LEAST_REQUESTS,
    NameFigures,
    NameTrend,
    Settings,
    comparable,
    load_of,
    name_figures,
)
from swarmproof.report.comparison.result.beside_times import (
    Side,
    failure_lines,
    loss_lines,
    name_lines,
    verdict_lines,
)
from swarmproof.report.comparison.result.opening import (
    ALL_REQUESTS,
    ONE_RESPONSE,
    Line,
    Opening,
    Shift,
    Times,
    Tone,
    Unit,
    noise_words,
)
from swarmproof.report.comparison.trend_of_runs import RunRow, Trend, row_of, row_with_changes, trend_of, trend_order
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import some


@dataclass(frozen=True, slots=True)
class TrendResult:
    """The names of `trend` are in the order of the opening, the worst first."""

    opening: Opening
    trend: Trend

    def to_json(self) -> dict[str, Any]:
        sentences = [*(line.text for line in self.opening.lines), *self.trend.sentences]
        return {"what_changed": self.opening.to_json()} | self.trend.to_json() | {"sentences": sentences}


class _Run(NamedTuple):
    """All that a trend keeps of a run, whose records take megabytes."""

    row: RunRow
    names: dict[str, NameFigures]
    load: Settings
    side: Side


class _Series:
    """Judges the figures of a trend against their scatter between the runs that have the same load."""

    def __init__(self, trend: Trend) -> None:
        self._trend, self._words = trend, trend.words()
        plan = trend.runs[-1].plan
        self.measured = [place for place, row in enumerate(trend.runs) if row.count and row.plan == plan]
        #: Runs with the same load say nothing about a newer one with another.
        self.has_newest = bool(self.measured) and self.measured[-1] in trend.compared
        self._figures = sum(len(self._points(us)) >= LEAST_RUNS for one in trend.names for us in one.times_us.values())
        self._spikes = {
            figure: largest_spike(list(self._points(one.times_us[figure]).values()) for one in trend.names)
            for figure in LEAST_REQUESTS
        }

    def _points(self, values: Sequence[float | None], places: Sequence[int] | None = None) -> dict[int, float]:
        return {at: value for at in (self._trend.compared if places is None else places) if (value := values[at])}

    def of_name(self, name: NameTrend) -> list[Shift]:
        drifted = name.drift.figure if name.drift else ""
        found = (
            self.shift(name.name, figure, Unit.MICROSECONDS, times_us, has_risen=figure == drifted)
            for figure, times_us in name.times_us.items()
        )
        return [shift for shift in found if shift]

    def shift(
        self, name: str, figure: str, unit: Unit, values: Sequence[float | None], *, has_risen: bool = False
    ) -> Shift | None:
        """Return None unless two runs have the figure."""
        points = self._points(values)
        noise = f"the noise of {len(points)} runs"
        if has_risen:
            says, words, first = HIGHER, f"drifted {noise_words(HIGHER, noise)}", min(points)
        elif self.has_newest and len(points) >= LEAST_RUNS:
            says, words, first = self._judge(points, noise, self._spikes.get(figure))
        else:
            points = self._points(values, self._trend.compared if self._has_pair else self.measured)
            says, words, first = TOO_FEW, noise_words(TOO_FEW, noise), min(points, default=0)
        if len(points) < 2:
            return None
        last = max(points)
        runs = self._words[first], self._words[last]
        # An earlier regression that was taken back looks like a spike, and must not hide the next one.
        is_peak = (says, figure) == (WITHIN, "p50") and points[last] >= PLAIN_JUMP * max([*points.values()][:-1])
        return Shift(name, figure, unit, points[first], points[last], says, words, runs=runs, is_peak=is_peak)

    @property
    def _has_pair(self) -> bool:
        return self.has_newest and len(self._trend.compared) > 1

    def _judge(self, points: Mapping[int, float], noise: str, spike: float | None) -> tuple[str, str, int]:
        """Return the direction, its words, and the place of the run to compare the newest with."""
        places, values, figures = list(points), list(points.values()), max(1, self._figures)
        for says, series in ((HIGHER, values), (LOWER, [1 / value for value in values])):
            if runs := runs_since_jump(series, figures, spike or largest_spike([values])):
                words = f"{noise_words(says, noise)}, for {some(runs, 'run')} so far"
                return says, words, places[-runs - 1]
        says = LOWER if has_drifted(values[::-1], figures) else WITHIN
        return says, noise_words(says, noise), places[0]


def result_of_trend(contents: Iterable[Contents], *, with_changes: bool = False) -> TrendResult:
    """The runs may come in any order. None is kept, so they can be read one at a time."""
    row = row_with_changes if with_changes else row_of
    runs = [_Run(row(one), name_figures(one.latency), load_of(one), Side.of(one)) for one in contents]
    places, label = trend_order([run.row for run in runs])
    runs = [runs[place] for place in places]
    alike, settings = comparable(run.load for run in runs)
    trend = trend_of([run.row for run in runs], [run.names for run in runs], label, alike)
    series = _Series(trend)
    timed = [one for one in trend.names if sum(map(bool, one.counts)) > 1]
    longest = _longest_response(trend, runs, series.measured)
    by_name = [[*series.of_name(one), *(shift for shift in longest if shift.name == one.name)] for one in timed]
    # The tests of a trend apply their least change themselves, and say nothing about smaller ones.
    times = replace(Times.of(by_name, (), 0, _rule(trend, series, settings)), unnamed_below=LEAST_RISE)
    is_blind = times.is_blind or not (series.has_newest and trend.runs[-1].count)
    others = list(_other_lines(trend, runs))
    if settings and not is_blind:
        text = f"only {len(trend.compared)} of the {len(runs)} runs are compared; the others differ in"
        others.append(Line("load", f"{text} {name_some(settings)}"))
    opening = Opening.of(replace(times, is_blind=is_blind), list(_whole_runs(trend, series)), others)
    order = opening.places()
    names = sorted(trend.names, key=lambda one: order.get(one.name, len(order)))
    return TrendResult(opening, replace(trend, names=names))


def _longest_response(trend: Trend, runs: Sequence[_Run], places: Sequence[int]) -> list[Shift]:
    """Return that of the newest run beside its name's longest in the others, if it is suspect, as after an outage."""
    if len(places) < 2:
        return []
    *earlier, last = places
    words = trend.words()
    after_us, name = max((figures.max_us, name) for name, figures in runs[last].names.items())
    before_us, first = max((one.max_us if (one := runs[at].names.get(name)) else 0, at) for at in earlier)
    shift = Shift(name, "max", Unit.MICROSECONDS, before_us, after_us, TOO_FEW, ONE_RESPONSE)
    return [replace(shift, runs=(words[first], words[last]))] if before_us and shift.is_suspect else []


def _rule(trend: Trend, series: _Series, settings: Sequence[str]) -> str:
    """Say why a name cannot be told from the noise."""
    if len(plans := list(dict.fromkeys(row.plan for row in trend.runs))) > 1:
        return f"the runs use {len(plans)} plans ({name_some(plans)})"
    if not trend.runs[-1].count:
        return "the newest run has no requests"
    needs = f"measuring the noise between runs takes at least {LEAST_RUNS} runs"
    if len(trend.compared) < LEAST_RUNS and not settings:
        return f"{needs}, not {len(trend.compared)}; `swarmproof compare` judges two runs by the noise within them"
    if len(trend.compared) < LEAST_RUNS or not series.has_newest:
        return f"{needs} with the load of the newest; these differ in {name_some(settings)}"
    return f"{needs} in which a request has {LEAST_REQUESTS['p50']} responses"


def _whole_runs(trend: Trend, series: _Series) -> Iterator[tuple[Shift, Line]]:
    rates = series.shift(ALL_REQUESTS, "the rate", Unit.PER_SECOND, [row.rate for row in trend.runs])
    if rates and rates.is_clear(0):
        tone = Tone.BAD if rates.says == LOWER else Tone.NEUTRAL
        yield rates, Line("rate", rates.text, tone, f"a {rates.says} rate")


def _other_lines(trend: Trend, runs: Sequence[_Run]) -> Iterator[Line]:
    sides = [run.side._replace(word=word) for word, run in zip(trend.words(), runs, strict=True)]
    newest = sides[-1] = sides[-1]._replace(word="the newest run")
    alike = [side for side, row in zip(sides, trend.runs[:-1], strict=False) if row.plan == trend.runs[-1].plan]
    if first := next((side for side in alike if side.outcomes), None):
        yield from name_lines(first, newest)
        yield from failure_lines(first, newest)
    yield from loss_lines(sides)
    yield from verdict_lines(newest, is_newest=True)
    invalid = [row.name for row in trend.runs if row.verdict == "invalid"]
    if earlier := sum(row.verdict == "invalid" for row in trend.runs[:-1]):
        text = f"{len(invalid)} of {len(runs)} runs are invalid: {name_some(invalid)}"
        yield Line("verdict", text, Tone.DOUBTFUL, some(earlier, "invalid earlier run"))

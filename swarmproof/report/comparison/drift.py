"""Decides whether a figure has risen over a series of runs by more than their scatter explains.

Runs differ far more than their requests suggest, so each run is one observation. A rise may be a line, a line with one
run off it, or a step with several runs on either side. Each gets Student's t-test, and they share the chance of a false
alarm (Bonferroni's correction). Noise in times is proportional while growth is often additive, so both the times and
their logarithms are tried. A busy machine slows all names of a run, so one more line allows for the other names.
A step that is as large as a slowdown after a fault needs no test.
"""

import math
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.outages.slowdowns.norms import SLOWDOWN_FACTOR

#: Fewer runs say too little about their scatter.
LEAST_RUNS: Final = 5
#: The chance that any figure of a trend is named although none has changed.
FALSE_ALARMS: Final = 0.01
#: A smaller rise is not worth a search, however steady it is.
LEAST_RISE: Final = 0.2
#: The runs that a step needs on each side. Outliers are slow runs, so the later level needs more.
_LEAST_BEFORE_STEP: Final = 2
_LEAST_AFTER_STEP: Final = 3
#: A jump is judged by the scatter of the runs before it alone, which takes so many.
_LEAST_BEFORE_JUMP: Final = 3
#: A jump by this factor needs no test, which few runs of many names would hardly ever pass.
PLAIN_JUMP: Final = 2
#: A jump of one run must exceed this power of the largest spike in so many runs.
_SPIKE_POWER: Final = 1.5
_SPIKE_RUNS: Final = 12
#: Among more figures, one too often ends with three outliers in a row, so a step needs one more run.
_FEW_FIGURES: Final = 10
#: Equal figures come from the histogram's three digits, and prove no scatter below this share.
_LEAST_SCATTER: Final = 0.005

_Array = NDArray[np.float64]


class _Fits(NamedTuple):
    """Lines of least squares, as sums of the products of deviations from the means. Each array has one entry a line."""

    xx: _Array
    xy: _Array
    yy: _Array
    #: How far the last point lies to the right of the first.
    widths: _Array
    freedom: int

    @property
    def slopes(self) -> _Array:
        slopes: _Array = self.xy / np.maximum(self.xx, np.finfo(float).eps)
        return slopes

    def t_values(self, least_scatter: float) -> _Array:
        """Return the slopes in standard errors."""
        scatters = np.sqrt(np.maximum(self.yy - self.slopes * self.xy, 0) / self.freedom)
        values: _Array = self.slopes * np.sqrt(self.xx) / np.maximum(scatters, least_scatter)
        return values


def has_drifted(values: Sequence[float], figures: int, others: Sequence[float] = ()) -> bool:
    """Whether these positive values, oldest first, have risen. `figures` is the number of series that are examined.

    `others` says how slow the other names were in each run, as a factor.
    """
    runs = len(values)
    if runs < LEAST_RUNS:
        return False
    times, places = np.array(values, dtype=float), np.arange(runs, dtype=float)
    steps = np.arange(_LEAST_BEFORE_STEP, runs - _LEAST_AFTER_STEP + 1)
    least_after, most_before = np.minimum.accumulate(times[::-1])[::-1], np.maximum.accumulate(times)
    if (least_after[steps] >= SLOWDOWN_FACTOR * most_before[steps - 1]).any():
        return True
    models = [(2 / 5, partial(_line, places))]
    if runs > LEAST_RUNS:
        models.append((1 / 5, partial(_lines_without_one, places)))
    if figures > _FEW_FIGURES:
        steps = steps[:-1]
    if len(steps):
        models.append((1 / 5, partial(_steps, steps)))
    chances = [_chance_of_rise(fit, times) / share for share, fit in models]
    if len(set(others)) > 1:
        chances.append(_chance_of_rise(partial(_line, places), times, np.array(others, dtype=float)) / (1 / 5))
    return min(chances) < FALSE_ALARMS / figures


def largest_spike(series: Iterable[Sequence[float]]) -> float:
    """Return the largest factor by which a recent run of any series lay above both its neighbours, or below them."""
    triples = (zip(values, values[1:], values[2:], strict=False) for values in (one[-_SPIKE_RUNS:] for one in series))
    factors = (max(value / max(a, b), min(a, b) / value) for of_series in triples for a, value, b in of_series)
    return max(factors, default=1.0)


def runs_since_jump(values: Sequence[float], figures: int, spike: float = 1.0) -> int:
    """Return how many of the newest values lie far above the earlier ones, or 0. They may be too few for a drift.

    The lowest of them must have doubled, or exceed the prediction interval of the earlier logarithms. That interval
    does not allow for outliers, of which many names have some in every run, so it must also exceed the `largest_spike`.
    """
    logarithms, least = np.log(values), math.log(min(spike**_SPIKE_POWER, SLOWDOWN_FACTOR))
    for runs in range(min(_LEAST_AFTER_STEP, len(values) - _LEAST_BEFORE_JUMP), 0, -1):
        earlier, lowest = logarithms[:-runs], logarithms[-runs:].min()
        if (rise := lowest - earlier.max()) < max(math.log1p(LEAST_RISE), least / runs):
            continue
        scatter = max(float(earlier.std(ddof=1)), _LEAST_SCATTER) * math.sqrt(1 + 1 / len(earlier))
        chance = student_tail(float(lowest - earlier.mean()) / scatter, len(earlier) - 1)
        if rise >= math.log(PLAIN_JUMP) or chance * _LEAST_AFTER_STEP < FALSE_ALARMS / figures:
            return runs
    return 0


def _chance_of_rise(fit: Callable[[_Array], _Fits], times: _Array, others: _Array | None = None) -> float:
    """Return the least p-value of the lines that rise enough, times the number of all lines."""
    of_logarithms = fit(np.log(times))
    rises = of_logarithms.slopes * of_logarithms.widths >= math.log1p(LEAST_RISE)
    if others is None:
        of_times = fit(times)
    else:
        of_logarithms, of_times = _line_beyond(np.log(times), np.log(others)), _line_beyond(times, others)
    t = np.maximum(of_times.t_values(_LEAST_SCATTER * float(times.mean())), of_logarithms.t_values(_LEAST_SCATTER))
    return student_tail(float(t.max(where=rises, initial=0.0)), of_times.freedom) * len(t)


def _line(xs: _Array, ys: _Array) -> _Fits:
    xs, ys = xs - xs.mean(), ys - ys.mean()
    xx, xy, yy, width = (np.array([value], dtype=float) for value in (xs @ xs, xs @ ys, ys @ ys, xs[-1] - xs[0]))
    return _Fits(xx, xy, yy, width, len(xs) - 2)


def _lines_without_one(xs: _Array, ys: _Array) -> _Fits:
    """Fit a line for each run that can be left out."""
    whole, weight = _line(xs, ys), len(xs) / (len(xs) - 1)
    xs, ys = xs - xs.mean(), ys - ys.mean()
    widths = np.repeat(whole.widths, len(xs))
    widths[0], widths[-1] = xs[-1] - xs[1], xs[-2] - xs[0]
    xx, xy, yy = whole.xx - weight * xs * xs, whole.xy - weight * xs * ys, whole.yy - weight * ys * ys
    return _Fits(xx, xy, yy, widths, whole.freedom - 1)


def _steps(steps: NDArray[np.int_], ys: _Array) -> _Fits:
    """Fit a line for each step, with x = 0 for so many runs and x = 1 for the later ones."""
    runs, ys, ones = len(ys), ys - ys.mean(), np.ones(len(steps))
    return _Fits(ones * steps * (runs - steps) / runs, -ys.cumsum()[steps - 1], ones * (ys @ ys), ones, runs - 2)


def _line_beyond(ys: _Array, others: _Array) -> _Fits:
    """Fit a line to what a line through `others` leaves unexplained of the runs' places and of their values."""
    places, ys = (row - _line(others, row).slopes * others for row in (np.arange(len(ys), dtype=float), ys))
    return _line(places, ys)._replace(freedom=len(ys) - 3)


def student_tail(t: float, freedom: int) -> float:
    """Return the chance that Student's t exceeds this value (Abramowitz and Stegun, 26.7.3 and 26.7.4)."""
    angle, is_odd = math.atan(t / math.sqrt(freedom)), freedom % 2
    total, term = 0.0, math.cos(angle) if is_odd else 1.0
    for power in range(is_odd, freedom - 1, 2):
        total += term
        term *= math.cos(angle) ** 2 * (power + 1) / (power + 2)
    within = math.sin(angle) * total
    return (1 - (2 / math.pi * (angle + within) if is_odd else within)) / 2

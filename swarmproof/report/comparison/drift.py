"""Decides whether a figure has risen over a series of runs by more than their scatter explains.

Runs differ far more than their requests suggest, so each run is one observation. A rise may be a line, a line with one
run off it, or a step with several runs on either side. Each gets Student's t-test, and they share the chance of a false
alarm (Bonferroni's correction). Noise in times is proportional while growth is often additive, so both the times and
their logarithms are tried. A busy machine slows all names of a run, so one more line allows for the other names.
A step that is as large as a slowdown after a fault needs no test.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Final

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


def has_drifted(values: Sequence[float], figures: int, others: Sequence[float] = ()) -> bool:
    """Whether these positive values, oldest first, have risen. `figures` is the number of series that are examined.

    `others` says how slow the other names were in each run, as a factor.
    """
    runs = len(values)
    if runs < LEAST_RUNS:
        return False
    steps = range(_LEAST_BEFORE_STEP, runs - _LEAST_AFTER_STEP + 1)
    if any(min(values[step:]) >= SLOWDOWN_FACTOR * max(values[:step]) for step in steps):
        return True
    times, places = np.array([values], dtype=float), np.arange(runs, dtype=float)[np.newaxis]
    models = [(2 / 5, places, times)]
    if runs > LEAST_RUNS:
        models.append((1 / 5, _each_left_out(places), _each_left_out(times)))
    if figures > _FEW_FIGURES:
        steps = steps[:-1]
    if steps:
        models.append((1 / 5, np.array([places[0] >= step for step in steps], dtype=float), times))
    chances = [_chance_of_rise(xs, ys) * len(xs) / share for share, xs, ys in models]
    if len(set(others)) > 1:
        chances.append(_chance_of_rise(places, times, np.array([others], dtype=float)) / (1 / 5))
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


def _each_left_out(row: _Array) -> _Array:
    size = row.size
    return np.tile(row, (size, 1))[~np.eye(size, dtype=bool)].reshape(size, size - 1)


def _chance_of_rise(xs: _Array, times: _Array, others: _Array | None = None) -> float:
    """Fit a line to each row, and return the least p-value of those that rise enough."""
    freedom, logarithms = xs.shape[1] - 2 - (others is not None), np.log(times)
    slopes, t_of_logarithms = _fit(xs, logarithms, _LEAST_SCATTER, freedom)
    rises = slopes * (xs[:, -1] - xs[:, 0]) >= math.log1p(LEAST_RISE)
    least_scatter = _LEAST_SCATTER * float(times.mean())
    if others is not None:
        factors = np.log(others)
        _, t_of_logarithms = _fit(_beyond(xs, factors), _beyond(logarithms, factors), _LEAST_SCATTER, freedom)
        xs, times = _beyond(xs, others), _beyond(times, others)
    _, t_of_times = _fit(xs, times, least_scatter, freedom)
    t = np.maximum(t_of_times, t_of_logarithms).max(where=rises, initial=0.0)
    return student_tail(float(t), freedom)


def _beyond(row: _Array, others: _Array) -> _Array:
    """Return what a line through `others` leaves unexplained of the row."""
    slopes, _ = _fit(others, row, 1.0, 1)
    return row - float(slopes[0]) * others


def _fit(xs: _Array, ys: _Array, least_scatter: float, freedom: int) -> tuple[_Array, _Array]:
    """Return the slope of each row's line of least squares, and the same in standard errors."""
    xs, ys = xs - xs.mean(axis=1, keepdims=True), ys - ys.mean(axis=1, keepdims=True)
    spreads = np.maximum((xs * xs).sum(axis=1), np.finfo(float).eps)
    slopes = (xs * ys).sum(axis=1) / spreads
    scatters = np.sqrt(((ys - slopes[:, np.newaxis] * xs) ** 2).sum(axis=1) / freedom)
    return slopes, slopes * np.sqrt(spreads) / np.maximum(scatters, least_scatter)


def student_tail(t: float, freedom: int) -> float:
    """Return the chance that Student's t exceeds this value (Abramowitz and Stegun, 26.7.3 and 26.7.4)."""
    angle, is_odd = math.atan(t / math.sqrt(freedom)), freedom % 2
    total, term = 0.0, math.cos(angle) if is_odd else 1.0
    for power in range(is_odd, freedom - 1, 2):
        total += term
        term *= math.cos(angle) ** 2 * (power + 1) / (power + 2)
    within = math.sin(angle) * total
    return (1 - (2 / math.pi * (angle + within) if is_odd else within)) / 2

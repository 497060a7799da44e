"""Keeping the times of a series changes none of them."""

import random

import numpy as np

from swarmproof.records.measurements.histogram import Histogram
from swarmproof.report.changes.samples import Series


def test_a_cached_series_has_the_same_times_in_any_period():
    seeded = random.Random(1)
    times_us = np.array([seeded.randrange(1, 10**7) for _ in range(600)])
    series = Series({}, lambda first, stop: Histogram.of(times_us[first:stop]))
    cached = series.cached()
    edges = [0, 127, 128, 129, 256, 600, *seeded.sample(range(600), 6)]
    for first in edges:
        for stop in edges:
            assert cached.times(first, stop).pack() == series.times(first, stop).pack()

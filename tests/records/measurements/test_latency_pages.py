"""A store gives the figures of the raw samples, whether its pages are in memory or in the temporary file."""

import random
import tempfile
import tracemalloc
from pathlib import Path

import numpy as np
import pytest

from swarmproof.records.measurements import latency_pages
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore

NS = 1_000_000_000


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("budget_bytes", "folder"), [(10**9, ""), (20_000, ""), (0, ""), (20_000, "missing")])
def test_windows_equal_the_samples_while_more_arrive_in_any_order(
    budget_bytes: int, folder: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(latency_pages, "BUDGET_BYTES", budget_bytes)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / folder))
    chance, store, recorder = random.Random(1), LatencyStore(), LatencyRecorder()
    samples = []
    for _ in range(100):
        for _ in range(10):
            name, at_s, took_us = chance.choice("ab"), chance.randrange(10, 200), chance.randrange(10**5)
            samples.append((name, at_s, took_us))
            recorder.record(name, at_s * NS - took_us * 1_000, at_s * NS, at_s * NS, OK)
        store.add(recorder.take())
        wanted = chance.choice(["a", "b", None])
        start, end = (chance.choice([None, edge, edge]) for edge in sorted(chance.sample(range(1, 220), 2)))
        own = [(at_s, took_us) for name, at_s, took_us in samples if wanted in (None, name)]
        times = [took_us for at_s, took_us in own if (start or 0) <= at_s < (end or 999)]
        assert store.histogram(wanted, start_s=start, end_s=end).pack() == Histogram.of(np.array(times)).pack()
        assert store.outcomes(wanted, start, end) == (len(times), 0, 0, 0)
        assert store.seconds(wanted) == sorted(dict(own))
        assert {at_s: longest for at_s, longest, _ in store.counts_by_second(wanted)} == dict(sorted(own))
    assert not list(tmp_path.iterdir())


@pytest.mark.extended
def test_memory_does_not_grow_with_the_histograms(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(latency_pages, "BUDGET_BYTES", 500_000)
    store, times = LatencyStore([0, 0]), Histogram.of(np.arange(500))
    tracemalloc.start()
    try:
        for second in range(2_048):  # 12 MB
            store.add({"clock": [0, 0], "operations": {"a": {second: [[500, 0, 0, 0], times.pack(), times.pack()]}}})
        assert store.histogram("a", start_s=0).total == 500 * 2_048
        assert tracemalloc.get_traced_memory()[0] < 3_000_000
    finally:
        tracemalloc.stop()

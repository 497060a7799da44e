"""Metrics keep their stated precision, merge without loss, and stay within their limits."""

import math
from typing import Any

import msgpack
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records.measurements import latency_pages, metrics
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.histogram import count_distinct
from swarmproof.records.measurements.metric_store import MetricStore
from swarmproof.records.measurements.metrics import GROUP, MAX_BUILT_IN_NAMES, MAX_METRICS, METRIC, TIME, MetricRecorder

NUMBERS = st.floats(1e-100, 1e100) | st.floats(-1e100, -1e-100) | st.integers(-20, 20).map(float)


def stored(*recorders: MetricRecorder) -> MetricStore:
    store = MetricStore()
    for recorder in recorders:
        store.add(msgpack.unpackb(msgpack.packb(recorder.take())))
    return store


@settings(derandomize=True, max_examples=100, deadline=None)
@given(st.lists(NUMBERS, min_size=1, max_size=30), st.integers(0, 30))
def test_merged_parts_have_the_percentiles_of_all_values(values: list[float], cut: int) -> None:
    merged = Distribution.merged(Distribution.of(np.array(part)).pack() for part in (values[:cut], values[cut:]))
    whole = Distribution.of(np.array(values))
    assert (merged.count, merged.minimum, merged.maximum) == (len(values), min(values), max(values))
    for percent in (1, 10, 50, 99):
        true = sorted(values)[math.ceil(percent * len(values) / 100) - 1]
        assert merged.percentile(percent) == whole.percentile(percent) == pytest.approx(true, rel=5.001e-4, abs=0)


@pytest.mark.parametrize("value", [0, 0.1, -0.3, 7, 9999, 1000, 1e-7, 1.234e15])
def test_four_digits_are_kept_exactly(value: float) -> None:
    assert Distribution.of(np.array([-1e99, value, 1e99])).percentile(50) == value


def test_values_that_follow_the_parts_wait_for_the_next_take() -> None:
    recorder = MetricRecorder()
    series = recorder.series("connect", TIME)
    series.add(1e9)
    list(recorder.parts())
    series.add(2e9)
    for taken, value_s in ((recorder.take_prepared(), 1), (recorder.take(), 2)):
        assert Distribution.merged(packed for *_, seconds in taken["series"] for _, packed in seconds).sum == value_s


@settings(derandomize=True, max_examples=50, deadline=None)
@given(st.lists(st.tuples(st.integers(-5, 5), st.integers(1, 9)), max_size=30))
def test_distinct_values_are_counted_as_by_numpy(pairs: list[tuple[int, int]]) -> None:
    values, weights = np.array(pairs, np.int64).reshape(-1, 2).T
    assert np.array_equal(count_distinct(values), np.unique(values, return_counts=True))
    assert np.array_equal(count_distinct(values, weights), np.unique(values.repeat(weights), return_counts=True))


def test_a_value_belongs_to_the_second_in_which_it_was_added(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(latency_pages, "BUDGET_BYTES", 1000)  # through the temporary file
    recorder = MetricRecorder()
    series = recorder.series("event gap GET /", TIME)
    for now_s, count, value_ns in ((10.99, 10_000, 2_000_000), (11.0, 3, 5_000_000), (14.5, 1, 7_000)):
        monkeypatch.setattr(metrics, "monotonic", lambda now_s=now_s: now_s)
        for _ in range(count):
            series.add(value_ns)
    store = stored(recorder)
    found = [store.values(series.name, [(at, at + 1)]).complete for at in (10, 11, 14)]
    assert [(one.count, one.maximum) for one in found] == [(10_000, 0.002), (3, 0.005), (1, 7e-6)]
    assert recorder.take() == {}


def test_values_that_nobody_takes_are_bounded_and_not_lost(monkeypatch: pytest.MonkeyPatch) -> None:
    series = MetricRecorder().series("connect", TIME)
    for now_s in range(1, 101):
        monkeypatch.setattr(metrics, "monotonic", lambda now_s=now_s: now_s)
        series.add(1000)
    taken = series.take()
    assert len(taken) < 20
    assert Distribution.merged(packed for _, packed in taken).count == 100


def test_each_kind_has_its_own_limit_and_thresholds_keep_their_names() -> None:
    recorder = MetricRecorder(lambda name: name in ("first byte GET /299", "m299"))
    for number in range(300):
        recorder.series(f"first byte GET /{number}", TIME).add(1)
        recorder.of_script(f"m{number}", "", METRIC)[0].add(1)
    recorder.series("stream GET /chat", TIME).add(1)
    store = stored(recorder)
    assert all(map(store.get, ("first byte GET /299", "m299", "stream GET /chat")))
    assert store.dropped == {"first byte": 299 - MAX_BUILT_IN_NAMES, METRIC: 299 - MAX_METRICS}
    assert len(list(store.notes())) == 2


def test_a_name_has_one_meaning() -> None:
    one, other = MetricRecorder(), MetricRecorder()
    one.of_script("x", TIME, METRIC)[0].add(1)
    other.of_script("x", "", METRIC)[0].add(1)
    for unit, kind in (("", METRIC), (TIME, GROUP)):
        with pytest.raises(ValueError, match="already"):
            one.of_script("x", unit, kind)
    (info,) = stored(one, other).all()
    assert (info.is_mixed, info.counts[0]) == (True, 1)


def test_a_secret_in_a_name_is_not_recorded() -> None:
    recorder = MetricRecorder()
    recorder.of_script("GET /a?access_token=k7Qw2zR9vTx4", "", METRIC)[0].add(1)
    assert b"k7Qw2zR9vTx4" not in msgpack.packb(recorder.take())


@pytest.mark.parametrize("packed", [[b"1234", b"", 1.0, 1.0, 1.0], [b"1234", b"1234", math.nan, 1.0, 1.0], [], 5])
def test_damaged_values_are_refused(packed: Any) -> None:
    with pytest.raises((ValueError, TypeError)):
        MetricStore().add({"series": [["x", "", METRIC, 0, [[1, packed]]]]})

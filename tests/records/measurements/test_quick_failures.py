"""The latency curve has successes and slow failures, and no refused connections."""

import numpy as np
import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.charts import Chart
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.records.measurements.histogram import Histogram, without_lowest
from swarmproof.records.measurements.latency import FAILED, NO_RESPONSE, OK, UNKNOWN, LatencyRecorder, LatencyStore


@pytest.mark.parametrize(
    ("usual_ms", "requests", "p50_ms", "max_ms"),
    [
        pytest.param(20, [(500, 1, FAILED)], None, None, id="dead"),
        pytest.param(1, [(500, 4, FAILED)], None, None, id="refusals slower than successes"),
        pytest.param(600, [(500, 150, FAILED)], None, None, id="refused far away"),
        pytest.param(20, [(500, 1, UNKNOWN)], None, None, id="reset"),
        pytest.param(20, [(500, 1, NO_RESPONSE)], None, None, id="called a success"),
        pytest.param(20, [(500, 1, FAILED), (3, 20, OK)], 20, 20, id="killed within the second"),
        pytest.param(20, [(5, 100, UNKNOWN)], 100, 100, id="short timeouts"),
        pytest.param(20, [(500, 1, FAILED), (2, 5000, FAILED)], 5000, 5000, id="refusals and timeouts"),
        pytest.param(20, [(9, 20, OK), (2, 5000, FAILED)], 20, 5000, id="successes and timeouts"),
        pytest.param(20, [(500, 1, FAILED), (3, 20, OK), (2, 5000, FAILED)], 20, 5000, id="all three"),
    ],
)
def test_only_quick_failures_are_left_out(usual_ms, requests, p50_ms, max_ms):
    recorder, store = LatencyRecorder(), LatencyStore()
    for second, ended in ((100, [(10, usual_ms, OK)]), (101, requests)):
        for count, took_ms, outcome in ended:
            sent_ns = second * NS_PER_S - took_ms * 1_000_000
            for _ in range(count):
                recorder.record("GET /", sent_ns, sent_ns, second * NS_PER_S, outcome)
    store.add(recorder.take())
    series = Chart().series(Timeline(store, None), range(100, 102), 100)
    assert series["p50"] == pytest.approx([usual_ms, p50_ms], abs=0.1)
    assert series["max"] == pytest.approx([usual_ms, max_ms], abs=0.1)
    assert store.histogram().total == 10 + sum(count for count, *_ in requests)


@pytest.mark.parametrize("keep", [-1, 0, 1, 400, 999, 2000])
@pytest.mark.parametrize("up_to_us", [0, 1500, 2**17 - 1, 10**9])
def test_dropping_packed_values_agrees_with_a_sorted_list(keep, up_to_us):
    values = np.sort(np.exp(np.random.default_rng(1).uniform(1, 16, 1000)).astype(np.int64))
    expected = Histogram.of(values[max(0, min(1000 - keep, (values <= up_to_us).sum())) :]).pack()
    found = without_lowest(Histogram.of(values).pack(), keep, up_to_us)
    assert list(found[:2]) == expected[:2]
    assert list(found[2:4]) == pytest.approx(expected[2:4], rel=0.001)

"""A limit on a metric of booleans is read as a share, or else it is not decided."""

import pytest

from swarmproof.judge.checks.performance.measuring import measure
from swarmproof.judge.limit_language.limits import read_limit, split_limit
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metrics import COMPLETE, METRIC, MetricRecorder


@pytest.mark.parametrize(
    ("values", "text", "holds"),
    [
        ([True] * 24 + [False], "mean{x} > 95%", True),
        ([True] * 9 + [False], "mean{x} > 95%", False),
        ([True] * 9 + [False], "mean{x} > 0.95", False),
        ([True], "mean{x} < 5", None),
        ([True, False], "rate{x} > 0.95", None),
        ([True], "rate{x} > 0.95", None),
        ([False], "rate{x} <= 0", None),
        ([True, True], "rate{x} > 0.95/s", True),
        ([False, 200], "mean{x} > 95%", None),
        ([97, 99], "mean{x} > 95%", None),
    ],
)
def test_a_share_is_not_misread(values: list[float], text: str, holds: bool | None) -> None:
    recorder, store = MetricRecorder(), LatencyStore()
    series = recorder.of_script("x", "", METRIC)[COMPLETE]
    series.has_booleans = any(isinstance(value, bool) for value in values)
    for value in values:
        series.add(float(value))
    store.metrics.add(recorder.take())
    limit = read_limit(*split_limit(text))
    assert store.metrics.extent
    figure = measure(store, limit, [store.metrics.extent])
    assert (None if figure is None else limit.holds(figure)) is holds

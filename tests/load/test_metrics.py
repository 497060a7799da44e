"""What `Metric` and `group` accept and refuse."""

import math
from decimal import Decimal
from fractions import Fraction
from typing import Any

import gevent
import numpy as np
import pytest
from locust.exception import RescheduleTask, StopUser

from swarmproof.records._metric_store import MetricStore
from swarmproof.records._metrics import MetricRecorder
from swarmproof.records.recorder import recorder


@pytest.fixture
def api(monkeypatch: pytest.MonkeyPatch) -> Any:
    from swarmproof.fleet._conclusion import claims

    monkeypatch.setattr(claims, "_records_every_test", claims._records_every_test)  # the import sets it
    monkeypatch.setattr(recorder, "metrics", MetricRecorder())
    from swarmproof.load import _metrics

    return _metrics


def counts() -> dict[str, list[int]]:
    store = MetricStore()
    store.add(recorder.metrics.take())
    return {info.name: info.counts for info in store.all()}


def test_any_real_number_is_taken_and_nothing_else(api: Any) -> None:
    metric = api.Metric("x")
    for value in (1, -2.5, Decimal("0.1"), Fraction(1, 3), np.float32(2), np.int64(3)):
        metric.add(value)
    for value in (True, np.True_, "1", None, [1], 1j):
        with pytest.raises(TypeError):
            metric.add(value)
    for value in (math.nan, math.inf, -math.inf, 10**400, Decimal("NaN"), np.float64("nan")):
        with pytest.raises(ValueError, match="finite"):
            metric.add(value)
    assert counts() == {"x": [6, 0, 0]}


@pytest.mark.parametrize("name", ["", " x", "a\nb", "x" * 201, 5, "connect", "stream GET /chat", "metric:x"])
def test_an_unusable_name_is_refused(api: Any, name: Any) -> None:
    for kind in (api.Metric, api.group):
        with pytest.raises((TypeError, ValueError)):
            kind(name)


@pytest.mark.parametrize(
    ("error", "wanted"),
    [
        (AssertionError, [0, 1, 0]),
        (gevent.Timeout, [0, 1, 0]),
        (gevent.GreenletExit, [0, 0, 1]),
        (StopUser, [0, 0, 1]),
        (RescheduleTask, [0, 0, 1]),
    ],
)
def test_an_exception_passes_through_and_decides_the_outcome(api: Any, error: Any, wanted: list[int]) -> None:
    with api.group("outer"), pytest.raises(error), api.group("inner"):
        raise error
    assert counts() == {"outer": [1, 0, 0], "inner": wanted}
    assert not recorder.metrics.open_blocks

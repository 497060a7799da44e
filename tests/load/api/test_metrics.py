"""What `Metric` and `group` accept and refuse."""

import contextlib
import math
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from fractions import Fraction
from time import monotonic_ns
from typing import Any

import gevent
import gevent.pool
import numpy as np
import pytest
from locust import User
from locust.clients import HttpSession
from locust.env import Environment
from locust.exception import InterruptTaskSet, RescheduleTask, StopTest, StopUser

from swarmproof.load.tracking.lineage import note_failure
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.metric_store import MetricStore
from swarmproof.records.measurements.metrics import MetricRecorder
from swarmproof.report.topics.metrics import metric_series, metric_table


@pytest.fixture
def api(monkeypatch: pytest.MonkeyPatch) -> Any:
    from swarmproof.load.process.verdicts import claims

    monkeypatch.setattr(claims, "records_every_test", claims.records_every_test)  # the import sets it
    monkeypatch.setattr(recorder, "metrics", MetricRecorder())
    monkeypatch.setattr(recorder.latency, "stopped_ns", None)
    from swarmproof.load.api import metrics

    return metrics


def counts() -> dict[str, list[int]]:
    store = MetricStore()
    store.add(recorder.metrics.take())
    return {info.name: info.counts for info in store.all()}


def test_any_real_number_is_taken_and_nothing_else(api: Any) -> None:
    metric = api.Metric("x")
    for value in (1, -2.5, Decimal("0.1"), Fraction(1, 3), np.float32(2), np.int64(3)):
        metric.add(value)
    for value in ("1", None, [1], 1j):
        with pytest.raises(TypeError):
            metric.add(value)
    for value in (math.nan, math.inf, -math.inf, 10**400, Decimal("NaN"), np.float64("nan")):
        with pytest.raises(ValueError, match="finite"):
            metric.add(value)
    assert counts() == {"x": [6, 0, 0]}


@pytest.mark.parametrize(
    ("values", "share"),
    [
        ([True, np.True_, np.False_, True], "75%"),
        ([False], "0%"),
        ([True, 1, 0, 0.0], "50%"),
        ([True] * 99_999 + [False], "99.999%"),
        ([1, 0], None),
        ([True, 200], None),
    ],
)
def test_booleans_make_a_metric_a_share(api: Any, values: list[Any], share: str | None) -> None:
    for value in values:
        api.Metric("x").add(value)
    store = MetricStore()
    store.add(recorder.metrics.take())
    (info,), (chart,) = store.all(), metric_series(store, 0)
    columns, (row,) = metric_table([info])
    assert info.values().figure("mean") == sum(map(float, values)) / len(values)
    assert info.is_share == ("share" in chart) == (share is not None)
    assert share is None or row[columns.index("mean")] == share
    assert info.mixes_booleans == any(store.notes()) == (200 in values)


def test_a_time_takes_no_booleans(api: Any) -> None:
    with pytest.raises(TypeError):
        api.Metric("x", unit="ms").add(True)
    assert counts() == {}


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
        (gevent.GreenletExit, [0, 1, 0]),
        (StopUser, [0, 1, 0]),
        (RescheduleTask, [0, 1, 0]),
        (InterruptTaskSet, [1, 0, 0]),
        (StopTest, [0, 0, 1]),
    ],
)
def test_an_exception_passes_through_and_decides_the_outcome(api: Any, error: Any, wanted: list[int]) -> None:
    with api.group("outer"), pytest.raises(error), api.group("inner"):
        raise error
    assert counts() == {"outer": [1, 0, 0], "inner": wanted}
    assert not recorder.metrics.open_blocks


def test_a_ramp_down_leaves_blocks_unfinished(api: Any) -> None:
    entered = gevent.pool.Group()

    @api.group("waits")
    def wait() -> None:
        gevent.sleep(100)

    class Visitor(User):
        tasks = (lambda _: (entered.spawn(wait), wait()),)

        def on_stop(self) -> None:
            entered.kill()

    user = Visitor(Environment())
    user.start(gevent.pool.Group())
    with gevent.Timeout(10):
        while len(recorder.metrics.open_blocks) < 2:
            gevent.sleep(0)
    user.stop(force=True)
    assert counts() == {"waits": [0, 0, 2]}


def test_a_function_that_returns_before_its_work_is_refused(api: Any) -> None:
    def generator() -> Any:
        yield

    async def coroutine() -> None:
        pass

    async def both() -> Any:
        yield

    for function in (generator, coroutine, both, contextlib.contextmanager(generator)):
        with pytest.raises(TypeError):
            api.group("x")(function)


def test_a_shared_executor_fails_the_group_that_submitted_the_job(api: Any) -> None:
    with ThreadPoolExecutor(1) as executor:

        @api.group("bad")
        def bad() -> None:
            executor.submit(lambda: note_failure(gevent.getcurrent(), monotonic_ns())).result()

        @api.group("good")
        def good() -> None:
            executor.submit(int).result()  # starts the thread
            other.get()

        first, other = gevent.spawn(good), gevent.spawn(bad)
        first.get(timeout=10)
    assert counts() == {"good": [1, 0, 0], "bad": [0, 1, 0]}


def test_a_group_inside_a_caught_response_sees_its_failure(api: Any) -> None:
    session = HttpSession("http://127.0.0.1:0", Environment().events.request, None)
    with session.get("/", catch_response=True) as response, api.group("check"):
        response.failure("wrong")
    assert counts() == {"check": [0, 1, 0]}


def test_values_that_were_dropped_before_the_thresholds_were_known_are_reported(api: Any) -> None:
    protected: list[str] = []
    recorder.metrics = MetricRecorder(protected.__contains__)
    for number in range(102):
        api.Metric(f"m{number}").add(1)
    protected += ["m0", "m101"]
    store = MetricStore()
    store.add(recorder.metrics.take())
    assert store.incomplete == {"m101"}

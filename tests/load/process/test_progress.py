"""The line of progress once a second: rates of whole seconds, wherever within a second the load began."""

import time
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
from locust.env import Environment

from swarmproof.load.locust_adapter.statistics import OMITTED, Omitted
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.load.process.measuring.progress import MAX_OPERATIONS, progress_line, recent_rate
from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.measurements.offered import Offered

MS = 1_000_000
S = 1_000_000_000


def line_after(seconds: float, begin_ns: int, hung_s: float, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Of a load of 1000 a second for `seconds`, `hung_s` later."""
    due_ns = begin_ns + np.arange(round(seconds * 1000), dtype=np.int64) * MS
    recorder = LatencyRecorder()
    if len(due_ns):
        recorder.record_runs("envelope echo", due_ns, due_ns, due_ns, None)
    store = LatencyStore(start_ns=begin_ns)
    store.add(recorder.take())
    monkeypatch.setattr(time, "monotonic_ns", lambda: begin_ns + round((seconds + hung_s) * S))
    return line_of(store, begin_ns)


def line_of(store: LatencyStore, begin_ns: int, environment: Environment | None = None) -> dict[str, Any]:
    runner = SimpleNamespace(state="running", user_count=3, environment=environment or Environment())
    parts = progress_line(runner, store, begin_ns, health=GeneratorHealth(), offered=Offered(), lost_workers=0)
    while True:
        try:
            next(parts)
        except StopIteration as end:
            return dict(end.value)


@pytest.mark.parametrize("begin_ms", [100, 500, 900])
def test_rates_are_right_from_the_first_whole_second_on(begin_ms: int, monkeypatch: pytest.MonkeyPatch) -> None:
    for seconds in (2, 3.05, 7.4):
        line = line_after(seconds, 100 * S + begin_ms * MS, 0, monkeypatch)
        assert line["rate"] == pytest.approx(1000)
        assert line["operations"]["envelope echo"]["rate"] == pytest.approx(
            1000, rel=0.01
        )  # two readings of the clocks


def test_a_load_that_hangs_is_seen_to_hang(monkeypatch: pytest.MonkeyPatch) -> None:
    assert line_after(5, 100 * S, 2, monkeypatch)["rate"] == pytest.approx(1000 / 3)
    assert line_after(5, 100 * S, 4, monkeypatch)["rate"] == 0


def test_before_anything_has_ended_rates_are_none(monkeypatch: pytest.MonkeyPatch) -> None:
    line = line_after(0, 100 * S, 0.5, monkeypatch)
    assert (line["rate"], line["count"], line["operations"]) == (0, 0, {})


def test_of_a_fleet_only_seconds_count_that_all_workers_have_reported() -> None:
    """The newest are there from one of two."""
    store = LatencyStore(start_ns=100 * S)
    for seconds in (10, 6):
        due_ns = 100 * S + np.arange(seconds * 500, dtype=np.int64) * 2 * MS
        recorder = LatencyRecorder()
        recorder.record_runs("envelope echo", due_ns, due_ns, due_ns, None)
        store.add(recorder.take())
    assert recent_rate(store, 106) == pytest.approx(1000)
    assert recent_rate(store, 109) == pytest.approx(500)
    assert recent_rate(store, 99) > 0, "at the beginning there are no others"


def test_only_the_busiest_operations_are_listed_and_all_are_counted() -> None:
    recorder, store = LatencyRecorder(), LatencyStore()
    for number in (*range(100), 99):
        recorder.record(f"GET /{number}", S, S, S + MS)
    store.add(recorder.take())
    line = line_of(store, S)
    assert (line["count"], line["operation_count"], len(line["operations"])) == (101, 100, MAX_OPERATIONS)
    assert line["operations"]["GET /99"]["count"] == 2


def test_errors_include_those_that_a_reset_removed() -> None:
    environment = Environment()
    environment.runner = SimpleNamespace(errors={})
    environment.stats.log_error("GET", "/", "refused")
    OMITTED.get_or_create(environment, Omitted).add(environment.stats)
    assert line_of(LatencyStore(start_ns=S), S, environment)["errors"] == 1

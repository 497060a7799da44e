"""The work for pages gives way to the users. It is counted in calls and turns, not in time."""

import gc
import itertools
import sys
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import gevent
import pytest
from gevent.event import Event
from hypothesis import given
from hypothesis import strategies as st
from locust import argument_parser, events
from locust.stats import RequestStats
from prometheus_client import CollectorRegistry

from benchmarks.web_pages.past import add_past
from swarmproof.core import yielding
from swarmproof.load.control.shared_slices import Slices
from swarmproof.load.locust_adapter.default_options import form_options
from swarmproof.load.locust_adapter.patches import without_wrapper
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.records.clock import read_clock
from swarmproof.records.measurements.latency import FAILED, LatencyRecorder
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.web.live_run import LiveRun
from swarmproof.web.monitoring import metrics, page_work
from swarmproof.web.monitoring.page_work import BackgroundResults, in_slices
from swarmproof.web.tabs import extended_stats
from swarmproof.web.view import view
from tests.web.extensions import SECOND, extension_of

NOW_NS = 100_000 * SECOND


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(page_work, "PATIENCE_S", 300)


def running_for(seconds: int, folder: Path) -> Any:
    """Return the extension of a test whose first fault came after 10 s, and made all requests fail for 5 s."""
    run, stats = RunDirectory.create(folder, "long"), RequestStats()
    run.write_json(RUN_JSON, {"thresholds": {"p99": "< 1s", "fail_ratio": "< 50%"}})
    extension = extension_of(run, "running", start_ns=NOW_NS)
    extension.records = SimpleNamespace(note_start=lambda at_ns: setattr(extension, "start_ns", at_ns))
    extension.health, extension.offered, extension.lost_workers = GeneratorHealth(), Offered(), set()
    add_past(extension, seconds, [f"GET /{letter}" for letter in "abcdefgh"])
    for number in range(seconds):
        stats.log_error("GET", "/a", f"order {number} failed")
    extension.environment.runner.errors = stats.errors
    return extension


def look(extension: Any, at_each_point: Callable[[], None]) -> dict[str, Any]:
    """Return the live page, after the tabs and the metrics."""
    live, registry = LiveRun(extension), CollectorRegistry()
    registry.register(metrics.RunCollector(extension))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Slices, "pause_if_due", lambda _: at_each_point())
        patch.setattr(time, "monotonic_ns", lambda: NOW_NS)
        with in_slices():
            extended_stats(live)
            assert b'swarmproof_requests_total{operation="GET /a"' in metrics.scrape(registry)
            return view(live, NOW_NS)


def most_calls_between_points(extension: Any) -> int:
    calls, marks = itertools.count(), [0]
    sys.setprofile(lambda _frame, event, _: event == "call" and next(calls))
    try:
        look(extension, lambda: marks.append(next(calls)))
    finally:
        sys.setprofile(None)
    return max(later - earlier for earlier, later in itertools.pairwise([*marks, next(calls)]))


@pytest.mark.further
def test_no_uninterrupted_part_has_more_than_a_few_calls_per_second_of_the_run(tmp_path: Path) -> None:
    look(running_for(30, tmp_path / "imports"), lambda: None)
    seconds = 1500
    assert most_calls_between_points(running_for(seconds, tmp_path)) < 4 * seconds


def test_new_names_and_failures_may_arrive_at_any_point(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    extension, places, clock = running_for(40, tmp_path), set(), read_clock()

    def go_on_once_at_each_place() -> None:
        frames = (sys._getframe(depth) for depth in (5, 6))
        if (place := tuple((frame.f_code, frame.f_lineno) for frame in frames)) not in places:
            places.add(place)
            recorder, errors = LatencyRecorder(), extension.environment.runner.errors
            recorder.record(f"GET /new/{len(places)}", NOW_NS, NOW_NS, NOW_NS + 1000, FAILED)
            extension.store.add(recorder.take() | {"clock": clock})
            errors[len(places)] = next(iter(errors.values()))

    page = look(extension, go_on_once_at_each_place)
    assert len(places) > 20
    assert caplog.records == []
    assert page["faults"][0]["outages"] == [pytest.approx((10, 15), abs=0.1)]
    assert page["series"]["failed"][9:16] == [0, 1000, 1000, 1000, 1000, 1000, 0]
    assert [says for name, says, *_ in page["standing"]["checks"] if name == "threshold"] == ["so far"] * 2


def test_viewers_who_ask_at_once_read_each_record_once(tmp_path: Path) -> None:
    live = LiveRun(running_for(40, tmp_path))

    def read() -> tuple[int, int, int]:
        with yielding.yielding_to(gevent.sleep):
            return len(live.progress()), len(live.services()["service-0"].points), len(set(live.examples()))

    assert [viewer.get() for viewer in [gevent.spawn(read) for _ in range(3)]] == [(40, 40, 200)] * 3


def test_timers_fire_between_slices() -> None:
    timer, deadline = gevent.spawn_later(0.001, list), time.monotonic() + 30
    with in_slices():
        while not timer.ready() and time.monotonic() < deadline:
            yielding.give_way()
    assert timer.ready()


def test_a_request_gets_the_last_result_while_the_next_is_computed(monkeypatch: pytest.MonkeyPatch) -> None:
    results, done, thresholds = BackgroundResults(), Event(), gc.get_threshold()
    assert results.get("key", 1, lambda: "first") == "first"
    monkeypatch.setattr(page_work, "PATIENCE_S", 0.01)
    with in_slices():
        assert results.get("key", 2, lambda: done.wait() and "second", is_incremental=True) == "first"
        assert results.get("key", 3, lambda: "concurrent", is_incremental=True) == "first"
    assert gc.get_threshold() != thresholds or not thresholds[2]  # an incremental collector has no third one
    done.set()
    gevent.idle()
    assert results.get("key", 2, lambda: "needless", is_incremental=True) == "second"
    assert gc.get_threshold() == thresholds


@given(st.lists(st.tuples(st.integers(0, 9), st.integers(0, 9))))
def test_an_interruptible_sort_sorts(items: list[tuple[int, int]]) -> None:
    with pytest.MonkeyPatch.context() as patch, yielding.yielding_to(lambda: None):
        patch.setattr(yielding, "_SORTED_AT_ONCE", 3)
        assert yielding.interruptible_sort(items) == sorted(items)


def test_the_options_of_the_form_equal_those_of_locust(monkeypatch: pytest.MonkeyPatch) -> None:
    def add_options(parser: Any) -> None:
        parser.add_argument("--pin", is_secret=True, include_in_web_ui=False)
        parser.add_argument("--code", dest="pin", is_required=True, help="a second flag")
        parser.add_argument("--regions", choices=["eu", "us"], is_multiple=True)
        parser.add_argument("--hidden", include_in_web_ui=False)

    monkeypatch.setattr(sys, "argv", ["locust", "--regions", "us"])
    monkeypatch.setattr(events.init_command_line_parser, "_handlers", [add_options])
    theirs = without_wrapper(argument_parser, "ui_extra_args_dict")()
    assert theirs["pin"]["is_secret"]
    assert list(form_options().items()) == list(theirs.items())

"""`--fail-if` on a class, and on requests that are named like a selector."""

from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import FAILED as BAD
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.gate import FAILED, KEPT, UNKNOWN, GateError
from swarmproof.report.contents import Contents
from tests.judge.limits.selectors.given_requests import ZERO, delta_of, steady, task
from tests.judge.limits.selectors.undelivered import cut
from tests.judge.synthetic import S
from tests.report.comparison.gates import judged


def run_of(*requests: tuple[str, str, int], failing: str | None = None) -> Contents:
    """Each request is a class, a name and a time in milliseconds, and is sent four times a second."""
    recorder = LatencyRecorder()
    for number in range(80):
        end_ns = 10**12 + number * 10**9 // 4
        for sender, name, time_ms in requests:
            begun_ns = end_ns - time_ms * 10**6
            recorder.record(name, begun_ns, begun_ns, end_ns, BAD if sender == failing else OK, sender)
    store = LatencyStore()
    store.add(recorder.take())
    return Contents(RunDirectory(Path("run")), latency=store)


BROWSER, SHOPPER = ("Browser", "GET /", 100), ("Shopper", "GET /", 10)


def test_a_class_is_compared_by_its_part_of_a_shared_name():
    base, run = run_of(BROWSER, SHOPPER), run_of(BROWSER, ("Shopper", "GET /", 30))
    found = judged("p50{class:Shopper} > +10%", base, run)
    assert (found.outcome, found.base, found.run) == (FAILED, 0.01, 0.03)
    assert judged("p50{class:Browser} > +10%", base, run).outcome == KEPT


def test_only_the_failures_of_the_class_count():
    base, run = run_of(BROWSER, SHOPPER), run_of(BROWSER, SHOPPER, failing="Shopper")
    limits = ("fail_ratio{class:Shopper}", "p50{class:Shopper}", "fail_ratio{class:Browser}", "p50{class:Browser}")
    assert [judged(f"{limit} > +10%", base, run).outcome for limit in limits] == [FAILED, UNKNOWN, KEPT, KEPT]


@pytest.mark.parametrize("selector", ["class:Shopper", "task:Shopper.checkout"])
def test_records_without_classes_are_inconclusive(selector):
    older = run_of(("", "GET /", 10))
    for pair in ((older, run_of(SHOPPER)), (run_of(SHOPPER), older), (older, older)):
        assert judged(f"p50{{{selector}}} > +10%", *pair).outcome == UNKNOWN


def test_a_class_of_one_run_is_inconclusive_and_one_of_neither_is_refused():
    assert judged("p50{class:Shopper} > +10%", run_of(BROWSER, SHOPPER), run_of(BROWSER)).outcome == UNKNOWN
    for selector in ("class:Shoper", "task:Shopper.nothing"):
        with pytest.raises(GateError):
            judged(f"p50{{{selector}}} > +10%", run_of(SHOPPER), run_of(SHOPPER))


@pytest.mark.parametrize("name", ["*", "class:Shopper"])
def test_a_request_of_that_name_keeps_it(name):
    named = ("Browser", f"OPTIONS {name}", 5)
    base, run = run_of(named, SHOPPER), run_of(named, ("Shopper", "GET /", 30))
    assert judged(f"p50{{{name}}} > +10%", base, run).outcome == KEPT
    assert judged(f"p50{{{name}}} > +10%", run_of(SHOPPER), run).outcome == UNKNOWN
    assert [one.name for one in judged("p50 > +10%", base, run).names] == ["GET /"]


def run_with_tasks(*cut_off: list) -> Contents:
    tasks = [task("A", "A.export", second, [10, 0, 0, 0]) for second in range(20)]
    store = LatencyStore(None, ZERO, ZERO + 20 * S)
    store.add(delta_of(steady("A", "GET /", seconds=range(20)), tasks=[*tasks, *cut_off]))
    return Contents(RunDirectory(Path("run")), latency=store)


@pytest.mark.parametrize(("cut_after_s", "expected"), [(0.04, KEPT), (8, UNKNOWN)])
def test_tasks_that_hung_keep_no_limit(cut_after_s, expected):
    run = run_with_tasks(cut("A.export", 4, cut_after_s))
    assert judged("fail_ratio{task:A} > +1%", run_with_tasks(), run).outcome == expected

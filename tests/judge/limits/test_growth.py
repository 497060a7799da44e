"""The work for a limit on each name grows in proportion to the names. It is counted, so the machine does not matter."""

import sys
from collections import Counter
from pathlib import Path

import pytest

from swarmproof.core.lookups import lookup, reading_once
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.judging import assess_run
from swarmproof.judge.limit_language.limits import split_limits
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.prometheus import PROMETHEUS_JSON, Answers, QueryAnswer, Series, write_answers
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.gate import KEPT, judge_changes, read_change
from swarmproof.report.contents import Contents
from tests.judge.limits.selectors.given_requests import ZERO, case_of, delta_of, steady
from tests.judge.synthetic import S

FEW, MANY = 10, 40
#: The methods of a store that pass over all names, in part within one line of Python.
PASSES = ("operations", "request_rows", "rows_in", "sources", "unanswered", "of_class")


def case_with(names, limit):
    requests = [one for number in range(names) for one in steady("U", f"GET page{number}", per_s=1)]
    case = case_of(limit, delta_of(requests))
    # A miss, and every compared name, is measured again without these delays.
    case.latency.evidence.stalls.record(Stall(ZERO / S + 4.2, ZERO / S + 4.8, 0.6))
    case.latency.evidence.lateness.note(ZERO // S + 2, 4000)
    return case


def work_of(job):
    """Count the lines that a job executes, and its passes over all names."""
    counts = Counter()

    def trace(frame, event, _):
        counts["lines"] += event == "line"
        is_of_store = frame.f_code.co_qualname.startswith(("LatencyStore.", "LatencyFigures."))
        if event == "call" and is_of_store and frame.f_code.co_name in PASSES:
            counts["passes"] += len(frame.f_locals["self"].rows.totals) > 1
        return trace

    job()  # for the imports
    before = sys.gettrace()
    sys.settrace(trace)
    try:
        job()
    finally:
        sys.settrace(before)
    return counts


def check(names, limit):
    case = case_with(names, limit)
    return lambda: thresholds.assess(case)


def abort(names, limit):
    store, watch = case_with(names, limit).latency, AbortWatch({"thresholds": split_limits(f"{limit} abort")})
    return lambda: watch.missed(store, ZERO + 10 * S, ZERO, has_workers=False)


def compare(names, limit):
    run = Contents(RunDirectory(Path("run")), latency=case_with(names, "p50 < 1s").latency)
    assert judge_changes([read_change("p50{*} > +25%")], run, run)[0].outcome == KEPT
    return lambda: judge_changes([read_change(limit)], run, run)


@pytest.mark.parametrize(
    ("caller", "limit"),
    [
        (check, "p95{*} < 1s"),
        (check, "p95{*} < 1ms"),
        (check, "p95{class:U, *} < 1s"),
        (check, "fail_ratio{*} over 3s < 1%"),
        (check, "rate{*} > 0.5/s"),
        (check, "rate{class:U, *} > 0.5/s"),
        (abort, "p99{*} < 1s"),
        (abort, "p95{class:U, *} < 1s"),
        (abort, "rate{*} > 0.5/s"),
        (compare, "p50{*} > +25%"),
        (compare, "p50{class:U, *} > +25%"),
        (compare, "fail_ratio{*} > +1%"),
    ],
)
def test_the_work_grows_no_faster_than_the_names(caller, limit):
    few, many = (work_of(caller(names, limit)) for names in (FEW, MANY))
    assert many["passes"] == few["passes"]
    assert 2 * few["lines"] < many["lines"] <= MANY / FEW * few["lines"]


def test_the_work_grows_no_faster_than_the_limits():
    texts = [f"p{50 + number} < 1s" for number in range(MANY)]
    few, many = (work_of(check(1, "; ".join(texts[:limits]))) for limits in (FEW, MANY))
    assert many["lines"] <= MANY / FEW * few["lines"]


def test_all_checks_share_one_evaluation_of_a_limit(monkeypatch):
    case, evaluated, evaluate = case_with(3, "fail_ratio{*} < 1%"), [], thresholds.result_of_each
    monkeypatch.setattr(thresholds, "result_of_each", lambda *given: evaluated.append(given) or evaluate(*given))
    case.facts |= {"load": {"start_ns": ZERO}}
    assess_run(case)
    assert len(evaluated) == 1


def test_the_views_of_a_store_share_their_empty_listeners():
    store = case_with(2, "p50 < 1s").latency
    first, second = (store.restricted_to([source]) for source in store.sources())
    assert first.listeners is second.listeners is not store.listeners


def test_the_answers_of_prometheus_are_read_once_for_all_limits(tmp_path, monkeypatch):
    run, names, reads = RunDirectory(tmp_path), ("q1", "q2", "q3"), []
    series = Series({}, tuple((at_s + 0.5, 1.0) for at_s in range(10)), 1.0)
    write_answers(run, Answers({name: QueryAnswer("up", (series,)) for name in names}))
    case = case_with(1, "; ".join(f"max{{{name}}} < 2" for name in names))
    case.run = run
    case.facts |= {"load": {"start_ns": ZERO}, "plan": {"prometheus": {"queries": dict.fromkeys(names, "up")}}}
    read_json = RunDirectory.read_json
    monkeypatch.setattr(
        RunDirectory, "read_json", lambda self, *given: reads.append(given[0]) or read_json(self, *given)
    )
    assert [row["holds"] for row in thresholds.assess(case).evidence["results"]] == [True] * 3
    assert reads.count(PROMETHEUS_JSON) == 1


def test_a_lookup_is_remembered_only_during_one_evaluation():
    size, records = lookup(len), [1]
    with reading_once():
        assert size(records) == 1
        records.append(2)
        with reading_once():
            assert (size(records), size([1, 2, 3])) == (1, 3)
    assert size(records) == 2

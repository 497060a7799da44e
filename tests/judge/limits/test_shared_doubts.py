"""A step of `capacity` and a comparison have the doubts of a run. Each flaw has a healthy twin."""

import pytest

from swarmproof.judge.limit_language.limits import read_limit, split_limit
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements.evidence import CallFailure, Place
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison import gate
from swarmproof.report.contents import Contents
from swarmproof.supervisor.search.capacity.doubts import StepLimits
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from tests.judge.limits.selectors.given_requests import delta_of, steady, task
from tests.judge.limits.selectors.undelivered import FIRST_S, PERIOD, QUICK, cut, row_of, run_of

PAGES = steady("A", "GET /", per_s=40)
RATE = PERIOD | LoadInfo(profile=resolve([DeclaredClass(name="A", load={"rate": 40})], LoadOptions()))


def empty_tasks(limit, is_flawed):
    ends = [400, 0, 400 * is_flawed, 0]
    return run_of(limit, delta_of(PAGES, tasks=[task("A", "A.read", 5, ends)]), RATE)


def hung_tasks(limit, is_flawed):
    return run_of(limit, delta_of(PAGES, tasks=[QUICK, cut("A.export", 8, 8 if is_flawed else 0.5)]))


def hung_requests(limit, is_flawed):
    tasks = [task("A", "A.read", 5, [400, 0, 0, 0])]
    return run_of(limit, delta_of(PAGES, hanging=[("A", "GET /")] * 8 * is_flawed, tasks=tasks))


def folded_names(limit, is_flawed):
    name = "GET (other names)"
    slow = steady("A", name, 900, seconds=[5], per_s=3 * is_flawed)
    return run_of(limit, delta_of([*PAGES, *steady("A", name, per_s=40), *slow]))


def raised_calls(limit, is_flawed):
    case = run_of(limit, delta_of(PAGES, custom=["GET /"]))
    place = Place(False, "TimeoutError", "shop.py:7", "A.read")
    for _ in range(100 * is_flawed):
        case.latency.evidence.add_raised(place, "", None, 0, (CallFailure.TIMEOUT, FIRST_S + 5))
    return case


def only_sends(limit, is_flawed):
    delta = delta_of(PAGES)
    if is_flawed:
        delta["evidence"] |= {"one_way": ["GET /"], "sends": {"GET /": dict.fromkeys(range(FIRST_S, FIRST_S + 10), 40)}}
    return run_of(limit, delta)


def long_waits(limit, is_flawed):
    return run_of(limit, delta_of([*PAGES, *steady("A", "GET /", 5000, seconds=[8], per_s=8 * is_flawed)]))


def contents_of(case, folder):
    return Contents(RunDirectory(folder), facts=case.facts, latency=case.latency)


def outcome_of_step(contents, limit):
    goal, window = (
        Goal((read_limit(*split_limit(limit)),)),
        MeasuredWindow(contents.latency, FIRST_S, FIRST_S + 9, FIRST_S + 11),
    )
    limits = StepLimits(goal, window, contents)
    breaches = list(window.breaches(goal, None)) or list(limits.unproven())
    return "unknown" if limits.why_undecided(breaches) else "failed" if breaches else "passed"


@pytest.mark.parametrize("is_flawed", [True, False])
@pytest.mark.parametrize(
    ("flaw", "limit", "outcome"),
    [
        (empty_tasks, "p95 < 300ms", "unknown"),
        (hung_tasks, "fail_ratio{task:A.export} < 1%", "unknown"),
        (folded_names, "p95{*} < 300ms", "unknown"),
        (only_sends, "p95 < 300ms", "unknown"),
        (raised_calls, "p95 < 300ms", "failed"),
        (raised_calls, "fail_ratio{GET /} < 1%", "failed"),
        (long_waits, "p95 < 300ms", "failed"),
    ],
)
def test_a_step_passes_only_if_a_run_would(tmp_path, flaw, limit, outcome, is_flawed):
    case = flaw(limit, is_flawed)
    assert row_of(case)["holds"] is (None if is_flawed else True)
    assert outcome_of_step(contents_of(case, tmp_path), limit) == (outcome if is_flawed else "passed")


@pytest.mark.parametrize(("is_flawed", "outcome"), [(True, "failed"), (False, "passed")])
def test_a_limit_on_the_failures_of_a_task_excuses_no_hung_request(tmp_path, is_flawed, outcome):
    limit = "fail_ratio{task:A.read} < 50%"
    assert outcome_of_step(contents_of(hung_requests(limit, is_flawed), tmp_path), limit) == outcome


@pytest.mark.parametrize(
    ("flaw", "change", "if_both"),
    [
        (empty_tasks, "p50 > +50%", gate.UNKNOWN),
        (empty_tasks, "p50{*} > +50%", gate.UNKNOWN),
        (folded_names, "p50{*} > +50%", gate.UNKNOWN),
        (raised_calls, "p90 > +50%", gate.UNKNOWN),
        (only_sends, "p50 > +50%", gate.KEPT),
        (long_waits, "p90 > +50%", gate.KEPT),
    ],
)
def test_a_comparison_passes_only_if_a_run_would_or_the_base_is_alike(tmp_path, flaw, change, if_both):
    healthy, flawed = (contents_of(flaw("p95 < 1s", is_flawed), tmp_path) for is_flawed in (False, True))
    pairs = (healthy, healthy), (healthy, flawed), (flawed, flawed)
    found = [gate.judge_changes([gate.read_change(change)], *pair)[0] for pair in pairs]
    assert [one.outcome for one in found] == [gate.KEPT, gate.UNKNOWN, if_both], found

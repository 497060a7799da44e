"""A scheduled spike in the report."""

from dataclasses import replace

import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.kinds import OPEN_SLOWDOWN, UNSERVED_USERS
from swarmproof.judge.observations.rulings import Ruling
from swarmproof.judge.verdict import Verdict
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.report.pages.run_timeline import run_timeline
from swarmproof.report.topics.recovery import raised_medians_text
from tests.report.cases.summaries import killed, passed, printed


@pytest.mark.parametrize(("is_spike", "ends_s"), [(True, [10.5, 14.5, 20]), (False, [10.5])])
def test_a_spike_divides_the_baseline_of_the_timeline(tmp_path, is_spike, ends_s):
    baseline = {"name": "baseline", "begin_ns": 100 * NS_PER_S, "end_ns": 120 * NS_PER_S}
    contents = killed(tmp_path, facts={"phases": [baseline], "load": {"start_ns": 100 * NS_PER_S}})
    contents.faults = [replace(contents.faults[0], kind="spike", is_scheduled_load=is_spike)]
    assert [phase["to"] for phase in run_timeline(contents)["phases"]] == ends_s


@pytest.mark.parametrize(
    ("kind", "outcome", "is_outage"), [("spike", OK, False), ("spike", FAILED, True), ("pause", OK, True)]
)
def test_a_spike_that_only_delays_requests_is_not_drawn_as_an_outage(tmp_path, kind, outcome, is_outage):
    contents = killed(tmp_path, during=lambda _: (2 * NS_PER_S, outcome))
    contents.faults = [replace(contents.faults[0], kind=kind, figures={"recovery_s": 4.0})]
    assert bool(run_timeline(contents)["outages"]) == is_outage


@pytest.mark.parametrize("is_raised", [True, False])
def test_the_result_states_a_median_that_ended_higher(tmp_path, is_raised):
    contents, medians = killed(tmp_path), [{"name": "GET /", "usual_s": 0.2, "final_s": 0.9}] * is_raised
    contents.use_verdict(Verdict([passed("liveness", recovery={"after_s": 4.01, "raised_medians": medians})]))
    assert ("p50 900 ms, against 200 ms" in raised_medians_text(contents)) == is_raised
    assert raised_medians_text(contents) in " ".join(printed(contents).split())


@pytest.mark.parametrize(("problem", "is_stated"), [(OPEN_SLOWDOWN, False), (UNSERVED_USERS, True)])
def test_another_problem_does_not_hide_a_lasting_slowdown(tmp_path, problem, is_stated):
    contents, medians = killed(tmp_path), [{"name": "GET /", "usual_s": 0.2, "final_s": 0.9}]
    check = passed("liveness", recovery={"after_s": 4.01, "raised_medians": medians})
    slow = Ruling(OPEN_SLOWDOWN, "GET /", "it stayed slow", "unknown")
    contents.use_verdict(Verdict([replace(check, rulings=[slow])]))
    assert bool(raised_medians_text(contents, problem)) == is_stated

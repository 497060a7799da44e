"""The line and the map compare only what is comparable."""

import pytest

from swarmproof.records.run.traffic import UNIDENTIFIED
from swarmproof.report.hops.figures import HopComparison
from swarmproof.report.topics.hops import hop_map
from swarmproof.report.topics.waiting import load_period
from tests.judge.checks.cases.evidence import NOW
from tests.report.hops.findings import after_fault
from tests.report.hops.run_contents import contents_of
from tests.report.hops.sketches import PERIOD, S, calls, hop, record_of


def test_the_load_ends_when_no_more_tasks_are_due(tmp_path):
    contents = contents_of(tmp_path, {}, load_facts={"due_until_ns": NOW + 7 * S})
    assert load_period(contents)[1] == NOW + 7 * S


def test_the_seconds_before_a_fault_was_confirmed_are_in_no_period():
    record = record_of({"load>app": calls(10, 0.1)}, {"load>app": calls(10, 3)})
    requested_ns, effect_ns = 115 * S, 119 * S
    found = HopComparison.of(record, PERIOD, [(effect_ns, PERIOD[1])], [(requested_ns, effect_ns)])
    assert [means[hop("load>app")].unanswered for means in (found.before, found.during)] == pytest.approx([1, 30])


@pytest.mark.parametrize(("unknown_per_s", "has_risen"), [(0, True), (40, False)])
def test_no_rise_is_claimed_that_calls_of_unknown_origin_could_explain(unknown_per_s, has_risen):
    """Short connections have no known owner, until their calls take long."""
    short = {f"{UNIDENTIFIED}>db": calls(unknown_per_s, 0, connections=0), "jobs>db": calls(1, 0.001)}
    quick = {"load>app": calls(20, 0.01), "app>db": calls(10, 0.001)} | short
    record = record_of(quick, {"load>app": calls(20, 2), "app>db": calls(50, 0.8), "jobs>db": calls(1, 0.001)})
    assert bool(after_fault(record).multiplied) == has_risen
    views = {view.hop: view for view in hop_map(record, PERIOD, [(115 * S, PERIOD[1])]).hops}
    assert any("→" in line and "calls/s" in line for line in views[hop("app>db")].label) == has_risen

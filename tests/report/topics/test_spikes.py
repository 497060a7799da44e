"""A scheduled spike in the report."""

from dataclasses import replace

import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.report.pages.run_timeline import run_timeline
from tests.report.test_summary import killed


@pytest.mark.parametrize(("is_spike", "ends_s"), [(True, [10.5, 14.5, 20]), (False, [20])])
def test_a_spike_divides_the_baseline_of_the_timeline(tmp_path, is_spike, ends_s):
    baseline = {"name": "baseline", "begin_ns": 100 * NS_PER_S, "end_ns": 120 * NS_PER_S}
    contents = killed(tmp_path, facts={"phases": [baseline], "load": {"start_ns": 100 * NS_PER_S}})
    contents.faults = [replace(contents.faults[0], kind="spike", is_scheduled_load=is_spike)]
    assert [phase["to"] for phase in run_timeline(contents)["phases"]] == ends_s

"""A search that the load generator ended says so, whatever the confirming step found."""

from dataclasses import replace

import pytest

from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.results import CapacityResult
from tests.supervisor.search.truth.runs import VISITOR, open_search, write_plan


@pytest.mark.extended
def test_only_a_saturated_step_at_the_final_level_counts(tmp_path):
    plan = write_plan(tmp_path, VISITOR, {"front": "worker thread 0"}, "users = 10")
    series, goal = open_search(plan, ["p95 < 5s"], 10)
    finder = CapacityFinder(series, goal)
    confirming = finder.bracket.passing = replace(finder.bracket.measure(5, True), generator="")
    for level, is_saturated in ((5, True), (2, False)):
        finder.steps[:] = replace(confirming, level=level, generator="used 99% of a core"), confirming
        summary = CapacityResult(finder, series).summary()
        assert summary.data["generator_saturated"] is is_saturated
        assert ("--workers" in dict(summary.facts).get("limit", "")) is is_saturated

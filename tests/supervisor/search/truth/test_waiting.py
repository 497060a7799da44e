"""`capacity` and `explore` name the service with the planted queue, although another one uses more CPU."""

import pytest

from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.results import CapacityResult
from tests.supervisor.search.orders import command
from tests.supervisor.search.truth.runs import VISITOR, open_search, write_plan

pytestmark = pytest.mark.extended

#: The back service, the threshold, the rates of a passing and a failing step, and the service that is the limit.
CASES = {
    "time limit": ("queue plain 10", "p50 < 1s", 5, 20, "back"),
    "backlog": ("queue plain 10", "p50 < 60s", 5, 15, "back"),
    "failures without a wait": ("queue errors 10", "p50 < 5s", 5, 20, None),
}


def two_steps(folder, case):
    back, threshold, passing, failing, limit = CASES[case]
    services = {"back": back, "front": "worker thread 5 {back.port}"} if limit else {"back": back}
    series, goal = open_search(write_plan(folder, VISITOR, services), [threshold], 200)
    finder = CapacityFinder(series, goal)

    def search():
        finder.bracket.passing = finder.bracket.measure(passing, False)
        finder.bracket.failing = finder.bracket.measure(failing, False)

    series.conduct(search, lambda: CapacityResult(finder, series).summary(), goal.faults)
    return CapacityResult(finder, series).summary()


@pytest.mark.parametrize("case", CASES)
def test_capacity_names_the_service_at_which_requests_wait(tmp_path, case):
    summary, service = two_steps(tmp_path, case), CASES[case][-1]
    assert summary.data["steps"][-1]["outcome"] == "failed"
    assert summary.data["limiting_service"] == summary.data["waiting"]["service"] == service
    assert dict(summary.facts)["limit"].startswith(service or "first broken")
    assert dict(summary.facts).get("next") == summary.data["waiting"]["next"]
    if service:
        assert summary.data["busiest_service"] == "front"


def test_explore_has_the_service_in_its_table(tmp_path):
    services = {"back": "queue metastable 10", "front": "worker thread 0 {back.port}"}
    plan = write_plan(tmp_path, VISITOR, services, "users = 100\nrate = 7\n")
    result = command(tmp_path, "explore", plan, "--service", "back", "--kind", "pause", "--max-runs", "2")
    assert [row["waiting"] and row["waiting"]["service"] for row in result["rows"]] == [None, "back"]
    table = next(tmp_path.rglob("summary.md")).read_text()
    assert "| waiting at |" in table
    assert "| back | [002]" in table

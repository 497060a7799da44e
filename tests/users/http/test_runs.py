"""Whole Locust runs of HTTP users: tasks and the engine tell the same rows, with depth and with a rate."""

from pathlib import Path

import pytest

from tests.locustfiles.runs import run_locust
from tests.users.http.servers import pages

SCENARIO = str(Path(__file__).with_name("visitor_scenario.py"))


@pytest.mark.extended
@pytest.mark.parametrize(
    "options", [(), ("--depth", "4", "--rate", "200"), ("--engine",), ("--engine", "--depth", "4")]
)
def test_tasks_and_engine_send_and_count_the_same(tmp_path: Path, options: tuple[str, ...]) -> None:
    with pages() as server:
        result = run_locust(SCENARIO, tmp_path, "--host", server.url, *options, users=3, seconds=2)
        asked = [path for _, _, path in server.seen]
    assert result.errors == {}, result.log
    assert result.violations == {}
    assert result.exit_code == 0
    assert "Traceback" not in result.log
    rows = {(row["method"], row["name"]): row["num_requests"] for row in result.table}
    assert set(rows) == {("GET", "/"), ("POST", "order"), ("GET", "absent"), ("GET", "log in")}
    assert rows["GET", "log in"] == 3
    assert rows["GET", "/"] > rows["POST", "order"] > 0
    # Those that were under way when the run ended were asked, and are not counted.
    assert 0 <= asked.count("/") - rows["GET", "/"] <= 3 * 4
    if "--rate" in options:
        assert 150 < sum(rows.values()) < 430


@pytest.mark.extended
def test_engine_without_fixed_requests_is_refused_with_the_way_out(tmp_path: Path) -> None:
    scenario = tmp_path / "plain.py"
    scenario.write_text(
        "from locust import task\nfrom swarmproof.load.process import always_record\n"
        "from swarmproof.users.http import FastHttpUser\n"
        "class Plain(FastHttpUser):\n    @task\n    def index(self):\n        self.client.get('/')\n"
    )
    result = run_locust(str(scenario), tmp_path, "--host", "http://127.0.0.1:1", "--engine")
    assert result.exit_code == 1
    assert "--engine is not supported for Plain: give the class an engine_mix of fixed requests" in result.log


@pytest.mark.extended
def test_a_host_that_is_none_ends_the_run_before_it_begins(tmp_path: Path) -> None:
    result = run_locust(SCENARIO, tmp_path, "--host", "127.0.0.1:8080")
    assert result.exit_code == 1
    assert "host '127.0.0.1:8080': the URL has no scheme" in result.log
    assert "Traceback" not in result.log

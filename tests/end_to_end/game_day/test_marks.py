"""A failover by hand, with a mark, gets the verdict of the same failover in a plan."""

import json
from datetime import UTC, datetime

import pytest

from swarmproof.records.run.run_info import read_run_info
from swarmproof.report.reading import read_contents
from tests.end_to_end.game_day import server
from tests.end_to_end.game_day.failover import (
    AT_S,
    EXPECTED,
    RUN_TIME,
    SCRIPT,
    code_of_export,
    fail_over,
    game_day,
    start,
    swarmproof,
)


def assert_judged_as_a_fault(directory, mode, failover_s):
    contents = read_contents(directory)
    answers = contents.verdict["answers"]
    assert (contents.result.exit_code, answers["data"]["value"], answers["recovery"]["value"]) == EXPECTED[mode]
    assert contents.stored.losses.lost == server.LOST * (mode == "lossy")
    [fault] = contents.faults
    assert contents.fault_at_s(fault) == pytest.approx(failover_s, abs=1)
    assert contents.changes.has_faults
    assert [row["id"] for row in contents.outages] == [str(fault.id)]
    recovery = contents.stored.check("liveness").facts.recovery
    assert recovery.users[0].affected == 8
    if mode != "slow":
        # The recovery counts from the mark, which can come after the failover and before the first failed request.
        outage_s = contents.fault_at_s(fault) + recovery.after_s - failover_s
        assert server.OUTAGE_S - 0.1 < outage_s < server.OUTAGE_S + 2
    if mode == "lossy":
        assert contents.result.decision.losses[0].fault.endswith("failover")


@pytest.mark.extended
@pytest.mark.parametrize("mode", EXPECTED)
def test_the_failover_in_a_plan(tmp_path, mode):
    with game_day(tmp_path, mode) as (run, url):
        command = f"curl -s --noproxy '*' -X POST {url}/failover"
        fault = {"kind": "command", "target": "failover", "command": command, "at": f"{AT_S}s"}
        load = {"locustfile": "shop.py", "host": url, "run_time": RUN_TIME}
        run.start({"load": load, "thresholds": {"recovery": "< 15s"}, "fault": [fault]}, users=8, rate=None)
        assert_judged_as_a_fault(run.finish().directory, mode, AT_S)


@pytest.mark.parametrize(
    ("mode", "way"),
    [
        pytest.param("healthy", {"workers": 2}, marks=pytest.mark.further),
        pytest.param("slow", {}, marks=pytest.mark.further),
        pytest.param("lossy", {"command": "locust"}, marks=pytest.mark.extended),
    ],
)
def test_a_mark_that_comes_a_moment_late(tmp_path, mode, way):
    with game_day(tmp_path, mode) as (run, url):
        start(run, url, **way)
        failover_s = fail_over(run, url)
        assert swarmproof(run, "mark", "failover").returncode == 0
        result = run.finish()
        assert result.returncode == EXPECTED[mode][0]
        assert_judged_as_a_fault(result.directory, mode, failover_s)
        assert swarmproof(run, "mark", "too late").returncode == 3


@pytest.mark.extended
@pytest.mark.parametrize("mode", EXPECTED)
def test_a_mark_that_is_added_later(tmp_path, mode):
    with game_day(tmp_path, mode) as (run, url):
        start(run, url)
        failover_s = fail_over(run, url)
        directory = run.finish().directory
        stored = directory.file("verdict.json").read_bytes()
        clock = datetime.fromtimestamp(read_run_info(directory).load.start_time + failover_s + 2, UTC)
        at = f"{clock:%H:%M:%S}Z" if mode == "healthy" else failover_s - 0.2
        assert swarmproof(run, "mark", "failover", "--run", directory.path, "--at", 99).returncode == 3
        assert swarmproof(run, "mark", "failover", "--run", directory.path, "--at", at).returncode == 0
        assert_judged_as_a_fault(directory, mode, failover_s)
        checked = swarmproof(run, "check", directory.path, "--json")
        assert checked.returncode == EXPECTED[mode][0]
        assert json.loads(checked.stdout)["amendments"]["marks"] == ["failover"]
        assert code_of_export(run, directory.path) == checked.returncode
        assert swarmproof(run, "report", directory.path).returncode == 0
        assert "added later" in directory.file("report.html").read_text()
        assert directory.file("verdict.json").read_bytes() == stored


@pytest.mark.extended
def test_only_a_mark_during_the_load_excuses_anything(tmp_path):
    with game_day(tmp_path, "healthy") as (run, url):
        (tmp_path / "shop.py").write_text(SCRIPT.replace('self.client.get("/")', 'len(self.client.get("/").json())'))
        start(run, url, "--threshold", "p50 after faults<400ms")
        failover_s = fail_over(run, url)
        result = run.finish()
        path, stored = result.directory.path, result.directory.file("verdict.json").read_bytes()
        assert result.returncode == 2  # the script raised exceptions
        swarmproof(run, "mark", "failover", "--run", path, "--at", failover_s - 0.2, "--for", "3s")
        tolerant = ("check", path, "--tolerate", "exceptions")
        assert swarmproof(run, "check", path).returncode == 2
        assert swarmproof(run, *tolerant).returncode == 0
        assert swarmproof(run, *tolerant, "--threshold", "fail_ratio during faults<0.1%").returncode == 4
        assert result.directory.file("verdict.json").read_bytes() == stored


@pytest.mark.extended
def test_a_later_mark_that_covers_an_outage_does_not_excuse_it(tmp_path):
    with game_day(tmp_path, "down") as (run, url):
        start(run, url)
        failover_s = fail_over(run, url)
        result = run.finish()
        assert result.returncode == 1
        swarmproof(run, "mark", "maintenance", "--run", result.directory.path, "--at", failover_s - 1, "--for", "1h")
        assert swarmproof(run, "check", result.directory.path).returncode == 1
        assert code_of_export(run, result.directory.path) == 1
        result.directory.file("marks.jsonl").write_text("")
        assert "amendments" not in read_contents(result.directory).verdict


@pytest.mark.extended
def test_a_mark_gives_a_recorded_load_test_a_verdict(tmp_path):
    with game_day(tmp_path, "slow") as (run, url):
        script = SCRIPT.partition("        with orders")[0].replace("orders = ", "# ")
        (tmp_path / "shop.py").write_text(script)
        run.start("shop.py", "-H", url, "-t", RUN_TIME, "--label", "a=b", command="locust", users=8, rate=None)
        fail_over(run, url)
        assert swarmproof(run, "mark", "failover").returncode == 0
        assert run.finish().verdict["answers"]["recovery"]["value"] == "no"


@pytest.mark.extended
def test_a_mark_that_no_request_noticed_is_no_error(tmp_path):
    with game_day(tmp_path, "healthy") as (run, url):
        start(run, url, "--threshold", "fail_ratio during faults<1%")
        run.wait_for(lambda: run.requests() > 100)
        assert swarmproof(run, "mark", "<b>deploy</b>", "--for", "3s").returncode == 0
        result = run.finish()
        assert result.returncode == 0
        [fault] = read_contents(result.directory).faults
        assert (fault.healed_ns - fault.requested_ns, fault.times.recovery_s) == (3e9, 0)
        assert "<b>deploy" not in result.directory.file("report.html").read_text()

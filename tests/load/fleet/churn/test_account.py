"""The arithmetic of a changing fleet, and one run on this machine that loses a worker."""

from collections import Counter
from pathlib import Path

import pytest

from swarmproof.judge import judge
from swarmproof.judge.checks.delivery.deviations import user_deviations
from swarmproof.judge.observations.tolerances import parse_tolerance
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from tests.support.console import assert_exit
from tests.support.programs import swarmproof

SCRIPT = """\
import os, signal
from pathlib import Path
import locust

class Visitor(locust.User):
    wait_time = locust.constant(0.05)
    count = 0

    @locust.task
    def visit(self):
        self.environment.events.request.fire(request_type="GET", name="page", response_time=1, response_length=0)
        self.count += 1
        runner = self.environment.runner
        if self.count == 30 and runner.worker_index == 0:
            os.kill(os.getpid(), signal.SIGKILL)
        if runner.user_count == 4:
            Path("taken-over").touch()

class UntilTakenOver(locust.LoadTestShape):
    def tick(self):
        return None if Path("taken-over").exists() or self.get_run_time() > 60 else (4, 4)
"""
PLAN = """\
tolerate = ["lost-workers"]
[load]
locustfile = "locustfile.py"
workers = 2
[thresholds]
fail_ratio = "< 1%"
"""


@pytest.mark.further
def test_a_lost_worker_fails_the_run_unless_it_is_tolerated(tmp_path: Path) -> None:
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    (tmp_path / "plan.toml").write_text(PLAN)
    done = swarmproof("run", "plan.toml", directory=tmp_path, timeout_s=200)
    assert_exit(done, 0)
    assert (tmp_path / "taken-over").exists()
    run = RunDirectory.open(tmp_path / "runs" / "latest")
    assert len(read_run_info(run).load.lost_workers) == 1
    run.update_json(RUN_JSON, {"tolerate": []})
    finding = judge(run, write=False).to_json()["findings"][0]
    assert (finding["kind"], finding["effect"]) == ("lost worker", "harness error")
    assert "--tolerate lost-workers" in finding["next_step"]


def test_the_tolerance_takes_no_subject() -> None:
    with pytest.raises(ValueError, match="cannot name a worker"):
        parse_tolerance("lost-workers{2}")


@pytest.mark.parametrize(
    ("changes", "waiting", "expected"),
    [
        ({}, {}, []),
        ({110: 15}, {}, []),
        ({100: 1, 101: 1, 102: 1, 103: 1, 104: 1}, {}, []),
        ({110: 15, 111: 12}, {}, [(True, 5, 2)]),
        ({110: 0, 111: 5, 112: 5}, {}, [(False, 10, 3)]),
        ({132: 5, 133: 5}, {}, [(True, 5, 2)]),
        ({}, {110: 4, 111: 4}, [(False, 4, 2)]),
    ],
    ids=["ramp", "moved", "slow-start", "excess", "shortfall", "after-the-end", "waiting-for-rows"],
)
def test_deviations_from_the_plan(changes: dict[int, int], waiting: dict[int, int], expected: list) -> None:
    asked = Counter(dict.fromkeys(range(100, 106), 5) | dict.fromkeys(range(106, 131), 10) | changes)
    load = LoadInfo(planned_users=[(100, 5), (105, 10)], end_ns=130 * 10**9)
    found = user_deviations({"Visitor": ClassAccount(asked, waiting=Counter(waiting))}, load)
    assert [(row.is_excess, row.users, row.seconds) for row in found] == expected

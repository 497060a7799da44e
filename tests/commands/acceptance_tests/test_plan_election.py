"""`election-test PLAN` passes only with a timely election and checked writes."""

from pathlib import Path

import pytest

from swarmproof.commands.acceptance_tests.plan_election import conclusion
from swarmproof.commands.new.protocol import write_cluster
from swarmproof.judge import judge
from swarmproof.records.run.faults import FaultRecord, append_fault, read_faults
from swarmproof.records.run.run_info import RunInfo, update_run_info
from tests.report.made import valid_run
from tests.support.console import assert_exit
from tests.support.programs import swarmproof

FAILOVER = {"new_leader_s": 1.0, "first_ack_s": 1.1, "away_s": 8.0}


@pytest.mark.parametrize(
    ("of_run", "acknowledged", "figures", "expected"),
    [
        (0, 9, {}, 0),
        (1, 9, {}, 1),
        (2, 9, {}, 2),
        (3, 9, {}, 3),
        (0, 0, {}, 2),
        (0, 9, {"first_ack_s": None}, 2),
        (0, 9, {"new_leader_s": 5.1}, 1),
        (2, 9, {"new_leader_s": None}, 1),
        (0, 9, {"away_s": 0.5}, 2),  # Ctrl-C: the old leader was back for the election
    ],
)
def test_the_exit_code_follows_the_evidence(of_run: int, acknowledged: int, figures: dict, expected: int) -> None:
    kill = FaultRecord(1, "kill", "leader", took_effect=True, figures=FAILOVER | figures)
    assert conclusion(of_run, {"losses": {"acknowledged": acknowledged}}, [kill], 5)[0] == expected


@pytest.mark.parametrize("faults", [[], [FaultRecord(1, "kill", "leader")]])
def test_without_a_kill_nothing_is_known(faults: list[FaultRecord]) -> None:
    assert conclusion(0, {"losses": {"acknowledged": 9}}, faults, 5)[0] == 2


def test_the_verdict_of_the_run_covers_the_election(tmp_path: Path) -> None:
    run = valid_run(tmp_path)
    kill = read_faults(run)[0]
    kill.figures |= FAILOVER
    append_fault(run, kill)
    for within_s, expected in (5.0, (0, [])), (0.5, (1, ["election"])):
        update_run_info(run, RunInfo(election_within_s=within_s))
        decision = judge(run, write=False).decision
        assert (decision.exit_code, [problem.kind for problem in decision.problems]) == expected


def write_plan(folder: Path, nodes: int) -> None:
    write_cluster("mine", folder)
    start = (folder / "plan.toml").read_text().partition("[[fault]]")[0]
    (folder / "plan.toml").write_text(start.replace("nodes = 3", f"nodes = {nodes}"))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("nodes", "arguments"), [(1, ["plan.toml"]), (3, ["plan.toml", "--ports=1,2,3"]), (3, ["--within=1"])]
)
def test_bad_input_is_refused_before_the_start(tmp_path: Path, nodes: int, arguments: list[str]) -> None:
    write_plan(tmp_path, nodes)
    done = swarmproof("election-test", *arguments, directory=tmp_path)
    assert (done.returncode, done.stdout) == (3, "")
    assert not (tmp_path / "runs").exists()


@pytest.mark.further
def test_a_new_cluster_passes(tmp_path: Path) -> None:
    write_cluster("mine", tmp_path)
    assert_exit(swarmproof("election-test", "plan.toml", directory=tmp_path), 0)


@pytest.mark.further
def test_two_nodes_fail_for_lack_of_a_majority(tmp_path: Path) -> None:
    write_plan(tmp_path, 2)
    done = swarmproof("election-test", "plan.toml", "--within=1", directory=tmp_path)
    assert done.returncode == 1, done.stdout + done.stderr
    assert done.stdout.splitlines()[-1].startswith("FAIL")
    assert "verdict INVALID" in done.stdout

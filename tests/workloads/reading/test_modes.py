"""Ledgers and invariants give the same answers however a test is started and ended."""

import json
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from swarmproof.records.histories.events import read_events
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

USERS = str(Path(__file__).with_name("users.py"))
INVARIANTS = {"sees_state": "valid", "violated": "invalid", "denied": "unknown", "spins": "unknown"}
LEDGERS = {"orders": ("valid", 0), "lossy": ("invalid", 4), "slow": ("valid", 0), "broken": ("unknown", None)}
WITHIN_S = 120


@contextmanager
def started(
    folder: Path, program: str, *arguments: str, env: dict[str, str] | None = None, **way: Any
) -> Iterator[RealRun]:
    with RealRun(folder, env={"WRITTEN": str(folder / "written"), **(env or {})}) as live:
        command = "run" if program == "swarmproof" else program
        live.start(*arguments, command=command, users=1, rate=None, until_stopped=True, **way)
        yield live


def wait_for_writes(live: RealRun) -> RunDirectory:
    live.wait_for((live.folder / "written").exists, "the writes")
    (live.folder / "written").unlink()
    return live.directory


def assert_verdict(run: RunDirectory, ledgers: dict[str, tuple[str, int | None]] = LEDGERS) -> None:
    checks = wait_until(lambda: run.read_json("verdict.json"), "the verdict", WITHIN_S)["checks"]
    found = [(one["evidence"], one["verdict"]) for one in checks]
    assert {facts["invariant"]: verdict for facts, verdict in found if "invariant" in facts} == INVARIANTS
    assert {facts["ledger"]: (verdict, facts["lost"]) for facts, verdict in found if "ledger" in facts} == ledgers
    assert not run.read_json("run.json").get("harness_problems")
    assert "GET" not in run.file("requests.csv").read_text()


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_fault_waits_for_the_proof_and_ctrl_c_still_reads(tmp_path: Path, workers: int) -> None:
    command = json.dumps(f"{sys.executable} {Path(USERS).with_name('application.py')} {{port}}")
    (tmp_path / "plan.toml").write_text(
        f'[[target]]\nkind = "command"\nname = "app"\ncommand = {command}\n'
        f'[load]\nlocustfile = "{USERS}"\nlogin_wait = "1m"\nworkers = {workers}\n'
    )
    with started(tmp_path, "swarmproof", "plan.toml", "--fault", "pause app @0s for 100s") as live:
        run = wait_for_writes(live)
        (fault,) = wait_until(lambda: [one for one in read_faults(run) if one.effect_ns], "the fault", WITHIN_S)
        assert live.stop().returncode == 1
    assert_verdict(run)
    proofs = [one for one in read_events(run) if one.what == "proof" and one.status == "ok"]
    assert {one.key for one in proofs if one.call_ns < fault.effect_ns} == {"orders", "lossy", "slow"}


@pytest.mark.extended(keep=["swarmproof"])
@pytest.mark.parametrize("program", ["swarmproof", "locust"])
def test_invariants_without_a_ledger(tmp_path: Path, host: str, program: str) -> None:
    with started(tmp_path, program, USERS, "--host", host, env={"ONLY_INVARIANTS": "1"}) as live:
        wait_for_writes(live)
        assert live.stop().returncode == 1
    assert_verdict(RunDirectory.open(tmp_path / "runs" / "latest"), {})


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2], ids=["local", "workers"])
def test_plain_locust(tmp_path: Path, host: str, workers: int) -> None:
    with started(tmp_path, "locust", USERS, "-H", host, workers=workers) as live:
        run = wait_for_writes(live)
        assert live.stop().returncode == 1
    assert_verdict(run)


@pytest.mark.extended
@pytest.mark.parametrize("program", ["swarmproof", "locust"])
def test_two_tests_in_the_web_ui(tmp_path: Path, host: str, program: str) -> None:
    with started(tmp_path, program, USERS, "--host", host, web=True) as live:
        live.swarm(1, host=host)
        first = wait_for_writes(live)
        live.press("stop")
        assert_verdict(first)
        live.swarm(1, host=host)
        second = wait_for_writes(live)
        live.main.signal(signal.SIGINT)
        assert live.wait().returncode == 1
    assert second.path != first.path
    assert_verdict(second)

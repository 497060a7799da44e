"""Ledgers and invariants give the same answers however a test is started and ended."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
import requests

from swarmproof.records.histories.events import read_events
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until

USERS = str(Path(__file__).with_name("users.py"))
INVARIANTS = {"sees_state": "valid", "violated": "invalid", "denied": "unknown", "spins": "unknown"}
LEDGERS = {"orders": ("valid", 0), "lossy": ("invalid", 4), "slow": ("valid", 0), "broken": ("unknown", None)}
WITHIN_S = 120


@contextmanager
def started(folder: Path, *command: str, **env: str) -> Iterator[subprocess.Popen[bytes]]:
    env = {**os.environ, "WRITTEN": str(folder / "written"), **env}
    with subprocess.Popen([sys.executable, "-m", *command], cwd=folder, env=env, start_new_session=True) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def wait_for_writes(folder: Path) -> RunDirectory:
    wait_until((folder / "written").exists, "the writes", WITHIN_S)
    (folder / "written").unlink()
    return RunDirectory.open(folder / "runs" / "latest")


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
        f'[load]\nlocustfile = "{USERS}"\nusers = 1\nrun_time = "2m"\nlogin_wait = "1m"\nworkers = {workers}\n'
    )
    with started(tmp_path, "swarmproof", "run", "plan.toml", "--fault", "pause app @0s for 100s") as process:
        run = wait_for_writes(tmp_path)
        (fault,) = wait_until(lambda: [one for one in read_faults(run) if one.effect_ns], "the fault", WITHIN_S)
        process.send_signal(signal.SIGINT)
        assert process.wait(WITHIN_S) == 1
    assert_verdict(run)
    proofs = [one for one in read_events(run) if one.what == "proof" and one.status == "ok"]
    assert {one.key for one in proofs if one.call_ns < fault.effect_ns} == {"orders", "lossy", "slow"}


@pytest.mark.extended_except("swarmproof")
@pytest.mark.parametrize("program", ["swarmproof", "locust"])
def test_invariants_without_a_ledger(tmp_path: Path, host: str, program: str) -> None:
    words = ["run", USERS] if program == "swarmproof" else ["--headless", "-f", USERS]
    with started(tmp_path, program, *words, "--host", host, "-u", "1", "-t", "2s", ONLY_INVARIANTS="1") as process:
        assert process.wait(WITHIN_S) == 1
    assert_verdict(RunDirectory.open(tmp_path / "runs" / "latest"), {})


@pytest.mark.extended
@pytest.mark.parametrize("options", [[], ["--processes", "2"]], ids=["local", "workers"])
def test_plain_locust(tmp_path: Path, host: str, options: list[str]) -> None:
    port = str(free_ports(1)[0])
    ports = ["--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--master-port", port]
    with started(tmp_path, "locust", "-f", USERS, "--headless", "-H", host, "-u", "1", *ports, *options) as process:
        run = wait_for_writes(tmp_path)
        process.send_signal(signal.SIGINT)
        assert process.wait(WITHIN_S) == 1
    assert_verdict(run)


@pytest.mark.extended
@pytest.mark.parametrize("program", ["swarmproof", "locust"])
def test_two_tests_in_the_web_ui(tmp_path: Path, host: str, program: str) -> None:
    (port,) = free_ports(1)
    words = ["run", USERS, "--web"] if program == "swarmproof" else ["-f", USERS, "--web-host", "127.0.0.1"]

    def start_test() -> bool:
        with suppress(requests.ConnectionError):
            form = {"user_count": 1, "spawn_rate": 1, "host": host}
            return requests.post(f"http://127.0.0.1:{port}/swarm", form, timeout=WITHIN_S).json()["success"]
        return False

    with started(tmp_path, program, *words, "--host", host, "--web-port", str(port)) as process:
        wait_until(start_test, "the web UI", WITHIN_S)
        first = wait_for_writes(tmp_path)
        requests.post(f"http://127.0.0.1:{port}/stop", timeout=WITHIN_S).raise_for_status()
        assert_verdict(first)
        wait_until(start_test, "the second test", WITHIN_S)
        second = wait_for_writes(tmp_path)
        process.send_signal(signal.SIGINT)
        assert process.wait(WITHIN_S) == 1
    assert second.path != first.path
    assert_verdict(second)

"""SIGTERM and SIGHUP end a run at once and leave records that can be checked, unless `nohup` protects it."""

import os
import signal
from contextlib import ExitStack, closing
from pathlib import Path

import psutil
import pytest

from swarmproof.judge import judge
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.phases import RUN_TIME, TERMINATED
from swarmproof.records.run.run_info import read_run_info
from swarmproof.targets.runtime.ending import handling
from tests.load.process.clockwork_runs import free_port
from tests.supervisor.latest_runs import latest
from tests.supervisor.stopping.web_site import served, write_plan
from tests.support.leftovers import await_nothing_left
from tests.support.processes import wait_until
from tests.support.programs import LOCUST, Command, swarmproof

REMOTE_WORKER = """\
import os, locust.runners
from swarmproof.load.process.processes import worker
from swarmproof.locustfiles.raft_kv import RaftKv

worker.is_same_directory = lambda directory, token: False
locust.runners.WORKER_REPORT_INTERVAL = float(os.environ["REPORT_EVERY_S"])
"""


def start(folder: Path, on_hangup: signal.Handlers, *options: str) -> closing[Command]:
    with handling([signal.SIGHUP], on_hangup):
        return closing(Command("run", write_plan(folder), *options, directory=folder))


@pytest.mark.extended
def test_a_terminated_run_can_be_checked(tmp_path: Path) -> None:
    with start(tmp_path, signal.SIG_DFL, "-t", "200s", "--fault", "pause app @100s for 1s") as command:
        command.read_until(" users ")
        wait_until(lambda: LatencyStore.load(latest(tmp_path)).outcomes()[0], "a recorded request")
        os.killpg(command.pid, signal.SIGTERM)
        assert command.wait(30) == 143
        assert "swarmproof check" in command.log()
        await_nothing_left(command.mark)
    run = latest(tmp_path)
    assert read_run_info(run).ending.cause == TERMINATED
    ok, failed, *_ = LatencyStore.load(run).outcomes()
    assert (ok <= served(tmp_path, "visit"), failed) == (True, 0)
    checked = swarmproof("check", "runs/latest", directory=tmp_path)
    assert checked.returncode == 2
    assert "swarmproof down" in checked.stdout
    assert [check.name for check in judge(run).checks if check.verdict in ("unknown", "invalid")] == ["records"]


@pytest.mark.extended
def test_nohup_protects_a_run_and_its_generators(tmp_path: Path) -> None:
    with start(tmp_path, signal.SIG_IGN, "-t", "6s", "--workers", "1") as command:
        command.read_until(" users ")
        os.killpg(command.pid, signal.SIGHUP)
        for child in psutil.Process(command.pid).children(recursive=True):
            if {"--master", "--worker"} & set(child.cmdline()):
                child.send_signal(signal.SIGHUP)
        assert command.wait(60) == 0
    assert read_run_info(latest(tmp_path)).ending.cause == RUN_TIME


@pytest.mark.extended
def test_a_fault_can_send_sighup_under_nohup(tmp_path: Path) -> None:
    with start(tmp_path, signal.SIG_IGN, "-t", "200s", "--fault", "signal app signal=HUP @2s for 1s") as command:
        command.read_until(" users ")
        pid = read_run_info(latest(tmp_path)).targets[0].members[0].pid
        wait_until(lambda: not psutil.pid_exists(pid), "the server to exit")
        assert command.stop(30) == 143


@pytest.mark.extended
def test_the_unsent_records_of_remote_workers_convict_nobody(tmp_path: Path) -> None:
    (script := tmp_path / "remote.py").write_text(REMOTE_WORKER)
    port = str(free_port())
    options = ("-u", "6", "--rate", "200", "--expect-workers", "2", "--master-bind-port", port)
    worker = ["-f", str(script), "--worker", "--master-port", port]
    with ExitStack() as stack:
        command = stack.enter_context(closing(Command("run", "raft-failover", *options, directory=tmp_path)))
        for interval_s in ("0.2", "600"):
            stack.enter_context(
                closing(LOCUST.start(*worker, env={"TMPDIR": str(tmp_path), "REPORT_EVERY_S": interval_s}))
            )
        command.read_until(" users ")
        wait_until(lambda: LatencyStore.load(latest(tmp_path)).outcomes()[0] > 200, "the records of one worker")
        assert command.stop(30) == 143
    verdict = judge(latest(tmp_path))
    assert (verdict.verdict, verdict.check("linearizability").verdict) == ("unknown", "unknown")

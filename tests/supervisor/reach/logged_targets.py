"""Runs on targets that log the requests that reach them."""

import json
import sys
from pathlib import Path
from typing import Any

from swarmproof.judge import Verdict, judge
from swarmproof.supervisor.plan.toml import dump_toml
from tests.support.real_runs import RealRun, count_in

#: Two users run 20 tasks a second. A fault has BASELINE before and after it, and TASKS end the load.
BASELINE, TASKS = 25, 45
SERVER = str(Path(__file__).with_name("server.py"))
LOCUSTFILE = """
import os, socket, subprocess
import locust, swarmproof
from locust import constant, events, task

REAL = os.environ.get("REAL", "")
{before}

class Visitor({base}):
    wait_time = constant(0.1)

    def timed(self):
        return self.environment.events.request.measure("own", "call")

    @task
    def visit(self):
        with open("tasks", "a") as log: print(file=log)
        {task}
"""
GET = 'self.client.get("/")'


def target(name: str, *options: str, **keys: Any) -> dict[str, Any]:
    command = [sys.executable, SERVER, "{name}" if keys.keys() & {"instances", "nodes"} else name, "{port}", *options]
    return {"kind": "command", "name": name, "command": command, "ready": "http://127.0.0.1:{port}/health", **keys}


def kill(name: str) -> dict[str, Any]:
    return {"kind": "kill", "target": name, "after_operations": BASELINE, "restart_after": "0.2s"}


def write_plan(
    folder: Path,
    targets: list[dict[str, Any]],
    *faults: dict[str, Any],
    task: str = GET,
    before: str = "",
    base: str = "locust.HttpUser",
    real: int = 0,
    **load: Any,
) -> None:
    (folder / "locustfile.py").write_text(LOCUSTFILE.format(before=before, task=task, base=base))
    load = {"locustfile": "locustfile.py", "users": 2, **load}
    load["env"] = {"REAL": f"http://127.0.0.1:{real}", **load.get("env", {})}
    (folder / "plan.toml").write_text(dump_toml({"target": targets, "load": load, "fault": list(faults)}))


def run(
    folder: Path,
    targets: list[dict[str, Any]],
    *faults: dict[str, Any],
    environment: dict[str, str] | None = None,
    aborts: bool = False,
    **keys: Any,
) -> Verdict:
    """The verdict of `swarmproof check`, which must be that of the run."""
    write_plan(folder, targets, *faults, **keys)
    with RealRun(folder, env=environment) as live:
        live.start("plan.toml", rate=None, until_stopped=True)
        live.wait_for_heals(len(faults))
        if not aborts:
            live.after(TASKS + BASELINE * bool(faults), count_in(folder / "tasks"))
        done = live.finish() if aborts else live.stop()
    verdict = judge(folder / "runs/latest", write=False)
    stored = json.loads((folder / "runs/latest/verdict.json").read_text())
    assert (verdict.exit_code, verdict.not_checked) == (done.returncode, stored["not_checked"])
    return verdict


def served(folder: Path) -> set[str]:
    return {log.stem for log in folder.glob("*.requests") if log.read_text()}

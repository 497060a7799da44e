"""Runs one case with the programs of one checkout."""

import json
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import asdict
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.end_to_end.healthy import scripts, server
from tests.end_to_end.healthy.case import Case, Outcome, Result, ShippedPlan
from tests.end_to_end.healthy.deciding import flaws_in_log
from tests.support.processes import STOP_DEADLINE_S, Process
from tests.support.programs import installed

#: The longest case takes about a minute, and a shipped plan a few.
RUN_DEADLINE_S = {Case: 180, ShippedPlan: 900}
RESULTS = {
    EXIT_VALID: Result.PASSED,
    EXIT_INVALID: Result.INVALID,
    EXIT_UNKNOWN: Result.UNKNOWN,
    EXIT_THRESHOLD: Result.MISSED,
}
LOG, CONSOLE, RECORDS = "server.jsonl", "console.txt", "records"


def _shop(case: Case, folder: Path, port: str = "{port}", data: str = "{data}") -> list[str]:
    habits = [f"{name}={value}" for name, value in asdict(case.habits).items()]
    return [sys.executable, "-IS", server.__file__, port, data, str(folder / LOG), *habits]


def _plan(case: Case, folder: Path) -> str:
    command = shlex.join(_shop(case, folder))
    shop = {"kind": "command", "name": "shop", "command": command}
    front = {"host": f"{case.scheme}://127.0.0.1:{{port}}"}
    targets, load = [shop | front], {"locustfile": "script.py", **case.load}
    if case.proxy:
        proxy = {"name": "proxy", "command": f"{command} {{shop1.port}} {{shop2.port}}"}
        targets, load["host"] = [shop | {"instances": 2}, shop | front | proxy], "{proxy.url}"
    return dump_toml({"target": targets, "load": load})


@contextmanager
def _command(case: Case | ShippedPlan, folder: Path) -> Iterator[list[str]]:
    """Write the files of a case, and keep its shop running if no plan starts it."""
    run = ["swarmproof", "run", "--out", RECORDS]
    if isinstance(case, ShippedPlan):
        yield [*run, case.plan]
        return
    (folder / "script.py").write_text(scripts.IMPORTS + case.script)
    options = [*case.options.split(), *(f"--threshold={limit}" for limit in case.limits)]
    options += [f"--fault={case.fault}"] if case.fault else []
    if case.way == "plan":
        (folder / "plan.toml").write_text(_plan(case, folder))
        yield [*run, "plan.toml", *options]
        return
    (port,) = free_ports(1)  # both releases may run a case with workers at the same time
    master = ["--master-bind-host=127.0.0.1", f"--master-bind-port={port}", f"--master-port={port}"]
    locust = ["locust", "--headless", "--exit-code-on-error=0", *master, "--run-dir", RECORDS, "-f"]
    with closing(Process(_shop(case, folder, port="0", data=str(folder)))) as shop:
        host = f"{case.scheme}://127.0.0.1:{int(shop.read_line())}"
        yield [*(locust if case.way == "locust" else run), "script.py", "--host", host, *options]


def _exit_code(command: list[str], checkout: Path, folder: Path, deadline_s: float) -> int | None:
    """Return None if the command did not end in time."""
    programs = checkout / ".venv/bin"
    env = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "LOCUST_"))}
    env["PATH"] = os.pathsep.join([str(programs), *os.get_exec_path(), "/usr/sbin"])
    program = installed(command[0], programs)
    with (folder / CONSOLE).open("w") as console:
        process = program.popen(
            *command[1:], cwd=folder, env=env, stdin=subprocess.DEVNULL, stdout=console, stderr=console
        )
    try:
        return process.wait(deadline_s)
    except subprocess.TimeoutExpired:
        process.terminate()
        with suppress(subprocess.TimeoutExpired):
            process.wait(STOP_DEADLINE_S)
        process.kill()
        process.wait()
        return None


def outcome_in(folder: Path, case: Case | ShippedPlan, exit_code: int | None) -> Outcome:
    """Return the outcome of a finished run. A crash also exits with 1, so a result needs the stored verdict."""
    verdicts = [json.loads(path.read_text()) for path in (folder / RECORDS).rglob("verdict.json")]
    if exit_code not in RESULTS or [verdict["exit_code"] for verdict in verdicts] != [exit_code]:
        ending = "it did not end in time" if exit_code is None else f"exit code {exit_code} without such a verdict"
        return Outcome(Result.BROKEN, f"{ending}; see {folder / CONSOLE}")
    if isinstance(case, Case):
        lines = (folder / LOG).read_text().splitlines() if (folder / LOG).exists() else []
        if flaws := flaws_in_log(case, [json.loads(line) for line in lines]):
            return Outcome(Result.BROKEN, "; ".join(flaws))
    return Outcome(RESULTS[exit_code], verdicts[0]["summary"])


def run(case: Case | ShippedPlan, checkout: Path, folder: Path) -> Outcome:
    """Run a case in `folder`, which is emptied first and keeps the script, the console and the records."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    with _command(case, folder) as command:
        exit_code = _exit_code(command, checkout, folder, RUN_DEADLINE_S[type(case)])
    return outcome_in(folder, case, exit_code)

"""One case: a user's commands, and the observation of the application meanwhile.

It runs in an empty folder, as the first process of its own namespaces, so everything that it starts ends with it.
"""

import contextlib
import json
import os
import re
import shlex
import shutil
import socket
import sqlite3
import subprocess
import sys
import time
import tomllib
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from tests.field import cluster
from tests.field.application import PORT, Application
from tests.field.applications import APPLICATIONS
from tests.field.capture import Capture
from tests.field.comparison import HEALTHY, KILLED, LOSS, Result, Truth, compare
from tests.field.truth import Rows
from tests.support.programs import installed

HERE = Path(__file__).resolve().parent
API, LEDGER, STOCK = "api", "ledger", "stock"
_START_TIMEOUT_S = 120
#: Well below the 0.4 s that final reads take at least.
_POLL_S = 0.05
#: When the backup is made, as a share of the time until the kill. Writes on both sides of it are needed.
_BACKUP_AT = 0.6
_START = """\
#!/bin/sh -e
cut -d ' ' -f 5 /proc/$$/stat >group
echo $$ >>starts
if [ -e backup ]; then {restore}; fi
exec {start}
"""


class Case(NamedTuple):
    application: Application
    path: str
    condition: str

    @property
    def name(self) -> str:
        return f"{self.application.name}-{self.path}-{self.condition}"

    @property
    def locustfile(self) -> Path:
        return HERE / "locustfiles" / f"{self.application.name.replace('-', '_')}_{self.path}.py"


def cases() -> dict[str, Case]:
    found = []
    for application in APPLICATIONS:
        found += [Case(application, API if application.api else LEDGER, how) for how in (LOSS, KILLED, HEALTHY)]
        found += [case for how in (KILLED, HEALTHY) if (case := Case(application, STOCK, how)).locustfile.exists()]
    found += [Case(cluster.APPLICATION, LEDGER, how) for how in (KILLED, cluster.PAUSED)]
    return {case.name: case for case in found}


def _shell(commands: str) -> None:
    with open("setup.log", "a") as log:
        subprocess.run(["sh", "-ec", commands], stdout=log, stderr=log, check=True)


def _swarmproof(*arguments: str) -> subprocess.Popen[bytes]:
    print("$ swarmproof", shlex.join(arguments), flush=True)
    env = os.environ | {"PYTHONPATH": str(HERE / "marking")}
    return installed("swarmproof").popen(*arguments, env=env)


def _start_application() -> None:
    with open("application.log", "w") as log:
        process = subprocess.Popen(["./start"], stdout=log, stderr=log)
    deadline_s = time.monotonic() + _START_TIMEOUT_S
    while process.poll() is None and time.monotonic() < deadline_s:
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", PORT)):
            return
        time.sleep(_POLL_S)
    sys.exit("the application did not start; see application.log")


def _generate(case: Case) -> list[str]:
    """Do what the README says before `run`, and return the arguments for that."""
    application, api = case.application, case.application.api
    command = [] if case.condition == HEALTHY else ["--command", "./start"]
    if api:
        login = ["--header", f"Authorization: {api.authorization}"] if api.authorization else []
        os.environ["API_AUTHORIZATION"] = api.authorization
        arguments = ["api", application.host + api.description, *login, *api.options, "--yes"]
    else:
        shutil.copy(case.locustfile, "locustfile.py")
        if not command:
            return ["locustfile.py", "-u", "20", "-t", "30s", "--host", application.host]
        arguments = ["plan", "locustfile.py", "--host", application.host]
    if code := _swarmproof("new", *arguments, *command).wait():
        sys.exit(f"`swarmproof new` exited with {code}")
    if command:
        Path("starts").unlink(missing_ok=True)
    return ["plan.toml"]


def _stored(application: Application) -> dict[str, Rows]:
    return {truth.ledger: truth.read() for truth in application.truths}


def _watch(case: Case, process: subprocess.Popen[bytes], capture: Capture) -> dict[str, Rows]:
    """Make the backup of a loss case, and return the application's data as the users left it."""
    application = case.application
    backup_s = began_s = None
    if case.condition == LOSS and not application.lossy_env:
        backup_s = _BACKUP_AT * float(tomllib.loads(Path("plan.toml").read_text())["fault"][0]["at"].removesuffix("s"))
    stored: dict[str, Rows] = {}
    is_outdated = has_ended = False
    while not has_ended:
        time.sleep(_POLL_S)
        has_ended = process.poll() is not None
        calls = [application.decode(exchange) for exchange in capture.newly_answered()]
        if any(calls):
            began_s, is_outdated = began_s or time.monotonic(), True
        if backup_s:
            if began_s and time.monotonic() > began_s + backup_s:
                _shell(application.backup)
                backup_s = None
        elif application.api and is_outdated and calls and not calls[-1]:
            # That was no user's request, so the final reads may have begun. The clean-up follows them.
            with contextlib.suppress(sqlite3.OperationalError):  # it is being restored or recovered
                stored, is_outdated = _stored(application), False
    return stored if application.api else _stored(application)


def run(case: Case, package: Path) -> Result:
    application = case.application
    os.environ.update(application.env, **(application.lossy_env if case.condition == LOSS else {}))
    os.environ.update(PACKAGE=str(package), PORT=str(PORT), EXAMPLES=str(HERE.parents[1] / "examples"))
    os.environ["PATH"] = f"{package}/bin:{os.environ['PATH']}"
    _shell(f"ip link set lo up; mkdir data; {application.setup}")
    if application is cluster.APPLICATION:
        return cluster.run(case.condition, _swarmproof)
    Path("start").write_text(_START.format(restore=application.restore, start=application.start))
    Path("start").chmod(0o755)
    if case.condition == HEALTHY:
        _start_application()
    arguments = _generate(case)

    with contextlib.closing(Capture(PORT)) as capture:
        process = _swarmproof("run", *arguments)
        stored = _watch(case, process, capture)
    calls = list(filter(None, map(application.decode, capture.exchanges)))
    Path("truth.json").write_text(json.dumps({"calls": calls, "stored": stored}, indent=1))
    if not (calls and Path("runs/latest/verdict.json").exists()):
        sys.exit(f"`swarmproof run` exited with {process.returncode}, without requests or without a verdict")

    has_log = application.access_log and case.condition == HEALTHY
    truths = () if case.path == STOCK else application.truths
    truth = Truth(
        counts={truth.ledger: truth.count(calls, stored[truth.ledger]) for truth in truths},
        succeeded=sum(bool(call.is_ok) for call in calls),
        logged=len(re.findall(application.access_log, Path("application.log").read_text())) if has_log else None,
        starts=len(Path("starts").read_text().split()),
        defects=application.api.defects if application.api else {},
        absences=sum(call.found_nothing for call in calls),
    )
    verdict = json.loads(Path("runs/latest/verdict.json").read_text())
    totals = json.loads(Path("runs/latest/progress.jsonl").read_text().splitlines()[-1])
    return compare(case.condition, process.returncode, verdict, totals, truth)


if __name__ == "__main__":
    if os.getpid() != 1:
        sys.exit("a case needs its own namespaces; run .ci/field")
    name, package, folder = sys.argv[1:]
    os.chdir(folder)
    Path("result.json").write_text(json.dumps(asdict(run(cases()[name], Path(package)))))

"""Runs of clockwork.py under Locust."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT
from tests.support.programs import LOCUST
from tests.support.real_runs import real_run

SCENARIO = Path(__file__).with_name("clockwork.py")
#: Each user has a `wait_time`, and ticks at most 143 times a second.
PLAIN = {"command": "locust", "rate": None}


@contextmanager
def locust(folder: Path, *arguments: str, **environment: str) -> Iterator[subprocess.Popen[str]]:
    process = LOCUST.popen(
        "-f",
        str(SCENARIO),
        "--only-summary",
        *arguments,
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT), **environment},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    try:
        yield process
    finally:
        if process.poll() is None:
            process.kill()
        process.communicate()


def run_locust(folder: Path, *arguments: str, **environment: str) -> tuple[int, str]:
    result = real_run(folder, SCENARIO, *arguments, env=environment, **PLAIN)
    return result.returncode, result.console


def free_port() -> int:
    return free_ports(1)[0]

"""Runs of a user's own class on a store."""

from pathlib import Path

from swarmproof.records.run_directory import RunDirectory
from tests.support.processes import ROOT
from tests.support.programs import swarmproof

SMALL_USER = str(ROOT / "tests" / "users" / "store" / "small_user.py")


def run(host: str, folder: Path, *options: str, locustfile: str = SMALL_USER) -> tuple[int, str]:
    """The exit code and what was printed."""
    done = swarmproof(
        "run", locustfile, "-u", "4", "-t", "3s", "--rate", "300", "--host", host, *options, directory=folder
    )
    return done.returncode, done.stdout + done.stderr


def latest(folder: Path) -> RunDirectory:
    return RunDirectory.open(folder / "runs" / "latest")

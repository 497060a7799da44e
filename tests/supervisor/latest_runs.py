"""Finds the latest run in a folder."""

from pathlib import Path

from swarmproof.records.run_directory import RunDirectory


def last_run(project: Path) -> RunDirectory:
    return RunDirectory.open(project / "runs" / "latest")


def latest(directory: Path) -> RunDirectory:
    return RunDirectory.open(directory / "runs" / "latest")

"""Finds the latest run in a folder."""

from pathlib import Path

from swarmproof.records.run_directory import RunDirectory


def latest(directory: Path) -> RunDirectory:
    return RunDirectory.open(directory / "runs" / "latest")

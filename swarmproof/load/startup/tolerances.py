"""Stores `--tolerate` under plain Locust."""

from typing import Any

from swarmproof.load.options.own import own_option
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory


def store(run: RunDirectory, options: Any) -> None:
    """Add the tolerances of the command line to run.json, beside those of a plan."""
    if given := own_option(options, "tolerate"):
        update_run_info(run, RunInfo(tolerate=[*read_run_info(run).tolerate, *given]))

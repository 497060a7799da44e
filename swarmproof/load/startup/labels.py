"""Stores `--label` under plain Locust."""

from typing import Any

from swarmproof.core.labels import parse_labels
from swarmproof.load.options.own import own_option
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory


def store(run: RunDirectory, options: Any) -> None:
    """Add the labels of the command line to run.json, beside those of a plan."""
    if labels := parse_labels(own_option(options, "label") or ()):
        update_run_info(run, RunInfo(labels={**read_run_info(run).labels, **labels}))

"""Reads `--threshold` under plain Locust. The conclusion evaluates its limits as it does those of a plan."""

from collections.abc import Iterator
from typing import Any

from swarmproof.judge.limit_language.limits import Limit, ThresholdError, limit_table, split_limits, stored_limits
from swarmproof.load.options.own import own_option
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory


def given(options: Any) -> dict[str, str]:
    """Return the thresholds of the command line or the start form, as a table. Errors: ThresholdError."""
    return split_limits(own_option(options, "threshold") or "")


def note(run: RunDirectory, limits: dict[str, str]) -> None:
    """Add thresholds to run.json, beside those of a plan."""
    if limits:
        update_run_info(run, RunInfo(thresholds=limit_table([*read_run_info(run).thresholds.items(), *limits.items()])))


def valid_limits(facts: dict[str, Any]) -> Iterator[Limit]:
    """The thresholds in run.json that can be parsed; the verdict reports the others."""
    return (one for one in stored_limits(dict(RunInfo.from_json(facts).all_thresholds)) if isinstance(one, Limit))


def problem(text: str) -> str:
    """Return why the thresholds typed into the start form are invalid, or ""."""
    try:
        split_limits(text)
    except ThresholdError as error:
        return f"Threshold: {error}"
    return ""

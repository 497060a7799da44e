"""The options `--threshold` and `--junit-xml` of plain Locust. The conclusion evaluates them as it does for a plan."""

import argparse
from collections.abc import Iterator
from pathlib import Path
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


def add_options(parser: Any) -> None:
    """Add both options to Locust's parser. An invalid value is refused when it is parsed."""
    # Straight to the parser: Locust's web form does not show the options of an argument group.
    parser.add_argument(
        "--threshold",
        action=_Another,
        default="",
        type=_limits,
        metavar="LIMIT",
        env_var="LOCUST_THRESHOLD",
        help="a condition that must hold, or the exit code is 4: 'p99{envelope echo}<5ms', 'fail_ratio over "
        "9s<0.05 abort' (ends the run); repeat the option or separate conditions with ;",
    )
    group = parser.add_argument_group("swarmproof", "run results")
    group.add_argument(
        "--junit-xml",
        default="",
        type=_writable,
        metavar="FILE",
        help="write the checks and thresholds to this file as JUnit XML",
    )


class _Another(argparse._AppendAction):
    """Joins repeated options with ";", because a field of the start form cannot show a list."""

    def __call__(
        self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, values: Any, option: str | None = None
    ) -> None:
        before = getattr(namespace, self.dest, "")
        setattr(namespace, self.dest, f"{before}; {values}" if before else values)


def _limits(text: str) -> str:
    try:
        split_limits(text)
    except ThresholdError as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    return text.strip()


def problem(text: str) -> str:
    """Return why the thresholds typed into the start form are invalid, or ""."""
    try:
        split_limits(text)
    except ThresholdError as error:
        return f"Threshold: {error}"
    return ""


def _writable(text: str) -> str:
    if text and (Path(text).is_dir() or not Path(text).absolute().parent.is_dir()):
        raise argparse.ArgumentTypeError(f"{text!r} cannot be written: it must be a file in an existing directory")
    return text

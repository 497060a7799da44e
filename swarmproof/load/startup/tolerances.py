"""The option `--tolerate` of plain Locust."""

import argparse
from typing import Any

from swarmproof.load.options.own import own_option
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory
lazy from swarmproof.judge.observations.tolerances import parse_tolerance


def add_options(parser: Any) -> None:
    """Add the option to Locust's parser. An invalid value is refused when it is parsed."""
    parser.add_argument_group("swarmproof observations").add_argument(
        "--tolerate",
        action="append",
        type=_checked,
        metavar="NAME",
        env_var="LOCUST_TOLERATE",
        help="an observation that is expected and explained, such as overload or 'failures{GET /flaky}'; repeatable",
    )


def _checked(text: str) -> str:
    try:
        return str(parse_tolerance(text))
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def store(run: RunDirectory, options: Any) -> None:
    """Add the tolerances of the command line to run.json, beside those of a plan."""
    if given := own_option(options, "tolerate"):
        update_run_info(run, RunInfo(tolerate=[*read_run_info(run).tolerate, *given]))

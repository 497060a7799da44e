"""The option `--label` of plain Locust."""

import argparse
from typing import Any

from swarmproof.core.labels import parse_labels
from swarmproof.load.options.own import own_option
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory


class _AppendLabel(argparse._AppendAction):
    """Checks all labels so far, because their number is limited too."""

    def __call__(self, _parser: Any, options: Any, text: Any, _flag: str | None = None) -> None:
        texts = [*(getattr(options, self.dest, None) or ()), text]
        try:
            parse_labels(texts)
        except ValueError as error:
            raise argparse.ArgumentError(self, str(error)) from None
        setattr(options, self.dest, texts)


def add_options(parser: Any) -> None:
    """Add the option to Locust's parser. An invalid value is refused when it is parsed."""
    parser.add_argument_group("swarmproof labels").add_argument(
        "--label",
        action=_AppendLabel,
        metavar="NAME=VALUE",
        env_var="SWARMPROOF_LABEL",
        help="name the run in its report, exports and metrics, such as build=123; repeatable",
    )


def store(run: RunDirectory, options: Any) -> None:
    """Add the labels of the command line to run.json, beside those of a plan."""
    if labels := parse_labels(own_option(options, "label") or ()):
        update_run_info(run, RunInfo(labels={**read_run_info(run).labels, **labels}))

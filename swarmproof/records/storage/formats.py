"""The format versions of stored records.

A JSON object carries its version in the key `format`, and one without that key is version 1. In a list or in JSON
lines, each object does. A msgpack stream has the version in its header. Raise a version only when an older release
would misread the record: adding a key needs none.
"""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError

FORMAT_KEY: Final = "format"


class _NewerFormatError(Exception):
    """The cause of the error about a record that is intact, but of a later release."""


def is_newer_format(error: BaseException) -> bool:
    """Return whether `check_version` raised this error for a record of a later release."""
    return isinstance(error.__cause__, _NewerFormatError)


def check_version(found: object, known: int, where: object, error: type[Exception] = RunDirectoryError) -> None:
    """Raise `error` unless `found` is a version from 1 to `known`. `where` names the record in the message."""
    if type(found) is not int or found < 1:
        raise error(f"{where} is damaged: its format version is not a positive integer")
    if found > known:
        message = f"{where} has format {found}, but this swarmproof reads only up to {known}; upgrade swarmproof"
        raise error(message) from _NewerFormatError()


class Format(NamedTuple):
    """The version that this release writes for one kind of record."""

    version: int
    #: The pattern of its files in a run directory; "" if it is stored elsewhere.
    files: str = ""

    def stamp(self, record: Mapping[str, Any]) -> dict[str, Any]:
        """Return `record` with the version as its first key."""
        return {FORMAT_KEY: self.version, **record}

    def check(self, parsed: object, where: object, error: type[Exception] = RunDirectoryError) -> None:
        """Raise `error` if this JSON object, or an object in this list, has a version that cannot be read."""
        for record in parsed if isinstance(parsed, list) else [parsed]:
            if isinstance(record, dict):
                check_version(record.get(FORMAT_KEY, 1), self.version, where, error)


#: run.json is checked but not stamped: its format has not changed since the first release.
RUN_FORMAT: Final = Format(1, RUN_JSON)
TRAFFIC_FORMAT: Final = Format(1, "traffic.json")
#: No check reads it, so a run opens whatever its version.
HOPS_FORMAT: Final = Format(1, "hops.jsonl")
PROMETHEUS_FORMAT: Final = Format(1, "prometheus.json")
CLUSTERS_FORMAT: Final = Format(1, "clusters.json")
RESOURCES_FORMAT: Final = Format(1, "resources.jsonl")
FAULT_LOGS_FORMAT: Final = Format(1, "fault-logs/*.json")
WRITERS_FORMAT: Final = Format(1, "writers/*.jsonl")
OBSERVATIONS_FORMAT: Final = Format(1, "observations.jsonl")
EXAMPLES_FORMAT: Final = Format(1, "examples.jsonl")
EXAMPLE_LOGS_FORMAT: Final = Format(1, "example-logs.jsonl")
SPLIT_FORMAT: Final = Format(1, "split.json")
FILE_LIST_FORMAT: Final = Format(1, "records.json")
MERGED_LATENCY_FORMAT: Final = Format(1, "merged-latency.msgpack")
#: In a ledger's `declare` event, so that an export keeps it. Version 2 added values, and 3 typed attempts.
LEDGER_FORMAT: Final = Format(3)
#: In the first line of an export.
EXPORT_FORMAT: Final = Format(1)
#: The summary.json of `explore`, `shrink`, `capacity` and `--repeat`.
SUMMARY_FORMAT: Final = Format(1)

_OF_A_RUN: Final = (
    RUN_FORMAT,
    TRAFFIC_FORMAT,
    CLUSTERS_FORMAT,
    RESOURCES_FORMAT,
    FAULT_LOGS_FORMAT,
    WRITERS_FORMAT,
    OBSERVATIONS_FORMAT,
    FILE_LIST_FORMAT,
    PROMETHEUS_FORMAT,
)


def check_run_formats(run: RunDirectory) -> None:
    """Refuse a run with a file of a newer format, even if the caller would skip it. Errors: RunDirectoryError."""
    for kind in _OF_A_RUN:
        for path in sorted(run.path.glob(kind.files)):
            kind.check(_first_value(path), path)


def _only_format(parsed: dict[str, Any]) -> dict[str, Any]:
    """A file of ten megabytes would take hundreds as objects."""
    return {FORMAT_KEY: parsed[FORMAT_KEY]} if FORMAT_KEY in parsed else {}


def _first_value(path: Path) -> object:
    """Return None for a file that cannot be parsed: its reader reports that."""
    try:
        with path.open("rb") as file:
            return json.loads(file.readline() if path.suffix == ".jsonl" else file.read(), object_hook=_only_format)
    except OSError, ValueError, RecursionError:
        return None

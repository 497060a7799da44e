"""What each service logged around a fault: ``fault-logs/<id>.json``.

The supervisor stores the lines already redacted, because a later reader does not know the plan's secrets.
"""

import json
from typing import Final, NamedTuple

from swarmproof.records.run_directory import RunDirectory, RunDirectoryError, write_atomically
from swarmproof.records.storage.formats import FAULT_LOGS_FORMAT

FAULT_LOGS: Final = "fault-logs"


class LogLine(NamedTuple):
    """`at_ns`: when the line was first seen. None for a note of ours, such as on omitted lines."""

    at_ns: int | None
    text: str


class Excerpt(NamedTuple):
    """Lines of the log at `path` before the fault, while it was active, and after it was healed."""

    service: str
    path: str
    before: list[LogLine]
    during: list[LogLine]
    after: list[LogLine]


def write_excerpts(run: RunDirectory, fault_id: int, excerpts: list[Excerpt]) -> None:
    run.file(FAULT_LOGS).mkdir(exist_ok=True)
    entries = [FAULT_LOGS_FORMAT.stamp(one._asdict()) for one in excerpts]
    write_atomically(run.file(FAULT_LOGS) / f"{fault_id}.json", json.dumps(entries))


def read_excerpts(run: RunDirectory, fault_id: int) -> list[Excerpt]:
    """Empty if none were stored. Errors: ValueError for a damaged file or a newer format."""
    path = run.file(FAULT_LOGS) / f"{fault_id}.json"
    try:
        entries = json.loads(path.read_bytes())
        FAULT_LOGS_FORMAT.check(entries, path)
        return [
            Excerpt(str(one["service"]), str(one["path"]), *(_lines(one[key]) for key in ("before", "during", "after")))
            for one in entries
        ]
    except FileNotFoundError:
        return []
    except RunDirectoryError as error:
        raise ValueError(str(error)) from error
    except (OSError, ValueError, TypeError, KeyError, OverflowError, RecursionError) as error:
        raise ValueError(f"{path} is damaged") from error


def _lines(pairs: list[tuple[int | None, str]]) -> list[LogLine]:
    return [LogLine(None if at_ns is None else int(at_ns), str(text)) for at_ns, text in pairs]

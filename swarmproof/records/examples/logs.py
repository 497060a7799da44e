"""``example-logs.jsonl``: what each service logged at the time of an example. The supervisor writes it, redacted."""

import contextlib
import json
from collections import defaultdict
from typing import Final

from swarmproof.core.yielding import interruptible
from swarmproof.records.run.fault_logs import LogLine
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.formats import EXAMPLE_LOGS_FORMAT

EXAMPLE_LOGS_JSONL: Final = EXAMPLE_LOGS_FORMAT.files
#: The report contains all of it.
_MAX_FILE_BYTES: Final = 2 << 20

#: By the `at_ns` of an example, and by service.
ExampleLogs = dict[int, dict[str, list[LogLine]]]


def append_example_log(run: RunDirectory, at_ns: int, service: str, lines: list[LogLine]) -> None:
    """Errors: OSError."""
    record = json.dumps(EXAMPLE_LOGS_FORMAT.stamp({"at_ns": at_ns, "service": service, "lines": lines})) + "\n"
    with run.file(EXAMPLE_LOGS_JSONL).open("ab") as file:
        if file.tell() + len(record) <= _MAX_FILE_BYTES:
            file.write(record.encode())


def read_example_logs(run: RunDirectory) -> ExampleLogs:
    """What cannot be read is left out."""
    logs: ExampleLogs = defaultdict(dict)
    with contextlib.suppress(OSError), run.file(EXAMPLE_LOGS_JSONL).open("rb") as file:
        for line in interruptible(file.read(_MAX_FILE_BYTES).splitlines()):
            with contextlib.suppress(ValueError, TypeError, KeyError, OverflowError, RecursionError):
                EXAMPLE_LOGS_FORMAT.check(record := json.loads(line), EXAMPLE_LOGS_JSONL, ValueError)
                lines = [LogLine(None if at_ns is None else int(at_ns), str(text)) for at_ns, text in record["lines"]]
                logs[int(record["at_ns"])][str(record["service"])] = lines
    return dict(logs)

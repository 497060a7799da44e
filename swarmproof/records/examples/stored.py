"""``examples.jsonl``: the examples of a run's failed requests, one on each line. Only the master writes it.

No check needs them, so a line that cannot be written or read is skipped, and does not make the run's records damaged.
"""

import contextlib
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from swarmproof.core.yielding import give_way
from swarmproof.records.examples.exchange import MAX_IDS, REPLY_CHARS, Exchange, safe_line, safe_text
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.formats import EXAMPLES_FORMAT

EXAMPLES_JSONL: Final = EXAMPLES_FORMAT.files
#: With private logs, the file is in the folder that is not published, and no output reads it.
PRIVATE_EXAMPLES: Final = f"nodes/{EXAMPLES_JSONL}"
#: Of a process, and of a run.
MAX_EXAMPLES: Final = 200
#: In addition, a run keeps so many failures for being the first after a heal, and as many for being the last.
MAX_LASTING: Final = 25
_MAX_LINES: Final = MAX_EXAMPLES + 2 * MAX_LASTING
#: More than the longest line that is written.
_MAX_LINE_BYTES: Final = 32 * 1024
_FLAGS: Final = ("is_exception", "is_redirect", "is_repetition", "is_after_heal", "is_slow")
_TEXTS: Final = ("fault", "user_class", "task", "sequence", "server_timing", "split_value")
_PHASES: Final = ("unsent_ns", "first_byte_ns")


@dataclass(frozen=True, slots=True)
class Example:
    """One failed or slow request, or an exception of the script with the request before it."""

    #: Its row in the statistics, such as "POST /checkout"; of an exception, its task and line.
    operation: str
    #: When it ended, on the master's monotonic clock once it is stored.
    at_ns: int
    exchange: Exchange
    took_ns: int = 0
    #: The same moment in seconds since the epoch, to find it in other logs.
    time: float = 0.0
    process: str = ""
    is_exception: bool = False
    #: Whether its process already had enough examples of this reason.
    is_repetition: bool = False
    #: The title of the latest fault before it, and whether that had been healed.
    fault: str = ""
    is_after_heal: bool = False
    #: Whether it counted as a success, but led to another page than before.
    is_redirect: bool = False
    #: Whether it was kept for its time. Only such an example has the following fields, and it has no reply.
    is_slow: bool = False
    user_class: str = ""
    #: The qualified names of its task, and of the sequence of which that is a step.
    task: str = ""
    sequence: str = ""
    #: The part of `took_ns` before it was sent, and that from then until its reply began; 0 if that is unknown.
    unsent_ns: int = 0
    first_byte_ns: int = 0
    server_timing: str = ""
    #: The value of the header of `--split-by`.
    split_value: str = ""

    def to_json(self) -> dict[str, Any]:
        return EXAMPLES_FORMAT.stamp(
            {name: getattr(self, name) for name in ("operation", "at_ns", "took_ns", "time", "process")}
            | {name: getattr(self.exchange, name) for name in ("request", "status", "reply", "error")}
            | {"ids": dict(self.exchange.ids)}
            | ({"content": self.exchange.content} if self.exchange.content else {})
            | {name: value for name in (*_TEXTS, *_PHASES, *_FLAGS) if (value := getattr(self, name))}
        )

    @classmethod
    def from_json(cls, record: Any) -> Example:
        """The texts are redacted again, since this process may know more secrets. Errors: ValueError."""
        EXAMPLES_FORMAT.check(record, "an example", ValueError)
        try:
            operation, process, request, status, error = (
                safe_line(record[name]) for name in ("operation", "process", "request", "status", "error")
            )
            ids = tuple((safe_line(name), safe_line(value)) for name, value in list(record["ids"].items())[:MAX_IDS])
            reply, content = safe_text(record["reply"], REPLY_CHARS), safe_line(record.get("content", ""))
            exchange = Exchange(request, status, reply, error, ids, content=content)
            optional: dict[str, Any] = {name: safe_line(record[name]) for name in _TEXTS if name in record}
            optional |= {name: int(record[name]) for name in _PHASES if name in record}
            optional |= {name: bool(record.get(name)) for name in _FLAGS}
            return cls(
                operation,
                int(record["at_ns"]),
                exchange,
                int(record["took_ns"]),
                float(record["time"]),
                process,
                **optional,
            )
        except (KeyError, TypeError, AttributeError, OverflowError) as problem:
            raise ValueError("an example is damaged") from problem


class ExampleReader:
    """Follows the file while it grows."""

    def __init__(self, run: RunDirectory, name: str = EXAMPLES_JSONL, most: int = _MAX_LINES) -> None:
        self.path: Path = run.file(name)
        self._most, self._offset = most, 0
        self._examples: list[Example] = []

    def read(self) -> list[Example]:
        """Return all examples so far, in the order of the file."""
        with contextlib.suppress(OSError), self.path.open("rb") as file:
            file.seek(self._offset)
            while len(self._examples) < self._most and (line := file.readline(_MAX_LINE_BYTES)).endswith(b"\n"):
                give_way()
                self._offset += len(line)
                with contextlib.suppress(ValueError, RecursionError):
                    self._examples.append(Example.from_json(json.loads(line)))
        return list(self._examples)


def read_examples(run: RunDirectory) -> list[Example]:
    """Return the examples that may be shown: none if the run's logs are private, or its release kept none."""
    return ExampleReader(run).read()

"""Replies that were not what the request asked for: counted all, the first of each kind kept with bytes."""

import json
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import asdict, dataclass, fields
from pathlib import Path
from typing import Any

from swarmproof.core.redaction import redact, redact_bytes
from swarmproof.core.redaction.credentials import Credentials
from swarmproof.core.redaction.patterns import hide
from swarmproof.core.yielding import interruptible
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.storage.appending import Appender
from swarmproof.records.storage.salvage import files_in, note_damage, salvaging

UNKNOWN_ID = "reply with an unknown id"
DUPLICATE = "duplicate reply"
LATE = "late reply"
CROSSED = "reply on the wrong connection"
PAYLOAD = "payload mismatch"
VERSION = "wrong version"
SHAPE = "malformed reply"
MISSING = "missing reply"
TIMESTAMP = "timestamp altered"
ACK = "wrong acknowledgement"
TYPE = "wrong message type"
NOTIFICATION = "message of the server's own"
STATUS = "wrong status"
#: Takes the place of another kind on a connection that lacked the requests of `on_start`, such as a login.
WITHOUT_SETUP = "wrong reply after a reconnect"

#: Told for completeness, no fault of the server: an answer that came after its request had timed out, and what a
#: protocol lets the server say unasked. `WITHOUT_SETUP` may be the script's fault.
INFORMATIONAL = frozenset({LATE, NOTIFICATION, WITHOUT_SETUP})
#: The kinds that no state of a connection can explain.
UNRELATED_TO_SETUP = INFORMATIONAL | {DUPLICATE, CROSSED}

#: Examples kept of each kind: enough to see the pattern, bounded whatever the server does.
#: The first of each operation is kept in any case.
EXAMPLES_PER_KIND = 100

#: Bytes kept of a sent, expected or received payload.
EXAMPLE_BYTES = 256
_PAYLOADS = ("sent", "expected", "got")


@dataclass(slots=True)
class Violation:
    """One reply (or missing reply) that broke the protocol. ``at_ns`` is monotonic."""

    kind: str
    operation: str
    detail: str = ""
    request_id: int | str | None = None
    connection: str = ""
    expected: bytes = b""
    got: bytes = b""
    at_ns: int = 0
    process: str = ""
    #: The request, if the client shows it. `expected` is then a part of the right reply, or empty.
    sent: bytes = b""


class ViolationLog:
    """Counts violations and keeps the first of each kind. Without a path it only counts."""

    def __init__(self, path: Path | None = None, process: str = "") -> None:
        self.counts: Counter[tuple[str, str]] = Counter()
        self.examples: list[Violation] = []
        self._per_kind: Counter[str] = Counter()
        self._process = process
        self._file = Appender(path) if path else None
        self._dirty = False

    def add(
        self,
        kind: str,
        operation: str,
        detail: str = "",
        *,
        request_id: int | str | None = None,
        connection: str = "",
        expected: bytes = b"",
        got: bytes = b"",
        at_ns: int | None = None,
        sent: bytes = b"",
    ) -> None:
        """Count one violation of ``kind`` (a constant of this module) seen by ``operation``."""
        operation = redact(operation)
        self.counts[kind, operation] += 1
        self._dirty = True
        if self._per_kind[kind] >= EXAMPLES_PER_KIND and self.counts[kind, operation] > 1:
            return
        self._per_kind[kind] += 1
        # A reply may quote a credential of its request without its name.
        credentials = Credentials.of_request((), (), [sent]) if sent else Credentials()
        detail = redact(str(detail))
        violation = Violation(
            kind,
            operation,
            hide(detail, credentials.find_quoted(detail)),
            request_id,
            redact(str(connection)),
            _excerpt(expected, credentials),
            _excerpt(got, credentials),
            time.monotonic_ns() if at_ns is None else at_ns,
            self._process,
            _excerpt(sent, credentials),
        )
        self.examples.append(violation)
        if self._file:
            line = asdict(violation) | {side: getattr(violation, side).hex() for side in _PAYLOADS}
            self._file.write(json.dumps(line).encode() + b"\n")
            self.flush()

    def flush(self) -> None:
        """Write the counts so far; the last such line of a file holds."""
        if self._file and self._dirty:
            counts = [[kind, operation, number] for (kind, operation), number in self.counts.items()]
            self._file.write(json.dumps({"counts": counts}).encode() + b"\n")
            self._dirty = False

    def close(self) -> None:
        if self._file:
            self.flush()
            self._file.close()
            self._file = None


def _excerpt(payload: bytes, credentials: Credentials) -> bytes:
    """More is searched than kept, because the cut may fall within a secret."""
    searched = bytes(payload[: 4 * EXAMPLE_BYTES])
    masked = bytearray(redact_bytes(searched))
    for start, end in credentials.find_quoted(searched.decode("latin-1")):
        masked[start:end] = b"*" * (end - start)
    return bytes(masked[:EXAMPLE_BYTES])


def read_violations(run: RunDirectory) -> tuple[Counter[tuple[str, str]], list[Violation]]:
    """Counts by (kind, operation) and the kept examples, over all processes of a run.

    The last line of a process that was killed may be half; of what it had not yet counted, the examples count.
    Errors: RunDirectoryError for a file that holds something else: a violation must not be overlooked.
    """
    counts: Counter[tuple[str, str]] = Counter()
    examples: list[Violation] = []
    for path in files_in(run, run.violations_dir, "*.jsonl"):
        counted: Counter[tuple[str, str]] = Counter()
        seen: Counter[tuple[str, str]] = Counter()
        with salvaging(run, path, RunDirectoryError):
            for record in _read_file(run, path):
                if isinstance(record, Violation):
                    seen[record.kind, record.operation] += 1
                    examples.append(record)
                else:
                    counted = record
        counts.update(counted | seen)  # the larger of both
    examples.sort(key=lambda violation: violation.at_ns)
    return counts, examples


def _read_file(run: RunDirectory, path: Path) -> Iterator[Violation | Counter[tuple[str, str]]]:
    """Yield the examples and the counts of one process. Errors: RunDirectoryError, OSError."""
    lines = path.read_bytes().split(b"\n")
    for number, text in enumerate(interruptible(lines), 1):
        if number == len(lines) and text.startswith(b"{") and not text.endswith(b"}"):
            note_damage(run, path, f"is cut short in line {number}")
        elif text:
            try:
                line = json.loads(text)
                yield _counts(line["counts"]) if "counts" in line else _example(line)
            except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
                raise RunDirectoryError(f"{path} is damaged: line {number} is not a violation record") from error


def _counts(rows: Any) -> Counter[tuple[str, str]]:
    counted: Counter[tuple[str, str]] = Counter()
    for kind, name, times in rows:
        counted[str(kind), redact(str(name))] += int(times)
    return counted


def _example(line: dict[str, Any]) -> Violation:
    """Errors: ValueError, TypeError, KeyError, AttributeError for what is none."""
    values = {item.name: line[item.name] for item in fields(Violation) if item.name in line}
    values |= {side: redact_bytes(bytes.fromhex(line.get(side, ""))) for side in _PAYLOADS}
    values |= {
        name: redact(text) for name in ("operation", "detail", "connection") if isinstance(text := line.get(name), str)
    }
    example = Violation(**values)
    if not (isinstance(example.kind, str) and isinstance(example.operation, str) and isinstance(example.at_ns, int)):
        raise TypeError("a violation has a kind, an operation and a time")
    return example

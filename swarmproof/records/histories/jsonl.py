"""Key-value operations as JSON lines, the format for export and import."""

import json
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import IO, Any

from swarmproof.records.histories.operations import INFO, OK, OPS, STATUSES, HistoryError, Operation
from swarmproof.records.storage.formats import EXPORT_FORMAT
from swarmproof.records.storage.json_maps import JsonMaps
from swarmproof.records.storage.saved_files import opened_as_utf8
from swarmproof.records.storage.streams import opened
from swarmproof.records.storage.values import LIKE_JSON, TypedTexts, canonical

#: The names of the two lines of the export format that are no operations.
HEADER = "run"
GAP = "unsalvaged_workers"

#: Ids and times are kept in 64 bits.
_MAX_INTEGER = (1 << 63) - 1


def write_jsonl(operations: Iterable[Operation], file: IO[str]) -> int:
    """Write the export format, one operation a line; gives how many. Bytes values become ``{"hex": ...}``."""
    count = 0
    for operation in operations:
        file.write(json.dumps(to_json(operation), ensure_ascii=False, separators=(",", ":")) + "\n")
        count += 1
    return count


def write_gap(workers: Sequence[str], file: IO[str]) -> None:
    """Write that the history lacks the last operations of these workers: nothing they may explain convicts a store."""
    file.write(json.dumps({GAP: list(workers)}, ensure_ascii=False, separators=(",", ":")) + "\n")


def to_json(operation: Operation) -> dict[str, Any]:
    """One operation as the export format has it: only the fields that mean something for its kind."""
    line: dict[str, Any] = {
        "id": operation.id,
        "client": operation.client,
        "op": operation.op,
        "key": operation.key,
    }
    if operation.op == "cas":
        line["expect"] = _value_to_json(operation.expect)
    if operation.op in ("put", "cas", "append"):
        line["value"] = _value_to_json(operation.value)
    if operation.op == "cas" and operation.status == OK:
        line["ok"] = operation.ok
    if operation.status == OK and (operation.op == "get" or operation.ok is False) and not operation.untold:
        line["out"] = _value_to_json(operation.out)
    line["call"] = operation.call_ns
    if operation.return_ns is not None:
        line["return"] = operation.return_ns
    line["status"] = operation.status
    for name in ("version", "node"):
        if getattr(operation, name) is not None:
            line[name] = getattr(operation, name)
    for name in ("final", "stale"):
        if getattr(operation, name):
            line[name] = True
    if operation.attempts > 1:
        line["attempts"] = operation.attempts
    return line


class JsonLines(Iterable[Operation]):
    """The operations of a file in the export format; once it has been read, also what it says is missing."""

    def __init__(self, path: Path | str) -> None:
        self._path = Path(path)
        #: Workers whose last operations are in no history (see `write_gap`).
        self.unsalvaged_workers: list[str] = []
        #: What an export says about its run, and whether it also has operations that are not on keys.
        self.header: dict[str, Any] = {}
        self.has_other_models = False

    def __iter__(self) -> Iterator[Operation]:
        self.unsalvaged_workers.clear()
        self.header = {}
        return _read_lines(self._path, self)

    def set_aside(self, line: dict[str, Any], *, is_first: bool) -> bool:
        """Take note of a line if it is no operation on a key of the users. Errors: ValueError."""
        if "op" in line:
            if self.header and "model" in line:
                self.has_other_models = True
                return True
            return line.get("key") in self.header.get("probe_keys", ())
        if HEADER in line:
            if self.header or not is_first or not isinstance(line[HEADER], dict):
                raise ValueError(f"{HEADER} must be an object in the first line: a history covers one run")
            EXPORT_FORMAT.check(line, self._path, HistoryError)
            self.header = line[HEADER]
        elif GAP in line:
            self.unsalvaged_workers += _gap_from_json(line[GAP])
        return HEADER in line or GAP in line


def read_jsonl(path: Path | str) -> JsonLines:
    """Return an iterable of the `Operation`s in a JSON lines history (docs/reference/stores.md).

    The file is read during iteration, which raises HistoryError, with the file and line, for malformed input.
    """
    return JsonLines(path)


def _read_lines(path: Path, source: JsonLines) -> Iterator[Operation]:
    seen: dict[int, int] = {}  # a bit for each id, in blocks: a set of ten million would take 600 MB
    texts = TypedTexts()
    with opened(path, opened_as_utf8) as file:
        lines = JsonMaps(file)
        try:
            for line in lines:
                if type(line) is dict and source.set_aside(line, is_first=not seen):
                    continue
                operation = from_json(line)
                if not source.header and operation.op != "append":  # an export has only texts
                    for name in ("value", "expect", "out"):
                        if name in line and (type(value := line[name]) is not str or LIKE_JSON.match(value)):
                            texts.text(value, operation.key)
                block, bit = operation.id >> 8, 1 << (operation.id & 0xFF)
                if (bits := seen.get(block, 0)) & bit:
                    raise ValueError(f"id {operation.id} was used before")
                seen[block] = bits | bit
                yield operation
        except (ValueError, TypeError) as error:
            raise HistoryError(f"{path}{lines.place}: {error}") from error
        except OSError as error:
            raise HistoryError(f"{path}: cannot be read: {error.strerror or error}") from error


def _gap_from_json(workers: Any) -> list[str]:
    if not isinstance(workers, list) or not all(isinstance(worker, str) for worker in workers):
        raise ValueError(f"{GAP} must be a list of names")
    return workers


def from_json(line: Any) -> Operation:
    """One operation from a parsed line of the export format. Errors: ValueError with one sentence."""
    if not isinstance(line, dict):
        raise ValueError("a line must be one JSON object")
    op, status = line.get("op"), line.get("status")
    if status not in STATUSES and isinstance(status, str):
        status = status.lower()
    if op not in OPS:
        raise ValueError(f"op must be one of {', '.join(OPS)}, not {op!r}")
    if status not in STATUSES:
        raise ValueError(f"status must be one of {', '.join(STATUSES)}, not {status!r}")
    if not isinstance(line.get("key"), str):
        raise ValueError("key must be a string")
    if op in ("put", "append", "cas") and "value" not in line:
        raise ValueError(f"{op} needs a value")
    if op == "cas" and "expect" not in line:
        raise ValueError("cas needs expect (null for an absent key)")
    if op == "get" and status == OK and "out" not in line:
        raise ValueError("an ok get needs out (null for an absent key)")
    call_ns = _integer(line, "call")
    return_ns = _integer(line, "return") if line.get("return") is not None else None
    if status == OK and return_ns is None:
        raise ValueError("an ok operation needs a return time")
    if return_ns is not None and return_ns < call_ns:
        raise ValueError("return is before call")
    ok = line.get("ok")
    if op == "cas" and status == OK and not isinstance(ok, bool):
        raise ValueError("an ok cas needs ok: true or false")
    return Operation(
        _integer(line, "id"),  # by position, which is measurably faster
        _integer(line, "client"),
        op,
        line["key"],
        _value_from_json(line["value"]) if "value" in line else None,
        _value_from_json(line["expect"]) if "expect" in line else None,
        _value_from_json(line["out"]) if "out" in line else None,
        ok,
        call_ns,
        return_ns if status != INFO else None,
        status,
        _integer(line, "version") if line.get("version") is not None else None,
        _integer(line, "node") if line.get("node") is not None else None,
        _integer(line, "attempts") if line.get("attempts") is not None else 1,
        "final" in line and _flag(line, "final"),
        "stale" in line and _flag(line, "stale"),
        "",
        "",
        op == "cas" and status == OK and ok is False and "out" not in line,
    )


def _integer(line: dict[str, Any], name: str) -> int:
    value = line.get(name)
    if type(value) is not int or not 0 <= value <= _MAX_INTEGER:
        unit = " (nanoseconds)" if name in ("call", "return") else ""
        raise ValueError(f"{name} must be a whole number from 0 to 2^63 - 1{unit}")
    return value


def _flag(line: dict[str, Any], name: str) -> bool:
    value = line.get(name)
    if value is not None and not isinstance(value, bool):
        raise ValueError(f"{name} must be true or false")
    return bool(value)


def _value_to_json(value: str | bytes | None) -> Any:
    return {"hex": value.hex()} if isinstance(value, bytes) else value


def _value_from_json(value: Any) -> str | bytes | None:
    if value is None or isinstance(value, str):
        return value
    if isinstance(value, dict) and set(value) == {"hex"} and isinstance(value["hex"], str):
        return bytes.fromhex(value["hex"])
    if isinstance(value, int | float):
        return canonical(value)
    raise ValueError('a value must be a string, a number, null or {"hex": ...}')

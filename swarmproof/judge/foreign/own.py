"""Our own JSON lines about more than keys: an operation a line, with its times and its outcome.

{"client": 0, "op": "txn", "value": [["append", "x", 1], ["r", "y", [4, 7]]], "call": 10, "return": 20, "status": "ok"}
{"client": 1, "op": "add", "value": 5, "call": 12, "return": 17, "status": "ok"}
{"client": 1, "op": "read", "out": 5, "call": 18, "return": 21, "status": "ok"}
"""

from collections.abc import Iterator
from operator import itemgetter
from typing import Any, BinaryIO, Final

from swarmproof.judge.foreign.events import Event, made_event
from swarmproof.records.histories.jsonl import GAP, HEADER
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.histories.operations import INFO, OK, STATUSES, HistoryError
from swarmproof.records.storage.json_maps import JsonMaps

#: Columns have them in 16 bits.
_MOST_NODES: Final = 1 << 15


def events(file: BinaryIO, lost: list[str]) -> Iterator[Event]:
    """`lost` gets the workers whose last operations are missing. Errors: HistoryError with the line."""
    return map(itemgetter(1), _read(file, lost))


def events_with_models(file: BinaryIO) -> Iterator[tuple[str, Event]]:
    """Of an exported run: the operations that name their model, which are all but those on keys."""
    return ((str(model), event) for model, event in _read(file, []) if model is not None)


def _read(file: BinaryIO, lost: list[str]) -> Iterator[tuple[Any, Event]]:
    lines = JsonMaps(file)
    try:
        for line in lines:
            get = line.get
            what = get("op")
            if type(what) is not str:
                if GAP not in line and HEADER not in line:
                    raise ValueError("an operation needs an op")
                lost += map(str, get(GAP, ()))
                continue
            status, call_ns, return_ns = get("status"), get("call"), get("return")
            if not (status == OK and type(call_ns) is type(return_ns) is int and 0 <= call_ns <= return_ns):
                status, return_ns = _checked(status, call_ns, return_ns)
            value = get("out") if status == OK else None
            if value is None:
                value = get("value")
            told = status == OK and value is not None and get("told") is not False
            node = get("node")
            node = node if type(node) is int and 0 < node < _MOST_NODES else None  # others may name it otherwise
            error = line["trace"] if "trace" in line and get("model") == LEDGER else get("error")
            more = get("key"), error, get("final") is True, node
            yield get("model"), made_event((get("client"), what, value, call_ns, return_ns, status, told, *more))
    except (ValueError, TypeError, AttributeError) as error:
        raise HistoryError(f"{lines.where}: {error}") from error


def _checked(status: Any, call_ns: Any, return_ns: Any) -> tuple[str, int | None]:
    """Status and return of an operation that is not simply done. Errors: ValueError."""
    word = status.lower() if isinstance(status, str) else status
    if word not in STATUSES:
        raise ValueError(f"status must be one of {', '.join(STATUSES)}, not {status!r}")
    if type(call_ns) is not int or call_ns < 0:
        raise ValueError(f"call must be a whole number of nanoseconds, not {call_ns!r}")
    if word == INFO or (word != OK and return_ns is None):
        return word, None
    if type(return_ns) is not int or return_ns < call_ns:
        raise ValueError(f"return must be a whole number of nanoseconds, {call_ns} or later, not {return_ns!r}")
    return word, return_ns

"""Jepsen's histories: a map for each call and each outcome, as EDN (history.edn) or JSON (elle-cli and others).

    {:type :invoke, :process 0, :f :read, :value nil, :time 11}
    {:type :ok, :process 0, :f :read, :value 3, :time 17}

Also with ``:key``, as Porcupine's histories of key-value stores have it. ``:final? true`` and
``:f :final-read`` mark a read after the last fault was healed.
"""

from collections.abc import Iterable, Iterator
from typing import Any

from swarmproof.judge.foreign.events import UNNAMED, Entry
from swarmproof.records.histories.operations import HistoryError


def entries(maps: Iterable[Any]) -> Iterator[Entry]:
    """Errors: HistoryError with the number of the map."""
    for number, line in enumerate(maps, 1):
        if not isinstance(line, dict) or not isinstance(line.get("type"), str):
            raise HistoryError(f"entry {number} is not an operation: it needs a type (invoke, ok, fail or info)")
        if type(line.get("process")) in (list, dict):
            raise HistoryError(f"entry {number}: process must be a number or a name")
        what = line.get("f")
        if is_final := what == "final-read":
            what = "read"
        yield Entry(
            line.get("process"),
            line["type"].lower(),
            UNNAMED if what is None else str(what),
            line.get("value"),
            line.get("time"),
            line.get("key"),
            line.get("error"),
            is_final or line.get("final?") is True or line.get("final") is True,
            line.get("index"),
        )

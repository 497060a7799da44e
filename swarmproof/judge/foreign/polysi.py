"""The text form of PolySI and IsoVista: one operation of a transaction a line, in the order of each session.

    w(0,1,1,1)      key 0, value 1, session 1, transaction 1
    r(0,1,2,4)

There are no times: only the order within a session is known.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories.operations import OK, HistoryError

OPERATION: Final = re.compile(r"\s*([rw])\((-?\d{1,640}),\s*(-?\d{1,640}|null),\s*(-?\d+),\s*(-?\d+)\)\s*")


def events(lines: Iterable[str]) -> Iterator[Event]:
    """Transactions; the moments only put those of a session in order. Errors: HistoryError with the line."""
    transactions: dict[tuple[str, str], list[list[object]]] = {}
    for number, line in enumerate(lines, 1):
        if not line.strip():
            continue
        match = OPERATION.fullmatch(line)
        if match is None:
            raise HistoryError(f"line {number}: not r(key,value,session,transaction) or w(...): {line.strip()[:60]!r}")
        what, key, value, session, transaction = match.groups()
        seen = None if value == "null" else int(value)
        transactions.setdefault((session, transaction), []).append([what, int(key), seen])
    for number, ((session, _), steps) in enumerate(transactions.items()):
        yield Event(session, "txn", steps, number, number, OK)

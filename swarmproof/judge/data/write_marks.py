"""When the writes with a violation happened: `marks` in the evidence of a check, for the report's timeline."""

from collections.abc import Callable, Iterable
from itertools import pairwise
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S

#: For each kind of violation. Beyond this, a mark stands for all writes in a short period.
MAX_MARKS: Final = 500
#: The ref may be a whole message of a queue.
_REF_CHARS: Final = 200


class TimedWrite(NamedTuple):
    """A write with its ref or key. `acknowledged_ns` is None if it was refused or got no answer."""

    ref: object
    sent_ns: int
    acknowledged_ns: int | None

    @property
    def at_ns(self) -> int:
        return self.sent_ns if self.acknowledged_ns is None else self.acknowledged_ns


def marks(kind: str, writes: Iterable[TimedWrite], start_ns: int | None) -> list[dict[str, Any]]:
    """Return marks in order of time. Each has the ref and the times of the first of its `count` writes."""
    listed = list(writes)
    at_ns, sent_ns = np.array([write.at_ns for write in listed]), np.array([write.sent_ns for write in listed])
    order = np.argsort(at_ns, kind="stable")
    return marks_of_columns(kind, at_ns[order], sent_ns[order], lambda place: listed[order[place]], start_ns)


def marks_of_columns(
    kind: str,
    at_ns: NDArray[np.int64],
    sent_ns: NDArray[np.int64],
    write_at: Callable[[int], TimedWrite],
    start_ns: int | None,
) -> list[dict[str, Any]]:
    """As `marks`, without an object for each write. The columns are sorted by `at_ns`."""

    def seconds(time_ns: int) -> float:
        return round((int(time_ns) - (start_ns or 0)) / NS_PER_S, 3)

    starts = list(range(min(len(at_ns), MAX_MARKS)))
    if len(at_ns) > MAX_MARKS:
        first_ns, last_ns = int(at_ns[0]), int(at_ns[-1])
        periods = range(first_ns, last_ns + 1, (last_ns - first_ns) // MAX_MARKS + 1)
        starts = np.unique(np.searchsorted(at_ns, periods)).tolist()
    return [
        {
            "kind": kind,
            "at_s": seconds(first.sent_ns),
            "ref": redact(str(first.ref))[:_REF_CHARS],
            "count": end - start,
        }
        | ({} if first.acknowledged_ns is None else {"acknowledged_s": seconds(first.acknowledged_ns)})
        | ({"last_at_s": seconds(int(sent_ns[start:end].max()))} if end - start > 1 else {})
        for first, (start, end) in zip(map(write_at, starts), pairwise([*starts, len(at_ns)]), strict=True)
    ]

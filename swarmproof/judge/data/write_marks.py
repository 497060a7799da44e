"""When the writes with a violation happened: `marks` in the evidence of a check, for the report's timeline."""

from collections.abc import Iterable
from itertools import groupby
from typing import Any, Final, NamedTuple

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

    def seconds(at_ns: int) -> float:
        return round((int(at_ns) - (start_ns or 0)) / NS_PER_S, 3)

    ordered = sorted(writes, key=lambda write: write.at_ns)
    groups = [[write] for write in ordered[:MAX_MARKS]]
    if len(ordered) > MAX_MARKS:
        first_ns = ordered[0].at_ns
        period_ns = (ordered[-1].at_ns - first_ns) // MAX_MARKS + 1
        groups = [list(group) for _, group in groupby(ordered, lambda write: (write.at_ns - first_ns) // period_ns)]
    return [
        {
            "kind": kind,
            "at_s": seconds(first.sent_ns),
            "ref": redact(str(first.ref))[:_REF_CHARS],
            "count": 1 + len(others),
        }
        | ({} if first.acknowledged_ns is None else {"acknowledged_s": seconds(first.acknowledged_ns)})
        | ({"last_at_s": seconds(max(write.sent_ns for write in (first, *others)))} if others else {})
        for first, *others in groups
    ]

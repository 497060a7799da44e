"""The users' individually recorded operations, reduced to their times and outcomes."""

from collections.abc import Collection, Iterable, Iterator
from functools import cached_property
from itertools import chain
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.affected import WITH_HISTORY
from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.request_timeline import BASELINE_S
from swarmproof.records.histories.events import read_event_fields
from swarmproof.records.histories.history import consumes, is_write
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.histories.operations import CONDITION_FAILED, FAIL, INFO, OK, OURS, Operation, read_operations
from swarmproof.records.run_directory import RunDirectory

Ints = npt.NDArray[np.int64]
Bools = npt.NDArray[np.bool_]
Rows = npt.NDArray[np.void]

#: The `end` of an operation that was never answered.
NEVER: Final = 0
#: The `client` and `key` of an operation that is not a key-value operation.
NO_KEY: Final = -1

#: One operation. `call` and `end` are monotonic nanoseconds; `client` and `key` only distinguish operations.
#: `rejected_cas`: a compare-and-set that wrote nothing. It may only have found another value, so it bounds no outage.
ROW: Final = np.dtype(
    [
        *((name, np.int64) for name in ("call", "end")),
        *((name, np.int32) for name in ("client", "key")),
        *((name, np.bool_) for name in ("ok", "unknown", "writes", "rejected_cas", "in_ledger")),
    ]
)


class UserHistory:
    """A table with one `ROW` per operation. `types` are the request types that it covers, such as "kv" and "queue"."""

    def __init__(self, types: Collection[str], rows: Rows) -> None:
        self.types, self.rows = types, rows

    @classmethod
    def read(cls, run: RunDirectory) -> UserHistory:
        """Read a run's history, without the supervisor's probes and the final reads. Errors: HistoryError."""
        types: set[str] = set()
        operations = (one for one in read_operations(run) if not one.final and one.process not in OURS)
        rows = np.fromiter(chain(operation_rows(operations), _event_rows(run, types)), ROW)
        if np.any(rows["key"] != NO_KEY):
            types.add(WITH_HISTORY)
        if LEDGER in types and len(types) > 1:  # writes to an application must not shorten the outage of a store
            rows = rows[~rows["in_ledger"]]
        return cls(types, rows)

    def covers(self, name: str) -> bool:
        """Whether the operations of this request name are in the history."""
        return name.partition(" ")[0] in self.types

    def key_value_part(self) -> UserHistory | None:
        """Return the key-value operations alone, or None if there are none."""
        chosen = self.rows["key"] != NO_KEY
        if not chosen.any():
            return None
        return self if chosen.all() else UserHistory({WITH_HISTORY}, self.rows[chosen])

    @cached_property
    def acknowledged_writes(self) -> Ints:
        """The sorted times at which writes were acknowledged."""
        ends: Ints = self.rows["end"]
        return np.sort(ends[self.rows["ok"] & self.rows["writes"] & ~self.rows["rejected_cas"]])

    @cached_property
    def ends(self) -> Ints:
        """The sorted times at which operations ended."""
        ends: Ints = self.rows["end"]
        return ends[self._by_end]

    def between(self, begin_ns: int, end_ns: int) -> Rows:
        """Return the operations that ended in this period, in that order."""
        return self.rows[self._by_end[slice(*np.searchsorted(self.ends, (begin_ns, end_ns)))]]

    def baseline(self, at_ns: int) -> tuple[int, int]:
        """As `Timeline.baseline`, with exact times."""
        return int(self.between(at_ns - BASELINE_S * NS_PER_S, at_ns)["end"].min(initial=at_ns)), at_ns

    def ended(self, begin_ns: int, end_ns: int) -> Counts:
        """Count the successes and errors that ended in this period."""
        ok = self.between(begin_ns, end_ns)["ok"]
        return Counts(int(ok.sum()), int((~ok).sum()))

    def p99_us(self, begin_ns: int, end_ns: int) -> float:
        """Return the 99th percentile of the successes in a period that has one."""
        rows = self.between(begin_ns, end_ns)
        return float(np.percentile((rows["end"] - rows["call"])[rows["ok"]], 99)) / 1000

    def shows_by_writes(self, name: str) -> bool:
        """Whether only writes show that this request name works. The history itself has no names."""
        workload, _, what = name.partition(" ")
        return what not in ("get", "read") and not consumes(workload, what) and len(self.acknowledged_writes) > 0

    def ended_in(self, name: str, second: int, *, is_ok: bool) -> tuple[Ints, Ints]:
        """Return the durations and ends of the successes or failures of one second that can be those of a name."""
        rows = self.between(second * NS_PER_S, (second + 1) * NS_PER_S)
        rows = rows[rows["ok"] == is_ok]
        if is_ok and self.shows_by_writes(name) and rows["writes"].any():
            rows = rows[rows["writes"]]
        return rows["end"] - rows["call"], rows["end"]

    @cached_property
    def _by_end(self) -> Ints:
        ended = np.flatnonzero(self.rows["end"] != NEVER)
        return ended[np.argsort(self.rows["end"][ended], kind="stable")]


def operation_rows(operations: Iterable[Operation]) -> Iterator[tuple[Any, ...]]:
    clients: dict[tuple[str, int], int] = {}
    keys: dict[str, int] = {}
    for one in operations:
        client = clients.setdefault((one.process, one.client), len(clients))
        key = keys.setdefault(one.key, len(keys))
        ok = one.status == OK or (one.status == FAIL and one.error == CONDITION_FAILED)
        writes = bool(one.ok) if one.op == "cas" else one.op != "get"
        rejected_cas = one.op == "cas" and (one.status == FAIL or one.error == CONDITION_FAILED)
        yield one.call_ns, one.return_ns or NEVER, client, key, ok, one.status == INFO, writes, rejected_cas, False


def _event_rows(run: RunDirectory, types: set[str]) -> Iterator[tuple[Any, ...]]:
    """Yield the rows of all other workloads, and add their names to `types`."""
    for _, _, model, what, _, value, call, end, status, _, _, final, _, _ in read_event_fields(run):
        if not final:
            types.add(model)
            writes = is_write(model, what, value)
            yield call, end or NEVER, NO_KEY, NO_KEY, status == OK, status == INFO, writes, False, model == LEDGER

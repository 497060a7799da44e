"""Compares the successive reads of one ledger. A write or edit may arrive within its time, and none may disappear."""

from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from itertools import islice
from typing import Final

from swarmproof.records.histories.entry_values import Values, digest_of, fields_of
from swarmproof.records.histories.ledgers import LateRead
from swarmproof.records.histories.operations import OK
from swarmproof.workloads.ledger.readers.read_writes import Expectations, Write, cooperatively
from swarmproof.workloads.ledger.readers.reader import Snapshot

#: A message shows the sizes of this many reads, up to the first that disagreed and the one after it.
_SIZES_SHOWN: Final = 6
#: A list that changes while it is read can skip about so many rows at each page boundary.
_SKIPPED_PER_PAGE: Final = 2
#: The clocks of workers on other machines are known only approximately.
_SLACK_NS: Final = 100_000_000
_MAX_WRITES_PER_READ: Final = 1000
_MAX_READS: Final = 100


class ReadSeries:
    """What the reads so far have shown. Values are this test's refs or ids."""

    def __init__(self) -> None:
        self.reads = 0
        self.sizes: deque[int] = deque(maxlen=_SIZES_SHOWN)
        #: Values that one read showed and a later one lacked, and values that only had fewer copies later.
        self.vanished: set[str] = set()
        self.unsteady: set[str] = set()
        #: The values that came back after they had vanished.
        self.returned: set[str] = set()
        self._disagreed_at = 0
        self._most: Counter[str] = Counter()
        self._previous = Snapshot()
        self._foreign_rows: set[int] = set()
        #: What a read of several pages lacked. The next read shows whether the list was changing under it.
        self._suspected: tuple[set[str], set[str]] = set(), set()

    @property
    def has_disagreed(self) -> bool:
        """Whether a read has lacked something that an earlier one showed."""
        return bool(self._disagreed_at)

    def add(self, snapshot: Snapshot, pages: int) -> Snapshot:
        """Take a read of so many pages into account, and return the state to judge.

        That is the read itself until a vanished value returns. From then on the reads evidently come from several
        copies of the data, so what this one lacks is added: it is stale there, and not lost.
        """
        counts, previous = snapshot.found + Counter(snapshot.stored.keys()), self._previous
        has_grown = not counts.keys() <= self._most.keys()
        is_changing = bool(self.reads) and (has_grown or snapshot.foreign_rows not in self._foreign_rows)
        self._foreign_rows.add(snapshot.foreign_rows)
        is_paged = pages > 1
        if not is_changing:
            self._note(*self._suspected)
        elif is_paged:  # new rows shift the pages, which repeats some rows and skips others
            self._most = Counter(self._most.keys())
        self._suspected = set(), set()
        self.reads += 1
        if not self._disagreed_at or self.reads <= self._disagreed_at + 1:
            self.sizes.append(counts.total())
        self.returned |= self.vanished & counts.keys()
        fewer = {value for value, copies in self._most.items() if counts[value] < copies}
        fewer |= {key for key, ref in snapshot.stored.items() if previous.stored.get(key, ref) != ref}
        absent = fewer - counts.keys()
        has_duplicates = counts.total() > len(counts)
        if not is_paged or (len(absent) > _SKIPPED_PER_PAGE * pages and not has_duplicates):
            self._note(absent, fewer - absent)
        elif is_changing:
            counts = Counter(counts.keys())
        elif has_duplicates:  # pages without a stable order skip as many rows as they repeat
            self._suspected = set(), fewer
        else:
            self._suspected = absent, fewer - absent
        self._most |= counts
        if self.returned and absent:
            stored = {key: ref for key, ref in previous.stored.items() if key in absent}
            found = snapshot.found + Counter(absent - stored.keys())
            snapshot = replace(snapshot, found=found, stored=snapshot.stored | stored)
            snapshot.field_values = {
                key: previous.field_values[key] for key in absent & previous.field_values.keys()
            } | snapshot.field_values
        self._previous = snapshot
        return snapshot

    def _note(self, vanished: set[str], unsteady: set[str]) -> None:
        self.vanished |= vanished
        self.unsteady |= unsteady
        if vanished or unsteady:
            self._disagreed_at = self._disagreed_at or self.reads


class ValueSeries:
    """Compares the successive final reads with the expectations. An edit may arrive late, but may not disappear."""

    def __init__(self, expected: Expectations, writes: Sequence[Write], *, with_deletions: bool) -> None:
        kept = {one.key for one in writes if one.ref not in expected.deleted}  # an id can be used again
        deleted = expected.deleted if with_deletions else ()
        self._expected = expected
        self._writes = [
            one for one in writes if one.ref in expected.values or (one.ref in deleted and one.key not in kept)
        ]
        #: The entries that are not as expected in the latest read, and those that were in an earlier one.
        self.behind: list[Write] = []
        self.reverted: set[str] = set()
        self._right: dict[str, Values | None] = {}
        self._has_returned = False

    def add(self, snapshot: Snapshot) -> None:
        """Once a reverted entry is right again, the reads come from several copies, and `snapshot` gets the newest."""
        self.behind = []
        for write in cooperatively(self._writes):
            key = write.key if write.key in snapshot.found else write.ref
            values = snapshot.field_values.get(key)
            if write.ref in self._expected.deleted:
                is_right = not snapshot.has(write)
            elif values is None:
                continue
            else:
                possible = self._expected.values[write.ref]
                is_right = all(digest_of(one) in possible[name] for name, one in fields_of(values) if name in possible)
            if is_right:
                self._has_returned |= write.ref in self.reverted
                self._right[write.ref] = values
            elif write.ref not in self._right:
                self.behind.append(write)
            else:
                self.reverted.add(write.ref)
                if not self._has_returned:
                    self.behind.append(write)
                elif (right := self._right[write.ref]) is not None:
                    snapshot.field_values[key] = right
                else:
                    snapshot.found.pop(key, None)
                    snapshot.field_values.pop(key, None)


class Lateness:
    """Finds the writes that a read lacked after `allowed_s`, and that a later one had. None allows any time."""

    def __init__(self, allowed_s: float | None) -> None:
        self._applies, self._allowed_ns = allowed_s is not None, _SLACK_NS + int((allowed_s or 0) * 1e9)
        self._reads: list[tuple[int, list[Write]]] = []

    def add(self, at_ns: int, missing: Iterable[Write], pages: int) -> None:
        """Note a complete read of so many pages that began at `at_ns`."""
        if not self._applies:
            return
        due = (write for write in missing if write.status == OK and write.at_ns + self._allowed_ns < at_ns)
        overdue = list(islice(due, _MAX_WRITES_PER_READ))
        if len(overdue) > _SKIPPED_PER_PAGE * (pages - 1):
            if len(self._reads) == _MAX_READS:
                del self._reads[::2]
            self._reads.append((at_ns, overdue))

    def findings(self, has_arrived: Callable[[Write], bool]) -> Sequence[LateRead]:
        """Describe each read that lacked writes which arrived later. Those that never did are lost, not late."""
        found = []
        for at_ns, overdue in self._reads:
            if late := list(filter(has_arrived, overdue)):
                oldest = min(late, key=lambda write: write.at_ns)
                found.append(LateRead(at_ns - self._allowed_ns, at_ns, len(late), oldest.ref, oldest.at_ns))
        return found

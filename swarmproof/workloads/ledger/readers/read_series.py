"""Compares the successive final reads of one ledger. Entries may arrive late, but none may disappear."""

from collections import Counter, deque
from dataclasses import replace
from typing import Final

from swarmproof.workloads.ledger.readers.reader import Snapshot

#: A message shows the sizes of this many reads, up to the first that disagreed and the one after it.
_SIZES_SHOWN: Final = 6
#: A list that changes while it is read can skip about so many rows at each page boundary.
SKIPPED_PER_PAGE: Final = 2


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
        if not is_paged or (len(absent) > SKIPPED_PER_PAGE * pages and not has_duplicates):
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

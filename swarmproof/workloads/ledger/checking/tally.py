"""Matches a ledger's writes with its final read: how many copies of each write exist."""

from collections import Counter
from collections.abc import Sequence, Set
from dataclasses import dataclass
from itertools import repeat
from operator import is_not

import numpy as np

from swarmproof.judge.run_events import Bools, Ints
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, FinalRead, Writes


@dataclass(slots=True)
class Tally:
    """Columns over the writes. `visible`: the read would show the write if it existed."""

    outcomes: Ints
    copies: Ints
    visible: Bools
    by_id: bool = False
    #: The values match both refs and ids, with different results.
    is_ambiguous: bool = False
    #: The rows whose entries a user may have deleted.
    released: Sequence[int] = ()

    @property
    def missing(self) -> Bools:
        return np.asarray((self.outcomes == ACKNOWLEDGED) & (self.copies == 0))

    @property
    def lost(self) -> Bools:
        return self.missing & self.visible

    @property
    def absent_indeterminate(self) -> Ints:
        """Row numbers."""
        is_absent = self.visible & (self.copies == 0) & (self.outcomes == INDETERMINATE)
        is_absent[list(self.released)] = False
        return np.flatnonzero(is_absent)

    @property
    def duplicated(self) -> Bools:
        return self.copies > 1

    @property
    def refused_present(self) -> Bools:
        return np.asarray((self.outcomes == REFUSED) & (self.copies > 0))

    @property
    def found(self) -> int:
        return int(np.count_nonzero(self.copies))

    def outcomes_of_follower(self) -> Ints:
        """What was found must be followed, whatever its client was told."""
        return np.where(self.copies > 0, ACKNOWLEDGED, np.maximum(self.outcomes, INDETERMINATE))


def tally(writes: Writes, outcomes: Ints, read: FinalRead) -> Tally:
    """Values that belong to no write, such as rows from before the run, are ignored."""
    has_id = np.fromiter(map(is_not, writes.ids, repeat(None)), np.bool_, len(outcomes))
    if read.how.ignores_ids:
        has_id[:] = False
    if read.how.lookup and has_id.any():
        return _by_id(writes, outcomes, read, has_id)
    by_ref = Tally(outcomes, _copies(writes.refs, read), np.ones(len(outcomes), np.bool_))
    if read.stored:
        _apply_stored(by_ref, writes, read)
    found: Set[str | None] = read.counts.keys()
    if not has_id.any() or (not writes.further_ids and found.isdisjoint(writes.ids)):
        return by_ref
    # A list holds either refs or ids. They can be confused only if the user's refs look like ids.
    by_id = _by_id(writes, outcomes, read, has_id)
    other, best = sorted((by_id, by_ref), key=lambda one: one.found)
    best.is_ambiguous = 2 * other.found > best.found and bool(other.lost.sum() != best.lost.sum())
    return best


def _copies(keys: list[str] | list[str | None], read: FinalRead) -> Ints:
    counts: dict[str | None, int] = read.counts  # type: ignore[assignment]
    return np.fromiter(map(counts.get, keys, repeat(0)), np.int64, len(keys))


def _by_id(writes: Writes, outcomes: Ints, read: FinalRead, has_id: Bools) -> Tally:
    ids = [*writes.ids, *(one for _, one in writes.further_ids)]
    rows = np.append(np.arange(len(outcomes)), np.array([row for row, _ in writes.further_ids], np.int64))
    copies, distinct = _copies(ids, read), set(ids)
    distinct.discard(None)
    for row in np.flatnonzero(~has_id).tolist():
        if writes.refs[row] not in distinct:
            copies[row] = read.counts[writes.refs[row]]
    if len(distinct) < has_id.sum() + len(writes.further_ids):
        for server_id, places in _repeated(ids).items():
            # A server reuses an id after it has lost the earlier write, so the latest is the one that exists.
            places.sort(key=lambda place: (outcomes[rows[place]], -writes.call_ns[rows[place]]))
            count = read.counts[server_id]
            copies[places] = np.arange(len(places)) < count
            copies[places[0]] += max(0, count - len(places))
    result = Tally(outcomes, np.bincount(rows, copies).astype(np.int64), has_id.copy(), by_id=True)
    if read.stored:
        _apply_stored(result, writes, read)
    return result


def _repeated(ids: list[str | None]) -> dict[str, list[int]]:
    """The positions of each id that occurs more than once."""
    places: dict[str, list[int]] = {one: [] for one, uses in Counter(ids).items() if uses > 1 and one is not None}
    for place, one in enumerate(ids):
        if one in places:
            places[one].append(place)
    return places


def _apply_stored(result: Tally, writes: Writes, read: FinalRead) -> None:
    """A lookup that returns a ref shows which write the key belongs to now."""
    places = Counter(read.stored.values())
    for row, (ref, server_id) in enumerate(zip(writes.refs, writes.ids, strict=True)):
        if ref in places or (ref if server_id is None else server_id) in read.stored:
            result.copies[row] = places[ref]

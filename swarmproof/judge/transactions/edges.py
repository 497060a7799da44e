"""Who came before whom: edges between transactions, each with the reason for it.

    ww       the target wrote the version after the source's
    wr       the target read the source's version
    rw       the source read the version before the target's
    session  the same client had ended the source before it began the target

A node at or above `Edges.transactions` is no transaction but joins many edges into few: what leads to it with an edge
of any kind leads on with that kind, along edges of the kind `joint`.
"""

from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.transactions.columns import NEVER, STATUS_FAIL, STATUS_OK, Ints, Moments, Transactions
from swarmproof.judge.transactions.components import Nodes
from swarmproof.judge.transactions.versions import NONE, Versions

WW: Final = 0
WR: Final = 1
RW: Final = 2
SESSION: Final = 3
JOINT: Final = 4
#: Real time has no edges of its own: see cycles.py.
REAL_TIME: Final = 5
#: ww where only snapshot isolation and what is stronger put the versions into this order.
NEXT: Final = 6
KINDS: Final = ("ww", "wr", "rw", "session", "joint", "realtime", "ww")

#: Of so many unread appends to one key each can follow from any other; of more, only from those beside it.
NEIGHBOURS: Final = 32


@dataclass(slots=True)
class Edges:
    """``size`` nodes, of which the first ``transactions`` are transactions."""

    size: int
    transactions: int
    source: Nodes
    target: Nodes
    kind: NDArray[np.int8]

    def only(self, keep: NDArray[np.bool_]) -> Edges:
        return Edges(self.size, self.transactions, self.source[keep], self.target[keep], self.kind[keep])

    def with_more(self, source: Ints, target: Ints, kind: int) -> Edges:
        return Edges(
            self.size,
            self.transactions,
            np.concatenate([self.source, source.astype(np.int32)]),
            np.concatenate([self.target, target.astype(np.int32)]),
            np.concatenate([self.kind, np.full(len(source), kind, np.int8)]),
        )


class Collector:
    """Gathers edges; those from a transaction to itself and those of nobody are left out."""

    def __init__(self, transactions: int) -> None:
        self.transactions = transactions
        self._parts: list[tuple[Nodes, Nodes, NDArray[np.int8]]] = []

    def add(self, source: Ints, target: Ints, kind: int) -> None:
        keep = (source != target) & (source >= 0) & (target >= 0)
        pair = source[keep].astype(np.int32), target[keep].astype(np.int32)
        self._parts.append((*pair, np.full(len(pair[0]), kind, np.int8)))

    def edges(self, joints: int = 0) -> Edges:
        source, target, kind = (np.concatenate([part[field] for part in self._parts]) for field in range(3))
        return Edges(self.transactions + joints, self.transactions, source, target, kind)


def edges_of(history: Transactions, versions: Versions) -> Edges:
    """What the versions of a list-append history say of the order of its transactions."""
    appends, reads = history.appends, history.reads
    found = Collector(len(history))
    if not len(appends):
        found.add(np.zeros(0, np.int64), np.zeros(0, np.int64), WW)
        return found.edges()
    usable = (
        (versions.writer >= 0)
        & (history.moments.status[versions.writer] != STATUS_FAIL)
        & ~versions.broken[versions.key]
    )
    writer = np.append(np.where(usable, versions.writer, NONE), [NONE])  # the last one is what NONE leads to

    followed = np.flatnonzero(versions.key[1:] == versions.key[:-1])
    found.add(writer[followed], writer[followed + 1], WW)
    good = ~versions.broken[reads.key]
    found.add(writer[versions.last[good]], reads.transaction[good], WR)
    following = versions.start[reads.key] + reads.value
    has_next = good & (reads.value < versions.length[reads.key])
    found.add(reads.transaction[has_next], writer[following[has_next]], RW)

    # Committed appends that no read shows come after the last version.
    unread = _Unread(history, versions)
    keys = unread.keys
    final = versions.start[keys] + versions.length[keys] - 1
    unread.follow(found, np.where(versions.length[keys] > 0, writer[final], NONE), keys, WW)
    to_end = good & (reads.value == versions.length[reads.key])
    unread.follow(found, reads.transaction[to_end], reads.key[to_end], RW)
    found.add(len(history) + unread.joint[unread.key], unread.transaction, JOINT)
    return found.edges(len(keys))


class _Unread:
    """Committed transactions with appends that no read shows, by key. One joint for each key leads to all of them."""

    def __init__(self, history: Transactions, versions: Versions) -> None:
        appends = history.appends
        self._size = len(history)
        rows = (versions.place == NONE) & versions.committed[appends.transaction] & ~versions.broken[appends.key]
        self._codes = np.unique(appends.key[rows] * self._size + appends.transaction[rows])
        self.key, self.transaction = np.divmod(self._codes, self._size)
        self.keys, self._first, self._count = np.unique(self.key, return_index=True, return_counts=True)
        self.joint = np.full(len(history.keys), NONE)
        self.joint[self.keys] = np.arange(len(self.keys))

    def follow(self, found: Collector, source: Ints, key: Ints, kind: int) -> None:
        """Edges from these transactions to all that appended to that key unread."""
        if not len(self._codes):
            return
        known = (source >= 0) & (self.joint[key] >= 0)
        source, key = source[known], key[known]
        code = key * self._size + source
        at = np.minimum(np.searchsorted(self._codes, code), len(self._codes) - 1)
        own = self._codes[at] == code
        found.add(source[~own], self._size + self.joint[key[~own]], kind)
        # Through the joint it would come before itself: such a one leads to its neighbours directly.
        source, at, joint = source[own], at[own], self.joint[key[own]]
        first, count = self._first[joint], self._count[joint]
        for step in range(1, min(NEIGHBOURS, int(count.max(initial=1)) - 1) + 1):
            found.add(source, self.transaction[first + (at - first + step) % count], kind)


def session_edges(moments: Moments) -> tuple[Ints, Ints]:
    """Each transaction after the last one that its client had surely ended; nothing follows an unknown one."""
    client, call, ret, status = moments.client, moments.call, moments.ret, moments.status
    order = np.lexsort((call, client))
    if not len(order):
        return order, order
    last = np.maximum.accumulate(np.where(status[order] == STATUS_OK, np.arange(len(order)), NONE))
    before = np.concatenate([[NONE], last[:-1]])
    source, target = order[before], order
    keep = (before >= 0) & (client[source] == client[target]) & (ret[source] <= call[target]) & (ret[source] != NEVER)
    keep &= client[source] != moments.nobody
    return source[keep], target[keep]

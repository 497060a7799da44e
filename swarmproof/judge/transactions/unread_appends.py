"""Appends that no read shows have no known order. As blind writes of registers, the search for an order decides them.

From snapshot isolation upwards, a transaction that appends has the list's previous version in its snapshot. So an
append whose place is known counts as a read of that version and a write, and an unread one as a write alone.
"""

from collections import defaultdict

import numpy as np

from swarmproof.judge.transactions.columns import Transactions
from swarmproof.judge.transactions.version_orders import Taken, taken_of
from swarmproof.judge.transactions.versions import NONE, Versions


def most_unordered_appends(history: Transactions, versions: Versions) -> int:
    """Return the highest number of committed transactions that appended to one list without a read that shows them."""
    appends = history.appends
    rows = (versions.place == NONE) & versions.committed[appends.transaction]
    keys = np.unique(appends.key[rows] * len(history) + appends.transaction[rows]) // max(len(history), 1)
    return int(np.bincount(keys).max(initial=0))


def as_registers(history: Transactions, versions: Versions) -> list[Taken]:
    """Return the committed transactions of a history in which no anomaly refutes snapshot isolation."""
    writer = np.append(versions.writer, [NONE])
    number = np.arange(len(versions.key))
    previous = writer[np.where(number == versions.start[versions.key], NONE, number - 1)]
    reads: defaultdict[int, dict[tuple[int, int], None]] = defaultdict(dict)
    for columns in (
        (versions.writer, versions.key, previous),
        (history.reads.transaction, history.reads.key, writer[versions.last]),
    ):
        for reader, key, other in zip(*(column.tolist() for column in columns), strict=True):
            if other != reader:
                reads[reader][key, other] = None
    return taken_of(history.moments, versions.committed, reads, history.appends.transaction, history.appends.key)

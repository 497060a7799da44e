"""What is known of the order of transactions that read and write registers.

the initial value comes first
under snapshot isolation and above, who read a version and wrote the key wrote the next one
under the strong levels, versions follow real time
"""

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.transactions.columns import Ints
from swarmproof.judge.transactions.edges import JOINT, NEXT, RW, WR, Collector, Edges
from swarmproof.judge.transactions.registers import Registers
from swarmproof.judge.transactions.versions import NONE

Bools = NDArray[np.bool_]


def edges_of_registers(history: Registers, *, timed: bool) -> tuple[Edges, Edges | None]:
    """What is known of the order of the transactions; and with what follows if versions follow real time."""
    count, writes, reads = len(history.moments), history.writes, history.reads
    found = Collector(count)
    writer = np.append(writes.transaction, [NONE])
    found.add(writer[history.seen], reads.transaction, WR)

    # The version that follows each one, where somebody read it and wrote the key. Initial ones stand behind all writes.
    initial = len(writes.key) + np.arange(len(history.keys))
    version = np.where(history.seen == NONE, initial[reads.key], history.seen)
    row_of = {pair: row for row, pair in enumerate(zip(writes.transaction.tolist(), writes.key.tolist(), strict=True))}
    pairs = zip(reads.transaction.tolist(), reads.key.tolist(), strict=True)
    own = np.fromiter((row_of.get(pair, NONE) for pair in pairs), np.int64, len(reads.key))
    following = np.full(len(writes.key) + len(history.keys), NONE)
    following[version[own != NONE]] = own[own != NONE]
    replaces = own != NONE
    found.add(writer[history.seen[replaces]], reads.transaction[replaces], NEXT)
    next_writer = np.where(following[version] == NONE, NONE, writer[following[version]])
    found.add(reads.transaction, next_writer, RW)

    # All other writes of a key come after the versions that are known to follow its initial one.
    in_chain, end = _chains(following, initial)
    others = np.flatnonzero(~in_chain[: len(writes.key)])
    last = end[writes.key[others]]
    joint = count + writes.key[others]
    found.add(joint, writes.transaction[others], JOINT)
    known = last < len(writes.key)
    found.add(writer[np.where(known, last, NONE)], joint, NEXT)
    sees_last = version == end[reads.key]
    found.add(reads.transaction[sees_last], count + reads.key[sees_last], RW)
    edges = found.edges(len(history.keys))
    return edges, _in_time(history, edges, ~replaces) if timed else None


def _chains(following: Ints, initial: Ints) -> tuple[Bools, Ints]:
    """Return the versions that are known to follow an initial one, and the last of them for each key."""
    end = initial.copy()
    seen = np.zeros(len(following), np.bool_)
    while True:
        after = following[end]
        more = (after != NONE) & ~seen[np.maximum(after, 0)]
        if not more.any():
            return seen, end
        end = np.where(more, after, end)
        seen[after[more]] = True


def _in_time(history: Registers, edges: Edges, only_reads: Bools) -> Edges:
    """A version is older than those whose writers were called after its own had returned: one joint for each write
    leads to it and to the next joint of its key."""
    writes, reads, moments = history.writes, history.reads, history.moments
    order = np.lexsort((moments.call[writes.transaction], writes.key))
    joint = edges.size + np.arange(len(order))
    # Where in its key's part of that order the first call stands that is later than a return, for all at once.
    calls = np.sort(moments.call[writes.transaction])
    size = len(calls) + 1
    called = writes.key * size + np.searchsorted(calls, moments.call[writes.transaction], side="left")
    returned = writes.key * size + np.searchsorted(calls, moments.ret[writes.transaction], side="right")
    place = np.searchsorted(called[order], returned)
    end = np.searchsorted(writes.key[order], writes.key, side="right")
    later = np.append(np.where(place < end, edges.size + place, NONE), [NONE])  # the initial versions have none
    key = writes.key[order]
    more = Collector(edges.transactions)
    more.add(joint, writes.transaction[order], JOINT)
    same = np.flatnonzero(key[1:] == key[:-1])
    more.add(joint[same], joint[same + 1], JOINT)
    more.add(writes.transaction, later[:-1], NEXT)
    more.add(np.where(only_reads, reads.transaction, NONE), later[history.seen], RW)
    added = more.edges()
    return Edges(
        edges.size + len(order),
        edges.transactions,
        np.concatenate([edges.source, added.source]),
        np.concatenate([edges.target, added.target]),
        np.concatenate([edges.kind, added.kind]),
    )


def step_of_registers(history: Registers, one: int, other: int, kind: int) -> str:
    """What an edge between two transactions rests on: a key, and what was read and written."""
    writes, reads = history.writes, history.reads
    written = np.flatnonzero(writes.transaction == other)
    for read in np.flatnonzero(reads.transaction == (other if kind == WR else one)).tolist():
        name, value = history.keys[reads.key[read]], history.values[reads.value[read]]
        row = history.seen[read]
        if kind == WR and row != NONE and writes.transaction[row] == one:
            return f"T{other} read T{one}'s {value!r} in {name}"
        later = written[writes.key[written] == reads.key[read]]
        if kind == RW and len(later) and row != later[0]:
            return f"T{one} read {value!r} in {name}, which T{other} replaced by {_written(history, int(later[0]))}"
    for row in written.tolist():
        earlier = np.flatnonzero((writes.transaction == one) & (writes.key == writes.key[row]))
        if len(earlier):
            before = _written(history, int(earlier[0]))
            return f"T{other} wrote {_written(history, row)} to {history.keys[writes.key[row]]} after T{one}'s {before}"
    return f"T{one} came before T{other}"


def _written(history: Registers, row: int) -> str:
    return repr(history.values[history.writes.value[row]])

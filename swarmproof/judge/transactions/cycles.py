"""Cycles in the order of transactions, and the isolation levels that they refute (Adya 1999, Elle 2020).

    cycle of                         refutes
    ww                               read uncommitted
    ww, wr                           read committed
    anything, no two rw in a row     snapshot isolation
    anything                         serializable

With edges of sessions or of real time the same cycles refute the stronger level of that name. Real time needs no edges:
of two steps "had returned before the other was called" in a cycle one can always be cut out, so there is a cycle with
one such step exactly when a transaction can be reached from one that was called after its return.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from operator import eq
from typing import Final

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.transactions import levels
from swarmproof.judge.transactions.columns import Ints, Moments
from swarmproof.judge.transactions.components import ALONE, Graph, components, greatest_before
from swarmproof.judge.transactions.edges import JOINT, NEXT, REAL_TIME, RW, SESSION, WR, WW, Edges, session_edges

Bools = NDArray[np.bool_]
#: Nodes, and the kind of edge that leads from each to the next.
Path = tuple[list[int], list[int]]

#: So many nodes are searched before all others.
_FIRST: Final = 20_000

#: Edges that a breadth-first search for a short cycle may follow: about a second.
_STEPS: Final = 1_000_000
#: Transactions from which it begins.
_BEGINNINGS: Final = 300


@dataclass(frozen=True, slots=True)
class Class:
    """A class of cycles. ``apart``: no two rw edges in a row."""

    refutes: str
    kinds: tuple[int, ...]
    apart: bool = False


_ANY: Final = (WW, WR, RW, NEXT)
_DATA: Final = (
    Class(levels.READ_UNCOMMITTED, (WW,)),
    Class(levels.READ_COMMITTED, (WW, WR)),
    Class(levels.SNAPSHOT, _ANY, apart=True),
    Class(levels.SERIALIZABLE, _ANY),
)
_SESSION: Final = (
    Class(levels.SESSION_READ_COMMITTED, (WW, WR, SESSION)),
    Class(levels.SESSION_SNAPSHOT, (*_ANY, SESSION), apart=True),
    Class(levels.SESSION_SERIALIZABLE, (*_ANY, SESSION)),
)
_REAL_TIME: Final = (
    Class(levels.STRONG_READ_COMMITTED, (WW, WR)),
    Class(levels.STRONG_SNAPSHOT, _ANY, apart=True),
    Class(levels.STRICT_SERIALIZABLE, _ANY),
)


@dataclass(frozen=True, slots=True)
class Cycle:
    """``transactions[i]`` leads to the next by ``kinds[i]``, the last one to the first."""

    refutes: str
    transactions: tuple[int, ...]
    kinds: tuple[int, ...]


class _Graph:
    """The edges of one class. If rw edges must be apart, every node is there twice: the second is reached by rw."""

    def __init__(self, edges: Edges, wanted: Class) -> None:
        chosen = edges.only(np.isin(edges.kind, (*wanted.kinds, JOINT)))
        self.size = edges.size
        self.transactions = edges.transactions
        self.source, self.target, self.kind = chosen.source, chosen.target, chosen.kind
        if wanted.apart:
            source, target, kind, size = chosen.source, chosen.target, chosen.kind, np.int32(edges.size)
            by_rw, joint = kind == RW, kind == JOINT
            again = ~by_rw
            self.source = np.concatenate([source, source[again] + size])
            # A joint passes on how it was reached.
            self.target = np.concatenate([target + by_rw * size, target[again] + joint[again] * size])
            self.kind = np.concatenate([kind, kind[again]])
            self.size *= 2
        self.nodes = edges.size

    def keep(self, chosen: Bools) -> None:
        self.source, self.target, self.kind = self.source[chosen], self.target[chosen], self.kind[chosen]


def cycles(edges: Edges, moments: Moments, *, timed: bool = True, in_time: Edges | None = None) -> Iterator[Cycle]:
    """One cycle for each level that is refuted, unless a weaker one is. `timed`: calls and returns mean something.

    `in_time`: all edges, and more that hold only where versions follow real time.
    """
    rank = _ranks(edges, moments.call)
    followed = _in_sessions(in_time or edges, moments, implied=not timed)
    rank_in_time = _ranks(followed, moments.call)
    colour = greatest_before(Graph(followed.size, followed.source, followed.target), rank_in_time)
    late = timed and _called_too_late(colour, rank_in_time, moments).any()
    if not late and not _on_cycles(followed, rank_in_time, colour).any():
        return
    refuted: set[str] = set()
    for group in (_DATA, _SESSION):
        if all(one.refutes in refuted for one in group):
            continue
        whole = edges if group is _DATA else _in_sessions(edges, moments)
        # A cycle among the first transactions is as good as any, and in a bad history there is one.
        first = whole.only((rank[whole.source] < _FIRST) & (rank[whole.target] < _FIRST))
        on_cycles: Edges | None = None
        for wanted in group:
            if wanted.refutes in refuted:
                continue
            found = _cycle(first, wanted, rank, moments.call)
            if not found and len(first.source) < len(whole.source):
                if on_cycles is None:
                    inside = _on_cycles(whole, rank)
                    on_cycles = whole.only(inside[whole.source] & inside[whole.target])
                found = _cycle(on_cycles, wanted, rank, moments.call)
            if found:
                yield found
                refuted = levels.with_stronger({*refuted, wanted.refutes})
    for wanted in _REAL_TIME if timed else ():
        if wanted.refutes not in refuted and (found := _cycle_in_time(in_time or edges, wanted, rank_in_time, moments)):
            yield found
            refuted = levels.with_stronger({*refuted, wanted.refutes})


def _ranks(edges: Edges, call: Ints) -> Ints:
    """Of every node its place in the order of calls; joints come before all transactions."""
    joints = edges.size - edges.transactions
    rank = np.empty(edges.size, np.int64)
    rank[edges.transactions :] = np.arange(joints)
    rank[np.argsort(call, kind="stable")] = joints + np.arange(edges.transactions)
    return rank


def _in_sessions(edges: Edges, moments: Moments, *, implied: bool = True) -> Edges:
    """With the order in which each client did things. Not `implied`: without what real time says too."""
    source, target = session_edges(moments)
    if not implied:
        beyond = moments.ret[source] >= moments.call[target]
        source, target = source[beyond], target[beyond]
    return edges.with_more(source, target, SESSION)


def _called_too_late(colour: Ints, rank: Ints, moments: Moments) -> Bools:
    """Transactions that had returned before one was called from which they can be reached: `colour` is its rank."""
    count = len(moments.call)
    call_of = np.full(int(rank.max(initial=-1)) + 2, np.iinfo(np.int64).min)  # the last one is for "none"
    call_of[rank[:count]] = moments.call
    late: Bools = moments.ret < call_of[colour[:count]]
    return late


def _on_cycles(edges: Edges, rank: Ints, colour: Ints | None = None) -> Bools:
    inside: Bools = components(edges.size, edges.source, edges.target, rank, colour) != ALONE
    return inside


def _cycle(edges: Edges, wanted: Class, rank: Ints, call: Ints) -> Cycle | None:
    """A short cycle of this class, if there is one."""
    graph = _Graph(edges, wanted)
    label = rank if graph.size == graph.nodes else np.concatenate([2 * rank + 1, 2 * rank])
    component = components(graph.size, graph.source, graph.target, label)
    inside = (component[graph.source] != ALONE) & (component[graph.source] == component[graph.target])
    if not inside.any():
        return None
    graph.keep(inside)
    path = _of_two(graph, call) or _shortest(graph, component)
    return _without_joints(graph, wanted.refutes, *path)


def _of_two(graph: _Graph, call: Ints) -> Path | None:
    """The earliest cycle of two transactions."""
    there = graph.source.astype(np.int64) * graph.size + graph.target
    back = graph.target.astype(np.int64) * graph.size + graph.source
    order = np.argsort(there, kind="stable")
    at = order[np.minimum(np.searchsorted(there[order], back), len(there) - 1)]
    one, other = graph.source % graph.nodes, graph.target % graph.nodes
    pairs = np.flatnonzero((there[at] == back) & (one < graph.transactions) & (other < graph.transactions))
    if not len(pairs):
        return None
    first = pairs[np.argmin(np.maximum(call[one[pairs]], call[other[pairs]]))]
    return [int(one[first]), int(other[first])], [int(graph.kind[first]), int(graph.kind[at[first]])]


def _shortest(graph: _Graph, component: Ints) -> Path:
    """The shortest cycle that searches from some nodes find; those of small components go first."""
    search = _Search(graph)
    nodes = np.unique(graph.source)
    size = np.bincount(component[nodes])
    nodes = nodes[np.argsort(size[component[nodes]], kind="stable")]
    best: Path | None = None
    for start in nodes[_some(len(nodes))].tolist():
        found = search.path(start, partial(eq, start), len(best[1]) if best else None)
        if found:
            best = found[0][:-1], found[1]
        if best and search.steps > _STEPS:
            break
    assert best is not None, "every node of a component is on a cycle"
    return best


def _some(count: int) -> Ints:
    """The first of so many, and others from all over."""
    spread = np.linspace(0, count - 1, min(count, _BEGINNINGS)).astype(np.int64)
    return np.unique(np.concatenate([np.arange(min(count, _BEGINNINGS // 3)), spread]))


def _cycle_in_time(edges: Edges, wanted: Class, rank: Ints, moments: Moments) -> Cycle | None:
    """A transaction, and one that leads to it though it was called after the first had returned."""
    graph = _Graph(edges, wanted)
    count = edges.transactions
    call, ret = moments.call, moments.ret
    label = np.full(graph.size, -1, np.int64)
    label[:count] = rank[:count]
    colour = greatest_before(Graph(graph.size, graph.source, graph.target), label)
    if graph.size > graph.nodes:
        colour = np.maximum(colour[: graph.nodes], colour[graph.nodes :])
    late = np.flatnonzero(_called_too_late(colour, rank, moments))
    if not len(late):
        return None
    one, other = graph.source, graph.target % graph.nodes
    both = np.flatnonzero((one < count) & (other < count))
    both = both[ret[other[both]] < call[one[both]]]
    if len(both):
        first = both[np.argmin(call[one[both]])]
        pair = int(one[first]), int(other[first])
        return Cycle(wanted.refutes, pair, (int(graph.kind[first]), REAL_TIME))
    at_rank = np.empty(edges.size, np.int64)
    at_rank[rank] = np.arange(edges.size)
    search = _Search(graph)
    best: Path | None = None
    beginnings = np.unique(at_rank[colour[late]])
    for start in beginnings[_some(len(beginnings))].tolist():
        called = int(call[start])

        def had_returned(node: int, called: int = called) -> bool:
            node %= graph.nodes
            return node < count and bool(ret[node] < called)

        best = search.path(start, had_returned, len(best[1]) if best else None) or best
        if best and search.steps > _STEPS:
            break
    assert best is not None, "a node is reachable from the source of its colour"
    return _without_joints(graph, wanted.refutes, best[0], [*best[1], REAL_TIME])


def _without_joints(graph: _Graph, refutes: str, nodes: list[int], kinds: list[int]) -> Cycle:
    """What leads to a joint leads on with the same kind; of a client's transactions in a row two are enough."""
    pairs = [(node % graph.nodes, kind) for node, kind in zip(nodes, kinds, strict=True)]
    pairs = [pair for pair in pairs if pair[0] < graph.transactions]
    before = [pairs[-1], *pairs[:-1]]
    pairs = [pair for pair, last in zip(pairs, before, strict=True) if (last[1], pair[1]) != (SESSION, SESSION)]
    return Cycle(refutes, tuple(node for node, _ in pairs), tuple(kind for _, kind in pairs))


class _Search:
    """Breadth-first search; counts the edges that it follows."""

    def __init__(self, graph: _Graph) -> None:
        order = np.argsort(graph.source, kind="stable")
        nodes, first = np.unique(graph.source[order], return_index=True)
        bounds = [*first.tolist(), len(order)]
        self._edges = {node: range(bounds[place], bounds[place + 1]) for place, node in enumerate(nodes.tolist())}
        self._target, self._kind = graph.target[order].tolist(), graph.kind[order].tolist()
        self.steps = 0

    def path(self, start: int, is_end: Callable[[int], bool], shorter_than: int | None) -> Path | None:
        """Nodes from `start` to the nearest end, both included, and the kinds of the edges between them."""
        before: dict[int, tuple[int, int]] = {}
        front, depth = [start], 0
        while front and (shorter_than is None or depth + 1 < shorter_than):
            depth += 1
            following = []
            for node in front:
                for edge in self._edges.get(node, ()):
                    self.steps += 1
                    other = self._target[edge]
                    if is_end(other):
                        nodes, kinds = [other, node], [self._kind[edge]]
                        while nodes[-1] != start:
                            came_from, kind = before[nodes[-1]]
                            nodes.append(came_from)
                            kinds.append(kind)
                        return nodes[::-1], kinds[::-1]
                    if other != start and other not in before:
                        before[other] = node, self._kind[edge]
                        following.append(other)
            front = following
        return None

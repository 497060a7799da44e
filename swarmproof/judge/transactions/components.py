"""Which nodes of a large directed graph lie on cycles, in numpy.

Every node gets the greatest label among itself and its ancestors. The nodes of a cycle have the same ancestors, so
they get the same one, and only edges between equal nodes matter any more (Orzan 2004). With the labels in the order of
time, hardly any edges are left of an honest history after a few rounds: its edges nearly all lead forward in time.

scipy could do this, but nothing else would need that dependency.
"""

from typing import Final

import numpy as np
from numpy.typing import NDArray

Ints = NDArray[np.int64]
Nodes = NDArray[np.int32]

#: A node on no cycle.
ALONE: Final = -1

#: Below so many edges one pass in plain Python is quicker than rounds over arrays.
_FEW_EDGES: Final = 3000

#: Labels are passed on in so many batches, none of which is smaller than this.
_BATCHES: Final = 64
_LEAST_BATCH: Final = 2000


class Graph:
    """Edges by their source: whatever is asked of a few nodes costs as much as they have edges."""

    def __init__(self, size: int, source: Nodes, target: Nodes) -> None:
        self.size = size
        order = np.argsort(source, kind="stable")
        self.target = target[order]
        self.first = np.zeros(size + 1, np.int64)
        np.cumsum(np.bincount(source, minlength=size), out=self.first[1:])

    def edges_of(self, nodes: Ints) -> tuple[Ints, Nodes]:
        """For every edge that leaves one of the nodes: the place of that node in `nodes`, and the target."""
        begin = self.first[nodes]
        count = self.first[nodes + 1] - begin
        place = np.repeat(np.arange(len(nodes)), count)
        offset = np.arange(len(place)) - np.repeat(np.cumsum(count) - count, count)
        return place, self.target[begin[place] + offset]


def greatest_before(graph: Graph, label: Ints) -> Ints:
    """For every node the greatest label of itself and of all nodes from which it can be reached.

    The greatest labels go first, some thousand at a time: whoever gets one of them is done with.
    """
    greatest = label.copy()
    place = np.zeros(graph.size, np.int64)
    order = np.argsort(label)[::-1]
    batch = max(_LEAST_BATCH, graph.size // _BATCHES)
    for begin in range(0, graph.size, batch):
        changed = order[begin : begin + batch]
        changed = changed[greatest[changed] == label[changed]]  # others have passed on a greater one
        while len(changed):
            leaves, target = graph.edges_of(changed)
            told = greatest[changed][leaves]
            more = told > greatest[target]
            target = target[more]
            np.maximum.at(greatest, target, told[more])
            changed = _once(target, place)
    return greatest


def _once(nodes: Nodes, place: Ints) -> Ints:
    """Each node once. `place` is any array with room for all."""
    numbers = np.arange(len(nodes))
    place[nodes] = numbers
    once: Ints = nodes[place[nodes] == numbers].astype(np.int64)
    return once


def components(size: int, source: Nodes, target: Nodes, label: Ints, colour: Ints | None = None) -> Ints:
    """For every node the number of its strongly connected component, ALONE when that is the node itself.

    `label`: different numbers that grow along most edges, such as the order in which the nodes began. `colour`: what
    `greatest_before` gives for them, if it is known.
    """
    found = np.full(size, ALONE, np.int64)
    nodes = np.arange(size)
    count = 0
    while len(source):
        if len(source) < _FEW_EDGES:
            _one_by_one(found, nodes, source, target, count)
            break
        if colour is None:
            colour = greatest_before(Graph(len(nodes), source, target), label)
        same = colour[source] == colour[target]
        source, target = _on_cycles(len(nodes), source[same], target[same])
        if not len(source):
            break
        # Whatever leads to the node that gave a colour its label is in one component with it.
        root = label == colour
        reached = _leading_to(len(nodes), source, target, root)
        in_cycle = reached & (np.bincount(colour[reached], minlength=int(colour.max()) + 1)[colour] > 1)
        _, number = np.unique(colour[in_cycle], return_inverse=True)
        found[nodes[in_cycle]] = count + number
        count += int(number.max(initial=-1)) + 1
        keep = ~reached
        both = keep[source] & keep[target]
        source, target = source[both], target[both]
        left = np.unique(np.concatenate([source, target]))
        renumbered = np.zeros(len(nodes), np.int32)
        renumbered[left] = np.arange(len(left), dtype=np.int32)
        source, target = renumbered[source], renumbered[target]
        nodes, label, colour = nodes[left], np.argsort(np.argsort(label[left])), None
    return found


def _on_cycles(size: int, source: Nodes, target: Nodes) -> tuple[Nodes, Nodes]:
    """The edges without those that only lead from a beginning or to an end. Each is looked at once each way."""
    left = np.ones(size, np.bool_)
    place = np.zeros(size, np.int64)
    for one, other in ((source, target), (target, source)):
        graph = Graph(size, one, other)
        entering = np.bincount(other, minlength=size)
        front = np.flatnonzero(entering == 0)
        while len(front):
            left[front] = False
            _, reached = graph.edges_of(front)
            np.subtract.at(entering, reached, 1)
            front = _once(reached[entering[reached] == 0], place)
    keep = left[source] & left[target]
    return source[keep], target[keep]


def _leading_to(size: int, source: Nodes, target: Nodes, ends: NDArray[np.bool_]) -> NDArray[np.bool_]:
    backwards = Graph(size, target, source)
    reached = ends.copy()
    place = np.zeros(size, np.int64)
    front = np.flatnonzero(ends)
    while len(front):
        _, found = backwards.edges_of(front)
        front = _once(found[~reached[found]], place)
        reached[front] = True
    return reached


def _one_by_one(found: Ints, nodes: Ints, source: Nodes, target: Nodes, count: int) -> None:
    """Tarjan's algorithm, without recursion. `count`: the number of the first component."""
    edges: dict[int, list[int]] = {}
    for one, other in zip(source.tolist(), target.tolist(), strict=True):
        edges.setdefault(one, []).append(other)
    index: dict[int, int] = {}
    low: dict[int, int] = {}
    open_nodes: list[int] = []
    is_open: set[int] = set()
    for start in list(edges):
        if start in index:
            continue
        index[start] = low[start] = len(index)
        open_nodes.append(start)
        is_open.add(start)
        path = [(start, iter(edges[start]))]
        while path:
            node, left = path[-1]
            for other in left:
                if other not in index:
                    index[other] = low[other] = len(index)
                    open_nodes.append(other)
                    is_open.add(other)
                    path.append((other, iter(edges.get(other, ()))))
                    break
                if other in is_open:
                    low[node] = min(low[node], index[other])
            else:
                path.pop()
                if path:
                    low[path[-1][0]] = min(low[path[-1][0]], low[node])
                if low[node] == index[node]:
                    component = [open_nodes.pop()]
                    while component[-1] != node:
                        component.append(open_nodes.pop())
                    is_open.difference_update(component)
                    if len(component) > 1:
                        found[nodes[component]] = count
                        count += 1

"""Chooses the node of a cluster that a user tries next.

A client that waits for a dead node measures its own backoff instead of the cluster's recovery. So attempts go in
rounds: each node is tried once without a pause, and the caller backs off only when all have failed.
"""

import random
from collections import deque
from collections.abc import Sequence


class NodeChoice[Node]:
    """One user's rotation over distinct `nodes`. It begins at index `first` (modulo their number), or at random."""

    __slots__ = ("_failed", "_order")

    def __init__(self, nodes: Sequence[Node], first: int | None = None) -> None:
        # Each user has another order, so that those of a lost node spread over the remaining ones.
        self._order = deque(random.sample(nodes, len(nodes)))
        self._failed: set[Node] = set()
        if first is not None:
            self.prefer(nodes[first % len(nodes)])

    def choose(self) -> Node:
        """Return the next node in turn that has not failed in this round."""
        node = next(node for node in self._order if node not in self._failed)
        self._move_to_end(node)
        return node

    def prefer(self, node: Node) -> None:
        """Make `node` the next choice, unless it has failed in this round."""
        self._order.remove(node)
        self._order.appendleft(node)

    def note_failure(self, node: Node) -> bool:
        """Return whether another node can be tried at once. If not, the caller pauses, and a new round begins."""
        self._move_to_end(node)
        self._failed.add(node)
        if len(self._failed) < len(self._order):
            return True
        self._failed.clear()
        return False

    def note_success(self) -> None:
        """End the round, so that the nodes that failed in it get their turn again."""
        self._failed.clear()

    def _move_to_end(self, node: Node) -> None:
        self._order.remove(node)
        self._order.append(node)

"""Keeps the number of users constant while workers leave, fall silent, return and join.

A silent worker may only be cut off from the master, and then its users go on. It cannot stop them either, because a
stalled master looks the same to it. So it keeps its users until its connection closes, or it has exited for lack of
heartbeats.
"""

import logging
from collections.abc import Sequence
from typing import Any

from locust.runners import STATE_MISSING

from swarmproof.load.locust_adapter.membership.dispatch import Assignment, Dispatch
from swarmproof.load.locust_adapter.membership.heartbeats import exits_in_s, is_connected

logger = logging.getLogger("swarmproof.fleet")


class Rebalancer:
    """Assigns the users of one test, in the master."""

    def __init__(self, runner: Any, dispatch: Dispatch) -> None:
        self._runner, self._dispatch = runner, dispatch
        self._replaced: set[str] = set()
        #: The silent workers that the last assignment allowed for; None until users have been moved.
        self._unreachable: set[str] | None = None

    def update(self, heard: Sequence[Any], silent: Sequence[Any]) -> None:
        """Move users if the workers have changed. The arguments are Locust's `WorkerNode`s."""
        dispatch, kept = self._dispatch, {}
        for node in heard:
            if node.id in self._replaced:
                self._replaced.remove(node.id)
                dispatch.restore(node)
        for node in (node for node in silent if node.state != STATE_MISSING):
            if exits_in_s(node) > 0 and is_connected(self._runner, node):
                kept[node.id] = node.user_classes_count
            elif heard:
                logger.warning("worker %s is gone; the others take its users", node.id)
                self._replaced.add(node.id)
                dispatch.remove(node)
            else:  # Locust would end the test, although a worker can still return or join
                node.user_classes_count = {}
        if heard and dispatch.is_steady and (dispatch.has_changed or self._unreachable not in (None, set(kept))):
            self._unreachable = set(kept)
            dispatch.send(compensated(dispatch.take(), kept))


def compensated(assignment: Assignment, kept: Assignment) -> Assignment:
    """Return the users of the reachable workers, such that each class has its total together with those in `kept`."""
    reachable = {worker: dict(counts) for worker, counts in assignment.items() if worker not in kept}
    for name in next(iter(reachable.values()), ()) if kept else ():
        total = sum(counts.get(name, 0) for counts in assignment.values())
        each, extra = divmod(max(0, total - sum(counts.get(name, 0) for counts in kept.values())), len(reachable))
        for place, counts in enumerate(sorted(reachable.values(), key=lambda counts: -counts[name])):
            counts[name] = each + (place < extra)
    return reachable

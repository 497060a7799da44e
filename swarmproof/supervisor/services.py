"""Starts and stops targets in dependency order, and independent ones in parallel."""

import queue
import threading
import time
from collections.abc import Callable, Sequence
from graphlib import TopologicalSorter
from typing import Final
from weakref import WeakKeyDictionary

from swarmproof.supervisor.plan.graph import Edges
from swarmproof.targets.base import Target
from swarmproof.targets.disks import settle_disks
from swarmproof.targets.runtime.ending import undisturbed
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.memory import start_or_run
from swarmproof.targets.runtime.process import State
from swarmproof.targets.stores.systems import SYSTEMS

_POLL_S: Final = 0.05
#: A start that does not notice the end of its processes by then is abandoned. The guard ends what it still starts.
_CANCEL_WITHIN_S: Final = 3.0

_start_times_s: WeakKeyDictionary[Target, float] = WeakKeyDictionary()


def start_time_s(target: Target) -> float:
    """How long `start_all` waited for it after starting its last process, so without builds and `before` steps."""
    return _start_times_s.get(target, 0.0)


def start_all(
    targets: Sequence[Target],
    say: Callable[[str], None],
    order: Edges | None = None,
    before_each: Callable[[], None] | None = None,
) -> None:
    """Start each target when those before it in `order` are ready; without an order, one at a time.

    The first failure or a signal cancels the starts in progress and stops everything. Errors: TargetError.
    """
    by_name = {target.name: target for target in targets}

    def start(target: Target) -> None:
        target.resolve(by_name)
        if before_each is not None:
            before_each()
        with SYSTEMS.blaming(getattr(target, "kind", ""), passing=(TargetError,)):
            target.start()
        if started_ns := max((member.process.started_ns for member in target.members), default=0):
            _start_times_s[target] = round((time.monotonic_ns() - started_ns) / 1e9, 3)
        if target.is_in_service():
            say(target.ready_line())

    walk = _GraphWalk(start)
    try:
        walk.run(_predecessors(targets, order))
        if len(targets) > 1:  # one target, such as an init step, may have written to another
            settle_disks([member for target in targets for member in target.members])
    except BaseException:
        with undisturbed():
            walk.cancel()
            stop_all(list(walk.threads), order)
        raise


def stop_all(targets: Sequence[Target], order: Edges | None = None) -> list[str]:
    """Stop each target after those that depend on it, even if some fail. Returns a message for each failure."""
    problems: list[str] = []
    members = [member for target in targets for member in target.members]
    for member in members:
        member.process.on_death = None

    def stop(target: Target) -> None:
        try:
            target.stop()
        except Exception as error:
            problems.append(f"{target.name}: {error}")

    before = _predecessors(targets, order)
    _GraphWalk(stop).run({target: [other for other in targets if target in before[other]] for target in targets})
    return problems + [
        f"{member.name} could not be stopped (pid {member.process.pid})"
        for member in members
        if member.process.state in (State.RUNNING, State.PAUSED)
    ]


def _predecessors(targets: Sequence[Target], order: Edges | None) -> dict[Target, Sequence[Target]]:
    """Companions follow their target, and whoever waits for a target also waits for its companions."""
    if order is None:
        return {target: targets[:number] for number, target in enumerate(targets)}
    owner = {target: target.name for target in targets}
    owner |= {companion: target.name for target in targets for companion in target.companions}
    return {
        target: [
            *(other for other in targets if owner[other] in order[owner[target]]),
            *(other for other in targets[:number] if owner[other] == owner[target]),
        ]
        for number, target in enumerate(targets)
    }


class _GraphWalk:
    """Applies an action to the targets of a graph, each in a thread. Only the caller's thread begins new ones."""

    def __init__(self, action: Callable[[Target], None]) -> None:
        self.threads: dict[Target, threading.Thread] = {}
        self._action = action
        self._results: queue.SimpleQueue[Target | BaseException] = queue.SimpleQueue()

    def run(self, predecessors: dict[Target, Sequence[Target]]) -> None:
        """Raises the first error at once; `cancel` ends what is still in progress."""
        sorter = TopologicalSorter(predecessors)
        sorter.prepare()
        while sorter.is_active():
            for target in sorter.get_ready():
                self.threads[target] = threading.Thread(target=self._apply, args=(target,), daemon=True)
                start_or_run(self.threads[target])
            try:
                result = self._results.get(timeout=_POLL_S)  # a signal that another thread receives wakes nobody
            except queue.Empty:
                continue
            if isinstance(result, BaseException):
                raise result
            sorter.done(result)

    def cancel(self) -> None:
        """Terminate the processes of the targets in progress, including those that they start meanwhile."""
        deadline = time.monotonic() + _CANCEL_WITHIN_S
        terminated: set[int | None] = {None}
        while time.monotonic() < deadline and (busy := [one for one in self.threads if self.threads[one].is_alive()]):
            for target in busy:
                target.cancel_start()
            for process in (member.process for target in busy for member in target.members):
                if (pid := process.pid) not in terminated:
                    terminated.add(pid)
                    process.terminate()
            self.threads[busy[0]].join(_POLL_S)

    def _apply(self, target: Target) -> None:
        try:
            self._action(target)
        except BaseException as error:
            self._results.put(error)
        else:
            self._results.put(target)

"""The queues in a master or local runner. Its own users and listeners are served like those of a worker."""

import contextlib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from time import monotonic
from typing import Any, Final

from locust.env import Environment
from locust.exception import RPCError
from locust.runners import STATE_MISSING, MasterRunner

from swarmproof.load.control.queue_state import QueueCounts
from swarmproof.load.feeds.queues.activity import outlook_of
from swarmproof.load.feeds.queues.ending import Idle, Referee
from swarmproof.load.feeds.queues.messages import ANSWER, END, FULL, FULL_FOR_S, LOCAL, NOTICE, POLL, PUT
from swarmproof.load.feeds.queues.supply import QueueSupply
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.membership import heartbeats

#: A worker that has sent nothing for this long may be dead, so its connection is tested before it gets rows.
_HEARD_WITHIN_S: Final = 0.05
#: A test of a connection is a message, which a frozen worker does not read.
_TEST_SILENT_EVERY_S: Final = 1.0


class MasterQueues:
    """Serves one test. `notify_local` takes the notices for this process."""

    def __init__(
        self, environment: Environment, names: Iterable[str], notify_local: Callable[[str, str, Any], None]
    ) -> None:
        self._environment, self._runner, self._notify_local = environment, runner_of(environment), notify_local
        self.supplies = defaultdict(QueueSupply, {name: QueueSupply() for name in names})
        self._referee = Referee(lambda: list(self.supplies))
        self._heard_s: dict[str, float] = {}
        self._told_full: dict[tuple[str, str], float] = {}  # by queue and worker
        self._gone: set[str] = set()
        self._tested_s = float("-inf")

    def receive(self, kind: str, worker: str, queue: str, value: Any) -> None:
        """Process an item. Call `answer` afterwards."""
        supply = self.supplies[queue]
        supply.receive(worker, kind, value)
        if worker != LOCAL:
            self._heard_s[worker] = monotonic()
            if kind == PUT and supply.is_full and (queue, worker) not in self._told_full:
                self._tell_full(queue, worker)

    def answer(self) -> None:
        for queue, supply in list(self.supplies.items()):
            for worker, answer in supply.answers(self._is_reachable):
                self._notify(worker, ANSWER, queue, answer)

    def on_idle(self, process: str, number: int, idle: Idle) -> None:
        self._referee.note(process, number, idle)

    def tick(self) -> None:
        """Call it regularly while the test runs."""
        for (queue, worker), told_s in list(self._told_full.items()):
            if not self.supplies[queue].is_full or monotonic() > told_s + FULL_FOR_S / 4:
                self._tell_full(queue, worker)
        referee, supplies = self._referee, self.supplies
        stocked = [name for name, supply in supplies.items() if supply.left]
        puts = sum(supply.put for supply in supplies.values())
        members = self._members()
        outlook = None if self._has_rows_under_way(members) else outlook_of(self._environment)
        if end := referee.update(monotonic(), members, outlook, stocked, puts):
            for process, version in end.versions.items():
                self._notify(process, END, end.queue, (version, end.user_class))
        for process in referee.unanswered(monotonic()) if outlook else ():
            self._notify(process, POLL, "", referee.number)

    def counts(self, taken_after: Counter[str]) -> list[QueueCounts]:
        return [
            QueueCounts(name, supply.put, supply.taken, taken_after[name], supply.left, supply.held)
            for name, supply in self.supplies.items()
        ]

    def _has_rows_under_way(self, members: frozenset[str]) -> bool:
        return any(supply.is_delivering_to(members) for supply in self.supplies.values())

    def _members(self) -> frozenset[str]:
        """Return the processes that may have users. A silent worker is among them while it may only be slow."""
        runner = self._runner
        if not isinstance(runner, MasterRunner):
            return frozenset([LOCAL])
        nodes = [node for node in runner.clients.all if node.state != STATE_MISSING]
        silent = {node.id: node for node in nodes if heartbeats.is_silent(node)}
        if silent and monotonic() > self._tested_s + _TEST_SILENT_EVERY_S:
            self._tested_s = monotonic()
            self._gone = {
                worker
                for worker, node in silent.items()
                if heartbeats.exits_in_s(node) <= 0 or not heartbeats.is_connected(runner, node)
            }
        self._gone &= silent.keys()
        return frozenset({LOCAL, *(node.id for node in nodes)} - self._gone)

    def _is_reachable(self, worker: str) -> bool:
        runner = self._runner
        if worker == LOCAL or monotonic() < self._heard_s[worker] + _HEARD_WITHIN_S:
            return True
        node = runner.clients.get(worker) if isinstance(runner, MasterRunner) else None
        if not isinstance(runner, MasterRunner) or node is None or heartbeats.is_silent(node):
            return False
        return heartbeats.is_connected(runner, node)

    def _tell_full(self, queue: str, worker: str) -> None:
        if is_full := self.supplies[queue].is_full:
            self._told_full[queue, worker] = monotonic()
        else:
            del self._told_full[queue, worker]
        self._notify(worker, FULL, queue, is_full)

    def _notify(self, process: str, kind: str, queue: str, value: Any) -> None:
        if process == LOCAL:
            self._notify_local(kind, queue, value)
            return
        with contextlib.suppress(RPCError):  # each kind of notice is repeated
            self._runner.send_message(NOTICE, {"kind": kind, "queue": queue, "value": value}, client_id=process)

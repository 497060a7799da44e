"""The final read of a queue: receive all that is left, at every node, and wait for messages that are late."""

from collections.abc import Sequence
from time import monotonic
from typing import Any, Final

import gevent

from swarmproof.records.histories.history import history_of
from swarmproof.records.histories.operations import OK
from swarmproof.records.step_progress import StallTimer
from swarmproof.records.steps import advance
from swarmproof.users.kv import final_reads
from swarmproof.users.kv.cluster import Node
from swarmproof.users.kv.final_reads import Reader, at_each
from swarmproof.users.kv.reading import Reading
from swarmproof.users.store.asking import StoreAnswer
from swarmproof.users.store.client import StoreClient
from swarmproof.workloads.queue import NAME

#: Concurrent receivers at each node: one alone would take as long as the run.
RECEIVERS: Final = 4
#: Counted from the last outstanding message that arrived. A queue may deliver others for ever.
EMPTY_WITHIN_S: Final = 120.0
#: A message held by a client that was cut off comes back when the store has noticed.
EMPTY_FOR_S: Final = 1.0


def drain(client: StoreClient, names: Sequence[str]) -> None:
    """Empty these queues at every node: after a partition each may have messages of its own."""
    reading = client.reading or Reading()
    for name in names:
        _Drain(client, name, reading).run()


class _Drain:
    """Empties one queue."""

    def __init__(self, client: StoreClient, name: str, reading: Reading) -> None:
        self.client, self.name, self._reading = client, name, reading
        events = history_of(reading.run, NAME) if reading.run else ()
        self.received: list[Any] = []
        sent: set[str] = set()
        for event in (event for event in events if event.key == name):
            if event.what != "receive":
                sent.add(repr(event.value))
            elif event.status == OK:
                self.received.append(event.value)
        self._outstanding = sent.difference(map(repr, self.received))
        self._total = len(self._outstanding)
        self.received_at = monotonic()
        self.progress = StallTimer(EMPTY_WITHIN_S)

    def add(self, message: Any) -> None:
        self.received.append(message)
        self.received_at = monotonic()
        if repr(message) in self._outstanding:
            self._outstanding.remove(repr(message))
            self.progress.restart()
            advance("emptying a queue", 1 - len(self._outstanding) / self._total)

    def run(self) -> None:
        """The last receive of all records whether nothing was left."""
        ends = [_Receiver(self, node, number) for number, node in enumerate(self.client.cluster.nodes, 1)]
        serving, is_replicated = final_reads.wait_for_nodes(ends, self._reading)
        if all(end.is_up for end in serving):
            self._empty(serving, waits=not is_replicated or self._reading.catch_up_s > 0)
        for end in serving:
            end.answered = int(end.is_up)
        for end in serving:
            if not end.finds_nothing():
                break
        final_reads.record_result(ends, serving, 1, self._reading)

    def _empty(self, serving: Sequence[_Receiver], *, waits: bool) -> None:
        lanes = [_Receiver(self, end.node, end.number) for end in serving for _ in range(RECEIVERS)]
        began = monotonic()
        self.progress.restart()
        deadline = final_reads.catch_up_deadline(self._reading)
        while True:
            at_each(lanes, lambda lane: lane.empty(deadline))
            if not waits:
                return
            unchanged_s = monotonic() - self.received_at
            backlog = self._reading.backlog({self.name: self.received})
            if not final_reads.may_still_arrive(backlog, unchanged_s, self._reading):
                return
            if monotonic() >= deadline:
                is_arriving = self.received_at > began + EMPTY_FOR_S and unchanged_s < final_reads.UNCHANGED_S
                if is_arriving and not backlog.has_gap:
                    self._reading.late.update(end.number for end in serving)
                return


class _Receiver(Reader):
    """Receives at one node. Every receive is recorded, since it may take a message."""

    def __init__(self, drain: _Drain, node: Node, number: int) -> None:
        super().__init__(node, number, [drain.name], drain.client)
        self.node = node
        self._drain = drain

    def ask(self, key: str) -> StoreAnswer | None:
        answer: StoreAnswer | None = self._client.receive(key, node=self.node, final=True)
        self.refuses = self._client.was_refused
        if answer is None or not answer.done:
            return None
        if answer.value is not None:
            self._drain.add(answer.value)
        return answer

    def empty(self, deadline: float) -> None:
        """Receive until the node has had nothing for a while, or the deadline has passed and progress has ended."""
        empty_since = None
        while (now := monotonic()) < deadline or not self._drain.progress.has_expired:
            answer = self.ask(self._drain.name)
            if answer is not None and answer.value is not None:
                empty_since = None
                continue
            if answer is not None:
                empty_since = empty_since or now
                if now >= empty_since + EMPTY_FOR_S:
                    return
            gevent.sleep(final_reads.LOOK_AGAIN_S)

    def finds_nothing(self) -> bool:
        deadline = monotonic() + (final_reads.REFUSES_S if self.is_up else 0)
        while (answer := self.ask(self._drain.name)) is None and monotonic() < deadline:
            gevent.sleep(final_reads.LOOK_AGAIN_S)
        self.answered = int(answer is not None)
        return answer is not None and answer.value is None

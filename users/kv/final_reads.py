"""The final reads of a store through the client of its users: everything, at every node, into the history.

Late is not lost. Where nodes report replication positions, each replica is waited for until it reaches the leader's.
Elsewhere they are polled until they agree and show every acknowledged write. Both end at a deadline.
"""

from collections.abc import Callable, Sequence
from contextvars import copy_context
from time import monotonic
from typing import Any, Final

import gevent

from swarmproof.protocols.kv import NOT_FOUND, NOT_LEADER, KvReply
from swarmproof.protocols.kv import OK as FOUND
from swarmproof.records.histories.operations import FAIL, INFO, OK, OperationLog
from swarmproof.records.step_progress import StallTimer
from swarmproof.records.steps import tracked
from swarmproof.targets.stores.store import Standing
from swarmproof.users.kv.backlog import Backlog
from swarmproof.users.kv.client import KvClient
from swarmproof.users.kv.cluster import Node
from swarmproof.users.kv.reading import Reading

# Far from the numbers of users, as those of the supervisor.
CLIENT: Final = 1_000_002_000

# A node that answers nothing for so long is down; one that refuses for so long serves no reads.
BACK_WITHIN_S: Final = 30.0
REFUSES_S: Final = 5.0
READ_WITHIN_S: Final = 60.0
CAUGHT_UP_WITHIN_S: Final = 30.0
# A node that has skipped writes may be applying them out of order: it is watched until it is unchanged for so long,
UNCHANGED_S: Final = 5.0
# or for so long if it shows the latest write.
REORDERED_S: Final = 2.0
LOOK_AGAIN_S: Final = 0.1
_KEYS_PER_LANE: Final = 100


def read_everything(client: KvClient, keys: Sequence[str], log: OperationLog) -> dict[str, Any]:
    """Read `keys` at all nodes at the same time; {"nodes": {"n1": answered, ...}, "refusing": [...]}."""
    readers = [_KeyReader(client, node, number, keys, log) for number, node in enumerate(client.cluster.nodes, start=1)]
    return read_with(readers, keys, client.reading)


def read_with(readers: Sequence[Reader], keys: Sequence[str], reading: Reading | None = None) -> dict[str, Any]:
    """The same, with a reader for each node. The full result is added to `reading`."""
    reading = reading or Reading()
    asked, is_replicated = wait_for_nodes(readers, reading)
    if reading.written.reached:
        _catch_up(asked, keys, reading, is_replicated)
    at_each(asked, lambda reader: reader.read_all())
    record_result(readers, asked, len(keys), reading)
    return {
        "nodes": {reader.name: reader.answered for reader in asked},
        "refusing": [reader.name for reader in readers if reader not in asked],
    }


def wait_for_nodes[R: Reader](readers: Sequence[R], reading: Reading) -> tuple[Sequence[R], bool]:
    """The readers to use, and whether replication is known to be complete, except at the nodes in `reading.late`."""
    written = reading.written
    within_s = 0.0 if not written.reached else REFUSES_S if written.settled else BACK_WITHIN_S
    at_each(readers, lambda reader: reader.wait_until_it_answers(within_s))
    is_replicated = written.settled or not written.reached or _wait_for_positions(readers, reading)
    # A replica refuses reads until its table has arrived.
    at_each([reader for reader in readers if reader.refuses], lambda reader: reader.wait_until_it_answers(0.0))
    # A node that serves no reads shows nothing; if none does, the store is down, and the history says so.
    return [reader for reader in readers if not reader.refuses] or readers, is_replicated


def record_result(readers: Sequence[Reader], asked: Sequence[Reader], count: int, reading: Reading) -> None:
    """Add to `reading` how many of `count` reads each node answered, and why not all."""
    reading.asked += count
    for reader in readers:
        if reader in asked:
            reading.answered[reader.number] = reading.answered.get(reader.number, 0) + reader.answered
        if reader.answered < count:
            what = "refuses reads" if reader.refuses else "did not answer"
            reading.unread[reader.number] = f"{what}: {reader.error}" if reader.error else what


def may_still_arrive(backlog: Backlog, unchanged_s: float, reading: Reading) -> bool:
    """Whether to keep waiting for writes that no node shows. Silence alone is no reason to stop."""
    if backlog.has_gap and not reading.catch_up_s:
        return unchanged_s < (REORDERED_S if backlog.has_latest else UNCHANGED_S)
    return backlog.missing > 0


def catch_up_deadline(reading: Reading) -> float:
    """When a wait for late writes that begins now ends."""
    return monotonic() + (reading.catch_up_s or CAUGHT_UP_WITHIN_S)


def at_each[R: Reader](readers: Sequence[R], call: Callable[[R], Any]) -> list[Any]:
    """The results of `call` for all readers, run concurrently."""
    greenlets = [gevent.spawn(copy_context().run, call, reader) for reader in readers]  # for `advance`
    try:
        return [greenlet.get() for greenlet in greenlets]
    finally:
        gevent.killall(greenlets)


class Reader:
    """Abstract. Reads at one node, on a connection of its own."""

    def __init__(self, node: Node, number: int, keys: Sequence[str], client: KvClient | None = None) -> None:
        self._node = node
        self._keys = keys
        self._client: Any = client and client.for_lane(client.user)
        self.number = number
        self.name = f"n{self.number}"
        self.answered = 0
        self.refuses = False
        self.is_up = False

    @property
    def error(self) -> str:
        """Why the last read that failed did."""
        return str(self._client.last_error) if self._client else ""

    def standing(self) -> Standing | None:
        """The node's role and replication position, if it reports them."""
        return self._client.standing_at(self._node) if self._client else None

    def ask(self, key: str) -> Any:
        """The answer, its `value` is what was read; None when there is none. Nothing is written down."""
        raise NotImplementedError

    def read(self, key: str) -> bool:
        """Read and write it down; whether there was an answer."""
        raise NotImplementedError

    def wait_until_it_answers(self, within_s: float = BACK_WITHIN_S) -> None:
        """After the last heal a node may need some time to be back. It is asked at least once."""
        began = monotonic()
        while True:
            self.is_up = self.ask(self._keys[0]) is not None
            if self.is_up or monotonic() >= began + (min(REFUSES_S, within_s) if self.refuses else within_s):
                return
            gevent.sleep(LOOK_AGAIN_S)

    def values(self, keys: Sequence[str], deadline: float) -> dict[str, Any]:
        """What the node shows, for as many keys as it answers in time."""
        found: dict[str, Any] = {}
        for key in tracked("comparing the nodes", keys):
            while key not in found and monotonic() < deadline:
                if (answer := self.ask(key) or self.ask(key)) is not None:
                    found[key] = answer.value
                else:
                    gevent.sleep(LOOK_AGAIN_S)
        return found

    def read_all(self) -> None:
        """Each read is written down before it is sent, also at a node that is down."""
        progress = StallTimer(READ_WITHIN_S)
        for key in tracked("reading the store", self._keys):
            while not self.read(key):
                self.is_up = self.is_up and not progress.has_expired
                if not self.is_up:
                    break
                gevent.sleep(LOOK_AGAIN_S)
            else:
                self.answered += 1
                progress.restart()


class _KeyReader(Reader):
    """Reads keys into the history."""

    def __init__(self, client: KvClient, node: Node, number: int, keys: Sequence[str], log: OperationLog) -> None:
        super().__init__(node, number, keys, client)
        self._log = log

    def read_all(self) -> None:
        """Many keys are divided among lanes, if these share one connection."""
        count = min(self._client.final_read_lanes, 1 + len(self._keys) // _KEYS_PER_LANE)
        keys, self._keys = self._keys, self._keys[::count]
        others = [_KeyReader(self._client, self._node, self.number, keys[n::count], self._log) for n in range(1, count)]
        for lane in others:
            lane.is_up = self.is_up
        at_each([self, *others], Reader.read_all)
        self.answered += sum(lane.answered for lane in others)

    def ask(self, key: str) -> KvReply | None:
        reply: KvReply | None = self._client.read_at(self._node, key)
        self.refuses = reply is not None and reply.result == NOT_LEADER
        return reply if reply is not None and reply.result in (FOUND, NOT_FOUND) else None

    def read(self, key: str) -> bool:
        identity = self._log.invoke(CLIENT + self.number, "get", key, node=self.number, final=True)
        if not self.is_up:
            self._log.complete(identity, FAIL, node=self.number)
            return False
        reply = self.ask(key)
        if reply is None:
            self._log.complete(identity, INFO, node=self.number)
            return False
        self._log.complete(identity, OK, out=reply.value, version=reply.version, node=self.number)
        return True


def _wait_for_positions(readers: Sequence[Reader], reading: Reading) -> bool:
    """Wait until each replica has what the leader has now. False if the nodes do not report that."""
    behind = [reader for reader in readers if reader.is_up or reader.refuses]
    standings = dict(zip(behind, at_each(behind, Reader.standing), strict=True))
    leaders = {reader: one for reader, one in standings.items() if one is not None and one.leads}
    serving = [reader for reader in leaders if reader.is_up]  # the others may lead other shards
    reading.leaders = [reader.number for reader in sorted(serving, key=lambda reader: -leaders[reader].term)]
    term = max((one.term for one in leaders.values()), default=0)
    newest = [reader for reader, one in leaders.items() if one.term == term]
    if len(newest) != 1 or any(one is None and reader.is_up for reader, one in standings.items()):
        return False
    wanted = leaders[newest[0]].position
    behind = [reader for reader in behind if reader is not newest[0] and standings[reader] is not None]
    if behind and not wanted:  # a class that reports roles only
        return False
    deadline = catch_up_deadline(reading)
    while behind and monotonic() < deadline:
        # The position of a deposed leader, or of a replica that follows nobody, may be in another log.
        behind = [
            reader
            for reader, one in zip(behind, at_each(behind, Reader.standing), strict=True)
            if one is None or one.leads or not one.leader_known or one.position < wanted
        ]
        if not any(reader.is_up for reader in behind):  # the others serve no reads, and may belong to other shards
            break
        gevent.sleep(LOOK_AGAIN_S)
    reading.late.update(reader.number for reader in behind if reader.is_up)
    return True


def _catch_up(asked: Sequence[Reader], keys: Sequence[str], reading: Reading, is_replicated: bool) -> None:
    """Poll until the nodes agree and lack nothing that may still arrive. Those behind at the deadline are late."""
    readers = [one for one in asked if one.is_up and one.number not in reading.late]
    is_replicated = is_replicated and not reading.catch_up_s
    is_exact = (
        reading.written.settled and reading.written.has_only_built_in_keys
    )  # nothing stands in front of the nodes
    if not readers or (is_replicated and (is_exact or len(readers) == 1)):
        return
    deadline = catch_up_deadline(reading)
    shown: dict[Reader, dict[str, Any]] = {reader: {} for reader in readers}
    changed_at: dict[Reader, float] = {}
    began = monotonic()

    def poll(reader: Reader) -> None:
        found = reader.values(keys, deadline)
        if any(shown[reader].get(key, value) != value for key, value in found.items()):
            changed_at[reader] = monotonic()
        shown[reader].update(found)

    while True:
        polled_at = monotonic()
        at_each(readers, poll)
        unchanged_s = polled_at - max([began, *changed_at.values()])
        first, *others = shown.values()
        differing = {key for key in keys if any(other.get(key) != first.get(key) for other in others)}
        if is_replicated:
            if not differing or unchanged_s >= UNCHANGED_S or monotonic() >= deadline:
                return
        elif monotonic() >= deadline:
            break
        elif not differing and not may_still_arrive(reading.backlog(first), unchanged_s, reading):
            return
        gevent.sleep(max(LOOK_AGAIN_S, min(monotonic() - polled_at, 1.0)))  # leave the store time to work
    backlogs = {reader: reading.backlog(values) for reader, values in shown.items()}
    # A node that is down may have everything.
    fewest = min(backlogs.get(reader, Backlog()).missing for reader in asked)
    for reader, backlog in backlogs.items():
        is_applying = reader in changed_at and polled_at - changed_at[reader] < UNCHANGED_S
        if (is_applying and (backlog.missing or differing)) or (backlog.missing > fewest and not backlog.has_gap):
            reading.late.add(reader.number)

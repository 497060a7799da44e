"""Measures when writes resume after a fault.

One write, with its own key and session, is retried until it is acknowledged. It is recorded in the history, if any.
"""

import itertools
import secrets
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack

from swarmproof.faults.scheduling.probe_history import PROBE_CLIENT, SupervisorHistory
from swarmproof.protocols.kv import OK, PUT, KvRequest
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.kv_client import write_somewhere

PROBE_KEY = "swarmproof-probe"
# Longer than a round trip with an fsync on a busy disk, shorter than an election: a node that died is left soon.
ATTEMPT_TIMEOUT_S = 0.25


class Probe:
    """Writes to one cluster, one write at a time."""

    def __init__(self, cluster: ClusterTarget, history: SupervisorHistory, key: str = PROBE_KEY) -> None:
        self._cluster = cluster
        self._history = history
        self._key = key
        self._session = secrets.randbits(64)
        self._numbers = itertools.count(1)
        self._busy = threading.Lock()

    def first_acknowledged_ns(
        self, within_s: float, *, avoid: Callable[[], set[int]], give_up: Callable[[], bool]
    ) -> int | None:
        """Write until acknowledged; the time (monotonic ns) of the acknowledgement, None when there was none.

        `avoid` names the nodes under a fault: a leader that is paused accepts connections and never answers.
        """
        if not self._cluster.takes_probe:
            return None
        members = self._cluster.members
        turns = itertools.cycle(member.node_id for member in members)

        def choose() -> int | None:
            if not self._cluster.has_leader:
                return node if (node := next(turns)) not in avoid() else None
            leader = self._cluster.leader()
            return leader.node if leader is not None and leader.node not in avoid() else None

        with self._busy, ExitStack() as stack:
            number = next(self._numbers)
            value = f"probe-{self._session:016x}-{number}"  # unique, as every written value
            request = KvRequest(PUT, self._key, value, client_id=self._session, seq=number)
            connections = {one.node_id: stack.enter_context(one.connect(ATTEMPT_TIMEOUT_S)) for one in members}
            identity = self._history.invoke(PROBE_CLIENT, request) if self._cluster.has_keys else None
            written = write_somewhere(
                connections,
                request,
                choose=choose,
                within_s=within_s,
                attempt_timeout_s=ATTEMPT_TIMEOUT_S,
                give_up=give_up,
            )
            now_ns = time.monotonic_ns()
            reply = written.reply if written.reply is not None and written.reply.result == OK else None
            if identity is not None:
                self._history.complete(identity, reply, node=written.node, attempts=max(written.attempts, 1))
                self._history.flush()
            return None if reply is None else now_ns

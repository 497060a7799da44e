"""Released functions for final reads that no run uses any more."""

import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from swarmproof.faults.probe_history import FINAL_READ_CLIENT, SupervisorHistory
from swarmproof.protocols.kv import GET, UNKNOWN, KvReply, KvRequest
from swarmproof.records.operations import read_operations
from swarmproof.records.run_directory import RunDirectory
from swarmproof.runtime.process import State
from swarmproof.targets.cluster import ClusterMember, ClusterTarget
from swarmproof.targets.kv_client import TRY_AGAIN, KvUnavailable

# For all keys of one node together; 10,000 keys take about 2 s.
READ_WITHIN_S = 60.0
REPLY_WITHIN_S = 5.0
RETRY_AFTER_S = 0.05


def keys_of(run: RunDirectory) -> list[str]:
    """Every key that any operation of the run touched, sorted. Errors: HistoryError."""
    return sorted({operation.key for operation in read_operations(run)})


def read_everything(
    cluster: ClusterTarget, keys: Sequence[str], history: SupervisorHistory, within_s: float = READ_WITHIN_S
) -> dict[str, Any]:
    """Read `keys` at each node with the supervisor's client. Errors: OSError."""
    answered = {member.name: _read_at(member, keys, history, within_s) for member in cluster.members}
    history.flush()
    unread = {node: f"did not answer in {within_s:g} s" for node, count in answered.items() if count < len(keys)}
    return {"keys": len(keys), "nodes": answered, **({"unread": unread} if unread else {})}


def _read_at(member: ClusterMember, keys: Sequence[str], history: SupervisorHistory, within_s: float) -> int:
    node, answered, deadline = member.node_id, 0, time.monotonic() + within_s
    with member.connect(REPLY_WITHIN_S) as connection:
        for key in keys:
            request, reply = KvRequest(GET, key), KvReply(UNKNOWN)
            identity = history.invoke(FINAL_READ_CLIENT + node, request, node=node, final=True)
            while time.monotonic() < deadline and member.process.state is not State.EXITED:
                with suppress(KvUnavailable):
                    ((_, reply),) = connection.call_many([request])
                    if reply.result not in TRY_AGAIN:
                        answered += 1
                        break
                time.sleep(RETRY_AFTER_S)
            history.complete(identity, reply, node=node)
    return answered

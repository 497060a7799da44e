"""Released names for final reads that no run uses any more."""

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from swarmproof.faults.scheduling.probe_history import FINAL_READ_CLIENT, SupervisorHistory
from swarmproof.protocols.kv import GET, UNKNOWN, KvReply, KvRequest
from swarmproof.records.histories.operations import read_operations
from swarmproof.records.histories.writers import Written
from swarmproof.records.run.read_protocol import APPLICATION, DONE, LOADING
from swarmproof.records.run.run_info import FinalRead
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS
from swarmproof.running.launcher.locust_process import LocustFleet
from swarmproof.running.reads.read_back import describe
from swarmproof.running.reads.read_job import read_stores
from swarmproof.running.reads.read_phase import ReadPhase
from swarmproof.running.supervisor import Supervisor
from swarmproof.targets.cluster import ClusterMember, ClusterTarget
from swarmproof.targets.kv_client import TRY_AGAIN, KvUnavailable
from swarmproof.targets.runtime.process import State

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
    return (FinalRead(keys=len(keys), nodes=answered) | FinalRead(unread=unread).without_empty()).to_json()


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


def read_by_users(
    fleet: LocustFleet,
    run: RunDirectory,
    keys: Sequence[str],
    say: Callable[[str], None],
    names: Mapping[str, Sequence[str]] | None = None,
) -> dict[str, Any]:
    """Run `read_stores` for a locustfile with one store. `names` has the sets, queues and so on to read, by model."""
    wanted = {**({KEYS: keys} if keys else {}), **(names or {})}
    (found,) = read_stores(fleet, run, [Written(None, {model: list(some) for model, some in wanted.items()})])
    for line in describe(found):
        say(line)
    return found


class AuditWatch(ReadPhase):
    """The part of the final reads that concerns ledgers and invariants."""

    def __init__(self, run: RunDirectory, supervisor: Supervisor) -> None:
        super().__init__(run, supervisor, None)  # type: ignore[arg-type]

    @property
    def late_nodes(self) -> dict[str, list[str]] | None:
        """The result of `wait_for_clusters`, once it has been called."""
        return self._late_nodes

    def finish(self, fleet: LocustFleet, within_s: float) -> None:
        """End the load if it still runs, and let Locust read and exit."""
        if (stage := self.poll().stage) == LOADING:
            fleet.commander.terminate()
        if stage != DONE and self.read(fleet, within_s):
            self.end_locust()

    def read(self, fleet: LocustFleet, ready_within_s: float) -> bool:
        """Heal the faults and let Locust read, once it is ready. Returns whether that happened."""
        self._fleet, deadline = fleet, time.monotonic() + ready_within_s
        while self.poll().stage == LOADING and time.monotonic() < deadline and fleet.commander.pid is not None:
            time.sleep(RETRY_AFTER_S)
        if can_read := self._can_take(APPLICATION):
            self._recover()
            self._take(APPLICATION)
        self.release_locust()
        return can_read

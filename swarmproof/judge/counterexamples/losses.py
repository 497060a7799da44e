"""Where lost writes had been acknowledged, and why they are gone: what the history, the leaders and the faults tell."""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from math import inf
from typing import Any, Final

import numpy as np

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case, CasePart
from swarmproof.judge.counterexamples.explain import moment_of
from swarmproof.judge.counterexamples.list_evidence import ListEvidence
from swarmproof.judge.counterexamples.sentences import node_name
from swarmproof.judge.history import OP_OF_KIND, STATUS_FAIL, by_key
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.leadership import Leader

#: Acknowledged by a leader whose successor did not have them.
NOT_REPLICATED: Final = "not replicated"
#: Acknowledged by a leader that had been replaced, and taken back when it joined the others again.
TAKEN_BACK: Final = "split brain"
#: Acknowledged by a node that was killed, came back without them, and leads again.
NOT_STORED: Final = "not stored"
#: Acknowledged by a node before it was on its disk, and gone with the power.
NOT_SYNCED: Final = "not synced"
#: Without any fault their key lost all that it held, as it does when it is evicted or expires.
EMPTIED: Final = "key emptied"
#: Without any fault a concurrent append survived in their place: it read the value before them, and wrote it back.
OVERWRITTEN: Final = "lost update"
#: Not everywhere: the nodes do not have the same state.
DIVERGED: Final = "nodes differ"


@dataclass(slots=True)
class Loss:
    """Writes that are gone for the same reason. `why` is "" when the records do not tell it."""

    why: str
    acknowledged_by: str
    leader_after: str = ""
    after_s: float | None = None
    missing_on: str = ""
    operations: Counter[str] = field(default_factory=Counter)
    #: When the fault or the promotion happened that `why` names.
    at_ns: int | None = None

    @property
    def count(self) -> int:
        return self.operations.total()

    def to_json(self) -> dict[str, Any]:
        return {
            "why": self.why or None,
            "acknowledged_by": self.acknowledged_by or None,
            "leader_after": self.leader_after or None,
            "missing_on": self.missing_on or None,
            "promoted_after_s": None if self.after_s is None else round(self.after_s, 3),
            "operations": dict(self.operations),
        }


def losses(case: Case) -> list[Loss]:
    """All lost writes by why they are gone, most first."""
    numbers = {f"n{node}": node for node in np.unique(case.outline.node).tolist()}
    counts: Counter[tuple[str, ...]] = Counter()
    first: dict[tuple[str, ...], tuple[tuple[int, ...], Loss]] = {}
    for part in case.parts():
        for row, read, loss in _reasons(part, numbers) if part.lost else ():
            operation = OP_OF_KIND[part.history.kind[row]]
            group = operation, loss.why, loss.acknowledged_by, loss.leader_after, loss.missing_on
            counts[group] += 1
            rank = *rank_of_loss(part, read), row
            if group not in first or rank < first[group][0]:
                first[group] = rank, loss
    found: dict[tuple[str, ...], Loss] = {}
    for counted, (_, loss) in sorted(first.items(), key=lambda item: item[1][0]):
        found.setdefault(counted[1:], loss).operations[counted[0]] = counts[counted]
    return sorted(found.values(), key=lambda loss: -loss.count)


def rank_of_loss(part: CasePart, read: int) -> tuple[int, int]:
    """Order the keys of all parts by the final read that shows their loss, the latest first."""
    return -int(part.history.call[read]), int(part.rows[read])


def _reasons(case: CasePart, numbers: dict[str, int]) -> Iterator[tuple[int, int, Loss]]:
    """Yield each lost write, the final read that lacks it, and the reason. `numbers` has the nodes by their names."""
    history = case.history
    final = by_key(history.key, np.flatnonzero(history.final & history.is_read))
    # Between two events the answer is the same for all writes of a node.
    moments = [at_ns for fault in case.faults for at_ns in (fault.requested_ns, moment_of(fault))]
    events = sorted([leader.at_ns for leader in case.leaders] + moments)
    known: dict[tuple[int, int, str], Loss] = {}
    undisturbed = not any(fault.took_effect for fault in case.faults)
    writes = by_key(history.key, np.flatnonzero(history.is_write & (history.status != STATUS_FAIL)))
    reads = by_key(history.key, np.flatnonzero(history.is_read))
    for key, (rows, read) in case.lost.items():
        differ = len(np.unique(history.before[final[key]])) > 1
        evidence = ListEvidence(history, writes[key], reads[key], rows, read)
        emptied = undisturbed and evidence.was_emptied()
        for row in rows.tolist():
            call_ns = int(history.call[row])
            period = bisect_left(events, call_ns) + bisect_right(events, call_ns)
            since = int(history.node[row]), period, node_name(case, row)
            if since not in known and not differ:
                known[since] = _loss_of(case, row)
            loss = Loss(DIVERGED, "", missing_on=node_name(case, read)) if differ else known[since]
            if loss.at_ns is not None and evidence.rules_out(row, loss.at_ns, numbers.get(loss.leader_after, since[0])):
                loss = Loss("", loss.acknowledged_by)
            if not loss.why and undisturbed and evidence.was_overwritten(row):
                loss = Loss(OVERWRITTEN, "")
            elif not loss.why and emptied:
                loss = Loss(EMPTIED, "")
            yield row, read, loss


def _loss_of(case: Case, row: int) -> Loss:
    node, call_ns = node_name(case, row), int(case.history.call[row])
    leaders = [leader for leader in case.leaders if leader.leader is not None]
    before = [leader for leader in leaders if leader.at_ns <= call_ns]
    if not case.leaders:
        return _loss_of_single_server(case, node, call_ns)
    if not node or not before or case.node_names:  # the node is an application's, or one of several clusters'
        return Loss("", node)
    present = before[-1]
    leaders += _elected_after_the_load(case, leaders[-1])
    if unsynced := _lost_with_the_power(case, leaders, node, present, call_ns):
        return unsynced
    if _short(present) != node:
        led = node in map(_short, before)
        # Followers of some stores pass writes on. One that led, and was cut off or stood still, did not know better.
        if led and _was_isolated(case, node, call_ns):
            return Loss(TAKEN_BACK, node, _short(present))
        return Loss("", node)
    return _loss_of_leader(case, leaders, node, call_ns)


def _loss_of_single_server(case: Case, node: str, call_ns: int) -> Loss:
    cut = next((fault for fault in case.faults if fault.took_effect and moment_of(fault) >= call_ns), None)
    if cut is None or not cut.traits.cuts_power:
        return Loss("", node)
    return Loss(NOT_SYNCED, cut.chosen, at_ns=moment_of(cut))  # only the record of the fault names the server


def _loss_of_leader(case: Case, leaders: list[Leader], node: str, call_ns: int) -> Loss:
    """The node led when it acknowledged the write. Who led next tells why the write is gone."""
    after = next((leader for leader in leaders if leader.at_ns > call_ns and _short(leader) != node), None)
    again = next((leader for leader in leaders if leader.at_ns > call_ns and _short(leader) == node), None)
    if after is not None and (again is None or after.at_ns < again.at_ns):
        struck = _faults_of(case, node, until_ns=after.at_ns)
        waited_s = (after.at_ns - moment_of(struck[-1])) / NS_PER_S if struck else None
        return Loss(NOT_REPLICATED, node, _short(after), waited_s, at_ns=after.at_ns)
    ends = [moment_of(fault) for fault in _faults_of(case, node, from_ns=call_ns) if _ends_process(fault)]
    return Loss(NOT_STORED, node, at_ns=ends[0]) if ends else Loss("", node)


def _ends_process(fault: FaultRecord) -> bool:
    return fault.traits.is_crash or fault.traits.is_shutdown


def _was_isolated(case: Case, node: str, at_ns: int) -> bool:
    return any(_has_isolated(fault, at_ns) for fault in _faults_of(case, node))


def _has_isolated(fault: FaultRecord, at_ns: int) -> bool:
    """Whether it had cut its victim off or held it by then. A kill with `cut_links` does so before its moment."""
    if fault.isolated_first:
        return fault.requested_ns <= at_ns <= moment_of(fault)
    return not _ends_process(fault) and moment_of(fault) <= at_ns


def _elected_after_the_load(case: Case, last: Leader) -> Iterator[Leader]:
    """The log of leaders ends with the load, but the record of a fault also has a later election."""
    for fault in case.faults:
        took_s = fault.figures.get("new_leader_s")
        if took_s is not None and fault.before.get("leader") == last.leader and fault.after.get("term", 0) > last.term:
            at_ns = fault.requested_ns + int(took_s * NS_PER_S)
            yield Leader(at_ns, last.cluster, fault.after.get("leader"), fault.after["term"])


def _lost_with_the_power(case: Case, leaders: list[Leader], node: str, present: Leader, call_ns: int) -> Loss | None:
    """If the node lost its power before anybody else led, and whoever led next had lost it, too."""
    cut = next(iter(_faults_of(case, node, from_ns=call_ns)), None)
    if cut is None or not cut.traits.cuts_power:
        return None
    later = [leader for leader in leaders if leader.at_ns > call_ns]
    if any(leader.at_ns < cut.requested_ns and _short(leader) != _short(present) for leader in later):
        return None
    successor = next((_short(leader) for leader in later if leader.at_ns >= cut.requested_ns), node)
    if successor not in _victims(cut):
        return None
    return Loss(NOT_SYNCED, node, "" if successor == node else successor, at_ns=moment_of(cut))


def _victims(fault: FaultRecord) -> list[str]:
    return [name.rpartition("-")[2] for name in fault.members]


def _faults_of(case: Case, node: str, *, from_ns: float = -inf, until_ns: float = inf) -> list[FaultRecord]:
    """The faults of this node in a period, by time."""
    here = (fault for fault in case.faults if fault.took_effect and not case.clients.is_elsewhere(fault))
    hits = (fault for fault in here if node in _victims(fault) and from_ns <= moment_of(fault) <= until_ns)
    return sorted(hits, key=moment_of)


def _short(leader: Leader) -> str:
    """`n2`, also where the cluster has a name of its own: the history knows nodes by their numbers."""
    return str(leader.leader).rpartition("-")[2]

"""Which faults killed a leader, how long each election took, and when the load was undisturbed."""

from collections.abc import Iterator, Sequence
from enum import StrEnum
from typing import Final, NamedTuple

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.records.run.faults import FaultRecord, Leadership
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run.run_info import RunInfo
from swarmproof.report.names import node

#: Later than any request, and within 64 bits.
FOREVER_NS: Final = 1 << 62


class Until(StrEnum):
    """What ends the period of an election. The values are in `swarmproof report --json`."""

    NEW_LEADER = "new leader"
    HEALED = "healed"
    END_OF_LOAD = "end of load"


class Kill(NamedTuple):
    """The kill of a leader. Its election lasts from the fault's `requested_ns` to `end_ns`."""

    fault: FaultRecord
    end_ns: int
    until: Until


def leader_kills(faults: Sequence[FaultRecord], leaders: Sequence[Leader], info: RunInfo) -> Iterator[Kill]:
    """Yield the kills during the load whose victims included the leader of several nodes."""
    first_ns, last_ns = info.load.start_ns or 0, info.load.end_ns or FOREVER_NS
    cluster_of = {member.name: target for target in info.targets for member in target.members}
    for fault in faults:
        leader = node(Leadership.from_json(fault.before).leader)
        is_one_kill = fault.took_effect and fault.ends_nodes and not fault.traits.acts_in_turn
        if not (is_one_kill and leader in fault.members and first_ns <= fault.requested_ns < last_ns):
            continue
        cluster = cluster_of.get(leader)
        if cluster is not None and len(cluster.members) == 1:
            continue
        changes = [change for change in leaders if cluster is not None and change.cluster == cluster.name]
        if (elected_ns := _elected_ns(fault, leader, changes)) is not None and elected_ns < last_ns:
            yield Kill(fault, elected_ns, Until.NEW_LEADER)
        elif fault.healed_ns is not None and fault.healed_ns < last_ns:
            yield Kill(fault, fault.healed_ns, Until.HEALED)
        else:
            yield Kill(fault, last_ns, Until.END_OF_LOAD)


def _elected_ns(fault: FaultRecord, killed: str, changes: Sequence[Leader]) -> int | None:
    """A fault with a further victim, such as `kill-election`, records no new leader, but the cluster's watch does."""
    if (after_s := fault.times.new_leader_s) is not None:
        return _later(fault, after_s)
    term = Leadership.from_json(fault.before).term or 0
    later = (change for change in changes if change.leader and change.at_ns > fault.requested_ns)
    return next((change.at_ns for change in later if change.leader != killed or change.term > term), None)


def disturbed_periods(faults: Sequence[FaultRecord], kills: Sequence[Kill]) -> list[tuple[int, int]]:
    """Return the separate periods from a fault until it was healed and its requests had recovered, in order."""
    periods = [(kill.fault.requested_ns, kill.end_ns) for kill in kills]
    for fault in faults:
        # One without a seen effect may still have had one.
        is_lasting = fault.took_effect and (fault.healed_ns is None or bool(fault.not_recovered))
        over_ns = max(fault.healed_ns or 0, _later(fault, fault.times.recovery_s or 0))
        periods.append((fault.requested_ns, FOREVER_NS if is_lasting else over_ns))
    return joined(periods)


def _later(fault: FaultRecord, after_s: float) -> int:
    return fault.requested_ns + round(min(max(after_s, 0) * NS_PER_S, FOREVER_NS))

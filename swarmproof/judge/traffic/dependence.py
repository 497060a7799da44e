"""Finds the faults that tested no failover, because the users had connected only to their victims."""

from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.judge.case import Case
from swarmproof.judge.outages.detection import Impact, only_slows
from swarmproof.judge.traffic.reach import Reach
from swarmproof.records.run.faults import FaultRecord

USE_ALL_NODES: Final = "give the users every node: list them all in `host`, or for HTTP put a proxy in front of them"


def faults_without_failover(case: Case) -> list[Impact]:
    """Return the impacts of faults that hit every node which the users knew, and spared others of that target."""
    if not case.impacts or not case.traffic:
        return []
    reach = Reach(case, case.traffic)
    used = reach.entry_members()
    targets = {reach.members[name].target for name in used}
    peers = {name for name, member in reach.members.items() if member.target in targets and member.addresses}
    return [
        impact
        for impact in case.impacts
        if used and used <= set(impact.fault.members) and not only_slows(impact.fault)
        if (peers & _present_at(case, impact.fault)) - set(impact.fault.members)
    ]


def _present_at(case: Case, fault: FaultRecord) -> set[str]:
    return {name for target in case.info.targets for name in target.member_names_at(fault.requested_ns)}


def describe_dependence(fault: FaultRecord) -> str:
    return f"all users depended on {name_some(fault.members)}, so they waited for its return and tested no failover"

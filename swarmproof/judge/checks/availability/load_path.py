"""Where the load of a run went, for the checks that depend on it."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from swarmproof.judge.case import Case
from swarmproof.judge.traffic.command_traffic import CommandPeriods
from swarmproof.judge.traffic.reach import Period, Reach
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.evidence import OTHERS, REDIRECTED, Evidence


def period_of(case: Case) -> Period | None:
    """None for a load that did not end or made no request, which other checks report."""
    start_ns, end_ns = case.info.load.start_ns, case.info.load.end_ns
    requests = sum(case.latency.outcomes()[:3]) if case.latency else 0
    if start_ns is None or end_ns is None or not (requests or case.operations):
        return None
    first_fault_ns = min([end_ns, *(fault.requested_ns for fault in case.faults)])
    return Period(start_ns, end_ns, first_fault_ns, requests or case.operations)


def hit_members(case: Case) -> set[str]:
    return {name for fault in case.faults if fault.took_effect for name in fault.members}


def reach_of(case: Case) -> Reach | None:
    """From the socket tables of this machine; None if they were not recorded."""
    traffic, period = case.traffic, period_of(case)
    if traffic is None or period is None or case.latency is None:
        return None
    commands = CommandPeriods(case.faults, traffic.to_ns)
    traffic = commands.removed_from(traffic)
    if commands.cover(period.start_ns, period.end_ns):
        traffic = replace(traffic, unobserved=traffic.unobserved or "the plan's commands ran throughout the load")
    hit, clusters = hit_members(case), {one.name for one in case.info.targets if one.cluster}
    probed = {member.target for member in traffic.members if member.name in hit} & clusters
    destinations = {one: count for one, count in case.latency.evidence.destinations.items() if one != OTHERS}
    return Reach(traffic, destinations, period, probed)


def writes_elsewhere(
    recorded: Evidence, leads_to_plan: Callable[[str, int, bool], bool], listed: Callable[[Sequence[str]], str]
) -> Iterator[str]:
    """Ledger writes that only servers outside the plan acknowledged.

    `leads_to_plan` gets a server, the number of writes, and whether they were redirected.
    """
    for key, count in recorded.acknowledged_by.most_common():
        servers, is_redirected = [word for word in key.split() if word != REDIRECTED], REDIRECTED in key.split()
        if key != OTHERS and servers and not any(leads_to_plan(one, count, is_redirected) for one in servers):
            how = ", after a redirect" if is_redirected else ""
            yield f"{listed(servers)}, outside the plan, acknowledged {plural(count, 'checked write')}{how}"

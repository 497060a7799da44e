"""Whether a deploy tested its new version: it must have been completed, and requests must have succeeded after it."""

import math
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.targets import shared_targets
from swarmproof.judge.outages.periods import MIN_FAILURES
from swarmproof.judge.traffic.reach import Reach, Reached
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.deploys import MIGRATION, Deploy, Period
from swarmproof.records.run.faults import FaultRecord

#: With less, few requests can have met both versions.
_BRIEF_OVERLAP_NS: Final = NS_PER_S
#: A version must have had an outage for so many whole seconds before it was replaced, which causes outages too.
_LAST_SECONDS: Final = 2
_ONLY_IDLE: Final = "its traffic could not be told from idle traffic, such as health checks"


class Coverage(NamedTuple):
    """`gap` completes "the fault ...", and is empty if the deploy counts as tested."""

    gap: str = ""
    not_checked: tuple[str, ...] = ()
    succeeded: int = 0


def coverage_of(case: Case, fault: FaultRecord) -> Coverage | None:
    """None unless the fault was meant to deploy a new version or a migration."""
    deploy = fault.deploy
    if deploy is None or not fault.took_effect or not (deploy.changes or deploy.phase(MIGRATION)):
        return None
    if fault.error:
        return Coverage(f"is a deploy that was not completed: {fault.error_line}")
    latency = case.latency or LatencyStore()
    load_end_ns = case.info.load.end_ns or latency.end_ns or 0
    end_ns = deploy.end_ns([one.deploy for one in case.faults], load_end_ns)
    period = deploy.rolled_out(end_ns)
    if period is None or not _seconds_in(period):
        return Coverage("did not test the new version: less than a whole second of load followed the rollout")
    if not (succeeded := _successes(case, latency, period)):
        return Coverage("did not test the new version: no request succeeded after the rollout")
    if period[1] < load_end_ns and (broken := _broken_names(latency, fault, period)):
        return Coverage(f"deployed a version in which {name_some(broken)} never succeeded")
    if period[1] < load_end_ns and (down := _names_down_at_end(case, latency, fault, period)):
        return Coverage(f"deployed a version in which {name_some(down)} had an outage until its end")
    # Connections that move to the other pods during the rollout stay there.
    if deploy.changes and (why := shared_targets(case).get(deploy.service)):
        return Coverage(f"may not have tested the new version: {why}")
    level, is_certain = _traffic_of_new(case, fault, deploy, end_ns) if deploy.changes else (Reached.YES, True)
    if is_certain and level == Reached.NO:
        return Coverage("did not test the new version: it received no traffic")
    if is_certain and level == Reached.PERHAPS:
        return Coverage(f"may not have tested the new version: {_ONLY_IDLE}")
    limits = [] if level == Reached.YES else _doubts(case, fault, deploy, period, level)
    overlap_ns = sum(end - begin for begin, end in deploy.side_by_side(end_ns))
    is_rolling = deploy.changes and fault.kind != "restart" and len(deploy.running_at(period[0])) > 1
    if is_rolling and overlap_ns < _BRIEF_OVERLAP_NS:
        limits.append(f"both versions of {deploy.service} side by side for over {overlap_ns / NS_PER_S:.2f} s")
    return Coverage("", tuple(limits), succeeded)


def _seconds_in(period: Period) -> range:
    return range(math.ceil(period[0] / NS_PER_S), period[1] // NS_PER_S)


def _successes(case: Case, latency: LatencyStore, period: Period) -> int:
    """Some clients of a ledger report no requests."""
    written = case.events.ledger_acknowledgements
    recorded = int(((written > period[0]) & (written < period[1])).sum())
    seconds = _seconds_in(period)
    flowing = latency.evidence.streams.flowing_seconds().intersection(seconds)
    return latency.outcomes(None, seconds.start, seconds.stop)[0] or len(flowing) or recorded


def _broken_names(latency: LatencyStore, fault: FaultRecord, period: Period) -> list[str]:
    """The names that worked before and only failed in the new version. The next version makes them recover."""
    seconds, broken = _seconds_in(period), []
    for name in latency.operations():
        ok, failed, unknown, _ = latency.outcomes(name, seconds.start, seconds.stop)
        if not ok and failed + unknown >= MIN_FAILURES:
            broken += [name] if latency.outcomes(name, None, fault.requested_ns // NS_PER_S)[0] else []
    return broken


def _names_down_at_end(case: Case, latency: LatencyStore, fault: FaultRecord, period: Period) -> list[str]:
    """The names whose outage, such as a hang, ended only when the new version was replaced."""
    last, end_s = _seconds_in(period)[-_LAST_SECONDS:], period[1] / NS_PER_S
    # An outage that began during another fault that is still in force may be that fault's.
    others = (one for one in case.faults if one is not fault and one.took_effect)
    active = [one for one in others if one.healed_ns is None or one.healed_ns > last.start * NS_PER_S]
    latest_s = min([last.start, *(one.requested_ns // NS_PER_S - 1 for one in active)])
    down = []
    for one in case.outages.incidents:
        if one.is_doubtful or int(one.first_s) > latest_s or one.last_s + 1 < end_s:
            continue
        # One incident may join the outages of the rollout and the rollback, although requests succeeded between them.
        outages = (impact.outages[one.name] for impact in case.impacts if one.name in impact.outages)
        is_unbroken = any(
            int(begin) <= last.start and end_s <= end for outage in outages for begin, end in outage.downtime
        )
        if is_unbroken or not latency.outcomes(one.name, last.start, last.stop)[0]:
            down.append(one.name)
    return list(dict.fromkeys(down))


def _traffic_of_new(case: Case, fault: FaultRecord, deploy: Deploy, end_ns: int) -> tuple[Reached, bool]:
    """What was sent to the instances while they ran the new version, and whether they can have had no other load."""
    if not (case.traffic and case.load_size) or (reach := Reach(case, case.traffic)).unobserved:
        return Reached.NO, False
    runs = [run for run in deploy.instances if run.is_new and run.name in fault.members]
    seen = [reach.during(run.name, run.from_ns, run.to_ns, end_ns) for run in runs if run.name in reach.members]
    is_whole = case.traffic.overflow_ns < fault.requested_ns and sum(is_exact for _, is_exact in seen) == len(runs)
    return max((level for level, _ in seen), default=Reached.NO), is_whole and reach.is_server(deploy.service)


def _doubts(case: Case, fault: FaultRecord, deploy: Deploy, period: Period, level: Reached) -> list[str]:
    """Why the successful requests need not have used the new version."""
    what = f"whether the load used the new version of {deploy.service}"
    if level == Reached.PERHAPS:
        return [f"{what}: {_ONLY_IDLE}"]
    if old := [one.name for one in deploy.running_at(period[0]) if not one.is_new]:
        return [f"{what}: {name_some(old)} kept the old one"]
    return [] if case.clients.is_on_the_way(fault) else [f"{what}: its traffic could not be observed"]

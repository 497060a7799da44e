"""Whether the new version of a deploy is broken, was tested, or neither."""

import math
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.targets import shared_targets
from swarmproof.judge.kinds import NO_RECOVERY
from swarmproof.judge.outages.periods import MIN_FAILURES
from swarmproof.judge.traffic.reach import Reach, Reached
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.deploys import MIGRATION, ROLLBACK, ROLLOUT, Deploy, Period
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.service_kinds import BROKEN_VERSION

#: With less, few requests can have met both versions.
_BRIEF_OVERLAP_NS: Final = NS_PER_S
#: A version must have had an outage for so many whole seconds before it was replaced, which causes outages too.
_LAST_SECONDS: Final = 2
#: A version is not blamed for failures in a row that were likelier than this before it.
_CHANCE: Final = 0.001
_LONGER: Final = "give the new version more load: raise `rollback_after`, the run time or the users"
#: What may have failed, by the first phase that was not completed.
_AT_FAULT: Final = {MIGRATION: "the migration", ROLLBACK: "the old version"}
_FAILURES: Final = "look up those requests in the new version's log; if it only starts slowly, raise `rollback_after`"
_ROUTE: Final = "send more load to the new instances, by an address that leads only to this service"
_ONLY_IDLE: Final = "its traffic could not be told from idle traffic, such as health checks"


class Coverage(NamedTuple):
    """`gap` completes "the fault ...", and is None if the deploy counts as tested."""

    gap: Message | None = None
    not_checked: tuple[str, ...] = ()
    succeeded: int = 0
    failure: Observation | None = None


def coverage_of(case: Case, fault: FaultRecord) -> Coverage | None:
    """None unless the fault was meant to deploy a new version or a migration."""
    deploy = fault.deploy
    if deploy is None or not fault.took_effect or not (deploy.changes or deploy.phase(MIGRATION)):
        return None
    latency = case.latency or LatencyStore()
    load_end_ns = case.info.load.end_ns or latency.end_ns or 0
    end_ns = deploy.end_ns([one.deploy for one in case.faults], load_end_ns)
    period = deploy.rolled_out(end_ns)
    if deploy.changes and (failure := _failure(case, latency, fault, deploy, end_ns)):
        return Coverage(succeeded=_successes(case, latency, period) if period else 0, failure=failure)
    if fault.error:
        return _not_completed(fault, deploy)
    if period is None or not _seconds_in(period):
        return _gap("did not test the new version: less than a whole second of load followed the rollout")
    if not (succeeded := _successes(case, latency, period)):
        return _gap("did not test the new version: no request succeeded after the rollout")
    if period[1] < load_end_ns and (gap := _names_that_failed(case, latency, fault, period)):
        return gap
    found = _coverage_by_traffic(case, fault, deploy, period, end_ns)
    return found if found.gap else found._replace(succeeded=succeeded)


def _not_completed(fault: FaultRecord, deploy: Deploy) -> Coverage:
    phase = next((phase.name for phase in deploy.phases if not phase.is_complete), ROLLOUT)
    step = f"make sure that {_AT_FAULT.get(phase, 'the new version')} runs, and that the load outlasts the deploy"
    return _gap(f"is a deploy that was not completed: {fault.error_line}", step)


def _names_that_failed(case: Case, latency: LatencyStore, fault: FaultRecord, period: Period) -> Coverage | None:
    """Return a gap if a version was replaced before some name was seen to work in it."""
    if broken := _broken_names(latency, fault, period):
        return _gap(f"deployed a version in which {name_some(broken)} never succeeded", _FAILURES)
    if down := _names_down_at_end(case, latency, fault, period):
        return _gap(f"deployed a version in which {name_some(down)} had an outage until its end", _FAILURES)
    return None


def _coverage_by_traffic(case: Case, fault: FaultRecord, deploy: Deploy, period: Period, end_ns: int) -> Coverage:
    """Whether the load reached the new instances, and met both versions."""
    if not deploy.changes:  # a migration alone has no new instances
        return Coverage()
    # Connections that move to the other pods during the rollout stay there.
    if why := shared_targets(case).get(deploy.service):
        return _gap(f"may not have tested the new version: {why}", _ROUTE)
    level, is_certain = _traffic_of_new(case, fault, deploy, end_ns)
    if is_certain and level == Reached.NO:
        return _gap("did not test the new version: it received no traffic", _ROUTE)
    if is_certain and level == Reached.PERHAPS:
        return _gap(f"may not have tested the new version: {_ONLY_IDLE}", _ROUTE)
    limits = [] if level == Reached.YES else _doubts(case, fault, deploy, period, level)
    overlap_ns = sum(end - begin for begin, end in deploy.side_by_side(end_ns))
    is_rolling = not fault.traits.stops_all_first and len(deploy.running_at(period[0])) > 1
    if is_rolling and overlap_ns < _BRIEF_OVERLAP_NS:
        limits.append(f"both versions of {deploy.service} side by side for over {overlap_ns / NS_PER_S:.2f} s")
    return Coverage(not_checked=tuple(limits))


def _gap(text: str, next_step: str = _LONGER) -> Coverage:
    return Coverage(Message(text, next_step, details=text))


def _failure(case: Case, latency: LatencyStore, fault: FaultRecord, deploy: Deploy, end_ns: int) -> Observation | None:
    """Blame the new version if all requests, or all of a name, failed in it and nothing else explains that."""
    if not (period := deploy.rolled_out(end_ns) or _failed_rollout(deploy, end_ns)) or _is_excused(case, fault, period):
        return None
    seconds, accounting = _seconds_in(period), Accounting(case)
    # Any version may need a while after a restart. The next one, usually the old one, shows how long.
    next_s = _next_version_s(case, deploy.service, period[1])
    late_s = math.ceil(min(seconds.start + case.recovery_bound_s, seconds.stop))

    def is_broken(name: str | None) -> bool:
        ok, failed = _counts(latency, name, seconds.start, seconds.stop)
        ok_before, failed_before = _counts(latency, name, None, fault.requested_ns // NS_PER_S)
        is_chance = ((failed_before + 1) / (ok_before + failed_before + 1)) ** failed > _CHANCE
        if ok or failed < MIN_FAILURES or is_chance or accounting.explanation(Observation(NO_RECOVERY, name or "", "")):
            return False
        ok_next, failed_next = _counts(latency, name, next_s, next_s + len(seconds))
        is_cured = ok_next > failed_next and not fault.error
        return is_cured or _counts(latency, name, late_s, seconds.stop)[1] > 0

    names = latency.operations()
    is_tolerated = any(accounting.explanation(Observation(NO_RECOVERY, name, "")) for name in names)
    if not (is_tolerated or _successes(case, latency, period)) and is_broken(None):
        what = "request"
    elif next_s and (broken := list(filter(is_broken, names))):  # if it stayed, liveness decides on each name
        what = f"request of {name_some(broken)}"
    else:
        return None
    text = f"the new version of {deploy.service} failed every {what}"
    text += " until it was replaced" if next_s else ""
    return Observation(BROKEN_VERSION, deploy.service, text, *period)


def _next_version_s(case: Case, service: str, after_ns: int) -> int:
    """Return the first whole second after the service's next deploy; 0 without one."""
    heals = (other.healed_ns or 0 for other in case.faults if other.deploy and other.deploy.service == service)
    return min((math.ceil(at_ns / NS_PER_S) for at_ns in heals if at_ns > after_ns), default=0)


def _failed_rollout(deploy: Deploy, end_ns: int) -> Period | None:
    """From the exit of the last old instance until the deploy gave up on the new ones."""
    if (rollout := deploy.phase(ROLLOUT)) is None or rollout.to_ns is None or rollout.is_complete:
        return None
    old = (run for run in deploy.instances if not run.is_new and run.from_ns < rollout.to_ns)
    from_ns, to_ns = max((run.to_ns or end_ns for run in old), default=end_ns), min(rollout.to_ns, end_ns)
    return (from_ns, to_ns) if from_ns < to_ns else None


def _is_excused(case: Case, fault: FaultRecord, period: Period) -> bool:
    """Whether another fault or service, an outage from before the deploy or the script may have caused the failures."""
    others = (other for other in case.faults if other is not fault and other.took_effect)
    if any(
        other.requested_ns < period[1] - NS_PER_S and (other.healed_ns or math.inf) > fault.requested_ns
        for other in others
    ):
        return True
    exits = (absence for absence in case.info.absences if absence.has_exited)
    exited = {absence.service for absence in exits if fault.requested_ns <= absence.down_ns < period[0] + NS_PER_S}
    if exited - {fault.target, *fault.members}:
        return True
    begin_s = fault.requested_ns / NS_PER_S
    outages = (outage for impact in case.impacts if impact.fault is fault for outage in impact.outages.values())
    return any(outage.script_cause for outage in outages) or any(
        not incident.is_doubtful and incident.first_s + 1 < begin_s < incident.last_s
        for incident in case.outages.incidents
    )


def _counts(latency: LatencyStore, name: str | None, first: int | None, stop: int) -> tuple[int, int]:
    """The successes and the failures."""
    ok, failed, unknown, _ = latency.outcomes(name, first, stop)
    return ok, failed + unknown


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
        ok, failed = _counts(latency, name, seconds.start, seconds.stop)
        if not ok and failed >= MIN_FAILURES:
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

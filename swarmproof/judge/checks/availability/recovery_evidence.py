"""The figures on the recovery time that the liveness check stores for the reports."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise

from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability import unplanned_outages
from swarmproof.judge.checks.availability.reconnections import continued_drops
from swarmproof.judge.checks.availability.recovery_time import recoveries_of, recovery_of
from swarmproof.judge.checks.availability.slowdowns import raised_medians
from swarmproof.judge.checks.availability.symptoms import is_hang
from swarmproof.judge.outages.baseline import IN_A_ROW
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import RELAPSE_S, Impact, Outage
from swarmproof.judge.outages.impact import Outages
from swarmproof.judge.outages.periods import HUNG, TOO_RARE
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.records.measurements.latency import OK


def _only_retried(case: Case, outage: Outage) -> bool:
    """Whether its slow failures were slow only because their clients paused between attempts."""
    waits = [replace(incident, symptom=HUNG) for incident in outage.incidents]
    return bool(waits) and not any(is_hang(case, incident) for incident in waits)


def recovery_time_of(case: Case, *, is_decided: bool) -> RecoveryTime:
    """A recovery that the check has not decided has only a lower bound."""
    after_s, _, at_least_s = recovery_of(case)
    after_s = after_s if is_decided else None
    timeouts_s = (
        outage.timed_out_s - impact.begin_s
        for impact in case.impacts
        if not impact.fault.traits.acts_in_turn
        for outage in impact.outages.values()
        if outage.timed_out_s and not _only_retried(case, outage)
    )
    faults = recoveries_of(case)
    lengths_s = [round(outage.length_s, 4) for outage in case.unplanned_outages]
    return RecoveryTime(
        after_s=after_s,
        at_least_s=at_least_s,
        too_rare=too_rare_names(case),
        timed_out_s=round(max([0.0, *timeouts_s]), 4),
        first_after_s=_first_recovery_s(case.impacts),
        keeps_dropping=bool(continued_drops(case)),
        users=[impact.users for impact in case.impacts if impact.users],
        faults=faults,
        slowdowns=[slow for impact in case.impacts for slow in impact.slowdowns.values()],
        raised_medians=raised_medians(case),
        unplanned_at_s=unplanned_outages.longest_at_s(case),
        is_unplanned=after_s in lengths_s and all(found.after_s != after_s for found in faults),
    )


def _first_recovery_s(impacts: Sequence[Impact]) -> float:
    """Return when the requests first worked for a while, if the only fault caused another outage later; otherwise 0."""
    periods = impacts[0].downtime if len(impacts) == 1 else []
    return next((round(end_s, 4) for (_, end_s), (next_s, _) in pairwise(periods) if next_s - end_s >= RELAPSE_S), 0.0)


def too_rare_names(case: Case) -> list[str]:
    """Return the names that showed neither a recovery nor the lack of one."""
    return sorted({name for part in case.outages.parts if part.impacts for name in _too_rare_in(part)})


def _too_rare_in(part: Outages) -> set[str]:
    requests, last = part.requests, part.impacts[-1]
    rare = {incident.name for incident in part.incidents if incident.symptom == TOO_RARE}
    rare |= {name for name, outage in last.outages.items() if outage.state is State.UNTRIED}
    for name in requests.working(part.impacts[0].first):
        is_flowing = bool(requests.latency.evidence.streams.flowing_seconds(name))
        if requests.latency.outcomes(name, last.first)[OK] < IN_A_ROW and not is_flowing:
            rare.add(name)
    rare = {name for name in rare if not requests.counts_only_failures(name)}
    return rare - {name for name, outage in last.outages.items() if outage.state in (State.FAILS, State.OPEN)}

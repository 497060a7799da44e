"""The liveness check: did everything that once worked keep working, or work again by the recovery deadline?

The request names are judged by their outages, after faults (`Case.impacts`) and without one (`Case.unplanned_outages`).
Each is an observation. `write_recovery` judges the writes that have no request name of their own.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from swarmproof.core.listing import name_some
from swarmproof.core.message import SEE_REQUESTS
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.fault_words import end_in_words, fault_title
from swarmproof.judge.checks.availability.longer_runs import work_beyond_deadline
from swarmproof.judge.checks.availability.outages import DECISIVE, logout_in, of_impacts, why_unrecovered
from swarmproof.judge.checks.availability.recovery_findings import LIVENESS, observation_of, unproven
from swarmproof.judge.checks.availability.slowdowns import raised_medians, slowdown_findings
from swarmproof.judge.checks.availability.spikes import with_unjudged_peaks
from swarmproof.judge.checks.availability.unserved_users import never_served, silent_listeners, unserved_users
from swarmproof.judge.finding import Finding
from swarmproof.judge.holding import only_holds
from swarmproof.judge.kinds import LATE_RECOVERY, NO_FAILOVER, UNPROVEN_RECOVERY
from swarmproof.judge.observations.rulings import attributed
from swarmproof.judge.outages.affected import WITH_HISTORY
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import Impact, Outage
from swarmproof.judge.outages.recovery import RecoveryTime, length_text
from swarmproof.judge.outages.subjects import in_words
from swarmproof.judge.questions import FAILING
from swarmproof.judge.traffic.dependence import USE_ALL_NODES, describe_dependence, faults_without_failover
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Examined, plural
from swarmproof.records.measurements.latency import FAILED, OK, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.stream_waits import ANSWERED
from swarmproof.records.run.load_kinds import ACCEPTED_ERRORS
from swarmproof.records.run.observations import Observation
lazy from swarmproof.judge.checks.availability import unplanned_outages
lazy from swarmproof.judge.checks.availability.reconnections import missing_reconnections, reconnections
lazy from swarmproof.judge.checks.availability.recovery_evidence import recovery_time_of, too_rare_names
lazy from swarmproof.judge.checks.availability.write_recovery import (
    WriteRecovery,
    recovery_of_writes,
    unrecovered_ledgers,
)

NAME = LIVENESS
_NO_OUTAGE = "no outage"


def assess(case: Case) -> Assessment:
    """Check the recovery from each fault that took effect, and report all outages as observations."""
    return with_unjudged_peaks(case, _assess_outages(case))


def _assess_outages(case: Case) -> Assessment:
    unplanned, silences = case.unplanned_outages, tuple(silent_listeners(case))
    if case.impacts:
        result = _with_dependence(case, _assess_faults(case, case.impacts))
    elif unplanned:
        examined = Examined(sum(case.outages.requests.latency.outcomes()[:3]), "requests")
        finding = Finding.of(NAME, VALID, unplanned_outages.summary(case, unplanned))
        result = Assessment(NAME, [finding], examined=examined, observations=tuple(unserved_users(case)))
    else:
        result = Assessment.not_applicable(NAME, "no fault took effect, and no outage was found")
        if raised := raised_medians(case):
            result = replace(result, evidence={"recovery": RecoveryTime(raised_medians=raised).to_json()})
        return replace(result, observations=silences)
    recovery = recovery_time_of(case, is_decided=result.verdict != UNKNOWN)
    result = replace(result, evidence=result.evidence | {"recovery": recovery.to_json()})
    if unplanned:
        result = _with_unplanned(case, result)
    result = result.with_headline(attributed(result.headline, Accounting(case).rule_on(result.observations)))
    return replace(result, observations=(*result.observations, *silences))


def _with_unplanned(case: Case, result: Assessment) -> Assessment:
    unplanned = case.unplanned_outages
    summary = unplanned_outages.summary(case, unplanned)
    return replace(
        result,
        brief=summary if result.brief in ("", _NO_OUTAGE) else f"{result.brief}; {summary}",
        evidence=result.evidence | {unplanned_outages.EVIDENCE: unplanned_outages.rows(case, unplanned)},
        observations=(*result.observations, *unplanned_outages.of_incidents(case, unplanned)),
    )


def _with_dependence(case: Case, result: Assessment) -> Assessment:
    """Add the outages that only measured how long the users' one node was away."""
    impacts = [impact for impact in faults_without_failover(case) if impact.recovery_s != 0]
    if not impacts:
        return result
    observed = [
        Observation(NO_FAILOVER, impact.fault.chosen, describe_dependence(impact.fault), next_step=USE_ALL_NODES)
        for impact in impacts
    ]
    evidence = result.evidence | {"depended_on": sorted({name for impact in impacts for name in impact.fault.members})}
    has_stayed_away = impacts[-1].healed_s >= case.outages.requests.end_s
    if result.verdict == UNKNOWN and has_stayed_away:
        result = result.with_headline(result.headline.with_diagnosis(USE_ALL_NODES))
    return replace(result, evidence=evidence, observations=(*result.observations, *observed))


def _assess_faults(case: Case, impacts: Sequence[Impact]) -> Assessment:
    """Check that every request name, and the users' writes, recovered from each fault."""
    latency, last = case.outages.requests.latency, impacts[-1]
    by_name: dict[str, list[Outage]] = defaultdict(list)
    for impact in impacts:
        for name, outage in impact.outages.items():
            by_name[name].append(outage)
    worst = {name: _worst(outages) for name, outages in by_name.items()}
    working, untimed = _working_names(latency, last, worst)
    found = _Findings(case, working, has_names=bool(by_name))
    requests = [_row(name, outages, found.slowdowns) for name, outages in sorted(by_name.items())]
    evidence = {"bound_s": last.bound_s, "requests": requests, **(found.writes.evidence if found.writes else {})}
    if found.of_ledgers:
        evidence["unrecovered_ledgers"] = [finding.subject for finding in found.of_ledgers]
    return Assessment(
        NAME,
        [found.headline],
        evidence,
        brief=found.brief(requests),
        examined=_examined(case, latency, found.writes),
        not_checked=tuple(_not_checked(case, latency, worst, untimed)),
        observations=tuple(found.observations),
    )


class _Findings:
    """What the request names, writes, ledgers, users and response times show about the recovery from the faults."""

    def __init__(self, case: Case, working: Sequence[str], *, has_names: bool) -> None:
        self._case, self._accounting = case, Accounting(case)
        self.observations = sorted(of_impacts(case), key=lambda found: found.kind == LATE_RECOVERY)
        self._unrecovered = [found for found in self.observations if found.kind in DECISIVE]
        #: The names that did not recover, and were expected to.
        self._decisive = {found.subject for found in self._unrecovered if not self._accounting.explanation(found)}
        self._of_names = self._judge_names(working, has_names=has_names)
        #: The candidates for the headline.
        self._findings = [self._of_names]
        unserved = list(unserved_users(case))
        self.observations += [*missing_reconnections(case), *unserved]
        self.writes = recovery_of_writes(case, case.impacts[-1].bound_s)
        if self.writes:
            self._add_writes(self.writes.finding, has_names=has_names)
        self.of_ledgers = self._judge_ledgers()
        if not self._decisive:
            self._add_unserved(unserved)
        self.slowdowns = list(slowdown_findings(case))
        self._slow = next(iter(self._observe(self.slowdowns)), None)
        self._add_slowness()
        # Of equally bad findings, the later one is more specific. The observations report the others.
        self.headline = min(reversed([*self._findings, *self.of_ledgers]), key=lambda found: found.rank)

    def brief(self, requests: Sequence[dict[str, Any]]) -> str:
        """Return the line of the check, given the rows of the request names."""
        if self.headline is self._slow:
            return self.headline.sentence
        if (self.writes or self.of_ledgers) and self.headline.effect != VALID and not self._decisive:
            return self.headline.full_text
        return longest_outage(self._case.impacts, requests) if requests else self._of_names.full_text

    def _observe(self, findings: Sequence[Finding]) -> list[Finding]:
        """Add these to the observations, and return those that nothing explains."""
        self.observations += map(observation_of, findings)
        return [found for found in findings if not self._accounting.explanation(observation_of(found))]

    def _judge_names(self, working: Sequence[str], *, has_names: bool) -> Finding:
        case = self._case
        if self._decisive:
            return _failed_recovery(case, self._decisive)
        if tolerated := sorted({found.subject for found in self._unrecovered}):
            return Finding.of(NAME, VALID, f"{_named(tolerated)} did not recover, which is tolerated")
        finding, doubts = _shown_recovery(case, case.outages.requests.latency, working, has_names=has_names)
        self.observations += [*_deadlines_without_load(case), *doubts]
        return finding

    def _add_writes(self, finding: Finding, *, has_names: bool) -> None:
        if finding.effect == VALID and not has_names:  # the client reports no requests
            self._findings = [finding]
        elif finding.effect in FAILING and finding.rank <= self._of_names.rank:
            unexplained = self._observe([finding])
            is_milder = finding.kind == LATE_RECOVERY and self._of_names.effect == INVALID
            if not is_milder:
                self._findings += unexplained

    def _judge_ledgers(self) -> list[Finding]:
        if any(found.effect != VALID for found in self._findings):
            return []
        return self._observe(list(unrecovered_ledgers(self._case)))

    def _add_unserved(self, unserved: Sequence[Observation]) -> None:
        if first := next((found for found in unserved if not self._accounting.explanation(found)), None):
            self._findings.append(Finding.of(first.kind, UNKNOWN, first.text, first.next_step, subject=first.subject))

    def _add_slowness(self) -> None:
        if self._slow:
            is_down = any(impact.unrecovered for impact in self._case.impacts)
            self._findings.insert(0 if is_down else len(self._findings), self._slow)
        elif self.slowdowns and not self._unrecovered:
            names = _named([found.subject for found in self.slowdowns])
            self._findings.append(Finding.of(NAME, VALID, f"{names} stayed slow, which is tolerated"))


def _working_names(latency: LatencyStore, last: Impact, outages: dict[str, Outage]) -> tuple[list[str], list[str]]:
    """Return the names that show a recovery, and those whose successes lack a response time."""
    since_s = int(last.healed_s) if last.healed_s < latency.span().end_s else last.first
    working = [name for name, outage in outages.items() if outage.state is State.WORKS]
    untimed = [name for name in working if latency.untimed(name, since_s) and not latency.responses(name, since_s)]
    return [name for name in working if name not in untimed and _shows_recovery(latency, name, since_s)], untimed


def _shown_recovery(
    case: Case, latency: LatencyStore, working: Sequence[str], *, has_names: bool
) -> tuple[Finding, list[Observation]]:
    """No name failed to recover. Return what shows a recovery, and the observations that put it in doubt."""
    if working:
        is_healed = case.impacts[-1].healed_s < latency.span().end_s
        when = (
            "again after the faults" if is_healed else f"when the load ended, before {end_in_words(case.impacts[-1])}"
        )
        finding = Finding.of(NAME, VALID, f"{plural(len(working), 'request name')} worked {when}")
        shortage = case.outages.closing.shortage
        return finding, [observation_of(unproven(case, shortage))] if shortage else []
    if not any(part.impacts and part.requests.latency.sources() for part in case.outages.parts) and latency.sources():
        return Finding.of(NAME, VALID, "no user class was pointed at a server that a fault hit"), []
    if only_holds(latency):
        finding = Finding.of(NAME, VALID, "the users' connections were counted after the faults")
        text = "no fault dropped a connection, and an idle connection does not show that its server works"
        step = "add a task that sends a request, or --keepalive for a WebSocket"
        return finding, [] if any(reconnections(case)) else [Observation(UNPROVEN_RECOVERY, "", text, next_step=step)]
    text = "no request name succeeded both before the faults and after them"
    if not has_names:
        later = "inject the fault later, when requests have succeeded"
        step = SEE_REQUESTS if fails_without_faults(latency, case.impacts[0].first) else later
        return Finding.of(NAME, UNKNOWN, text, step), []
    finding = unproven(case, text)
    return replace(finding, kind=NAME), [observation_of(finding)]  # a tolerance cannot make this a pass


def fails_without_faults(latency: LatencyStore, fault_s: int) -> bool:
    """Whether requests or tasks failed before a fault and no request ever succeeded, so a later one cannot help."""
    has_failed = any(store.has_failures_before(fault_s) for store in (latency, latency.task_runs))
    return has_failed and not latency.outcomes()[OK]


def _deadlines_without_load(case: Case) -> Iterator[Observation]:
    """Yield the faults after which the schedules asked for too little to test the recovery."""
    requests = case.outages.requests
    for impact in case.impacts:
        if impact.fault.is_scheduled_load:  # its stages need not last until a deadline if the requests work
            continue
        is_healed = impact.healed_s < requests.end_s
        deadline_s = impact.deadline_s if is_healed else impact.injected_s + impact.bound_s
        if case.info.load.ended_by_schedules and requests.end_s < deadline_s < impact.next_s:
            text = "every class was done before the recovery deadline"
        elif is_healed and requests.planned.is_silent((), impact.healed_s, deadline_s):
            text = "no class was to work between the end and the recovery deadline"
        else:
            continue
        step = work_beyond_deadline(case, impact, "a class")
        yield Observation(UNPROVEN_RECOVERY, "", f"{text} of {fault_title(impact.fault)}", next_step=step)


def _earlier_streams(latency: LatencyStore, since_s: int) -> int:
    """Count the requests for streams that still delivered data, but were counted when they were opened."""
    return sum(
        latency.outcomes(name)[OK]
        for name, waits in latency.evidence.streams.by_name.items()
        if any(key.outcome == ANSWERED and key.second >= since_s for key in waits)
    )


def _examined(case: Case, latency: LatencyStore, writes: WriteRecovery | None) -> Examined:
    first = case.impacts[0]
    count = sum(latency.outcomes(None, first.first)[:3]) or (writes.tried if writes else 0)
    count = count or only_holds(latency) * latency.count_in(Role.CONNECT, OK, first.first)
    count = count or _earlier_streams(latency, first.first)
    from_s = round(case.seconds(first.fault.requested_ns), 3)
    to_s = round(case.seconds(int(latency.span().end_s * 1e9)), 3)
    return Examined(count, "requests", (), from_s, max(from_s, to_s))


def _not_checked(case: Case, latency: LatencyStore, outages: dict[str, Outage], untimed: list[str]) -> Iterator[str]:
    healed_s = case.impacts[-1].healed_s
    if untimed:
        yield f"recovery of {name_some(untimed)}: no success after the fault has a response time"
    if rare := too_rare_names(case):
        yield f"recovery of {_named(rare)}: too rare after the fault, or not requested again"
    if outages and healed_s >= latency.span().end_s:
        yield f"requests after {end_in_words(case.impacts[-1])}: the load ended first"
    elif len(written := case.events.ledger_acknowledgements) and written.max() / 1e9 < healed_s:
        yield f"ledger writes after {end_in_words(case.impacts[-1])}: none was acknowledged"


def _shows_recovery(latency: LatencyStore, name: str, since_s: int) -> bool:
    """Errors that a `check` accepted show none, and neither do pushes while every request fails."""
    if latency.evidence.role_of(name) is not Role.REQUEST:
        return bool(latency.count_in(Role.REQUEST, OK, since_s)) or not latency.count_in(Role.REQUEST, FAILED, since_s)
    errors = latency.evidence.seconds_observed(ACCEPTED_ERRORS, name).total()
    return not errors or errors < latency.outcomes(name)[OK]  # a group of names has no outcomes


def recorded_types(case: Case) -> set[str]:
    """Return the request types whose operations are recorded one by one."""
    return {*case.events.workloads, *([] if case.outline.final.all() else [WITH_HISTORY])}


def _worst(outages: Sequence[Outage]) -> Outage:
    """Return the outage with the worst state, or else the last."""
    return max(reversed(outages), key=lambda outage: (outage.state is State.FAILS, outage.state is State.OPEN))


def _row(name: str, outages: Sequence[Outage], slowdowns: Sequence[Finding]) -> dict[str, Any]:
    recovered = {State.WORKS: True, State.FAILS: False}.get(_worst(outages).state)
    if recovered is not False and (slow := next((found for found in slowdowns if found.subject == name), None)):
        recovered = False if slow.effect == INVALID else None
    causes = [outage.script_cause.omission.name.lower() for outage in outages if outage.script_cause]
    return {
        "name": name,
        "outage_s": round(max(outage.longest_s for outage in outages), 3),
        "outage_at_least_s": round(max(outage.at_least_s for outage in outages), 3),
        "failed": sum(outage.failed for outage in outages),
        "recovered": recovered,
        **({"script_omitted": causes[0]} if causes else {}),
    }


def _failed_recovery(case: Case, names: set[str]) -> Finding:
    """Sum up these names, which did not recover in time, by the worst of them."""
    found = [
        (name, impact, outage)
        for impact in case.impacts
        for name, outage in impact.outages.items()
        if name in names and outage.state in (State.FAILS, State.OPEN)
    ]

    def severity(entry: tuple[str, Impact, Outage]) -> tuple[bool, bool, bool, float]:
        _, impact, outage = entry
        return (
            outage.state is State.FAILS,
            not outage.is_late,
            bool(outage.script_cause),
            outage.last_s - impact.healed_s,
        )

    _, impact, worst = max(found, key=severity)
    why = why_unrecovered(case, impact, worst)
    alike = {name for name, cause, outage in found if why_unrecovered(case, cause, outage) == why}
    sentence = f"{_named(sorted(alike))} {why.sentence}"
    if worst.state is State.FAILS and not worst.is_late and not logout_in(case, impact, worst):
        convicted = {name for name, _, outage in found if outage.state is State.FAILS and not outage.is_late}
        down = convicted | set(_only_failing(case, impact))
        has_counts_of_one = bool(worst.facts.doubts) and len(down) > 1
        if down != alike or has_counts_of_one:
            sentence = _describe_together(case, impact, sorted(down))
    reason = sentence
    if (probe_s := impact.fault.figures.get("probe_ack_s")) is not None:
        reason += f" (the supervisor's probe write succeeded after {probe_s:.1f} s)"
    return Finding.of(NAME, INVALID if worst.state is State.FAILS else UNKNOWN, sentence, why.next_step, details=reason)


def _only_failing(case: Case, impact: Impact) -> Iterator[str]:
    """Yield the names that only failed after the deadline. Alone, a rare one would prove nothing."""
    requests = case.outages.part_with(impact).requests
    for name in requests.subjects.keys() & requests.working(impact.first):
        outcomes = requests.latency.outcomes(name, int(impact.deadline_s))
        if outcomes[FAILED] and not outcomes[OK] and not requests.expects_no_recovery(name):
            yield name


def _describe_together(case: Case, impact: Impact, names: Sequence[str]) -> str:
    requests = case.outages.requests
    members = {member for name in names for member in requests.subjects.get(name, [name])}
    late = requests.timeline(sorted(members)).between(impact.deadline_s, impact.next_s)
    when = f"more than {impact.bound_s:g} s after {end_in_words(impact)}"
    counted = f": {late.failed} of their {plural(sum(late), 'request')} failed {when}"
    return f"{_named(names)} did not recover{counted if late.failed else ''}"


def _named(subjects: Sequence[str]) -> str:
    return name_some([in_words(subject) for subject in subjects])


def longest_outage(impacts: Sequence[Impact], requests: Sequence[dict[str, Any]]) -> str:
    if all(outage.has_ended for outage in impacts[-1].outages.values()) and (unserved := never_served(impacts[-1])):
        return unserved
    if unrecovered := impacts[-1].unrecovered:
        return f"{_named(unrecovered)} had not recovered when the load ended"
    worst = max(requests, key=lambda row: row["outage_s"])
    if not worst["outage_s"]:
        if impacts[-1].is_observed and any(impact.is_untested for impact in impacts):
            return "outage not measured: no request ended during a fault"
        return _NO_OUTAGE if impacts[-1].is_observed else "no request ended after the last fault"
    at_least_s = max(row.get("outage_at_least_s", 0) for row in requests)
    return f"longest outage {length_text(at_least_s, worst['outage_s'])} ({in_words(worst['name'])})"

"""Relates the lost writes of any workload to the faults, for the finding that heads the result."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from swarmproof.core.message import try_repeatedly
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.counterexamples.store_terms import explain_crash
from swarmproof.judge.finding import LostWrites
from swarmproof.judge.kinds import LOST_WRITES
from swarmproof.judge.questions import INVALID
from swarmproof.judge.verdict import Examined, grouped
from swarmproof.judge.wording import mark_outage
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.run.faults import FaultPeriod, FaultRecord

#: The kinds of mark that count as lost writes.
_LOST: Final = ("lost", "lost_edits", "came_back", "wrong_contents")
#: Losses lead up to a fault if the last is so recent: in seconds or, with slow users, in mean pauses between writes.
_RECENT_S: Final = 2.0
_RECENT_PAUSES: Final = 3
_SAME_DATA: Final = "check that both versions and any migration keep the same data, and that a restart alone loses none"
_WITHOUT_FAULT: Final = "see in the server's log whether those writes (verdict.json) were never stored, or undone later"


def with_loss_times(check: Assessment, case: Case) -> Assessment:
    """Add `Finding.loss` to a headline about lost writes, and name their fault in it if they have one."""
    finding, writes, examined = check.headline, check.writes, check.examined or Examined(0)
    lost, acknowledged = writes.lost, writes.acknowledged
    if (finding.kind, finding.effect) != (LOST_WRITES, INVALID):
        return check
    if not (isinstance(lost, int) and isinstance(acknowledged, int)):  # a plugin may have stated anything
        return check
    loss, when = LostWrites(lost, acknowledged, examined.what, writes.is_lower_bound), ""
    next_step, explanation = finding.next_step, None
    marks = [mark for mark in writes.marks if mark["kind"] in _LOST]
    pause_s = ((examined.to_s or 0) - (examined.from_s or 0)) / max(acknowledged, 1)
    are_timed = sum(mark["count"] for mark in marks) == lost
    if are_timed and (found := _fault_of(marks, pause_s, case, case.fault_periods)):
        fault, before_s = found
        loss = replace(loss, fault=fault.title, fault_kind=fault.kind, before_s=before_s)
        records = fault.records_in(case.faults)
        when = _describe_moment(fault, records)
        if _deploys_new_version(records):
            next_step = next_step or _SAME_DATA
        elif writes.lacks_stored_entries and not check.explanation:
            explanation = explain_crash(case, fault, f"{check.reason}.")
    elif not next_step:
        outage = _outage_of(marks, pause_s, case) if are_timed else None
        next_step = _step_without_fault(check, loss, outage, case)
    check = check.with_headline(replace(finding, loss=loss).with_diagnosis(next_step))
    check = check.with_explanation(explanation) if explanation else check
    return _with_counts_in_headline(check, loss, when)


def _deploys_new_version(records: Iterable[FaultRecord]) -> bool:
    return any(record.deploy and record.deploy.changes for record in records)


def _describe_moment(fault: FaultPeriod, records: Sequence[FaultRecord]) -> str:
    """Return the end of "3 writes were lost"."""
    if _deploys_new_version(records):
        return f" when a new version of {fault.victims} was deployed"
    if verb := fault.kind_in(records).wording.predicate:
        return f" when {fault.victims} {verb.replace('was', 'were') if ',' in fault.victims else verb}"
    if records and records[0].is_mark:
        return " at the time of " + records[0].wording.title.replace("{who}", fault.victims)
    return f" at the time of the fault {fault.title!r}"


def _step_without_fault(check: Assessment, loss: LostWrites, outage: FaultPeriod | None, case: Case) -> str:
    if outage:
        at_s = case.seconds(outage.requested_ns)
        return f"the lost writes were sent around the unplanned outage at {at_s:.1f} s; {mark_outage(at_s)}"
    if check.family == LEDGER and not case.fault_periods:
        command = try_repeatedly(loss.lost / max(loss.acknowledged, 1))
        return f"run {command} to see what missing writes send; if it misses none, {_WITHOUT_FAULT}"
    return _WITHOUT_FAULT


def _with_counts_in_headline(check: Assessment, loss: LostWrites, when: str) -> Assessment:
    if (total := check.writes.headline_total) is None:
        return check
    sentence = f"{'at least ' * loss.at_least}{grouped(loss.lost)} of {grouped(total)} {loss.what}"
    sentence += f" {'was' if loss.lost == 1 else 'were'} lost{when}"
    if duplicated := check.writes.duplicated:
        sentence += f", and {grouped(duplicated)} took effect more than once"
    subject = check.headline.subject
    return check.reworded(f"{subject}: {sentence}" if subject else sentence, details=check.reason)


def _outage_of(marks: Sequence[Mapping[str, Any]], pause_s: float, case: Case) -> FaultPeriod | None:
    """Return the longest unplanned outage near these writes. A background error beside it is a period of its own."""
    periods = map(FaultPeriod.of, case.outages.unplanned_faults)
    near = (period for period in periods if _fault_of(marks, pause_s, case, [period]))
    return max(near, key=lambda period: (period.healed_ns or float("inf")) - period.requested_ns, default=None)


def _fault_of(
    marks: Sequence[Mapping[str, Any]], pause_s: float, case: Case, faults: Iterable[FaultPeriod]
) -> tuple[FaultPeriod, float | None] | None:
    """Return the only fault that all these writes lead up to or fall into, and `LostWrites.before_s`."""
    times = [mark.get("acknowledged_s", mark["at_s"]) for mark in marks]
    last_sent_s = max(mark.get("last_at_s", mark["at_s"]) for mark in marks)
    until_s = max(*times, last_sent_s) + max(_RECENT_S, _RECENT_PAUSES * pause_s)

    def end_s(fault: FaultPeriod) -> float:
        if fault.healed_ns is None:
            return float("inf")
        # People mark a failover before they begin it, so the writes at risk may come after the mark.
        outages_s = (record.times.recovery_s or 0 for record in fault.records_in(case.faults) if record.is_mark)
        return max(case.seconds(fault.healed_ns), case.seconds(fault.requested_ns) + max(outages_s, default=0))

    begun = (fault for fault in faults if case.seconds(fault.requested_ns) <= until_s)
    near = [fault for fault in begun if end_s(fault) >= min(times)]
    if len(near) != 1 or last_sent_s > end_s(near[0]) + _RECENT_S:  # a deposed leader goes on for a moment
        return None
    effect_s = round(case.seconds(near[0].effect_ns), 3)
    return near[0], round(max(0.0, effect_s - min(times)), 3) if last_sent_s <= effect_s else None

"""The doubts that follow from missing records: those of a lost worker, of another program, or in a damaged file.

A write that is in no history can explain a value that nobody seems to have written, and a fault that is in no record
can explain an outage. A violation that the missing records might explain is therefore only UNKNOWN.
"""

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.delivery.account import workers_of
from swarmproof.judge.checks.delivery.balance import incomplete_recordings
from swarmproof.judge.data.shared_keys import OF_TRANSACTIONS, SharedKeys
from swarmproof.judge.finding import Finding, summarize
from swarmproof.judge.kinds import (
    GENERATOR_TROUBLE,
    INJECTED_STATUS,
    SHARED_KEYS,
    STOPPED_USERS,
    THRESHOLDS,
)
from swarmproof.judge.lost_workers import missing_operations, with_lost_workers
from swarmproof.judge.questions import MISSED, NOT_APPLICABLE
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.judge.weighing import doubt_pass, doubt_result, doubt_violation, with_reservation, with_undecided_limits
from swarmproof.records.clocks import CLOCKS_JSON
from swarmproof.records.histories.lost_write_list import LostWriteList
from swarmproof.records.integrity.file_list import RECORDS_JSON
from swarmproof.records.run.faults import InjectedStatus
from swarmproof.records.run.observations import DAMAGED_RECORDS
from swarmproof.records.run.service_kinds import FAILED_RELAY
from swarmproof.records.run_directory import FAULTS_JSONL, RUN_JSON
from swarmproof.records.storage.formats import OBSERVATIONS_FORMAT, TRAFFIC_FORMAT
from swarmproof.records.workloads import KEYS

#: The checks that assume that the history has every operation that was sent.
_HISTORY_CHECKS: Final = frozenset({"linearizability", "sequential", "values", "durability", "duplicates"})

#: The files and folders that the checks of workloads depend on. run.json has the claim and the lagging nodes.
_HISTORY: Final = ("operations", "events", "writers", CLOCKS_JSON, RUN_JSON)
#: The records that a check depends on by default: those of what happened when.
_TIMELINE: Final = (*_HISTORY, "latency", FAULTS_JSONL, OBSERVATIONS_FORMAT.files)
#: The records of the other checks, by kind. No gap explains a wrong reply or a broken invariant that was recorded.
_DEPENDS_ON: Final[dict[str, tuple[str, ...]]] = {
    **dict.fromkeys(("records", "generator", "invariant", "protocol"), ()),
    "final state": _HISTORY,
    "load": ("latency", RUN_JSON),
    "services": (FAULTS_JSONL, OBSERVATIONS_FORMAT.files, RUN_JSON),
    "targets": (*_TIMELINE, TRAFFIC_FORMAT.files),
    "thresholds": ("latency", FAULTS_JSONL, RUN_JSON),
}
#: The checks of a run whose violations no failed or slow request explains.
_INDEPENDENT_OF_RELAY: Final = ("services", "final state")
#: The checks whose pass says something about every request of the load.
_OF_ALL_REQUESTS: Final = ("protocol", "faults", "liveness", "user code", "observations", "generator", THRESHOLDS)
_REPLIES: Final = ("violations", "latency")

_OLDER_DATA: Final = Message(
    "may have held data before this run, and cannot be checked", "begin the script's keys with self.keys.prefix"
)
AVOID_SHORTAGE: Final = "raise that limit on the load generator's machine, add workers on others, or lower the load"
_PARTIAL: Final = "in the records that are left: "


def with_record_gaps(check: Assessment, case: Case) -> Assessment:
    """Apply the doubts that concern a check of keys or of the run."""
    if check.name in _HISTORY_CHECKS:
        check = with_other_writers(check, case, KEYS, _without_keys)
        check = with_lost_workers(with_replaced_replies(check, case), case.unsalvaged_workers)
        return with_history_damage(check, case.damage)
    if check.name == "protocol" and _affects(case.damage, _REPLIES):
        return (
            check.with_headline(check.headline.with_prefix(_PARTIAL))
            if check.verdict == INVALID
            else _with_damage(check)
        )
    if _affects(case.damage, _DEPENDS_ON.get(check.kind, _TIMELINE)):
        return _with_damage(check)
    check = _with_incomplete_recordings(check, case)
    return check if check.kind in _INDEPENDENT_OF_RELAY else _with_shortage(_with_failed_relay(check, case), case)


def _with_incomplete_recordings(check: Assessment, case: Case) -> Assessment:
    """The requests that a process did not record may have failed, or missed a limit. The check `load` reports it."""
    if check.kind not in _OF_ALL_REQUESTS or case.latency is None:
        return check
    gap = next(incomplete_recordings(case, case.latency, workers_of(case.latency, case.info.load)), None)
    if gap is None:
        return check
    if check.kind == THRESHOLDS:
        check = replace(check, evidence=with_undecided_limits(check.evidence, keeps_misses=True))
    return doubt_pass(check, Finding.of(gap.kind, UNKNOWN, gap.text, gap.next_step, subject=gap.subject))


def _with_damage(check: Assessment) -> Assessment:
    if check.verdict == NOT_APPLICABLE:
        return check
    sentence = "the records that would show it are damaged"
    check = doubt_result(check, Finding.of(DAMAGED_RECORDS, UNKNOWN, sentence, details=_PARTIAL + check.reason))
    return replace(check, evidence=check.evidence | {"incomplete_records": True})


def _with_failed_relay(check: Assessment, case: Case) -> Assessment:
    """The clients cannot tell a relay's resets and delays from those of the application."""
    failure = next((observed for observed in case.observations if observed.kind == FAILED_RELAY), None)
    if failure is None or check.verdict not in (INVALID, MISSED):
        return check
    details = with_reservation(check.reason, failure.full_text)
    return doubt_result(check, Finding.of(FAILED_RELAY, UNKNOWN, failure.text, failure.next_step, details=details))


def _with_shortage(check: Assessment, case: Case) -> Assessment:
    """Requests that the generator could not send count as failures, and may hide a recovery or end their users."""
    if case.latency is None or not case.latency.evidence.refused:
        return check
    has_lost_users = check.verdict == UNKNOWN and check.headline.kind == STOPPED_USERS
    if check.verdict not in (INVALID, MISSED) and not has_lost_users:
        return check
    evidence = case.latency.evidence
    may_hide_recovery = check.kind == "liveness" and any(
        evidence.had_shortage(fault.healed_s) for fault in case.impacts
    )
    if not (may_hide_recovery or has_lost_users or check.kind == THRESHOLDS):
        return check
    sentence = f"the load generator ran out of {' and '.join(evidence.refused)}, which may explain the result"
    details = with_reservation(check.reason, sentence)
    return doubt_result(check, Finding.of(GENERATOR_TROUBLE, UNKNOWN, sentence, AVOID_SHORTAGE, details=details))


def with_history_damage(check: Assessment, damage: Collection[str]) -> Assessment:
    """Apply the doubts that concern the check of a workload. `damage` names the damaged files."""
    if _affects(damage, _HISTORY):
        return _with_damage(check)
    if RECORDS_JSON in damage and check.writes.lost is not None:  # nothing shows that the history is complete
        return check.with_possible_further_losses()
    return check


def with_tolerated_workers(check: Assessment, case: Case) -> Assessment:
    """The tolerance of lost workers covers no workload: the target may have lost a write that only they knew of.

    A local worker counts too, because it records an acknowledgement up to a second late.
    """
    lost = case.info.load.lost_workers
    return doubt_pass(check, missing_operations(lost)) if lost and case.info.tolerates_lost_workers else check


def with_other_writers(
    check: Assessment, case: Case, workload: str, without: Callable[[Assessment, Collection[str]], Assessment | None]
) -> Assessment:
    """A key or object proves no violation if an earlier run, another program or another workload wrote it too.

    `without` returns the violation that remains of a check without the given names, or None.
    """
    older, shared = case.older_data.get(workload, []), case.shared_keys.get(workload, SharedKeys([], [], False))
    is_violated, names = check.verdict == INVALID, {*older, *shared.names}
    if not names or not (is_violated or (shared.is_same_data and check.verdict in (VALID, UNKNOWN))):
        return check
    accused = _accused(check) if is_violated and workload == KEYS else names
    doubts, counts = [], {}
    for entry, listed, why in (
        ("keys_with_older_data", older, _OLDER_DATA),
        ("keys_of_other_workloads", shared.names, _why_shared(workload, shared)),
    ):
        if excused := [name for name in listed if name in accused]:
            doubts.append(Finding.from_message(SHARED_KEYS, UNKNOWN, why).with_prefix(f"{name_some(excused)} "))
            counts[entry] = len(excused)
    if not doubts:
        return check
    doubt = summarize(doubts)
    if is_violated and (rest := without(check, names)):
        # The remaining counts may include those names, so the headline must keep the reservation.
        sentence, details = (with_reservation(rest.reason, text) for text in (doubt.sentence, doubt.full_text))
        check = replace(rest.reworded(sentence, details=details), writes=replace(rest.writes, headline_total=None))
    else:
        check = doubt_result(check, doubt)
    unknown_keys = sorted(accused & names) if is_violated and workload == KEYS else ()
    return replace(check, evidence=check.evidence | counts, unknown_keys=(*check.unknown_keys, *unknown_keys))


def _why_shared(workload: str, shared: SharedKeys) -> Message:
    remedy = "give each kind of operation its own keys"
    if workload in OF_TRANSACTIONS and not OF_TRANSACTIONS.isdisjoint(shared.writers):
        remedy += ", and pass lists=False to every transaction on registers"
    users = f"used by operations of the {workload} workload and written by those of {' and '.join(shared.writers)}"
    return Message(f"cannot be checked: {users}", remedy)


def _accused(check: Assessment) -> set[str]:
    return set(check.invalid_keys or filter(None, [(check.counterexample or {}).get("key")]))


def _without_keys(check: Assessment, names: Collection[str]) -> Assessment | None:
    """The checks of single keys name those that they accuse, and need not be repeated."""
    example = None if (check.counterexample or {}).get("key") in names else check.counterexample
    proven = tuple(key for key in check.invalid_keys if key not in names)
    writes = replace(
        check.writes, listed=LostWriteList(lost for lost in check.writes.listed or () if lost.id not in names)
    )
    return replace(check, invalid_keys=proven, counterexample=example, writes=writes) if proven else None


def with_replaced_replies(check: Assessment, case: Case) -> Assessment:
    """A store's client may take an injected status for a refusal, and fail or repeat a write that was applied.

    Its retries are not recorded, so only an unknown operation for each replaced reply shows that it did not.
    """
    if case.latency is None:
        return check
    for injected in InjectedStatus.all_of(case.faults):
        end_s = None if injected.to_ns is None else injected.to_ns // NS_PER_S + 2
        _, failed, unknown, _ = case.latency.outcomes(None, injected.from_ns // NS_PER_S, end_s)
        if injected.replaced and (failed or unknown < injected.replaced):
            text = f"the store's client may have taken a reply of replace={injected.status} for a refusal"
            remedy = "keep that status out of `refusals`, and select only writes, as with method=PUT"
            return doubt_violation(check, Finding.from_message(INJECTED_STATUS, UNKNOWN, Message(text, remedy)))
    return check


def _affects(damage: Collection[str], sources: Collection[str]) -> bool:
    return any(name.partition("/")[0] in sources for name in damage)

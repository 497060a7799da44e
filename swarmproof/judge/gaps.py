"""The doubts that follow from missing records: those of a lost worker, of another program, or in a damaged file.

A write that is in no history can explain a value that nobody seems to have written, and a fault that is in no record
can explain an outage. A violation that the missing records might explain is therefore only UNKNOWN.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from swarmproof.core.advice import Advised, joined, prefixed
from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.data.shared_keys import OF_TRANSACTIONS, SharedKeys
from swarmproof.judge.kinds import INJECTED_STATUS, LOST_WORKER, SHARED_KEYS
from swarmproof.judge.questions import MISSED
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check
from swarmproof.judge.weighing import A_VIOLATION, ANY_RESULT, Doubt, stating
from swarmproof.records.clocks import CLOCKS_JSON
from swarmproof.records.run.faults import InjectedStatus
from swarmproof.records.run.observations import DAMAGED_RECORDS
from swarmproof.records.run.service_kinds import FAILED_RELAY
from swarmproof.records.run_directory import FAULTS_JSONL, RUN_JSON
from swarmproof.records.storage.file_list import RECORDS_JSON
from swarmproof.records.storage.formats import OBSERVATIONS_FORMAT, TRAFFIC_FORMAT
from swarmproof.records.workloads import KEYS

#: Checks that take the history for all that was sent.
_OF_HISTORY: Final = frozenset({"linearizability", "sequential", "values", "durability", "duplicates"})

#: The files and folders that the checks of workloads depend on. run.json has the claim and the lagging nodes.
_HISTORY: Final = ("operations", "events", "writers", CLOCKS_JSON, RUN_JSON)
#: The same for the checks of what happened when; this is the default.
_TIMELINE: Final = (*_HISTORY, "latency", FAULTS_JSONL, OBSERVATIONS_FORMAT.files)
#: Other checks, by kind. No gap explains a wrong reply or a broken invariant that was recorded.
_DEPENDS_ON: Final[dict[str, tuple[str, ...]]] = {
    **dict.fromkeys(("records", "generator", "invariant", "protocol"), ()),
    "final state": _HISTORY,
    "load": ("latency", RUN_JSON),
    "services": (FAULTS_JSONL, OBSERVATIONS_FORMAT.files, RUN_JSON),
    "targets": (*_TIMELINE, TRAFFIC_FORMAT.files),
    "thresholds": ("latency", FAULTS_JSONL, RUN_JSON),
}
#: The checks of a run whose violations no failed or slow request explains.
_BESIDE_RELAY: Final = ("services", "final state")
_REPLIES: Final = ("violations", "latency")

_BUT: Final = "{reason} - but {doubt}"
_PARTIAL: Final = "in the records that are left: {reason}"
_DAMAGE: Final = Doubt(
    DAMAGED_RECORDS, "the records that would show it are damaged", ANY_RESULT, _PARTIAL, {"incomplete_records": True}
)

#: A check whose reason and evidence mention the gaps, and the doubts about it: the arguments of `weigh`.
Doubted = tuple[Check, list[Doubt]]


def in_records(check: Check, case: Case) -> Doubted:
    """Find the gaps that concern a check of keys or of the run."""
    if check.name in _OF_HISTORY:
        check, of_others = of_other_writers(check, case, KEYS, _without_keys)
        check, of_damage = in_history(check, case.damage)
        return check, [*of_others, *replaced_replies(case), *lost_workers(case.unsalvaged_workers), *of_damage]
    if check.name == "protocol" and _affects(case.damage, _REPLIES):
        if check.verdict == INVALID:
            return replace(check, reason=_PARTIAL.format(reason=check.reason)), []
        return check, [_DAMAGE]
    if _affects(case.damage, _DEPENDS_ON.get(check.kind, _TIMELINE)):
        return check, [_DAMAGE]
    return check, [] if check.kind in _BESIDE_RELAY else _failed_relays(case)


def _failed_relays(case: Case) -> list[Doubt]:
    """The clients cannot tell a relay's resets and delays from those of the application."""
    failures = (observed for observed in case.observations if observed.kind == FAILED_RELAY)
    return [Doubt(FAILED_RELAY, failure.text, (INVALID, MISSED), _BUT) for failure in failures]


def in_history(check: Check, damage: Collection[str]) -> Doubted:
    """Find the gaps that concern the check of a workload. `damage` names the damaged files."""
    if _affects(damage, _HISTORY):
        return check, [_DAMAGE]
    if RECORDS_JSON in damage and "lost_writes" in check.evidence:  # nothing shows that the history is complete
        check = replace(check, evidence={**check.evidence, "lost_at_least": True})
    return check, []


def lost_workers(lost: Sequence[str]) -> Iterator[Doubt]:
    """The last operations of these workers, which the history lacks, may explain a violation."""
    if lost:
        workers = "a worker" if len(lost) == 1 else f"{len(lost)} workers"
        text = f"{workers} on another machine died with unrecorded operations"
        yield Doubt(LOST_WORKER, text, A_VIOLATION, _BUT, {"unsalvaged_workers": len(lost)}, keeps_proof=True)


def of_other_writers(
    check: Check, case: Case, workload: str, rest_of: Callable[[Check, Collection[str]], Check | None]
) -> Doubted:
    """A name proves no violation if an earlier run, another program or another workload wrote it too.

    `rest_of` returns the violation that remains of a check without these names, or None.
    """
    older, shared = case.older_data.get(workload, []), case.shared_keys.get(workload, SharedKeys([], [], False))
    is_violated, names = check.verdict == INVALID, {*older, *shared.names}
    if not names or not (is_violated or (shared.is_same_data and check.verdict in (VALID, UNKNOWN))):
        return check, []
    accused = _accused(check) if is_violated and workload == KEYS else names
    why_old = Advised(
        "may have held data before this run, and cannot be checked", "begin the script's keys with self.keys.prefix"
    )
    remedy = "give each kind of operation its own keys"
    if workload in OF_TRANSACTIONS and not OF_TRANSACTIONS.isdisjoint(shared.writers):
        remedy += ", and pass lists=False to every transaction on registers"
    users = f"used by operations of the {workload} workload and written by those of {' and '.join(shared.writers)}"
    why_shared = Advised(f"cannot be checked: {users}", remedy)
    clauses, counts = [], {}
    kinds = ("keys_with_older_data", older, why_old), ("keys_of_other_workloads", shared.names, why_shared)
    for field, listed, why in kinds:
        if excused := [name for name in listed if name in accused]:
            clauses.append(prefixed(f"{name_some(excused)} ", why))
            counts[field] = len(excused)
    if not clauses:
        return check, []
    rest, reason = rest_of(check, names) if is_violated else None, joined(clauses)
    if rest:  # its counts may include those names, so its finding must have the reservation too
        check = replace(rest, reason=_BUT.format(reason=rest.reason, doubt=reason), findings=())
        check = stating(check, sentence=_BUT.format(reason=rest.reason, doubt=reason.sentence))
    unknown_keys = sorted(accused & names) if is_violated and workload == KEYS else ()
    check = replace(check, evidence=check.evidence | counts, unknown_keys=(*check.unknown_keys, *unknown_keys))
    return check, [] if rest else [Doubt(SHARED_KEYS, reason, ANY_RESULT)]


def _accused(check: Check) -> set[str]:
    return set(check.invalid_keys or filter(None, [(check.counterexample or {}).get("key")]))


def _without_keys(check: Check, names: Collection[str]) -> Check | None:
    """The checks of single keys name those that they accuse, and need not be repeated."""
    example = None if (check.counterexample or {}).get("key") in names else check.counterexample
    proven = tuple(key for key in check.invalid_keys if key not in names)
    return replace(check, invalid_keys=proven, counterexample=example) if proven else None


def replaced_replies(case: Case) -> Iterator[Doubt]:
    """A store's client may take an injected status for a refusal, and fail or repeat a write that was applied.

    Its retries are not recorded, so only an unknown operation for each replaced reply shows that it did not.
    """
    if case.latency is None:
        return
    for one in InjectedStatus.all_of(case.faults):
        end_s = None if one.to_ns is None else one.to_ns // NS_PER_S + 2
        _, failed, unknown, _ = case.latency.outcomes(None, one.from_ns // NS_PER_S, end_s)
        if one.replaced and (failed or unknown < one.replaced):
            text = f"the store's client may have taken a reply of replace={one.status} for a refusal"
            remedy = "keep that status out of `refusals`, and select only writes, as with method=PUT"
            yield Doubt(INJECTED_STATUS, Advised(text, remedy), A_VIOLATION, _BUT)


def _affects(damage: Collection[str], sources: Collection[str]) -> bool:
    return any(name.partition("/")[0] in sources for name in damage)

"""What a check may still say when records are missing: those of a lost worker, or those in a damaged file.

A write that is in no history can explain a value that nobody seems to have written, and a fault that is in no record
can explain an outage. A violation that the missing records might explain is therefore only UNKNOWN.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.data.shared_keys import OF_TRANSACTIONS, SharedKeys
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Check
from swarmproof.records.clocks import CLOCKS_JSON
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.run.faults import InjectedStatus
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
    "services": (FAULTS_JSONL, OBSERVATIONS_FORMAT.files, RUN_JSON),
    "targets": (*_TIMELINE, TRAFFIC_FORMAT.files),
    "thresholds": ("latency", FAULTS_JSONL, RUN_JSON),
}
_REPLIES: Final = ("violations", "latency")

#: Evidence that reports show as proven. An undecided check drops the former, and has None for the latter.
_ACCUSATIONS: Final = frozenset({"lost_writes", "duplicated_writes", "losses", "examples", "marks"})
_LEDGER_COUNTS: Final = frozenset({"lost", "duplicated", "refused_present"})
_EDIT_COUNTS: Final = frozenset({"lost_edits", "came_back", "wrong_contents", "refused_edits", "stale_reads"})


def softened(check: Check, case: Case) -> Check:
    """Return a check of keys or of the run as far as the records support it."""
    if check.name in _OF_HISTORY:
        check = unless_reply_was_replaced(without_uncheckable(check, case, KEYS, _without_keys), case)
        return with_damaged_history(unproven(check, case.unsalvaged_workers), case.damage)
    if _affects(case.damage, _DEPENDS_ON.get(check.kind, _TIMELINE)):
        return without_verdict(check)
    if check.name == "protocol" and _affects(case.damage, _REPLIES):
        return replace(check, reason=_partial(check)) if check.verdict == INVALID else without_verdict(check)
    return check


def with_damaged_history(check: Check, damage: Collection[str]) -> Check:
    """Return the check of a workload as far as the records support it. `damage` names the damaged files."""
    if _affects(damage, _HISTORY):
        return without_verdict(check)
    if RECORDS_JSON in damage and "lost_writes" in check.evidence:  # nothing shows that the history is complete
        return replace(check, evidence={**check.evidence, "lost_at_least": True})
    return check


def unproven(check: Check, lost: Sequence[str]) -> Check:
    """The check of a history that lacks the last operations of these workers."""
    if not lost or check.verdict != INVALID:
        return check
    workers = "a worker" if len(lost) == 1 else f"{len(lost)} workers"
    reason = f"{check.reason} - but {workers} on another machine died with unrecorded operations"
    evidence = {**check.evidence, "unsalvaged_workers": len(lost)}
    return replace(check, verdict=UNKNOWN, reason=reason, evidence=evidence)


def without_uncheckable(
    check: Check, case: Case, workload: str, rest_of: Callable[[Check, Collection[str]], Check | None]
) -> Check:
    """A name proves no violation if an earlier run, another program or another workload wrote it too.

    `rest_of` returns the violation that remains of a check without these names, or None.
    """
    older, shared = case.older_data.get(workload, []), case.shared_keys.get(workload, SharedKeys([], [], False))
    is_violated, names = check.verdict == INVALID, {*older, *shared.names}
    if not names or not (is_violated or (shared.is_same_data and check.verdict in (VALID, UNKNOWN))):
        return check
    accused = _accused(check) if is_violated and workload == KEYS else names
    why_old = "may have held data before this run, and cannot be checked; begin the script's keys with self.keys.prefix"
    why_shared = (
        f"cannot be checked: used by operations of the {workload} workload and written by those of "
        f"{' and '.join(shared.writers)}; give each kind of operation its own keys"
    )
    if workload in OF_TRANSACTIONS and not OF_TRANSACTIONS.isdisjoint(shared.writers):
        why_shared += ", and pass lists=False to every transaction on registers"
    clauses, counts = [], {}
    kinds = ("keys_with_older_data", older, why_old), ("keys_of_other_workloads", shared.names, why_shared)
    for field, listed, why in kinds:
        if excused := [name for name in listed if name in accused]:
            clauses.append(f"{name_some(excused)} {why}")
            counts[field] = len(excused)
    if not clauses:
        return check
    rest, reason = rest_of(check, names) if is_violated else None, "; ".join(clauses)
    check = replace(rest, reason=f"{rest.reason} - but {reason}") if rest else without_verdict(check, reason)
    unknown_keys = sorted(accused & names) if is_violated and workload == KEYS else ()
    return replace(check, evidence=check.evidence | counts, unknown_keys=(*check.unknown_keys, *unknown_keys))


def _accused(check: Check) -> set[str]:
    return set(check.invalid_keys or filter(None, [(check.counterexample or {}).get("key")]))


def _without_keys(check: Check, names: Collection[str]) -> Check | None:
    """The checks of single keys name those that they accuse, and need not be repeated."""
    example = None if (check.counterexample or {}).get("key") in names else check.counterexample
    proven = tuple(key for key in check.invalid_keys if key not in names)
    return replace(check, invalid_keys=proven, counterexample=example) if proven else None


def unless_reply_was_replaced(check: Check, case: Case) -> Check:
    """A store's client may take an injected status for a refusal, and fail or repeat a write that was applied.

    Its retries are not recorded, so only an unknown operation for each replaced reply shows that it did not.
    """
    if check.verdict != INVALID or case.latency is None:
        return check
    for one in InjectedStatus.all_of(case.faults):
        end_s = None if one.to_ns is None else one.to_ns // NS_PER_S + 2
        _, failed, unknown, _ = case.latency.outcomes(None, one.from_ns // NS_PER_S, end_s)
        if one.replaced and (failed or unknown < one.replaced):
            reason = (
                f"{check.reason} - but the store's client may have taken a reply of replace={one.status} for a "
                "refusal; keep that status out of `refusals`, and select only writes, as with method=PUT"
            )
            return without_verdict(check, reason)
    return check


def _affects(damage: Collection[str], sources: Collection[str]) -> bool:
    return any(name.partition("/")[0] in sources for name in damage)


def _partial(check: Check) -> str:
    return f"in the records that are left: {check.reason}"


def without_verdict(check: Check, reason: str = "") -> Check:
    """Remove the verdict, and all that presents a violation as proven. The default `reason` is incomplete records."""
    if check.verdict == NOT_APPLICABLE:
        return check
    evidence = {name: value for name, value in check.evidence.items() if name not in _ACCUSATIONS}
    if LEDGER in evidence:
        evidence |= dict.fromkeys(_LEDGER_COUNTS | (_EDIT_COUNTS & evidence.keys()))
    if check.name == "thresholds":
        evidence["results"] = [{**one, "holds": None} for one in evidence.get("results", ())]
    return replace(
        check,
        verdict=UNKNOWN,
        reason=reason or _partial(check),
        evidence=evidence if reason else evidence | {"incomplete_records": True},
        brief="",
        counterexample=None,
        explanation=None,
        invalid_keys=(),
        rulings=tuple(replace(one, effect=UNKNOWN) if one.effect == INVALID else one for one in check.rulings),
    )

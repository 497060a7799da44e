"""What a check may still say when records are missing: those of a lost worker, or those in a damaged file.

A write that is in no history can explain a value that nobody seems to have written, and a fault that is in no record
can explain an outage. A violation that the missing records might explain is therefore only UNKNOWN.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.data.shared_keys import OF_TRANSACTIONS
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
_KEYS_NAMED: Final = 3
_REPLIES: Final = ("violations", "latency")

#: Evidence that reports show as proven. An undecided check drops the former, and has None for the latter.
_ACCUSATIONS: Final = frozenset({"lost_writes", "duplicated_writes", "losses", "examples", "marks"})
_LEDGER_COUNTS: Final = frozenset({"lost", "duplicated", "refused_present"})
_EDIT_COUNTS: Final = frozenset({"lost_edits", "came_back", "wrong_contents", "refused_edits", "stale_reads"})


def softened(check: Check, case: Case) -> Check:
    """Return a check of keys or of the run as far as the records support it."""
    if check.name in _OF_HISTORY:
        for unchecked in uncheckable_keys(case, KEYS):
            check = _without_keys(check, unchecked)
        return with_damaged_history(
            unproven(unless_reply_was_replaced(check, case), case.unsalvaged_workers), case.damage
        )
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


class _Uncheckable(NamedTuple):
    """Keys with writes that their workload's history lacks, so that they prove no violation."""

    names: Sequence[str]
    #: What follows their names in the reason, and the field of the evidence that counts them.
    why: str
    field: str
    #: Whether they also rule out "valid".
    is_certain: bool = False

    def reason(self, names: Sequence[str]) -> str:
        return f"{name_some(names, _KEYS_NAMED)} {self.why}"


def uncheckable_keys(case: Case, workload: str) -> list[_Uncheckable]:
    """Those that an earlier run or another program wrote, and those that another workload of this run writes."""
    found = []
    if older := case.older_keys if workload == KEYS else case.older_objects.get(workload):
        why = "may have held data before this run, and cannot be checked; begin the script's keys with self.keys.prefix"
        found.append(_Uncheckable(older, why, "keys_with_older_data"))
    if shared := case.shared_keys.get(workload):
        why = (
            f"cannot be checked: used by operations of the {workload} workload and written by those of "
            f"{' and '.join(shared.writers)}; give each kind of operation its own keys"
        )
        if workload in OF_TRANSACTIONS and not OF_TRANSACTIONS.isdisjoint(shared.writers):
            why += ", and pass lists=False to every transaction on registers"
        found.append(_Uncheckable(shared.names, why, "keys_of_other_workloads", shared.is_same_data))
    return found


def without_objects(check: Check, of_others: Callable[[], Sequence[Check]], keys: _Uncheckable) -> Check:
    """A violation holds only if `of_others`, the checks of the workload's other objects, have it too."""
    if check.verdict != INVALID:
        return _unless_certain(check, keys)
    if proven := next((one for one in of_others() if (one.name, one.verdict) == (check.name, INVALID)), None):
        reason = f"{proven.reason} - but {keys.reason(keys.names)}"
        return replace(proven, reason=reason, evidence=proven.evidence | {keys.field: len(keys.names)})
    return _excused(check, keys, keys.names)


def _without_keys(check: Check, keys: _Uncheckable) -> Check:
    """The same for the checks of single keys, which name the keys that they accuse."""
    if check.verdict != INVALID:
        return _unless_certain(check, keys)
    shown = (check.counterexample or {}).get("key")
    accused = check.invalid_keys or ((shown,) if shown else ())
    if not (excused := sorted(set(accused).intersection(keys.names))):
        return check
    if proven := tuple(key for key in accused if key not in excused):
        check = replace(
            check,
            reason=f"{check.reason} - but {keys.reason(excused)}",
            evidence=check.evidence | {keys.field: len(excused)},
            invalid_keys=proven,
            counterexample=None if shown in excused else check.counterexample,
        )
    else:
        check = _excused(check, keys, excused)
    return replace(check, unknown_keys=(*check.unknown_keys, *excused))


def _unless_certain(check: Check, keys: _Uncheckable) -> Check:
    return _excused(check, keys, keys.names) if keys.is_certain and check.verdict in (VALID, UNKNOWN) else check


def _excused(check: Check, keys: _Uncheckable, names: Sequence[str]) -> Check:
    check = without_verdict(check, keys.reason(names))
    return replace(check, evidence=check.evidence | {keys.field: len(names)})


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

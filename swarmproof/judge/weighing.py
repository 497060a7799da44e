"""Weighs the findings of a check against its observations, the doubts about it, and the claim.

An observation can only make a check worse. A doubt is an UNKNOWN finding that takes the place of the check's findings.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from swarmproof.core.listing import some_clauses
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import THRESHOLDS, TOLERATED
from swarmproof.judge.kinds.table import kind_of_observation
from swarmproof.judge.observations.rulings import Ruling, attributed, unexplained
from swarmproof.judge.questions import EXPLAINED, FAILING, INVALID, NOT_APPLICABLE, NOT_CLAIMED, TEST, UNKNOWN, VALID
from swarmproof.records.histories.ledgers import LEDGER

#: A reason names so many observations; verdict.json has so many of each check.
_NAMED: Final = 3
_KEPT: Final = 100

#: Evidence that reports show as proven. An undecided check drops the former, and has None for the latter.
_ACCUSATIONS: Final = frozenset({"lost_writes", "duplicated_writes", "losses", "examples", "marks"})
_LEDGER_COUNTS: Final = frozenset({"lost", "duplicated", "refused_present"})
_EDIT_COUNTS: Final = frozenset({"lost_edits", "came_back", "wrong_contents", "refused_edits", "stale_reads"})


def apply_rulings(check: Assessment, rulings: Sequence[Ruling]) -> Assessment:
    """Replace the check's observations with the rulings on them, which come worst first."""
    if not rulings:
        return check
    check, worst = attach_rulings(replace(check, observations=()), rulings[:_KEPT]), rulings[0].effect
    if worst not in (INVALID, UNKNOWN) or check.verdict in (INVALID, worst):
        return check
    deciding = [ruling for ruling in rulings if ruling.effect == worst]
    first, *others = unexplained(deciding)
    headline = replace(first, details=some_clauses([ruling.sentence for ruling in deciding], _NAMED))
    earlier = [finding for finding in check.findings if finding.effect in FAILING]
    return replace(check, findings=[headline, *others, *earlier], sums_up_observations=False)


def attach_rulings(check: Assessment, rulings: Sequence[Ruling]) -> Assessment:
    """Add rulings without changing the verdict. They can make the kind of the headline more specific."""
    check = replace(check, rulings=(*check.rulings, *rulings))
    explained = (kind_of_observation(ruling.kind) for ruling in rulings if ruling.effect == EXPLAINED)
    violations = (kind for kind in explained if kind.question != TEST)
    if check.verdict == VALID and any(kind.is_always_listed and not kind.by_fault for kind in violations):
        return check.with_headline(replace(check.headline, kind=TOLERATED))
    return check.with_headline(attributed(check.headline, rulings)) if check.sums_up_observations else check


def doubt_pass(check: Assessment, doubt: Finding) -> Assessment:
    """Make the check UNKNOWN if it passed."""
    return _undecided(check, doubt) if check.verdict == VALID else check


def doubt_violation(check: Assessment, doubt: Finding, *, keeps_proof: bool = False) -> Assessment:
    """Make the check UNKNOWN if it is INVALID. With `keeps_proof`, its counts and counterexample are still shown."""
    if check.verdict != INVALID:
        return check
    sentence = f"a violation is not proven: {doubt.sentence}"
    doubt = replace(doubt, sentence=sentence, details=with_reservation(check.reason, doubt.full_text))
    return _undecided(check if keeps_proof else _unproven(check), doubt)


def doubt_result(check: Assessment, doubt: Finding) -> Assessment:
    """Make the check UNKNOWN whatever it found, and withdraw its proof."""
    return check if check.verdict == NOT_APPLICABLE else _undecided(_unproven(check), doubt)


def beyond_claim(check: Assessment) -> Assessment:
    """Keep a check from failing the run, because it asks for more than was claimed."""
    if check.verdict not in (INVALID, UNKNOWN):
        return check
    evidence = {**check.evidence, "undecided": check.verdict == UNKNOWN}
    if check.counterexample is not None:
        evidence["example"] = check.counterexample["sentence"]
    findings = [replace(check.headline, effect=NOT_CLAIMED, next_step="")]
    return replace(
        _without_example(check), findings=findings, evidence=evidence, unknown_keys=(), verdict_if_claimed=check.verdict
    )


def with_reservation(reason: str, doubt: str) -> str:
    return f"{reason} - but {doubt}"


def without_accusations(evidence: Mapping[str, Any]) -> dict[str, Any]:
    """Return the evidence without all that presents a violation as proven."""
    kept = {name: value for name, value in evidence.items() if name not in _ACCUSATIONS}
    return kept | dict.fromkeys(_LEDGER_COUNTS | (_EDIT_COUNTS & kept.keys())) if LEDGER in kept else kept


def with_undecided_limits(evidence: Mapping[str, Any], *, keeps_misses: bool = False) -> dict[str, Any]:
    """Return the evidence of the check `thresholds` without the answers of its limits, including the default."""

    def undecided(result: dict[str, Any]) -> dict[str, Any]:
        return result if keeps_misses and result["holds"] is False else result | {"holds": None}

    changes = {"results": list(map(undecided, evidence["results"]))} if "results" in evidence else {}
    return {**evidence, **changes, **({"default": undecided(evidence["default"])} if "default" in evidence else {})}


def _undecided(check: Assessment, doubt: Finding) -> Assessment:
    finding = replace(doubt, question=check.question, effect=UNKNOWN)
    return replace(check, findings=[finding], sums_up_observations=False)


def _unproven(check: Assessment) -> Assessment:
    evidence = without_accusations(check.evidence)
    if check.kind == THRESHOLDS:
        evidence = with_undecided_limits(evidence)
    rulings = (replace(ruling, effect=UNKNOWN) if ruling.effect == INVALID else ruling for ruling in check.rulings)
    writes = replace(check.writes, lost=None, duplicated=0, marks=(), listed=None, lacks_stored_entries=False)
    return replace(_without_example(check), evidence=evidence, writes=writes, brief="", rulings=tuple(rulings))


def _without_example(check: Assessment) -> Assessment:
    return replace(check, counterexample=None, explanation=None, invalid_keys=())

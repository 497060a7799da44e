"""Weighs what a check found against its observations and the doubts about it, and returns its findings.

No other module changes the verdict of a check. They contribute a `Finding` or a `Ruling`, which can only make it
worse, or a `Doubt`, which can only make it UNKNOWN.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final

from swarmproof.core.advice import Advised
from swarmproof.core.listing import and_more, name_some, some_clauses
from swarmproof.judge.kinds import DUPLICATES, LOST_WRITES, TOLERATED, UNREAD_DATA
from swarmproof.judge.kinds.table import kind_of_check, kind_of_observation
from swarmproof.judge.questions import (
    DATA,
    EFFECTS,
    EXPLAINED,
    FAILING,
    INVALID,
    MISSED,
    NOT_CLAIMED,
    NOTED,
    UNKNOWN,
    VALID,
    Finding,
    Question,
)
from swarmproof.records.histories.ledgers import LEDGER

if TYPE_CHECKING:
    from swarmproof.judge.verdict import Check, Ruling

#: What a doubt can be about.
A_PASS: Final = (VALID,)
A_VIOLATION: Final = (INVALID,)
ANY_RESULT: Final = (VALID, INVALID, UNKNOWN, MISSED, NOT_CLAIMED)

#: A reason names so many observations; verdict.json has so many of each check.
_NAMED: Final = 3
_KEPT: Final = 100

#: Evidence that reports show as proven. An undecided check drops the former, and has None for the latter.
_ACCUSATIONS: Final = frozenset({"lost_writes", "duplicated_writes", "losses", "examples", "marks"})
_LEDGER_COUNTS: Final = frozenset({"lost", "duplicated", "refused_present"})
_EDIT_COUNTS: Final = frozenset({"lost_edits", "came_back", "wrong_contents", "refused_edits", "stale_reads"})


@dataclass(frozen=True, slots=True)
class Doubt:
    """Why a result of a check proves nothing."""

    #: The kind and the sentence of the finding that replaces the result. The text may be `Advised`.
    kind: str
    text: str
    about: tuple[str, ...] = A_PASS
    #: The check's new reason, and additions to its evidence.
    wording: str = "{doubt}"
    evidence: Mapping[str, Any] = field(default_factory=dict)
    #: Whether the counts and the counterexample of a violation are still shown.
    keeps_proof: bool = False


def weigh(
    check: "Check", doubts: Iterable[Doubt] = (), *, rulings: Sequence["Ruling"] = (), is_claimed: bool = True
) -> "Check":
    """Return the check as it counts. `rulings` are those on its observations, the worst first."""
    for finding in check.findings:
        if _worsens(finding.effect, check):
            check = replace(check, verdict=finding.effect, reason=finding.sentence)
    if rulings:
        check = _with_rulings(check, rulings)
    for doubt in doubts:
        if check.verdict in doubt.about:
            check = _with_doubt(check, doubt)
    return _unclaimed(check) if not is_claimed and check.verdict in (INVALID, UNKNOWN) else check


def findings_of(check: "Check") -> list[Finding]:
    """Return the findings of a weighed check. The worst has its verdict as its effect."""
    observed = _of_rulings(check, check.rulings)
    if check.verdict not in EFFECTS:
        return [finding for finding in observed if finding.effect == NOTED]
    stated = list(check.findings)
    if all(finding.effect != check.verdict for finding in stated):
        stated.insert(0, _main_finding(check))
    covered = {(finding.question, finding.effect) for finding in stated}
    found = [_completed(finding, check) for finding in stated]
    found += [finding for finding in observed if (finding.question, finding.effect) not in covered]
    answered = {finding.question for finding in found if finding.effect != NOTED}
    if "acknowledged_writes" in check.evidence and DATA not in answered:
        found.append(_of_kept_writes(check))
    return [finding for finding in found if finding.effect == NOTED or finding.rank >= EFFECTS.index(check.verdict)]


def stating(check: "Check", **fields: Any) -> "Check":
    """Return the check with other fields in its finding, such as a `sentence` that is shorter than its reason."""
    main = _main_finding(check)
    return replace(check, findings=(replace(main, **fields), *(other for other in check.findings if other != main)))


def without_accusations(evidence: Mapping[str, Any]) -> dict[str, Any]:
    """Return the evidence without all that presents a violation as proven."""
    kept = {name: value for name, value in evidence.items() if name not in _ACCUSATIONS}
    return kept | dict.fromkeys(_LEDGER_COUNTS | (_EDIT_COUNTS & kept.keys())) if LEDGER in kept else kept


def _worsens(effect: str, check: "Check") -> bool:
    return effect in (INVALID, UNKNOWN) and check.verdict not in (INVALID, effect)


def _with_rulings(check: "Check", rulings: Sequence["Ruling"]) -> "Check":
    ruled, worst = replace(check, observations=(), rulings=(*check.rulings, *rulings[:_KEPT])), rulings[0].effect
    if not _worsens(worst, check):
        return ruled
    deciding = [ruling for ruling in rulings if ruling.effect == worst]
    earlier = [finding for finding in findings_of(ruled) if finding.effect in FAILING]
    reason = some_clauses([ruling.sentence for ruling in deciding], _NAMED)
    return replace(ruled, verdict=worst, reason=reason, findings=(*_of_rulings(check, deciding), *earlier))


def _with_doubt(check: "Check", doubt: Doubt) -> "Check":
    text = Advised.of(doubt.text)
    sentence = f"a violation is not proven: {text.sentence}" if doubt.about == A_VIOLATION else text.sentence
    finding = Finding(_question_of(check), doubt.kind, "", UNKNOWN, sentence, text.next_step)
    if doubt.about != A_PASS and not doubt.keeps_proof:
        evidence = without_accusations(check.evidence)
        if check.name == "thresholds":
            evidence["results"] = [{**result, "holds": None} for result in evidence.get("results", ())]
        rulings = (replace(ruling, effect=UNKNOWN) if ruling.effect == INVALID else ruling for ruling in check.rulings)
        check = replace(_without_proof(check), evidence=evidence, brief="", rulings=tuple(rulings))
    reason, evidence = doubt.wording.format(reason=check.reason, doubt=text), {**check.evidence, **doubt.evidence}
    return replace(check, verdict=UNKNOWN, reason=reason, evidence=evidence, findings=(finding,))


def _unclaimed(check: "Check") -> "Check":
    evidence = {**check.evidence, "undecided": check.verdict == UNKNOWN}
    if check.counterexample is not None:
        evidence["example"] = check.counterexample["sentence"]
    return replace(_without_proof(check), verdict=NOT_CLAIMED, evidence=evidence, unknown_keys=(), findings=())


def _without_proof(check: "Check") -> "Check":
    return replace(check, counterexample=None, explanation=None, invalid_keys=())


def _question_of(check: "Check") -> Question:
    if check.question is not None:
        return Question(check.question)
    return DATA if "acknowledged_writes" in check.evidence else kind_of_check(check.kind).question


def _main_finding(check: "Check") -> Finding:
    """The finding that a check has stated for its verdict, or else the one that its reason amounts to."""
    if stated := next((finding for finding in check.findings if finding.effect == check.verdict), None):
        return stated
    text = Advised.of(check.reason, check.next_step)
    subject = check.name.removeprefix(check.family).strip() if check.family else ""
    finding = Finding(_question_of(check), check.kind, subject, check.verdict, text.sentence, check=check.name)
    if check.verdict == VALID:
        return finding
    if check.verdict == INVALID and check.evidence.get("lost_writes"):
        finding = replace(finding, kind=LOST_WRITES)
    elif check.verdict == INVALID and check.evidence.get("duplicated_writes"):
        finding = replace(finding, kind=DUPLICATES)
    elif observed := _of_rulings(check, [ruling for ruling in check.rulings if ruling.effect == check.verdict]):
        finding = replace(observed[0], sentence=text.sentence)  # the reason sums them up
    return replace(finding, next_step=check.next_step or text.next_step or finding.next_step)


def _completed(finding: Finding, check: "Check") -> Finding:
    """Add what may become known only after a check has stated its finding."""
    finding = replace(finding, check=check.name)
    if finding.effect != check.verdict:
        return finding
    if finding.effect != VALID:
        of_store = (check.explanation or {}).get("next_step", "") if finding.effect == INVALID else ""
        return replace(finding, next_step=of_store or finding.next_step)
    rules = (kind_of_observation(ruling.kind) for ruling in check.rulings if ruling.effect == EXPLAINED)
    if any(rule.is_always_listed and not rule.by_fault for rule in rules):
        return replace(finding, kind=TOLERATED)
    return replace(finding, examined=int(check.examined.operations)) if check.examined else finding


def _of_kept_writes(check: "Check") -> Finding:
    """A check that failed for a wrong read has still looked for lost writes."""
    facts = check.evidence
    if check.verdict != INVALID or facts.get("lost_writes") != 0 or facts.get("lost_at_least"):
        return Finding(DATA, UNREAD_DATA, "", UNKNOWN, "lost writes could not be ruled out", check=check.name)
    examined = check.examined.operations if check.examined else 0
    return Finding(DATA, check.kind, "", VALID, "no acknowledged write was lost", "", check.name, examined)


def _of_rulings(check: "Check", rulings: Iterable["Ruling"]) -> list[Finding]:
    """Return one finding for each kind of observation that nothing explains."""
    groups: dict[tuple[str, str], list[Ruling]] = {}
    for ruling in rulings:
        if ruling.effect in (INVALID, UNKNOWN, NOTED):
            groups.setdefault((ruling.kind, ruling.effect), []).append(ruling)
    found = []
    for (kind, effect), (first, *others) in groups.items():
        sentence = replace(first, text=Advised.of(first.text, first.next_step).sentence).sentence
        sentence += and_more(len(others), before=", ", after=" of this kind")
        rule = kind_of_observation(kind)
        if others and rule.names_subjects:
            sentence += f" ({name_some([ruling.subject for ruling in others])})"
        found.append(Finding(rule.question, kind, first.subject, effect, sentence, first.next_step, check.name))
    return found

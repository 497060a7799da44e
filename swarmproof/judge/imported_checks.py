"""The border of the judge: converts the `Check` of a plugin, an export or an old verdict.json to an `Assessment`.

Such a check has only a verdict, a reason and evidence, so this is the one place that reads meaning from those.
"""

from dataclasses import replace

from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment, WriteCounts
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds.table import kind_of_check
from swarmproof.judge.public_check import Check, is_derived, origin_of
from swarmproof.judge.questions import DATA, FAILING, INVALID, NOT_CLAIMED, NOTED, UNKNOWN, Question
from swarmproof.judge.weighing import attach_rulings


def assessment_of(check: Check) -> Assessment:
    """A check that swarmproof derived, and that nobody changed, needs no conversion."""
    return origin_of(check) or _convert(check)


def _convert(check: Check) -> Assessment:
    # Derived findings may be outdated: a plugin can change the verdict or the reason of a built-in check.
    stated = [finding for finding in check.findings if not is_derived(finding)]
    writes = _write_counts(check, has_findings=bool(stated))
    question = Question(check.question) if check.question else None if writes.acknowledged is None else DATA
    own = next((finding for finding in stated if finding.effect == check.verdict), None)
    headline = replace(own, details=check.reason) if own else _headline(check, writes, question)
    findings = [headline if finding is own else finding for finding in stated] if own else [headline, *stated]
    findings = [found for found in findings if found.effect in (INVALID, UNKNOWN, NOTED) or found.rank >= headline.rank]
    assessment = Assessment(
        check.name,
        [finding.with_diagnosis(finding.next_step) for finding in findings],
        check.evidence,
        check.counterexample,
        writes=writes,
        examined=check.examined,
        not_checked=check.not_checked,
        observations=check.observations,
        invalid_keys=check.invalid_keys,
        unknown_keys=check.unknown_keys,
        brief=check.brief,
        family=check.family,
        sums_up_observations=not stated and headline.kind == check.kind,
        stated_question=question,
    )
    if check.verdict == NOT_CLAIMED:
        assessment.verdict_if_claimed = UNKNOWN if check.evidence.get("undecided") else INVALID
    return attach_rulings(assessment, check.rulings).with_explanation(check.explanation)


def _headline(check: Check, writes: WriteCounts, question: Question | None) -> Finding:
    """Return the finding that the verdict and the reason of a check amount to."""
    next_step = check.next_step if check.verdict in FAILING else ""
    sentence = Message.from_record(check.reason, check.next_step).sentence
    for derived in filter(is_derived, check.findings):
        if (derived.effect, derived.details) != (check.verdict, check.reason):
            next_step = "" if next_step == derived.next_step else next_step  # it was advice on another result
        elif derived.kind in (derived.check, writes.violation):
            sentence = derived.sentence
        else:
            return derived.with_diagnosis(next_step)
    kind = (writes.violation if check.verdict == INVALID else None) or check.kind
    subject = check.name.removeprefix(check.family).strip() if check.family else ""
    question = question or kind_of_check(check.kind).question
    return Finding(question, kind, subject, check.verdict, sentence, next_step, details=check.reason)


def _write_counts(check: Check, *, has_findings: bool) -> WriteCounts:
    """Read the entries that `Losses.as_check` writes, and that a plugin may also set itself."""
    evidence = check.evidence
    return WriteCounts(
        evidence.get("acknowledged_writes"),
        evidence.get("lost_writes"),
        evidence.get("duplicated_writes") or 0,
        is_lower_bound=bool(evidence.get("lost_at_least")),
        marks=evidence.get("marks", ()),
        headline_total=None if has_findings or check.family else evidence.get("acknowledged_writes"),
        is_follower=bool(evidence.get("follows")),
        is_omitted=bool(evidence.get("losses_undecided")),
    )

"""The checks of a `Resource`: that of its ledger, with what was left out, and one for each race."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.judge.checker import Asked
from swarmproof.judge.gaps import without_verdict
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, Examined, grouped, plural
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.entry_values import digest_of, fields_of
from swarmproof.records.histories.ledgers import CHANGE
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.entry_audit import EntryAudit
from swarmproof.workloads.ledger.checking.findings import (
    LOST_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Cause,
    Conclusion,
    Doubt,
)
from swarmproof.workloads.ledger.checking.resource_coverage import BlindDeletions, blind_deletions
from swarmproof.workloads.ledger.checking.resource_history import ResourceFacts
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, REFUSED, LedgerHistory

#: By race: its subject, what a violation is, and what a pass is.
_WORDS: Final = {
    notes.FIELD_RACE: (
        "concurrent updates of two fields",
        "the update of one field undid that of another",
        "both held",
    ),
    notes.DELETE_RACE: ("an update against a deletion", "an update brought back a deleted object", "the deletion held"),
    notes.ETAG_RACE: ("one ETag used twice", "two updates with the same If-Match both succeeded", "one was refused"),
}
#: So many reasons for leaving out objects are listed.
_MAX_REASONS: Final = 8
#: So many of the objects that could not be deleted are named.
MAX_LEFT_BEHIND: Final = 20
_BLIND: Final = "a DELETE is not known to fail for a missing object, so read each object just before deleting it"


class _Coverage(NamedTuple):
    """What the ledger's own counts include although no read has checked it."""

    blind: BlindDeletions
    #: The absent objects that a DELETE without a clear outcome excuses.
    maybe_deleted: int
    #: The acknowledged updates that a read has confirmed or contradicted, and the others.
    checked_updates: int
    unchecked_updates: int


def _coverage(ledger: LedgerHistory, audit: EntryAudit | None, conclusion: Conclusion, asked: Asked) -> _Coverage:
    if audit is None:
        return _Coverage(blind_deletions(ledger, asked), 0, 0, 0)
    seen, unseen = audit.values.seen_edits, audit.values.unseen_edits
    wrong = min(unseen, len(conclusion.proven[LOST_EDITS]) + len(conclusion.proven[WRONG_CONTENTS]))
    return _Coverage(blind_deletions(ledger, asked), audit.maybe_deleted, seen + wrong, unseen - wrong)


def resource_checks(audit: Audit, conclusion: Conclusion, check: Check) -> list[Check]:
    """`check` is that of the ledger alone."""
    name, ledger = audit.name, audit.ledger
    facts = ledger.resource
    assert facts is not None
    covered = _coverage(ledger, audit.edits, conclusion, audit.asked)
    check = _with_duplicates(name, ledger, facts, _reworded(name, facts, covered, conclusion, check))
    check = _recounted(name, facts, covered, check)
    omitted = [one for one in check.not_checked if not one.startswith(f"duplicates in {name}")]
    planned = facts.plan.get("races", ()) if facts.proof else ()
    races = [
        _race(name, race, facts.races.get(race)) for race in planned if not facts.races.get(race, {}).get("why_not")
    ]
    observations = (*check.observations, *(_unchecked_parts(name, facts, covered) if check.verdict == VALID else ()))
    return [replace(check, not_checked=(*omitted, *_not_checked(name, facts)), observations=observations), *races]


def _recounted(name: str, facts: ResourceFacts, covered: _Coverage, check: Check) -> Check:
    """Count only the writes that were checked, and add what was left out or left behind."""
    unread, evidence = len(covered.blind.unread), check.evidence
    total = max(0, evidence["acknowledged_writes"] - unread - covered.maybe_deleted - covered.unchecked_updates)
    evidence = evidence | {
        "acknowledged_writes": total,
        "checked_updates": covered.checked_updates,
        "deleted_unread": unread,
        "left_behind": len(facts.left_behind),
        "left_behind_paths": [redact(one) for one in facts.left_behind[:MAX_LEFT_BEHIND]],
    }
    reason, omitted = check.reason, list(check.not_checked)
    if unread:
        omitted.append(f"whether {plural(unread, 'deleted object')} of {name} had been lost before: {_BLIND}")
    if facts.proof and not covered.checked_updates:
        why = "no read showed one" if evidence.get("changes") else "no update of an object of this test succeeded"
        omitted.append(f"updates of {name}: {why}")
        reason += ", but no update was checked" if check.verdict == VALID else ""
    examined = check.examined and replace(check.examined, operations=total)
    return replace(check, reason=reason, evidence=evidence, examined=examined, not_checked=tuple(omitted))


def _unchecked_parts(name: str, facts: ResourceFacts, covered: _Coverage) -> Iterator[Observation]:
    """What was declared and then left out may be just what is broken, so the headline must say it."""
    if facts.unproved_deletions:
        count = plural(facts.unproved_deletions, "deletion")
        text = f"{name}: {count} cannot be checked: {facts.proof['unproved'].get('delete')}"
        yield Observation(notes.UNPROVED_EDITS, name, text)
    for field, edits in facts.unproved_edits.items():
        text = f"{name}: {plural(edits, 'edit')} of {field} cannot be checked: {facts.proof['dropped'][field]}"
        yield Observation(notes.UNPROVED_EDITS, name, text)
    parts = [f"the field {field} was not checked: {why}" for field, why in facts.proof["dropped"].items()]
    if unread := len(covered.blind.unread):
        parts.append(f"{plural(unread, 'deleted object')} may have been lost before: {_BLIND}")
    for (what, why), keys in facts.skipped.items():
        parts.append(f"{what}{' of ' if what else ''}{plural(len(keys), 'object')} could not be checked: {why}")
    for text in parts[:_MAX_REASONS]:
        yield Observation(notes.UNCHECKED_PART, name, f"{name}: {text}")


def resource_doubts(audit: Audit) -> Iterator[Doubt]:
    """Doubt all findings if the requests of a resource are not understood, and a pass if too much was left out."""
    ledger = audit.ledger
    if (facts := ledger.resource) is None:
        return
    findings, why = audit.of(*audit.findings), facts.doubt
    if not facts.proof:
        problem = ledger.read_problem
        why = problem.describe(ledger.problem_detail, "the resource") if problem else "it was not proved"
    elif facts.excuses and not why and any(finding.kind != STALE_READS for finding in findings):
        why = f"objects are missing or differ, but the script may have caused that: {min(facts.excuses)}"
        why += f'; if it removes nothing, add harmless=["{min(facts.excuses)}"]'
    if why:
        yield Doubt(Cause.UNRELIABLE_RESOURCE, why, findings)
    else:
        yield from (Doubt(Cause.UNCHECKED_OBJECTS, text) for text in _unchecked_objects(audit, facts))


def _unchecked_objects(audit: Audit, facts: ResourceFacts) -> Iterator[str]:
    objects, created = len(set(filter(None, audit.writes.ids))), audit.writes.outcomes.count(ACKNOWLEDGED)
    unread, missing = blind_deletions(audit.ledger, audit.asked)
    if facts.suspects:
        count, reason = plural(len(facts.suspects), "object"), min(facts.suspects.values())
        yield f"{count} lost or changed, perhaps by the script: {reason}"
    if facts.unidentified:
        count, path = plural(len(facts.unidentified), "deleted object"), redact(facts.unidentified[0])
        yield f"{count} may have come back: {path} exists again, but another object may have got its id"
    if facts.misread:
        count = plural(len(facts.misread), "object")
        yield f"{count} may be lost: {redact(facts.misread[0])} was absent or differed before its parent was deleted"
    if 2 * len(facts.released) > objects:
        reason = max(facts.skipped, key=lambda key: (not key[0], len(facts.skipped[key] & facts.released)))[1]
        yield f"{grouped(len(facts.released))} of {plural(objects, 'object')} could not be checked: {reason}"
    if missing:
        count = plural(len(missing), "object")
        yield f"{count} may be lost: {redact(missing[-1])} was absent before its DELETE, which succeeded anyway"
    if unread and 2 * (len(unread) + len(facts.released)) > created:
        count = f"{grouped(len(unread))} of {plural(created, 'object')}"
        yield f"{count} may have been lost before their deletion: {_BLIND}"
    if facts.plan.get("has_list") and (not facts.listing or facts.listing["problem"]):
        yield f"the list could not be read: {facts.listing.get('problem', 'the run ended before')}"


def _reworded(name: str, facts: ResourceFacts, covered: _Coverage, conclusion: Conclusion, check: Check) -> Check:
    cause = conclusion.doubts[0].cause if conclusion.verdict == UNKNOWN else None
    if cause in (Cause.UNRELIABLE_RESOURCE, Cause.UNCHECKED_OBJECTS):
        evidence = without_verdict(check).evidence
        del evidence["incomplete_records"]
        return replace(check, evidence=evidence, observations=())
    # The ledger's remedy is a method that a resource lacks.
    if cause in (Cause.UNPROVED_FIELD, Cause.UNSEEN_EDITS) and conclusion.doubt(Cause.UNSEEN_EDITS):
        reasons = [*(why for _, why in facts.skipped), *facts.proof["dropped"].values()]
        why = f"no edit could be checked: {next(iter(reasons), 'edit a declared field, and read or keep the object')}"
        return replace(check, reason=f"{name}: {why}")
    if check.verdict == VALID and (left_out := len(facts.released) + len(covered.blind.unread)):
        return replace(check, reason=f"{check.reason}, except {plural(left_out, 'object')} not checked")
    return check


def _with_duplicates(name: str, ledger: LedgerHistory, facts: ResourceFacts, check: Check) -> Check:
    """A token that more objects have than requests have sent it shows a create that took effect twice."""
    if check.verdict == UNKNOWN or not facts.listing.get("strangers"):
        return check
    writes, sent, unanswered = ledger.writes, set(), Counter[tuple[str, str]]()
    for row, values in writes.field_values.items():
        pairs = [(field, digest_of(token)) for field, token in fields_of(values)]
        sent.update(pairs)
        if writes.outcomes[row] != REFUSED:
            unanswered.update(pairs * (writes.ids[row] is None))
    if facts.omissions or facts.excuses or facts.released:  # they may have created or copied objects
        return check
    edits = (step.values for step in ledger.steps if step.kind == CHANGE)
    sent -= (
        {(field, digest_of(token)) for values in edits for field, token in fields_of(values)}
        if facts.foreign_edits
        else set()
    )
    copies = Counter(
        min(pairs) for one in facts.listing["strangers"] if (pairs := list(sent.intersection(one.items())))
    )
    if not (count := len(copies - unanswered)):
        return check
    text = f"{plural(count, 'create')} took effect more than once: the list has their values under further ids"
    return replace(
        check,
        verdict=INVALID,
        reason=f"{check.reason}, and {text}" if check.verdict == INVALID else f"{name}: {text}",
        evidence=check.evidence | {"duplicated": count, "duplicated_writes": count},
    )


def _not_checked(name: str, facts: ResourceFacts) -> Iterator[str]:
    proof = facts.proof
    if not proof:
        yield f"races on {name}: the resource was not proved"
        return
    for field, why in proof["dropped"].items():
        yield f"the field {field} of {name}: {why}"
    if why := proof["unproved"].get("delete"):
        yield f"deletions of {name}: {why}"
    for field in proof["ignored_by_create"]:
        yield f"the first value of {field} in {name}: a create does not store it as it is sent"
    reasons = sorted(facts.skipped.items(), key=lambda item: -len(item[1]))
    for (what, why), keys in reasons[:_MAX_REASONS]:
        yield f"{what}{' of ' if what else ''}{plural(len(keys), 'object')} of {name}: {why}"
    if len(reasons) > _MAX_REASONS:
        yield f"objects of {name} for {plural(len(reasons) - _MAX_REASONS, 'further reason')}"
    yield from (f"in {name}, {what}" for what in sorted(facts.omissions))
    yield from (f"in {name}, the effect of {what}" for what in sorted(facts.excuses)[:_MAX_REASONS])
    if facts.foreign_edits:
        yield f"{plural(facts.foreign_edits, 'edit')} of objects in {name} that this test is not known to have created"
    if facts.plan.get("has_list"):
        yield f"duplicates in {name} that its list does not show, or that have no value from text()"
    else:
        yield f"duplicates in {name}: pass list="
    if len(proof["fields"]) > 1:
        yield f"whether an update of several fields of {name} is atomic"
    if not facts.plan.get("races"):
        yield f"races on {name}: races=False"
    for race, result in facts.races.items():
        if result["why_not"]:
            yield f"{_WORDS[race][0]} in {name}: {result['why_not']}"


def _race(name: str, race: str, result: Mapping[str, Any] | None) -> Check:
    """The verdict follows from the observation, unless that is tolerated."""
    subject, violation, success = _WORDS[race]
    result = result or {"pairs": 0, "tried": 0, "violations": 0, "problem": "the run ended before the race did"}
    pairs, violations, kind = int(result["pairs"]), int(result["violations"]), notes.RACE_KINDS[race]
    evidence = {"resource": name, "race": race, "tried": result["tried"], "pairs": pairs, "violations": violations}
    counted = plural(pairs, "overlapping pair")
    check = Check(f"race {name} {race}", VALID, f"{name}: {subject}: {success} in {counted}", evidence)
    evidence["errors"] = errors = int(result.get("errors", 0))
    if errors:
        check.reason += f"; {plural(errors, 'request')} got a 5xx"
    if busy := int(result.get("busy_pairs", 0)):
        evidence["busy_pairs"] = busy
        refusals = f"in {grouped(busy)} of {counted}, the server refused one request as busy"
        check.reason = f"{name}: {subject}: nothing was undone, but {refusals}"
        check.not_checked = (f"{subject} in {name} when both are carried out: {refusals}",)
    check.examined = Examined(max(1, pairs), "overlapping pairs")
    if violations:
        (first, second), outcome = result["example"]["requests"], result["example"]["result"]
        waiver = f'tolerate = ["{kind.replace(" ", "-")}{{{name}}}"]'
        check.reason = f"{name}: {violation} in {grouped(violations)} of {counted}, without a fault"
        check.evidence |= {"requests": [first, second], "result": outcome, "waiver": waiver}
        check.observations = (Observation(kind, name, check.reason),)
    if lost := result.get("lost"):  # no waiver of a race covers this
        text = f"an object was created and never deleted, but is gone, so a write was lost or the login ended: {lost}"
        check.evidence["lost_object"] = lost
        check.verdict, check.reason = UNKNOWN, f"{name}: {subject}: {text}"
    elif pairs < notes.MIN_PAIRS and not violations:
        check.reason = (
            f"{name}: {subject}: only {counted} of {result['tried']} counted, and {notes.MIN_PAIRS} are needed"
        )
        check.reason += f" ({result['problem']})" if result["problem"] else ""
        check.not_checked = (f"{subject} in {name}: too few pairs counted",)
        check.observations = (Observation(notes.UNTRIED_RACE, name, check.reason),)
    return check

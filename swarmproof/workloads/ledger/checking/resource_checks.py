"""The checks of a `Resource`: that of its ledger, with what was left out, and one for each race."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, Final

from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.kinds import DUPLICATES, RACE
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Examined, grouped, plural
from swarmproof.judge.weighing import without_accusations
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.ledgers import CHANGE, LEDGER, STALE_RESPONSES, UNSEEN_EDITS
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking.acknowledgements import advice_for, why_unacknowledged
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.checker import ResourceChecker
from swarmproof.workloads.ledger.checking.discrepancies import (
    LOST,
    LOST_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Cause,
    Conclusion,
    Uncertainty,
)
from swarmproof.workloads.ledger.checking.resource_history import ResourceFacts
from swarmproof.workloads.ledger.checking.reused_ids import digests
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
#: A finding quotes so many characters of a race's problem, which may have a response in it.
_QUOTED: Final = 80
_AVOID_REASON: Final = "change the script so that most objects get no such request, or check them with a Ledger"
_BLIND: Final = Message("a DELETE is not known to fail for a missing object", "read each object just before its DELETE")


def _has_fault(asked: Asked, from_ns: int, until_ns: int) -> bool:
    return any(fault.requested_ns <= until_ns and from_ns <= (fault.healed_ns or LARGEST) for fault in asked.faults)


def deleted_unread(facts: ResourceFacts, asked: Asked) -> int:
    """Count the objects whose loss a DELETE may have hidden. A read just before it vouches, unless a fault follows."""
    return sum(span is None or _has_fault(asked, *span) for span in facts.blind_deletions)


def resource_doubts(audit: Audit) -> Iterator[Uncertainty]:
    """Doubt all discrepancies if a resource's requests are not understood, and a pass if too much was left out."""
    ledger, facts = audit.ledger, audit.ledger.resource
    assert isinstance(facts, ResourceFacts)
    discrepancies, why = audit.of(*audit.discrepancies), facts.doubt
    excuses = facts.excuses | {name for name, span in facts.expiries.items() if not _has_fault(audit.asked, *span)}
    if not facts.proof:
        why = _why_unproved(ledger, facts)
    elif excuses and not why and any(discrepancy.kind != STALE_READS for discrepancy in discrepancies):
        text = f"objects are missing or differ, but the script may have caused that by sending {min(excuses)}"
        why = Message(text, f'if it removes nothing, add harmless=["{min(excuses)}"]')
    elif facts.created_as_deleted and not why and any(not found.written for found in audit.of(LOST, LOST_EDITS)):
        member = facts.created_as_deleted[0]
        text = f"objects are missing, but the script created some with the {member} of a deleted object"
        why = Message(text, f"create them with another {member}, or check them with a Ledger")
    if why:
        yield Uncertainty(Cause.UNRELIABLE_RESOURCE, why, discrepancies)
    else:
        yield from (Uncertainty(Cause.UNCHECKED_OBJECTS, gap) for gap in _unchecked_objects(audit, facts))


def _why_unproved(ledger: LedgerHistory, facts: ResourceFacts) -> Message:
    writes, variables, problem = ledger.writes, facts.plan.get("variables", ()), ledger.read_problem
    if facts.blocked and not writes.refs:
        request, status = facts.blocked[-1]["request"], facts.blocked[-1]["status"]
        text = f"no object was created, because {request} for its parent got {status or 'no response'}"
        return Message(text, advice_for(status, variables))
    traces = map(writes.trace, range(len(writes.refs)))
    if writes.refs and not facts.failure and all(trace.has_failure or trace.exception for trace in traces):
        return why_unacknowledged(writes, variables)
    return problem.describe(ledger.problem_detail, "the resource") if problem else Message("it was not proved")


def _unchecked_objects(audit: Audit, facts: ResourceFacts) -> Iterator[Message]:
    if facts.suspects:
        path, why = min(facts.suspects.items())
        yield why.with_prefix(f"{plural(len(facts.suspects), 'object')} may be lost or wrong, such as {redact(path)}: ")
    yield from _mostly_unchecked(audit.ledger, facts, deleted_unread(facts, audit.asked))
    if facts.plan.get("has_list") and (not facts.listing or facts.listing["problem"]):
        yield Message(f"the list could not be read: {facts.listing.get('problem', 'the run ended before')}")


def _mostly_unchecked(ledger: LedgerHistory, facts: ResourceFacts, unread: int) -> Iterator[Message]:
    total = len(set(filter(None, ledger.writes.ids)))
    if unread and 2 * len(facts.released) <= total:  # deletions count by creates, of which a path may have several
        total = ledger.writes.outcomes.count(ACKNOWLEDGED)
    if 2 * (count := min(total, unread + len(facts.released))) > total:
        released = ((len(keys), why) for (what, why), keys in facts.skipped.items() if not what)
        _, usual = max([(unread, _BLIND), *released], key=lambda reason: (reason[0], reason[1].text))
        text = f"{grouped(count)} of {plural(total, 'object')} could not be checked: {usual.sentence}"
        yield Message(text, usual.next_step or _AVOID_REASON, details="" if usual.next_step else text)


def _preview(name: str, ledger: LedgerHistory) -> tuple[list[Message], list[Message]]:
    """Blind deletions are only listed: their share in a run depends on the weights, which `try` ignores."""
    facts = ledger.resource
    assert isinstance(facts, ResourceFacts)
    obstacles = [facts.doubt] if facts.doubt else list(_mostly_unchecked(ledger, facts, 0))
    parts = _left_out(name, facts, facts.blind_deletions.count(None)) if facts.proof else ()
    return obstacles, [*parts, *map(Message, sorted(facts.omissions))]


def resource_checks(audit: Audit, conclusion: Conclusion, check: Assessment) -> list[Assessment]:
    """`check` is that of the ledger alone."""
    name, facts = audit.name, audit.ledger.resource
    assert isinstance(facts, ResourceFacts)
    unread = deleted_unread(facts, audit.asked)
    check = _with_duplicates(name, audit.ledger, facts, _reworded(name, facts, conclusion, check))
    _recount(audit, conclusion, check, unread)
    paths = [redact(path) for path in facts.left_behind[:MAX_LEFT_BEHIND]]
    check.evidence |= {"left_behind": len(facts.left_behind), "left_behind_paths": paths}
    if "shown" in facts.listing:
        check.evidence["unlisted"] = facts.listing["present"] - facts.listing["shown"]
    if fields := [*facts.proof.get("dropped", ()), *_declared_reasons(facts)]:
        check.evidence["unchecked_fields"] = [f"{name}.{field}" for field in fields]
    if unsent := dict(facts.plan.get("unsent", ())):
        check.evidence["unsent_requests"] = list(unsent)
    omitted = [*check.not_checked, *_declared_unchecked(name, facts)]
    omitted += [f"the request {request}: {why}" for request, why in unsent.items()]
    if not facts.proof:
        if facts.failure:
            exchange = {part: facts.failure[part] for part in ("request", "reply", "status")}
            check.evidence["failed_proof"] = {**exchange, "source": facts.plan.get("source", "")}
        return [replace(check, not_checked=(*omitted, f"races on {name}: the resource was not proved"))]
    parts = list(_left_out(name, facts, unread))
    if check.verdict == VALID:  # what was declared and then left out may be just what is broken
        check.observations += (*_observations(name, facts, parts), *_hidden_objects(audit, facts))
        if count := len(facts.released) + unread:
            check = check.reworded(f"{check.reason}, except {plural(count, 'object')} not checked")
    if not check.evidence["checked_updates"]:
        why = "no read showed one" if check.evidence.get("changes") else "no update of an object of this test succeeded"
        omitted.append(f"updates of {name}: {why}")
        if check.verdict == VALID:
            check = check.reworded(f"{check.reason}, but no update was checked")
    check.not_checked = (*omitted, *(part.text for part in parts), *_not_checked(name, facts))
    results = {race: facts.races.get(race, {}) for race in facts.plan.get("races", ())}
    return [check, *(_race(name, race, result) for race, result in results.items() if not result.get("why_not"))]


def _recount(audit: Audit, conclusion: Conclusion, check: Assessment, unread: int) -> None:
    """Count only the writes that a read has confirmed or contradicted."""
    checked, unchecked = 0, unread
    if edits := audit.edits:
        wrong = len(conclusion.proven[LOST_EDITS]) + len(conclusion.proven[WRONG_CONTENTS])
        checked = edits.values.seen_edits + min(edits.values.unseen_edits, wrong)
        unchecked += edits.maybe_deleted + max(0, edits.values.unseen_edits - wrong)
    total = max(0, (check.writes.acknowledged or 0) - unchecked)
    check.writes = replace(check.writes, acknowledged=total)
    check.evidence |= {"acknowledged_writes": total, "checked_updates": checked, "deleted_unread": unread}
    check.examined = check.examined and replace(check.examined, operations=total)


def _declared_reasons(facts: ResourceFacts) -> dict[str, str]:
    ignored = dict.fromkeys(facts.plan.get("ignored", ()), "edits succeed without effect")
    return ignored | dict(facts.plan.get("unchecked", ()))


def _declared_unchecked(name: str, facts: ResourceFacts) -> Iterator[str]:
    by_reason: dict[str, list[str]] = {}
    for field, why in _declared_reasons(facts).items():
        by_reason.setdefault(why, []).append(field)
    for why, fields in by_reason.items():
        yield f"the field{'s' * (len(fields) > 1)} {', '.join(fields)} of {name}: {why}"


def _left_out(name: str, facts: ResourceFacts, unread: int) -> Iterator[Message]:
    for field, why in facts.proof["dropped"].items():
        yield Message(f"the field {field} of {name}: {why}")
    if unread:
        yield _BLIND.with_prefix(f"whether {plural(unread, 'deleted object')} of {name} had been lost before: ")
    reasons = sorted(facts.skipped.items(), key=lambda item: -len(item[1]))
    for (what, why), keys in reasons[:_MAX_REASONS]:
        yield why.with_prefix(f"{what}{' of ' if what else ''}{plural(len(keys), 'object')} of {name}: ")
    if len(reasons) > _MAX_REASONS:
        yield Message(f"objects of {name} for {plural(len(reasons) - _MAX_REASONS, 'further reason')}")


def _observations(name: str, facts: ResourceFacts, parts: list[Message]) -> Iterator[Observation]:
    for field, count in facts.unproved_edits.items():
        what = f"{plural(count, 'edit')} of {field}" if field else plural(count, "deletion")
        why = facts.proof["dropped"].get(field, "none read back") if field else facts.proof["unproved"].get("delete")
        yield Observation(notes.UNPROVED_EDITS, name, f"{name}: {what} cannot be checked: {why}")
    for field in dict.fromkeys(facts.proof.get("unreliable", ())):
        text = f"{name}: in the proof, an acknowledged edit of {field} did not read back, but a later one did"
        yield Observation(notes.UNPROVED_EDITS, name, text, next_step="run longer; if edits appear late, pass within=")
    for field in facts.reset_fields:
        text = f"{name}: the value of {field} was lost: {facts.proof['dropped'][field]}"
        step = f"fix the update; if that is intended, remove {field} from fields=, or use Endpoint(..., replaces=True)"
        yield Observation(notes.UNPROVED_EDITS, name, text, next_step=step)
    if ignored := facts.plan.get("ignored"):
        fields = ", ".join(f"{name}.{field}" for field in ignored)
        yield Observation(notes.UNCHECKED_PART, name, f"edits of {fields} succeed without effect")
    for part in parts[:_MAX_REASONS]:
        yield Observation.from_message(notes.UNCHECKED_PART, name, part.with_prefix("the check left out "))


def _hidden_objects(audit: Audit, facts: ResourceFacts) -> Iterator[Observation]:
    """Nothing was lost, so the figures and the recovery have counted wrong responses as successes."""
    for first in facts.absences[:1]:
        text = (
            f"{audit.name}: after a failure, {plural(len(facts.absences), 'read')} missed objects that were not lost "
            f"(GET {first['path']} returned {first['status']}); the figures and the recovery count them as successes"
        )
        yield Observation(STALE_RESPONSES if audit.ledger.within_s else notes.HIDDEN_OBJECTS, audit.name, text)


def _reworded(name: str, facts: ResourceFacts, conclusion: Conclusion, check: Assessment) -> Assessment:
    cause = conclusion.doubts[0].cause if conclusion.verdict == UNKNOWN else None
    if cause in (Cause.UNRELIABLE_RESOURCE, Cause.UNCHECKED_OBJECTS):
        evidence = {"lost_at_least": False} | without_accusations(check.evidence)
        return replace(check, evidence=evidence, observations=())
    if facts.frozen_fields and conclusion.proven.get(LOST_EDITS):
        step = f"see why an update no longer stores {', '.join(facts.frozen_fields)}, as it did for `new api`"
        step += f"; if that is intended, change fields= ({facts.plan.get('source')})"
        others = tuple(seen for seen in check.observations if seen.kind != UNSEEN_EDITS)  # the reason counts those
        finding = check.headline if check.headline.is_diagnosed else check.headline.with_diagnosis(step)
        return replace(check, findings=[finding], observations=others)
    # The ledger's remedy is a method that a resource lacks.
    if cause in (Cause.UNPROVED_FIELD, Cause.UNSEEN_EDITS) and conclusion.doubt(Cause.UNSEEN_EDITS):
        reasons = [*(why for _, why in facts.skipped), *map(Message, facts.proof["dropped"].values())]
        why = next(iter(reasons), Message("edit a declared field, and read or keep the object"))
        step = "let one user edit each object, with values from text()"
        if facts.proof["dropped"] and not facts.skipped:
            step = "see what the application does with an update; if edits appear late, pass within="
        finding = Finding.of(LEDGER, UNKNOWN, why.sentence, why.next_step or step, subject=name, details=why.text)
        return check.with_headline(finding.with_prefix(f"{name}: no edit could be checked: "))
    return check


def _may_have_copied(facts: ResourceFacts) -> bool:
    return bool(facts.omissions or facts.excuses or facts.released)


def _with_duplicates(name: str, ledger: LedgerHistory, facts: ResourceFacts, check: Assessment) -> Assessment:
    """A token that more objects have than requests have sent it shows a create that took effect twice."""
    if check.verdict == UNKNOWN or _may_have_copied(facts) or not facts.listing.get("strangers"):
        return check
    writes, sent, unanswered = ledger.writes, set[tuple[str, str]](), Counter[tuple[str, str]]()
    for row, values in writes.field_values.items():
        sent.update(pairs := digests(values).items())
        if writes.ids[row] is None and writes.outcomes[row] != REFUSED:
            unanswered.update(pairs)
    if facts.foreign_edits:
        sent -= {pair for step in ledger.steps if step.kind == CHANGE for pair in digests(step.values).items()}
    copies = Counter(min(same) for listed in facts.listing["strangers"] if (same := sent.intersection(listed.items())))
    if not (count := len(copies - unanswered)):
        return check
    text = f"{plural(count, 'create')} took effect more than once: the list has their values under further ids"
    check = replace(check, evidence=check.evidence | {"duplicated": count, "duplicated_writes": count})
    check.writes = replace(check.writes, duplicated=count)
    if check.verdict == INVALID:
        return check.reworded(f"{check.reason}, and {text}")
    return check.with_headline(Finding.of(DUPLICATES, INVALID, f"{name}: {text}", subject=name))


def _unchecked_duplicates(name: str, facts: ResourceFacts) -> str:
    shown, present = facts.listing.get("shown", 0), facts.listing.get("present", 0)
    if not facts.plan.get("has_list"):
        why = "pass list="
    elif not facts.has_unique_creates:
        why = "no create sent a unique text in a checked field"
    elif shown < present:
        why = f"its list shows the texts of only {grouped(shown)} of {plural(present, 'object')}; check pages="
    elif facts.listing.get("strangers") and _may_have_copied(facts):
        why = "requests that are not checked may have copied objects"
    else:
        return f"duplicates in {name} that its list does not show, or that have no value from text()"
    return f"duplicates in {name}: {why}"


def _not_checked(name: str, facts: ResourceFacts) -> Iterator[str]:
    proof = facts.proof
    if why := proof["unproved"].get("delete"):
        yield f"deletions of {name}: {why}"
    if states := ", ".join(proof.get("deleted_states", ())):
        yield f"whether deleted objects of {name} are ever removed: a DELETE only changes their {states}"
    if wrapped := ", ".join(proof.get("wrapped", ())):
        yield f"the case of {wrapped} in {name}, and what the application adds before and after the text"
    if unedited := ", ".join(facts.unedited_fields):
        yield f"updates of {unedited} in {name} under load: none was acknowledged before the load ended"
    for field in proof["ignored_by_create"]:
        yield f"the first value of {field} in {name}: a create does not store it as it is sent"
    yield from (f"in {name}, {what}" for what in sorted(facts.omissions))
    yield from (f"in {name}, the effect of {what}" for what in sorted(facts.excuses)[:_MAX_REASONS])
    if facts.foreign_edits:
        yield f"{plural(facts.foreign_edits, 'edit')} of objects in {name} that this test is not known to have created"
    yield _unchecked_duplicates(name, facts)
    if len(proof["fields"]) > 1:
        yield f"whether an update of several fields of {name} is atomic"
    if not facts.plan.get("races"):
        yield f"races on {name}: races=False"
    for race, result in facts.races.items():
        if result["why_not"]:
            yield f"{_WORDS[race][0]} in {name}: {result['why_not']}"


def _race(name: str, race: str, result: Mapping[str, Any]) -> Assessment:
    """The verdict follows from the observation, unless that is tolerated."""
    subject, violation, success = _WORDS[race]
    result = result or {"pairs": 0, "tried": 0, "violations": 0, "problem": "the run ended before the race did"}
    pairs, violations, kind = int(result["pairs"]), int(result["violations"]), notes.RACE_KINDS[race]
    evidence = {"resource": name, "race": race, "tried": result["tried"], "pairs": pairs, "violations": violations}
    counted = plural(pairs, "overlapping pair")
    sentence, details = f"{name}: {subject}: {success} in {counted}", ""
    not_checked: tuple[str, ...] = ()
    observed: Observation | None = None
    evidence["errors"] = errors = int(result.get("errors", 0))
    if errors:
        sentence += f"; {plural(errors, 'request')} got a 5xx"
    if busy := int(result.get("busy_pairs", 0)):
        evidence["busy_pairs"] = busy
        refusals = f"in {grouped(busy)} of {counted}, the server refused one request as busy"
        sentence = f"{name}: {subject}: nothing was undone, but {refusals}"
        not_checked = (f"{subject} in {name} when both are carried out: {refusals}",)
    if violations:
        (first, second), outcome = result["example"]["requests"], result["example"]["result"]
        waiver = f'tolerate = ["{kind.replace(" ", "-")}{{{name}}}"]'
        sentence = f"{name}: {violation} in {grouped(violations)} of {counted}, without a fault"
        evidence |= {"requests": [first, second], "result": outcome, "waiver": waiver}
        observed = Observation(kind, name, sentence)
    elif pairs < notes.MIN_PAIRS and not result.get("lost"):
        observed = _untried(name, f"{name}: {subject}: only {counted} of {result['tried']} counted", result)
        sentence, details = observed.text, observed.details
        not_checked = (f"{subject} in {name}: too few pairs counted",)
    elif errors > busy:
        text = f"{name}: {plural(errors, 'request')} got a 5xx in the race of {subject}"
        observed = Observation(notes.RACE_ERRORS, name, text)
    finding = Finding.of(RACE, VALID, sentence, subject=f"{name} {race}", details=details)
    if lost := result.get("lost"):  # no waiver of a race covers this
        text = f"an object was created and never deleted, but is gone, so a write was lost or the login ended: {lost}"
        evidence["lost_object"] = lost
        finding = Finding.of(RACE, UNKNOWN, f"{name}: {subject}: {text}", subject=name)
    return Assessment(
        f"{RACE} {name} {race}",
        [finding],
        evidence,
        examined=Examined(max(1, pairs), "overlapping pairs"),
        not_checked=not_checked,
        observations=(observed,) if observed else (),
        family=RACE,
    )


def _untried(name: str, shortage: str, result: Mapping[str, Any]) -> Observation:
    """Report a race with too few pairs, and quote its problem if it had one."""
    text = f"{shortage}, and {notes.MIN_PAIRS} are needed"
    problem = Message.from_record(str(result["problem"]), result.get("next_step", ""))
    if not problem.text:
        return Observation(notes.UNTRIED_RACE, name, text)
    brief = f"{text} ({redact(problem.sentence)[:_QUOTED]}{'…' if problem.sentence[_QUOTED:] else ''})"
    return Observation(notes.UNTRIED_RACE, name, brief, next_step=problem.next_step, details=f"{text} ({problem.text})")


CHECKER: Final = ResourceChecker(resource_doubts, resource_checks, _preview)

"""The checks of a `Resource`: that of its ledger, with what was left out, and one for each race."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, Final

from swarmproof.judge.gaps import _undecided
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, Examined, grouped, plural
from swarmproof.records import _resource_notes as notes
from swarmproof.records._entry_values import digest_of, fields_of
from swarmproof.records._observations import Observation
from swarmproof.records.ledgers import _CHANGE
from swarmproof.workloads.ledger._resource_history import ResourceFacts
from swarmproof.workloads.ledger.history import REFUSED, LedgerHistory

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


def resource_checks(name: str, ledger: LedgerHistory, check: Check) -> list[Check]:
    """`check` is that of the ledger alone."""
    facts = ledger._resource
    assert facts is not None
    check = _with_duplicates(name, ledger, facts, _qualified(name, ledger, facts, check))
    omitted = [one for one in check.not_checked if not one.startswith(f"duplicates in {name}")]
    planned = facts.plan.get("races", ()) if facts.proof else ()
    races = [
        _race(name, race, facts.races.get(race)) for race in planned if not facts.races.get(race, {}).get("why_not")
    ]
    observations = (*check.observations, *(_unchecked_parts(name, facts) if check.verdict == VALID else ()))
    return [replace(check, not_checked=(*omitted, *_not_checked(name, facts)), observations=observations), *races]


def _unchecked_parts(name: str, facts: ResourceFacts) -> Iterator[Observation]:
    """What was declared and then left out may be just what is broken, so the headline must say it."""
    if facts.unproved_deletions:
        count = plural(facts.unproved_deletions, "deletion")
        text = f"{name}: {count} cannot be checked: {facts.proof['unproved'].get('delete')}"
        yield Observation(notes.UNPROVED_EDITS, name, text)
    for field, edits in facts.unproved_edits.items():
        text = f"{name}: {plural(edits, 'edit')} of {field} cannot be checked: {facts.proof['dropped'][field]}"
        yield Observation(notes.UNPROVED_EDITS, name, text)
    parts = [f"the field {field} was not checked: {why}" for field, why in facts.proof["dropped"].items()]
    for (what, why), keys in facts.skipped.items():
        parts.append(f"{what}{' of ' if what else ''}{plural(len(keys), 'object')} could not be checked: {why}")
    for text in parts[:_MAX_REASONS]:
        yield Observation(notes.UNCHECKED_PART, name, f"{name}: {text}")


def _qualified(name: str, ledger: LedgerHistory, facts: ResourceFacts, check: Check) -> Check:
    objects = len(set(filter(None, ledger.writes.ids)))
    if not facts.proof:
        why = ledger.problem.replace("the reader was not proved", "the resource was not proved") or "it was not proved"
    elif facts.doubt:
        why = facts.doubt
    elif facts.excuses and check.verdict == INVALID:
        why = f"objects are missing or differ, but the script may have caused that: {min(facts.excuses)}"
    elif check.verdict == VALID and facts.suspects:
        count, reason = plural(len(facts.suspects), "object"), min(facts.suspects.values())
        why = f"{count} lost or changed, perhaps by the script: {reason}; check those with a Ledger"
    elif check.verdict == VALID and 2 * len(facts.released) > objects:
        reason = max((key for key in facts.skipped if not key[0]), key=lambda key: len(facts.skipped[key]))[1]
        why = f"{grouped(len(facts.released))} of {plural(objects, 'object')} could not be checked: {reason}"
    elif check.verdict == VALID and facts.plan.get("has_list") and (not facts.listing or facts.listing["problem"]):
        why = f"the list could not be read: {facts.listing.get('problem', 'the run ended before')}"
    elif check.verdict == UNKNOWN and "call saw()" in check.reason:  # a resource has no such method
        reasons = [*(why for _, why in facts.skipped), *facts.proof["dropped"].values()]
        why = f"no edit could be checked: {next(iter(reasons), 'edit a declared field, and read or keep the object')}"
        return replace(check, reason=f"{name}: {why}")
    elif check.verdict == VALID and facts.released:
        return replace(check, reason=f"{check.reason}, except {plural(len(facts.released), 'object')} not checked")
    else:
        return check
    check = _undecided(check)
    del check.evidence["incomplete_records"]
    return replace(check, reason=f"{name}: {why}", observations=())


def _with_duplicates(name: str, ledger: LedgerHistory, facts: ResourceFacts, check: Check) -> Check:
    """A token that more objects have than requests have sent it shows a create that took effect twice."""
    if check.verdict == UNKNOWN or not facts.listing.get("strangers"):
        return check
    writes, sent, unanswered = ledger.writes, set(), Counter[tuple[str, str]]()
    for row, values in writes._values.items():
        pairs = [(field, digest_of(token)) for field, token in fields_of(values)]
        sent.update(pairs)
        if writes.outcomes[row] != REFUSED:
            unanswered.update(pairs * (writes.ids[row] is None))
    if facts.omissions or facts.excuses or facts.released:  # they may have created or copied objects
        return check
    edits = (step.values for step in ledger._steps if step.kind == _CHANGE)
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
    if errors := result.get("errors"):
        check.reason += f"; {plural(errors, 'request')} got a 5xx"
    check.examined = Examined(max(1, pairs), "overlapping pairs")
    if violations:
        (first, second), outcome = result["example"]["requests"], result["example"]["result"]
        waiver = f'tolerate = ["{kind.replace(" ", "-")}{{{name}}}"]'
        check.reason = f"{name}: {violation} in {grouped(violations)} of {counted}, without a fault"
        sentence = f"{first} and {second} were sent at once, and then {outcome}"
        check.evidence |= {"requests": [first, second], "result": outcome, "waiver": waiver}
        check.observations = (Observation(kind, name, f"{check.reason}: {sentence}; waiver: {waiver}"),)
    elif pairs < notes.MIN_PAIRS:
        check.reason = (
            f"{name}: {subject}: only {counted} of {result['tried']} counted, and {notes.MIN_PAIRS} are needed"
        )
        check.reason += f" ({result['problem']})" if result["problem"] else ""
        check.not_checked = (f"{subject} in {name}: too few pairs counted",)
        check.observations = (Observation(notes.UNTRIED_RACE, name, check.reason),)
    return check

"""One check for each `@invariant` of the locustfile, from the outcomes in run.json."""

from typing import Any

from swarmproof.judge.case import Case
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, Examined
from swarmproof.records.audit import HELD, INVARIANTS, VIOLATED


def checks(case: Case) -> list[Check]:
    recorded = case.facts.get(INVARIANTS, [])
    entries = recorded if isinstance(recorded, list) else [None]
    return [_check(entry if isinstance(entry, dict) else {}) for entry in entries]


def _check(entry: dict[str, Any]) -> Check:
    title, message = entry.get("name", "?"), entry.get("message", "its record is damaged")
    name, evidence = f"invariant {title}", {"invariant": title, "message": message}
    examined = Examined(1, "final states")
    if entry.get("outcome") == HELD:
        return Check(name, VALID, f"the invariant {title!r} held after the load", evidence, examined=examined)
    if entry.get("outcome") != VIOLATED:
        return Check(name, UNKNOWN, f"the invariant {title!r} could not be checked: {message}", evidence)
    sentence = f"the invariant {title!r} is violated: {message}"
    example: dict[str, Any] = {"kind": "failed assert", "sentence": sentence, "operations": [], "fault": None}
    return Check(name, INVALID, sentence, evidence, example, examined=examined)

"""One check for each `@invariant` of the locustfile, from the outcomes in run.json."""

from typing import Any

from swarmproof.judge.case import Case
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, Examined
from swarmproof.records._invariants import HELD, VIOLATED
from swarmproof.records._run_info import InvariantOutcome


def checks(case: Case) -> list[Check]:
    return [_check(entry) for entry in case.info.invariants]


def _check(entry: InvariantOutcome) -> Check:
    title, message = entry.name, entry.message
    name, evidence = f"invariant {title}", {"invariant": title, "message": message}
    examined = Examined(1, "final states")
    if entry.outcome == HELD:
        return Check(name, VALID, f"the invariant {title!r} held after the load", evidence, examined=examined)
    if entry.outcome != VIOLATED:
        return Check(name, UNKNOWN, f"the invariant {title!r} could not be checked: {message}", evidence)
    sentence = f"the invariant {title!r} is violated: {message}"
    example: dict[str, Any] = {"kind": "failed assert", "sentence": sentence, "operations": [], "fault": None}
    return Check(name, INVALID, sentence, evidence, example, examined=examined)

"""The check of the scenario's own code: what its tasks, its event listeners, its `check` and its codec raised.

An `assert` that fails is the scenario's own check of the server: invalid. Any other exception says that the scenario
did not do what it was written for: unknown. What follows from a request that a planned fault broke changes nothing.
"""

from collections.abc import Iterable
from typing import Any

from swarmproof.judge.case import NS_PER_S, Case
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, Examined, grouped, plural
from swarmproof.records.evidence import Place, Raised

NAME = "user code"

#: Places named in the reason, and kept in the evidence.
_NAMED = 3
_KEPT = 20

_Found = list[tuple[Place, Raised, int]]


def check(case: Case) -> Check | None:
    """None when nothing was raised."""
    raised = case.latency.evidence.raised if case.latency is not None else {}
    if not raised:
        return None
    disturbed = _seconds_of_faults(case)
    found: _Found = []
    excused = 0
    for place, what in raised.items():
        by_faults = sum(count for second, count in what.after_loss.items() if second in disturbed)
        excused += by_faults
        if what.count > by_faults:
            found.append((place, what, what.count - by_faults))
    found.sort(key=lambda item: (not item[0].is_check, -item[2], item[0]))
    evidence: dict[str, Any] = {
        "failed_asserts": sum(count for place, _, count in found if place.is_check),
        "exceptions": sum(count for place, _, count in found if not place.is_check),
        "after_requests_broken_by_faults": excused,
        "raised": [
            {**place._asdict(), "message": what.message, "count": count} for place, what, count in found[:_KEPT]
        ],
    }
    examined = Examined(sum(what.count for what in raised.values()), "exceptions")
    if not found:
        reason = f"the scenario's exceptions ({grouped(excused)}) were caused by planned faults"
        return Check(NAME, VALID, reason, evidence, examined=examined)
    asserts = [item for item in found if item[0].is_check]
    if asserts:
        place, what, _ = asserts[0]
        sentence = f"an assert of the scenario failed in {place.task} ({place.line})" + _said(what)
        example: dict[str, Any] = {"kind": "failed assert", "sentence": sentence, "operations": [], "fault": None}
        reason = f"{plural(evidence['failed_asserts'], 'assert')} of the scenario failed: {_named(asserts)}"
        return Check(NAME, INVALID, reason, evidence, example, examined=examined)
    reason = f"the scenario's own code raised {plural(evidence['exceptions'], 'exception')}: {_named(found)}"
    return Check(NAME, UNKNOWN, reason, evidence, examined=examined)


def _named(found: _Found) -> str:
    texts = []
    for place, what, count in found[:_NAMED]:
        where = f" at {place.line} in {place.task}" if place.line else ""
        texts.append(f"{grouped(count)} × {place.exception}{_said(what)}{where}")
    more = [f"and at {len(found) - _NAMED} more places"] if len(found) > _NAMED else []
    return "; ".join(texts + more)


def _said(what: Raised) -> str:
    return f": {' '.join(what.message.split())}" if what.message.strip() else ""


def _seconds_of_faults(case: Case) -> set[int]:
    """Those in which a planned fault was under way, and the one after each: a request may have waited till then."""
    seconds: set[int] = set()
    last_s = max(_seconds(case), default=0)
    for fault in case.faults:
        if fault.effect_ns is not None:
            end_s = last_s if fault.healed_ns is None else fault.healed_ns // NS_PER_S
            seconds.update(range(fault.effect_ns // NS_PER_S, min(end_s, last_s) + 2))
    return seconds


def _seconds(case: Case) -> Iterable[int]:
    return case.latency.seconds() if case.latency is not None else ()

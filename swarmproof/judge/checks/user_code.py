"""The check of the scenario's own code: what its tasks, listeners, greenlets, threads, `check` and codec raised.

An `assert` that fails is the scenario's own check of the server: invalid. Any other exception says that the scenario
did not do what it was written for: unknown. What follows from a request that a planned fault broke changes nothing.
"""

from collections.abc import Iterator
from functools import partial
from typing import Any

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.observations.accounting import Accounting
from swarmproof.judge.outages.reconnects import Omission
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, Examined, grouped, plural
from swarmproof.records.measurements.evidence import Place, Raised
from swarmproof.records.run.load_kinds import DOUBTFUL_ASSERT, FAILED_ASSERT, SCRIPT_EXCEPTION
from swarmproof.records.run.observations import Observation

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
    accounting = Accounting(case)
    observations: list[Observation] = []
    found: _Found = []
    excused = 0
    doubts = {place: omission for place, what in raised.items() if (omission := _omission(case, place, what))}
    for place, what in raised.items():
        observed = list(_observations(place, what, is_in_doubt=place in doubts))
        observations += observed
        explanations = [(accounting.explanation(one), one.count) for one in observed]
        excused += sum(seen.count for seen in observed if accounting.fault_behind(seen))
        if unexplained := sum(count for why, count in explanations if not why):
            found.append((place, what, unexplained))
    found.sort(key=lambda item: (not item[0].is_check, -item[2], item[0]))
    evidence: dict[str, Any] = {
        "failed_asserts": sum(count for place, _, count in found if place.is_check and place not in doubts),
        "exceptions": sum(count for place, _, count in found if not place.is_check),
        "after_requests_broken_by_faults": excused,
        "raised": [
            {**place._asdict(), "message": what.message, "count": count} for place, what, count in found[:_KEPT]
        ],
    }
    examined = Examined(sum(what.count for what in raised.values()), "exceptions")
    answer = partial(Check, NAME, examined=examined, observations=tuple(observations))
    if not found:
        why = "caused by planned faults" if excused == examined.operations else "tolerated or caused by planned faults"
        return answer(VALID, f"the scenario's exceptions ({grouped(examined.operations)}) were {why}", evidence)
    asserts = [item for item in found if item[0].is_check and item[0] not in doubts]
    if asserts:
        place, what, _ = asserts[0]
        sentence = f"an assert of the scenario failed in {place.task} ({place.line})" + _said(what)
        example: dict[str, Any] = {"kind": "failed assert", "sentence": sentence, "operations": [], "fault": None}
        reason = f"{plural(evidence['failed_asserts'], 'assert')} of the scenario failed: {_named(asserts)}"
        return answer(INVALID, reason, evidence, example)
    if doubtful := [item for item in found if item[0] in doubts]:
        return answer(UNKNOWN, f"{_named(doubtful)}, but {doubts[doubtful[0][0]].value}", evidence)
    reason = f"the scenario's own code raised {plural(evidence['exceptions'], 'exception')}: {_named(found)}"
    return answer(UNKNOWN, reason, evidence)


def _omission(case: Case, place: Place, what: Raised) -> Omission | None:
    """Return what the script omitted before every failure of an assert, if anything."""
    if place.lacks_setup:
        return Omission.SETUP
    if not place.is_check or what.after_loss.total() < what.count:
        return None
    first_s = min(what.after_loss, default=0)
    causes = (
        outage.script_cause for impact in case.impacts if impact.first <= first_s for outage in impact.outages.values()
    )
    return Omission.DIAL if any(cause and cause.omission is Omission.DIAL for cause in causes) else None


def _named(found: _Found) -> str:
    texts = []
    for place, what, count in found[:_NAMED]:
        where = f" at {place.line} in {place.task}" if place.line else ""
        texts.append(f"{grouped(count)} × {place.exception}{_said(what)}{where}")
    more = [f"and at {len(found) - _NAMED} more places"] if len(found) > _NAMED else []
    return "; ".join(texts + more)


def _said(what: Raised) -> str:
    return f": {' '.join(what.message.split())}" if what.message.strip() else ""


def _observations(place: Place, what: Raised, *, is_in_doubt: bool) -> Iterator[Observation]:
    """Only exceptions that followed a failed request have a time, so that no fault explains the others."""
    where = f" at {place.line} in {place.task}" if place.line else ""
    kind, event = (FAILED_ASSERT, "an assert failed") if place.is_check else (SCRIPT_EXCEPTION, place.exception)
    kind = DOUBTFUL_ASSERT if is_in_doubt else kind
    observation = partial(Observation, kind, place.exception, f"{event}{where}{_said(what)}")
    for second, count in sorted(what.after_loss.items()):
        yield observation(second * NS_PER_S, None, count)
    if (others := what.count - what.after_loss.total()) > 0:
        yield observation(None, None, others)

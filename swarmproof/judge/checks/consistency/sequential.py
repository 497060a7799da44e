"""The sequential check: did every session see its own writes, and never go back in time?

Only asked where a plan claims less than linearizability. What is meant exactly stands in
`swarmproof.judge.order.sequential`.
"""

from dataclasses import replace
from typing import Any

from swarmproof.judge.case import Case
from swarmproof.judge.claims import LINEARIZABLE
from swarmproof.judge.counterexamples.explain import counterexample
from swarmproof.judge.counterexamples.sessions import counterexample_of_session
from swarmproof.judge.findings import BACK, CROSSED, SPLIT_BRAIN
from swarmproof.judge.history import STATUS_OK
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, plural, share

NAME = "sequential"
#: What was observed, for kinds whose code names only one of the possible causes.
_OBSERVED = {SPLIT_BRAIN: "two writes were based on the same version"}


def check(case: Case) -> Check | None:
    if case.claim == LINEARIZABLE or not len(case.history):
        return None
    return replace(_answer(case), examined=case.examined(case.history.status == STATUS_OK))


def _answer(case: Case) -> Check:
    result = case.sequential
    history, keys = case.history, len(case.history.keys)
    back = {later for _, later in result.back}
    own = {later for earlier, later in result.back if history.is_write[earlier]}
    evidence: dict[str, Any] = {
        "keys": keys,
        "invalid_keys": len(result.findings),
        "unknown_keys": len(result.unknown),
        "reads_back_in_time": len(back - own),
        "own_writes_missed": len(own),
    }
    invalid_keys = tuple(history.keys[key] for key in sorted(result.findings))
    unknown_keys = tuple(history.keys[key] for key in sorted(result.unknown))
    if result.findings:
        evidence["kinds"] = sorted({finding.kind for finding in result.findings.values()})
        reason = f"{share(len(result.findings), keys, 'key')} not sequential ({', '.join(invalid_keys[:3])}"
        reason += ", …)" if len(invalid_keys) > 3 else ")"
        seen = [
            (len(own), "missed a write of its own session"),
            (len(back - own), "went back in time"),
        ]
        told = [f"{plural(number, 'read')} {what}" for number, what in seen if number]
        others = [_OBSERVED.get(kind, kind) for kind in evidence["kinds"] if kind not in (BACK, CROSSED)]
        brief = " and ".join(told) or ", ".join(others) or "clients saw writes in different orders"
        reason += f": {brief}"
        first = min(result.findings.values(), key=lambda found: (found.kind != BACK, not found.rows, found.key))
        tell = counterexample_of_session if first.kind in (BACK, CROSSED) else counterexample
        return Check(NAME, INVALID, reason, evidence, tell(case, first), invalid_keys, unknown_keys, brief)
    if result.unknown:
        key, why = next(iter(sorted(result.unknown.items())))
        reason = f"{len(result.unknown)} of {plural(keys, 'key')} could not be decided; {history.keys[key]}: {why}"
        return Check(NAME, UNKNOWN, reason, evidence, unknown_keys=unknown_keys)
    if not case.linearizability.operations:
        return Check(NAME, UNKNOWN, "no key-value operation was answered", evidence)
    reason = "sequential: every session (one client at one node) saw its own writes and never went back in time"
    return Check(NAME, VALID, reason, evidence)

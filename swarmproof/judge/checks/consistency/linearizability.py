"""The linearizability check: is there an order of all operations, each in its interval, that explains every reply?

How an order is found stands in `swarmproof.judge.order`.
"""

from dataclasses import replace
from typing import Any

import numpy as np

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.counterexamples.explain import counterexample
from swarmproof.judge.counterexamples.store_terms import explain_stale_reads
from swarmproof.judge.findings import ABORTED, APPLIED_TWICE, CYCLE, REFUSED_MATCH, SPLIT_BRAIN
from swarmproof.judge.history import APPEND, CAS, FAILED_CAS, STATUS_OK
from swarmproof.judge.transactions.contention import Touched, contended
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Check, grouped, lasting, plural, share

NAME = "linearizability"

_KEYS_NAMED = 3

#: Findings that name the fault are shown before those that only say that something is impossible.
_TELLING = frozenset({ABORTED, APPLIED_TWICE, CYCLE, REFUSED_MATCH, SPLIT_BRAIN})


def stale_words(reads: int, oldest_ns: int) -> str:
    """`14 reads were stale, by up to 3.21 s`."""
    if reads == 1:
        return f"1 read was stale, by {lasting(oldest_ns)}"
    return f"{grouped(reads)} reads were stale, by up to {lasting(oldest_ns)}"


def check(case: Case) -> Check:
    if not len(case.history):
        if case.expects_history():
            return Check(NAME, UNKNOWN, "the store was loaded but the history is empty")
        return Check(NAME, NOT_APPLICABLE, "no key-value operations in this run")
    skipped = int(case.history.stale.sum())
    left_out = [f"the order of {plural(skipped, 'read')} that asked for possibly stale data"] if skipped else []
    if undecided := len(case.linearizability.unknown):
        left_out.append(f"linearizability of {plural(undecided, 'key')}: the search was inconclusive")
    if _lacks_contention(case):
        left_out.append("the atomicity of cas and append: no two writes to a key overlapped")
    examined = case.examined((case.history.status == STATUS_OK) & ~case.history.stale)
    return replace(_answer(case), examined=examined, not_checked=tuple(left_out))


def _lacks_contention(case: Case) -> bool:
    """Operations in sequence still show stale reads and lost writes, but not a read-modify-write that is not atomic."""
    history = case.history
    done = history.status == STATUS_OK
    if not (done & np.isin(history.kind, (APPEND, CAS))).any():
        return False
    rows = np.flatnonzero(history.is_write | (history.kind == FAILED_CAS))
    writes = Touched(np.column_stack([rows, history.key[rows]]))
    return not contended(history.call, history.ret, done, writes, Touched([]))


def _answer(case: Case) -> Check:
    result = case.linearizability
    keys = len(case.history.keys)
    invalid_keys = tuple(case.history.keys[key] for key in result.findings)
    unknown_keys = tuple(case.history.keys[key] for key in result.unknown)
    evidence: dict[str, Any] = {
        "operations": result.operations,
        "keys": keys,
        "keys_by_version": len(result.by_version),
        "keys_searched": len(result.searched),
        "invalid_keys": len(result.findings),
        "unknown_keys": len(result.unknown),
    }
    if case.clock_errors_ns:
        evidence["widened_by_s"] = round(max(case.clock_errors_ns.values()) / NS_PER_S, 6)
    if result.findings:
        findings = [result.findings[key] for key in sorted(result.findings)]
        named = ", ".join(case.history.keys[finding.key] for finding in findings[:_KEYS_NAMED])
        kinds = sorted({finding.kind for finding in findings})
        reason = f"{share(len(findings), keys, 'key')} not linearizable ({named}{', …' if len(findings) > 3 else ''})"
        evidence["kinds"] = kinds
        brief = ""
        if len(case.stale):
            oldest_ns = int(case.stale.age_ns.max())
            evidence |= {"stale_reads": len(case.stale), "oldest_stale_read_s": oldest_ns / NS_PER_S}
            brief = stale_words(len(case.stale), oldest_ns)
            reason += f": {brief}"
        simplest = min(findings, key=lambda found: (found.kind not in _TELLING, len(found.rows), found.key))
        return Check(
            NAME,
            INVALID,
            reason,
            evidence,
            counterexample(case, simplest),
            invalid_keys=invalid_keys,
            unknown_keys=unknown_keys,
            brief=brief,
            explanation=explain_stale_reads(case) if brief else None,
        )
    if result.unknown:
        key, why = next(iter(sorted(result.unknown.items())))
        reason = f"{len(result.unknown)} of {plural(keys, 'key')} could not be decided; {case.history.keys[key]}: {why}"
        return Check(NAME, UNKNOWN, reason, evidence, unknown_keys=unknown_keys)
    if not result.operations:
        return Check(NAME, UNKNOWN, "no key-value operation was answered", evidence)
    reason = f"linearizable: {plural(result.operations, 'operation')} on {plural(keys, 'key')}"
    return Check(NAME, VALID, reason, evidence)

"""The linearizability check: is there an order of all operations, each in its interval, that explains every reply?

How an order is found stands in `swarmproof.judge.order`.
"""

from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from swarmproof.core.message import SEE_REQUESTS
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case, CasePart
from swarmproof.judge.contradictions import ABORTED, APPLIED_TWICE, CYCLE, REFUSED_MATCH, SPLIT_BRAIN
from swarmproof.judge.counterexamples.explain import BestExample
from swarmproof.judge.finding import Finding
from swarmproof.judge.history import APPEND, CAS, FAILED_CAS, STATUS_OK, History
from swarmproof.judge.order.linearizability import Linearizability
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, grouped, lasting, plural, share
lazy from swarmproof.judge.counterexamples.store_terms import explain_stale_reads
lazy from swarmproof.judge.order.sequential import Sequential
lazy from swarmproof.judge.transactions.contention import Touched, contended

NAME = "linearizability"

_KEYS_NAMED = 3

#: Findings that name the fault are shown before those that only say that something is impossible.
_TELLING = frozenset({ABORTED, APPLIED_TWICE, CYCLE, REFUSED_MATCH, SPLIT_BRAIN})


@dataclass
class SearchResults:
    """The results of all parts under one consistency model. Keys are numbered as in the outline."""

    #: The kind of each key's finding, and the reason why a key is undecided.
    invalid: dict[int, str] = field(default_factory=dict)
    unknown: dict[int, str] = field(default_factory=dict)
    operations: int = 0

    def add(self, part: CasePart, result: Linearizability | Sequential) -> None:
        self.invalid |= {int(part.keys[key]): finding.kind for key, finding in result.findings.items()}
        self.unknown |= {int(part.keys[key]): reason for key, reason in result.unknown.items()}
        self.operations += part.linearizability.operations


def stale_words(reads: int, oldest_ns: int) -> str:
    """`14 reads were stale, by up to 3.21 s`."""
    if reads == 1:
        return f"1 read was stale, by {lasting(oldest_ns)}"
    return f"{grouped(reads)} reads were stale, by up to {lasting(oldest_ns)}"


def assess(case: Case) -> Assessment:
    if not len(case.outline):
        if case.expects_history():
            finding = Finding.of(NAME, UNKNOWN, "the store was loaded but the history is empty", SEE_REQUESTS)
            return Assessment(NAME, [finding])
        return Assessment.not_applicable(NAME, "no key-value operations in this run")
    skipped = int(case.outline.stale.sum())
    left_out = [f"the order of {plural(skipped, 'read')} that asked for possibly stale data"] if skipped else []
    found = _answer(case)
    if undecided := len(found.unknown_keys):
        left_out.append(f"linearizability of {plural(undecided, 'key')}: the search was inconclusive")
    if _lacks_contention(case):
        left_out.append("the atomicity of cas and append: no two writes to a key overlapped")
    examined = case.examined((case.outline.status == STATUS_OK) & ~case.outline.stale)
    return replace(found, examined=examined, not_checked=tuple(left_out))


def _lacks_contention(case: Case) -> bool:
    """Operations in sequence still show stale reads and lost writes, but not a read-modify-write that is not atomic."""
    outline = case.outline
    if not ((outline.status == STATUS_OK) & ((outline.kind == APPEND) | (outline.kind == CAS))).any():
        return False
    return not any(_has_contention(part.history) for part in case.divided.parts)


def _has_contention(history: History) -> bool:
    rows = np.flatnonzero(history.is_write | (history.kind == FAILED_CAS))
    writes = Touched(np.column_stack([rows, history.key[rows]]))
    return contended(history.call, history.ret, history.status == STATUS_OK, writes, Touched([])) > 0


def _answer(case: Case) -> Assessment:
    result, example = SearchResults(), BestExample()
    by_version = searched = stale = oldest_ns = 0
    for part in case.parts():
        result.add(part, part.linearizability)
        by_version += len(part.linearizability.by_version)
        searched += len(part.linearizability.searched)
        stale += len(part.stale)
        oldest_ns = int(part.stale.age_ns.max(initial=oldest_ns))
        for finding in part.linearizability.findings.values():
            example.offer(part, finding, finding.kind not in _TELLING, len(finding.rows))
    extent = f"{plural(result.operations, 'operation')} on {plural(len(case.outline.keys), 'key')}"
    found = assess_search(case, NAME, result, "linearizable", extent)
    methods = {"keys_by_version": by_version, "keys_searched": searched}
    found.evidence = {"operations": result.operations} | found.evidence | methods
    if case.clock_errors_ns:
        found.evidence["widened_by_s"] = round(max(case.clock_errors_ns.values()) / NS_PER_S, 6)
    found.counterexample = example.counterexample(case)
    if stale:
        found.evidence |= {"stale_reads": stale, "oldest_stale_read_s": oldest_ns / NS_PER_S}
        found.brief = stale_words(stale, oldest_ns)
        found = found.reworded(f"{found.reason}: {found.brief}").with_explanation(explain_stale_reads(case))
    return found


def assess_search(case: Case, name: str, result: SearchResults, model: str, if_valid: str) -> Assessment:
    """Return the verdict on the search for an order of each key under a consistency model."""
    keys = case.outline.keys
    invalid, unknown = (tuple(keys[key] for key in sorted(found)) for found in (result.invalid, result.unknown))
    evidence: dict[str, Any] = {"keys": len(keys), "invalid_keys": len(invalid), "unknown_keys": len(unknown)}
    finding = Finding.of(name, VALID, f"{model}: {if_valid}")
    if invalid:
        evidence["kinds"] = sorted(set(result.invalid.values()))
        named = ", ".join(invalid[:_KEYS_NAMED]) + (", …" if len(invalid) > _KEYS_NAMED else "")
        finding = Finding.of(name, INVALID, f"{share(len(invalid), len(keys), 'key')} not {model} ({named})")
    elif unknown:
        first = f"{unknown[0]}: {result.unknown[min(result.unknown)]}"
        finding = Finding.of(
            name, UNKNOWN, f"{len(unknown)} of {plural(len(keys), 'key')} could not be decided; {first}"
        )
    elif not result.operations:
        finding = Finding.of(name, UNKNOWN, "no key-value operation was answered", SEE_REQUESTS)
    return Assessment(name, [finding], evidence, invalid_keys=invalid, unknown_keys=unknown)

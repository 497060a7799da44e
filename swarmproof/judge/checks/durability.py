"""Durability: after everything was healed, is every acknowledged write still there, at every node?

Which writes a final read lacks is worked out in ``swarmproof.judge.lost_writes``.
"""

from dataclasses import replace
from typing import Any

import numpy as np

from swarmproof.judge.case import Case
from swarmproof.judge.counterexamples.explain import counterexample
from swarmproof.judge.counterexamples.losses import losses
from swarmproof.judge.counterexamples.store_terms import explain_losses
from swarmproof.judge.findings import LOST, Finding
from swarmproof.judge.history import APPEND, NONE, STATUS_OK, Ints
from swarmproof.judge.lost_writes import final_reads, in_place_before, keys_without_order, lost_writes
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Check, _name_some, grouped, plural, share

NAME = "durability"

#: Keys among which the plainest counterexample is looked for.
_KEYS_TRIED = 8
#: No counterexample has fewer operations: a write and the read that lacks it.
_FEWEST = 2


def check(case: Case) -> Check:
    history = case.history
    acknowledged = np.flatnonzero(history.is_acknowledged_write)
    if not len(acknowledged):
        if case.expects_history():
            return Check(NAME, UNKNOWN, "no write was acknowledged, so nothing could be lost")
        return Check(NAME, NOT_APPLICABLE, "no key-value writes in this run")
    answered = history.final & (history.status == STATUS_OK)
    examined = case.examined(history.is_acknowledged_write, "acknowledged writes")
    return replace(_answer(case, acknowledged), examined=replace(examined, nodes=case.examined(answered).nodes))


def _answer(case: Case, acknowledged: Ints) -> Check:
    history = case.history
    final = final_reads(history)
    answered = final[history.status[final] == STATUS_OK]
    nodes = np.unique(history.node[final])
    written = np.unique(history.key[acknowledged])
    missing = _keys_not_read_back(case, written, answered, nodes)
    lost = case.lost
    uncovered = _unread_writes(case, acknowledged, answered)
    short = case.read_back.partial
    evidence: dict[str, Any] = {
        "acknowledged_writes": len(acknowledged),
        "keys": len(written),
        "final_reads": len(answered),
        "nodes_read": [f"n{node}" for node in nodes.tolist() if node != NONE],
        "nodes_read_in_part": {node: got for node, (got, _) in short.items()},
        "keys_without_final_read": len(missing),
        "writes_after_final_read": uncovered,
        "lost_writes": sum(len(rows) for rows, _ in lost.values()),
        # A put that was lost and then overwritten leaves no trace.
        "lost_at_least": bool(missing or uncovered or (lost and (history.kind[acknowledged] != APPEND).any())),
    }
    if lost:
        gone = sum(len(missed) for missed, _ in lost.values())
        reason = (
            f"{share(gone, len(acknowledged), 'acknowledged write')} missing from the final reads, "
            f"on {len(lost)} of {plural(len(written), 'key')}"
        )
        keys = tuple(history.keys[key] for key in lost)
        by_reason = losses(case)
        evidence["losses"] = [loss.to_json() for loss in by_reason]
        return Check(
            NAME,
            INVALID,
            reason,
            evidence,
            _plainest(case),
            invalid_keys=keys,
            explanation=explain_losses(case, by_reason),
        )
    late, outdated = case.late_replicas
    if outdated and (absent := lost_writes(history, case.linearizability.lineage)):
        reason = (
            f"{', '.join(late)} had not caught up with the others before the final reads, which lack "
            f"{grouped(sum(len(rows) for rows, _ in absent.values()))} of "
            f"{plural(len(acknowledged), 'acknowledged write')}: the result is inconclusive"
        )
        return Check(NAME, UNKNOWN, reason, evidence)
    if not len(final):
        return Check(NAME, UNKNOWN, "there was no final read, so the writes were not verified", evidence)
    if why := case.read_back.why_incomplete:
        return Check(NAME, UNKNOWN, why, evidence)
    if missing:
        named = _name_some([history.keys[key] for key in missing])
        reason = f"the final read of {named} did not complete at every node"
        return Check(NAME, UNKNOWN, reason, evidence)
    if uncovered:
        reason = f"{plural(uncovered, 'write')} ended after the final read of the same key began"
        return Check(NAME, UNKNOWN, reason, evidence)
    result = case.linearizability
    # Where values were written twice, a key without any order may have lost one of them: do its writes have one?
    untold = set(result.unknown) | (set(result.findings) & (set(result.lineage.undecided) | result.lineage.relaxed))
    untold &= set(written.tolist())
    unjudged = keys_without_order(history, untold, case.limits) if untold else []
    if unjudged:
        named = history.keys[unjudged[0]] + (", ..." if len(unjudged) > 1 else "")
        reason = f"the final reads of {plural(len(unjudged), 'key')} are ambiguous ({named})"
        return Check(NAME, UNKNOWN, reason, evidence)
    return Check(NAME, VALID, f"{plural(len(acknowledged), 'acknowledged write')} all found", evidence)


def _plainest(case: Case) -> dict[str, Any]:
    """The counterexample with the fewest operations; most often a list that lacks an append."""
    history, lineage = case.history, case.linearizability.lineage
    latest = [(key, int(rows[np.argmax(history.call[rows])]), read) for key, (rows, read) in case.lost.items()]
    latest.sort(key=lambda one: history.kind[one[1]] != APPEND)
    told = []
    for key, write, read in latest[:_KEYS_TRIED]:
        finding = Finding(key, LOST, (write, read, *in_place_before(history, lineage, write, read)))
        told.append(counterexample(case, finding))
        if len(told[-1]["operations"]) <= _FEWEST:
            return told[-1]
    return min(told, key=lambda one: len(one["operations"]) or np.inf)


def _keys_not_read_back(case: Case, written: Ints, answered: Ints, nodes: Ints) -> list[int]:
    """Written keys without an answered final read at each node that final reads were sent to."""
    history = case.history
    if case.read_back.stores > 1:  # each has its own nodes; run.json says whether they all answered
        return [int(key) for key in np.setdiff1d(written, history.key[answered])]
    pairs = set(zip(history.key[answered].tolist(), history.node[answered].tolist(), strict=True))
    return [key for key in written.tolist() if any((key, node) not in pairs for node in nodes.tolist())]


def _unread_writes(case: Case, acknowledged: Ints, answered: Ints) -> int:
    """Acknowledged writes that no final read of their key came after."""
    history = case.history
    if not len(answered):
        return 0
    last_read = np.full(len(history.keys), np.iinfo(np.int64).min)
    np.maximum.at(last_read, history.key[answered], history.call[answered])
    late = history.ret[acknowledged] >= last_read[history.key[acknowledged]]
    read_at_all = last_read[history.key[acknowledged]] != np.iinfo(np.int64).min
    return int((late & read_at_all).sum())

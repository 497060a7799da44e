"""Durability: after everything was healed, is every acknowledged write still there, at every node?

Which writes a final read lacks is worked out in ``swarmproof.judge.data.lost_writes``.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import numpy as np

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment, WriteCounts
from swarmproof.judge.case import Case
from swarmproof.judge.claims import NO_LOST_WRITES
from swarmproof.judge.contradictions import LOST, Contradiction
from swarmproof.judge.counterexamples.explain import counterexample, moment_of
from swarmproof.judge.counterexamples.losses import losses
from swarmproof.judge.counterexamples.store_terms import explain_losses
from swarmproof.judge.data.lost_writes import final_reads, in_place_before, keys_without_order, lost_writes
from swarmproof.judge.data.overwritten_writes import is_unverified_after, missed_writes, overwritten
from swarmproof.judge.data.write_marks import TimedWrite, marks
from swarmproof.judge.finding import Finding
from swarmproof.judge.history import APPEND, NEVER, NONE, STATUS_OK, Ints
from swarmproof.judge.kinds import LOST_WRITES
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, grouped, plural, share

NAME = "durability"

#: Keys among which the plainest counterexample is looked for.
_KEYS_TRIED = 8
#: No counterexample has fewer operations: a write and the read that lacks it.
_FEWEST = 2


def assess(case: Case) -> Assessment:
    history = case.history
    acknowledged = np.flatnonzero(history.is_acknowledged_write)
    if not len(acknowledged):
        if case.expects_history():
            return Assessment(NAME, [Finding.of(NAME, UNKNOWN, "no write was acknowledged, so nothing could be lost")])
        return Assessment.not_applicable(NAME, "no key-value writes in this run")
    answered = history.final & (history.status == STATUS_OK)
    examined = case.examined(history.is_acknowledged_write, "acknowledged writes")
    return replace(_answer(case, acknowledged), examined=replace(examined, nodes=case.examined(answered).nodes))


def _answer(case: Case, acknowledged: Ints) -> Assessment:
    history = case.history
    final = final_reads(history)
    answered = final[history.status[final] == STATUS_OK]
    nodes = np.unique(history.node[final])
    written = np.unique(history.key[acknowledged])
    missing = _keys_not_read_back(case, written, answered, nodes)
    lost = case.lost
    uncovered = _unread_writes(case, acknowledged, answered)
    short = case.read_back.partial
    lost_count = sum(len(rows) for rows, _ in lost.values())
    # A put that was lost and then overwritten leaves no trace.
    is_lower_bound = bool(missing or uncovered or (lost and (history.kind[acknowledged] != APPEND).any()))
    counts = WriteCounts(len(acknowledged), lost_count, is_lower_bound=is_lower_bound)
    evidence: dict[str, Any] = {
        "acknowledged_writes": len(acknowledged),
        "keys": len(written),
        "final_reads": len(answered),
        "nodes_read": [f"n{node}" for node in nodes.tolist() if node != NONE],
        "nodes_read_in_part": {node: got for node, (got, _) in short.items()},
        "keys_without_final_read": len(missing),
        "writes_after_final_read": uncovered,
        "lost_writes": lost_count,
        "lost_at_least": is_lower_bound,
    }
    if lost:
        reason = (
            f"{share(lost_count, len(acknowledged), 'acknowledged write')} missing from the final reads, "
            f"on {len(lost)} of {plural(len(written), 'key')}"
        )
        keys = tuple(history.keys[key] for key in lost)
        by_reason = losses(case)
        evidence["losses"] = [loss.to_json() for loss in by_reason]
        timed = (
            TimedWrite(history.keys[key], history.call[row], history.ret[row])
            for key, (rows, _) in lost.items()
            for row in rows
        )
        counts = replace(counts, marks=marks("lost", timed, case.start_ns), headline_total=len(acknowledged))
        evidence["marks"] = counts.marks
        finding = Finding.of(LOST_WRITES, INVALID, reason)
        result = Assessment(NAME, [finding], evidence, _plainest(case), writes=counts, invalid_keys=keys)
        return result.with_explanation(explain_losses(case, by_reason))
    if why := next(_gaps(case, written, missing, uncovered), None):
        return Assessment(NAME, [Finding.from_message(NAME, UNKNOWN, why)], evidence, writes=counts)
    result = _with_overwritten_writes(case, plural(len(acknowledged), "acknowledged write"), evidence)
    return replace(result, writes=counts)


def _gaps(case: Case, written: Ints, missing: list[int], uncovered: int) -> Iterator[Message]:
    """Yield the reasons why finding no loss proves nothing, the most specific first."""
    history, read_back, result = case.history, case.read_back, case.linearizability
    if read_back.outdated and (absent := lost_writes(history, result.lineage)):
        late = f"{', '.join(read_back.late)} had not caught up with the others before the final reads, which"
        why = f"{read_back.late_leaders}; the final reads" if read_back.late_leaders else late
        writes = plural(int(history.is_acknowledged_write.sum()), "acknowledged write")
        lacking = grouped(sum(len(rows) for rows, _ in absent.values()))
        text = f"{why} lack {lacking} of {writes}: the result is inconclusive"
        step = f"see in the logs of {name_some(read_back.late)} why replication lags or has stopped"
        yield Message(text, "" if read_back.late_leaders else step, details=text)
    if not len(final_reads(history)):
        yield Message("there was no final read, so the writes were not verified")
    if read_back.why_incomplete:
        yield Message(read_back.why_incomplete)
    if missing:
        yield Message(
            f"the final read of {name_some([history.keys[key] for key in missing])} did not complete at every node"
        )
    if uncovered:
        yield Message(f"{plural(uncovered, 'write')} ended after the final read of the same key began")
    # Where values were written twice, a key without any order may have lost one of them: do its writes have one?
    doubtful = set(result.unknown) | (set(result.findings) & (set(result.lineage.undecided) | result.lineage.relaxed))
    doubtful &= set(written.tolist())
    if doubtful and (names := [history.keys[key] for key in keys_without_order(history, doubtful, case.limits)]):
        yield Message(f"the final reads of {plural(len(names), 'key')} are ambiguous ({name_some(names, 1)})")


def _with_overwritten_writes(case: Case, writes: str, evidence: dict[str, Any]) -> Assessment:
    """The answer when the final reads lack nothing. They cannot show the loss of a write that was overwritten."""
    history = case.history
    replaced = int(overwritten(history).sum())
    if not replaced:
        return Assessment(NAME, [Finding.of(NAME, VALID, f"{writes} all found")], evidence)
    faults = [fault for fault in case.faults if fault.took_effect]
    missed = missed_writes(case, [moment_of(fault) for fault in faults])
    suspect = [one for one in missed if one.suggests_loss]
    evidence = evidence | {"overwritten_writes": replaced, "reads_suggesting_loss": len(suspect)}
    advice = "use appends or more keys, so that the final reads can decide"
    if suspect:
        keys = tuple(dict.fromkeys(history.keys[history.key[one.read]] for one in suspect))
        reason = Message(
            f"writes may be lost: from {case.seconds(int(history.call[suspect[0].read])):.2f} s, "
            f"{plural(len(suspect), 'read')} of {plural(len(keys), 'key')} ({name_some(keys)}) missed an "
            f"acknowledged write that was never read again before it was overwritten",
            advice,
        )
        return Assessment(NAME, [Finding.from_message(NAME, UNKNOWN, reason)], evidence, unknown_keys=keys)
    for fault in faults if case.claim == NO_LOST_WRITES else ():
        if is_unverified_after(case, at_ns := moment_of(fault)):
            reason = Message(
                f"every write from before the {fault.kind} at {case.seconds(at_ns):.1f} s was overwritten "
                f"without being read after it",
                advice,
            )
            return Assessment(NAME, [Finding.from_message(NAME, UNKNOWN, reason)], evidence)
    unseen = plural(len({one.write for one in missed}), "overwritten write")
    not_checked = (f"the loss of {unseen} that a read missed and no later read showed",) if missed else ()
    finding = Finding.of(NAME, VALID, f"{writes} all found or overwritten")
    return Assessment(NAME, [finding], evidence, not_checked=not_checked)


def _plainest(case: Case) -> dict[str, Any]:
    """The counterexample with the fewest operations; most often a list that lacks an append."""
    history, lineage = case.history, case.linearizability.lineage
    latest = [(key, int(rows[np.argmax(history.call[rows])]), read) for key, (rows, read) in case.lost.items()]
    latest.sort(key=lambda one: history.kind[one[1]] != APPEND)
    told = []
    for key, write, read in latest[:_KEYS_TRIED]:
        finding = Contradiction(key, LOST, (write, read, *in_place_before(history, lineage, write, read)))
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
    last_read = np.full(len(history.keys), -NEVER)
    np.maximum.at(last_read, history.key[answered], history.call[answered])
    read_ns = last_read[history.key[acknowledged]]
    return int(((read_ns != -NEVER) & (history.ret[acknowledged] >= read_ns)).sum())

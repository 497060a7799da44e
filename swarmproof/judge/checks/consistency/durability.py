"""Durability: after everything was healed, is every acknowledged write still there, at every node?

Which writes a final read lacks is worked out in ``swarmproof.judge.data.lost_writes``.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, NamedTuple

import numpy as np

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment, WriteCounts
from swarmproof.judge.case import Case, CasePart
from swarmproof.judge.claims import NO_LOST_WRITES
from swarmproof.judge.contradictions import LOST, Contradiction
from swarmproof.judge.counterexamples.explain import counterexample, moment_of
from swarmproof.judge.data.lost_writes import final_reads, in_place_before, keys_without_order, lost_writes
from swarmproof.judge.finding import Finding
from swarmproof.judge.history import APPEND, DELETE, GET, NEVER, NONE, OP_OF_KIND, STATUS_OK, Bools, History, Ints
from swarmproof.judge.kinds import LOST_WRITES
from swarmproof.judge.order.linearizability import Effort
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, grouped, plural, share
from swarmproof.records.histories.lost_write_list import LOST_WRITE, UNDONE_DELETION, LostWrite, LostWriteList
lazy from swarmproof.judge.checks.consistency.overwritten_writes import is_unverified_after, missed_writes, overwritten
lazy from swarmproof.judge.counterexamples.losses import losses, rank_of_loss
lazy from swarmproof.judge.counterexamples.store_terms import explain_losses
lazy from swarmproof.judge.data.write_marks import TimedWrite, marks_of_columns

NAME = "durability"

#: Keys among which the plainest counterexample is looked for.
_KEYS_TRIED = 8
#: No counterexample has fewer operations: a write and the read that lacks it.
_FEWEST = 2


class _Candidate(NamedTuple):
    """A loss that may become the counterexample. `write` and `read` are rows of its part."""

    rank: tuple[int, ...]
    part: int
    write: int
    read: int


class _Survey:
    """What the final reads of all parts show. Keys and rows are numbered as in the outline."""

    def __init__(self, case: Case) -> None:
        outline = case.outline
        is_final = outline.final & (outline.kind == GET) & ~outline.stale
        #: The nodes that final reads were sent to, and the number of answers.
        self.nodes: list[int] = np.unique(outline.node[is_final]).tolist()
        self.answers = int((is_final & (outline.status == STATUS_OK)).sum())
        self.written_keys = self.unread_writes = self.overwritten_writes = 0
        self.unread_keys: list[int] = []
        self.is_lost = np.zeros(len(outline), np.bool_)
        self.listed = LostWriteList()
        self.candidates: list[_Candidate] = []
        #: By the number of a part, its keys whose values are too ambiguous to show a loss.
        self.doubtful: dict[int, set[int]] = {}
        self._shows_loss = np.zeros(len(outline), np.bool_)
        for part in case.parts():
            self._add_coverage(part)
            self._add_losses(part)
        self.unread_keys.sort()
        reads = np.flatnonzero(self._shows_loss)
        #: In the order of `rank_of_loss`.
        self.lost_keys: list[int] = outline.key[reads[np.argsort(-outline.call[reads], kind="stable")]].tolist()

    def _add_coverage(self, part: CasePart) -> None:
        history, result = part.history, part.linearizability
        acknowledged, final = np.flatnonzero(history.is_acknowledged_write), final_reads(history)
        answered = final[history.status[final] == STATUS_OK]
        written = np.unique(history.key[acknowledged])
        self.written_keys += len(written)
        self.unread_keys += part.keys[_keys_not_read_back(part, written, answered, self.nodes)].tolist()
        self.unread_writes += _unread_writes(history, acknowledged, answered)
        self.overwritten_writes += int(overwritten(history).sum())
        ambiguous = set(result.findings) & (set(result.lineage.undecided) | result.lineage.relaxed)
        if doubtful := (set(result.unknown) | ambiguous) & set(written.tolist()):
            self.doubtful[part.number] = doubtful

    def _add_losses(self, part: CasePart) -> None:
        for rows, read in part.lost.values():
            self.is_lost[part.rows[rows]] = self._shows_loss[part.rows[read]] = True
            self.listed.extend(_described(part.history, rows))
            latest = int(rows[np.argmax(part.history.call[rows])])
            rank = bool(part.history.kind[latest] != APPEND), *rank_of_loss(part, read)
            self.candidates.append(_Candidate(rank, part.number, latest, read))
        self.candidates = sorted(self.candidates)[:_KEYS_TRIED]


def _described(history: History, rows: Ints) -> Iterator[LostWrite]:
    """Yield these writes in the order of their acknowledgements."""
    for row in rows[np.argsort(history.ret[rows], kind="stable")].tolist():
        key, kind, version = history.keys[history.key[row]], history.kind[row], history.wrote[row]
        value = None if version == NONE else history.values[version]
        finding = UNDONE_DELETION if kind == DELETE else LOST_WRITE
        sent_ns, acknowledged_ns, user = (int(column[row]) for column in (history.call, history.ret, history.client))
        yield LostWrite(key, sent_ns, acknowledged_ns, key, value, user, OP_OF_KIND[kind], finding)


def assess(case: Case) -> Assessment:
    history = case.outline
    acknowledged = int(history.is_acknowledged_write.sum())
    if not acknowledged:
        if case.expects_history():
            return Assessment(NAME, [Finding.of(NAME, UNKNOWN, "no write was acknowledged, so nothing could be lost")])
        return Assessment.not_applicable(NAME, "no key-value writes in this run")
    answered = history.final & (history.status == STATUS_OK)
    examined = case.examined(history.is_acknowledged_write, "acknowledged writes")
    return replace(_answer(case, acknowledged), examined=replace(examined, nodes=case.examined(answered).nodes))


def _answer(case: Case, acknowledged: int) -> Assessment:
    history, survey = case.outline, _Survey(case)
    missing, uncovered, lost = survey.unread_keys, survey.unread_writes, survey.lost_keys
    short = case.read_back.partial
    lost_count = int(survey.is_lost.sum())
    # A put that was lost and then overwritten leaves no trace.
    is_lower_bound = bool(
        missing or uncovered or (lost and (history.kind[history.is_acknowledged_write] != APPEND).any())
    )
    counts = WriteCounts(acknowledged, lost_count, is_lower_bound=is_lower_bound)
    evidence: dict[str, Any] = {
        "acknowledged_writes": acknowledged,
        "keys": survey.written_keys,
        "final_reads": survey.answers,
        "nodes_read": [f"n{node}" for node in survey.nodes if node != NONE],
        "nodes_read_in_part": {node: got for node, (got, _) in short.items()},
        "keys_without_final_read": len(missing),
        "writes_after_final_read": uncovered,
        "lost_writes": lost_count,
        "lost_at_least": is_lower_bound,
    }
    if lost:
        reason = (
            f"{share(lost_count, acknowledged, 'acknowledged write')} missing from the final reads, "
            f"on {len(lost)} of {plural(survey.written_keys, 'key')}"
        )
        keys = tuple(history.keys[key] for key in lost)
        by_reason = losses(case)
        evidence["losses"] = [loss.to_json() for loss in by_reason]
        counts = replace(counts, marks=_marks(case, survey.is_lost), listed=survey.listed, headline_total=acknowledged)
        evidence["marks"] = counts.marks
        finding = Finding.of(LOST_WRITES, INVALID, reason)
        result = Assessment(
            NAME, [finding], evidence, _plainest(case, survey.candidates), writes=counts, invalid_keys=keys
        )
        return result.with_explanation(explain_losses(case, by_reason))
    if why := next(_gaps(case, survey), None):
        return Assessment(NAME, [Finding.from_message(NAME, UNKNOWN, why)], evidence, writes=counts)
    result = _with_overwritten_writes(
        case, survey.overwritten_writes, plural(acknowledged, "acknowledged write"), evidence
    )
    return replace(result, writes=counts)


def _marks(case: Case, is_lost: Bools) -> list[dict[str, Any]]:
    history = case.outline
    rows = np.flatnonzero(is_lost)
    rows = rows[np.argsort(history.ret[rows], kind="stable")]

    def write_at(place: int) -> TimedWrite:
        row = rows[place]
        return TimedWrite(history.keys[history.key[row]], history.call[row], history.ret[row])

    return marks_of_columns("lost", history.ret[rows], history.call[rows], write_at, case.start_ns)


def _gaps(case: Case, survey: _Survey) -> Iterator[Message]:
    """Yield the reasons why finding no loss proves nothing, the most specific first."""
    history, read_back = case.outline, case.read_back
    if read_back.outdated and (absent := sum(map(_absent_at_any_node, case.parts()))):
        late = f"{', '.join(read_back.late)} had not caught up with the others before the final reads, which"
        why = f"{read_back.late_leaders}; the final reads" if read_back.late_leaders else late
        writes = plural(int(history.is_acknowledged_write.sum()), "acknowledged write")
        text = f"{why} lack {grouped(absent)} of {writes}: the result is inconclusive"
        step = f"see in the logs of {name_some(read_back.late)} why replication lags or has stopped"
        yield Message(text, "" if read_back.late_leaders else step, details=text)
    if not survey.nodes:
        yield Message("there was no final read, so the writes were not verified")
    if read_back.why_incomplete:
        yield Message(read_back.why_incomplete)
    if missing := survey.unread_keys:
        yield Message(
            f"the final read of {name_some([history.keys[key] for key in missing])} did not complete at every node"
        )
    if uncovered := survey.unread_writes:
        yield Message(f"{plural(uncovered, 'write')} ended after the final read of the same key began")
    # Where values were written twice, a key without any order may have lost one of them: do its writes have one?
    effort = Effort()
    unordered: list[int] = []
    for number, keys in survey.doubtful.items():
        part = case.divided.parts[number]
        unordered += part.keys[keys_without_order(part.history, keys, case.limits, effort)].tolist()
    if names := [history.keys[key] for key in sorted(unordered)]:
        yield Message(f"the final reads of {plural(len(names), 'key')} are ambiguous ({name_some(names, 1)})")


def _absent_at_any_node(part: CasePart) -> int:
    """Count the writes that a final read lacks, even that of an outdated node."""
    return sum(len(rows) for rows, _ in lost_writes(part.history, part.linearizability.lineage).values())


def _with_overwritten_writes(case: Case, replaced: int, writes: str, evidence: dict[str, Any]) -> Assessment:
    """The answer when the final reads lack nothing. They cannot show the loss of a write that was overwritten."""
    history = case.outline
    if not replaced:
        return Assessment(NAME, [Finding.of(NAME, VALID, f"{writes} all found")], evidence)
    faults = [fault for fault in case.faults if fault.took_effect]
    missed = missed_writes(case, [moment_of(fault) for fault in faults])
    suspect = missed.read[missed.suggests_loss]
    evidence = evidence | {"overwritten_writes": replaced, "reads_suggesting_loss": len(suspect)}
    advice = "use appends or more keys, so that the final reads can decide"
    if len(suspect):
        suspect = suspect[np.lexsort((history.key[suspect], history.call[suspect]))]
        keys = tuple(dict.fromkeys(history.keys[key] for key in history.key[suspect]))
        reason = Message(
            f"writes may be lost: from {case.seconds(int(history.call[suspect[0]])):.2f} s, "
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
    unseen = plural(len(np.unique(missed.write)), "overwritten write")
    not_checked = (f"the loss of {unseen} that a read missed and no later read showed",) if len(missed.read) else ()
    finding = Finding.of(NAME, VALID, f"{writes} all found or overwritten")
    return Assessment(NAME, [finding], evidence, not_checked=not_checked)


def _plainest(case: Case, candidates: list[_Candidate]) -> dict[str, Any]:
    """The counterexample with the fewest operations; most often a list that lacks an append."""
    examples = []
    for _, number, write, read in candidates:
        part = case.part(number)
        rows = write, read, *in_place_before(part.history, part.linearizability.lineage, write, read)
        examples.append(counterexample(part, Contradiction(int(part.history.key[read]), LOST, rows)))
        if len(examples[-1]["operations"]) <= _FEWEST:
            return examples[-1]
    return min(examples, key=lambda example: len(example["operations"]) or np.inf)


def _keys_not_read_back(part: CasePart, written: Ints, answered: Ints, nodes: list[int]) -> list[int]:
    """Written keys without an answered final read at each node that final reads were sent to."""
    history = part.history
    if part.read_back.stores > 1:  # each has its own nodes; run.json says whether they all answered
        return [int(key) for key in np.setdiff1d(written, history.key[answered])]
    pairs = set(zip(history.key[answered].tolist(), history.node[answered].tolist(), strict=True))
    return [key for key in written.tolist() if any((key, node) not in pairs for node in nodes)]


def _unread_writes(history: History, acknowledged: Ints, answered: Ints) -> int:
    """Acknowledged writes that no final read of their key came after."""
    last_read = np.full(len(history.keys), -NEVER)
    np.maximum.at(last_read, history.key[answered], history.call[answered])
    read_ns = last_read[history.key[acknowledged]]
    return int(((read_ns != -NEVER) & (history.ret[acknowledged] >= read_ns)).sum())

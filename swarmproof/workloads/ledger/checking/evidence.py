"""The details of a ledger's check: what each fault put at risk, and which writes went wrong when."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import numpy as np

from swarmproof.core.redaction import redact
from swarmproof.judge.checker import Asked
from swarmproof.judge.data.write_marks import TimedWrite, marks
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Ints
from swarmproof.judge.verdict import grouped
from swarmproof.records.histories.entry_values import WHOLE, fields_of, label_of, readable
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW, WRITE
from swarmproof.records.histories.lost_write_list import LostWrite, LostWriteList, Origin
from swarmproof.workloads.ledger.checking.discrepancies import LOST, NAMES, REFUSED_EDITS, WRITE_KINDS, Discrepancy
from swarmproof.workloads.ledger.checking.entries import Entries
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Step, Steps, Writes

#: For each kind of violation.
MAX_REFS: Final = 1000
MAX_EXAMPLES: Final = 5
#: Writes acknowledged this shortly before a fault may not be durable yet.
RECENT_NS: Final = 2_000_000_000

OUTCOME_NAMES: Final = {ACKNOWLEDGED: "acknowledged", INDETERMINATE: "indeterminate", REFUSED: "refused"}


def at_risk(writes: Writes, asked: Asked, steps: Steps | None = None) -> list[dict[str, Any]]:
    """For each fault, the writes that were acknowledged just before it, in flight, or sent while it lasted."""
    if not asked.faults:
        return []
    call, end = np.asarray(writes.call_ns), writes.ends()
    acknowledged = end[np.asarray(writes.outcomes) == ACKNOWLEDGED]
    if steps:
        edits = steps.places_of(CHANGE, DELETE)  # the end of an indeterminate one is not recorded
        sent, done, outcomes = (steps.column(name)[edits] for name in ("call_ns", "return_ns", "outcome"))
        call, end = np.append(call, sent), np.append(end, np.where(outcomes == INDETERMINATE, sent, done))
        acknowledged = np.append(acknowledged, done[outcomes == ACKNOWLEDGED])
    return [
        {
            "fault": fault.title,
            "at_s": seconds(fault.effect_ns, asked),
            "acknowledged_before": _between(acknowledged, fault.requested_ns - RECENT_NS, fault.requested_ns - 1),
            "in_flight": int(np.count_nonzero((call <= fault.effect_ns) & (end >= fault.requested_ns))),
            "sent_during": _between(call, fault.effect_ns + 1, fault.healed_ns or LARGEST),
        }
        for fault in asked.faults
    ]


def details(
    writes: Writes, copies: Ints, discrepancies: Mapping[str, Sequence[Discrepancy]], asked: Asked
) -> dict[str, Any]:
    """Return the refs, timeline marks and examples of each kind."""
    evidence: dict[str, Any] = {"marks": [], "examples": []}
    for kind, found in discrepancies.items():
        keys = [discrepancy.key if kind in WRITE_KINDS else redact(discrepancy.key) for discrepancy in found]
        evidence[f"{kind}_refs"] = list(dict.fromkeys(keys))[:MAX_REFS]
        evidence["examples"] += [_example(discrepancy, writes, copies, asked) for discrepancy in found[:MAX_EXAMPLES]]
        evidence["marks"] += marks(kind, map(_timed, keys, found), asked.start_ns)
    return evidence


def listed_losses(name: str, writes: Writes, known: Entries, losses: Sequence[Discrepancy]) -> LostWriteList:
    """Return all of them in the order in which they were sent, so that they can be repeated."""

    def described(loss: Discrepancy) -> LostWrite:
        step, row = loss.step, loss.row
        ref, server_id = (None, loss.key) if row is None else (writes.refs[row], writes.ids[row])
        value, found = readable(fields_of(step.values)), readable([(loss.field, loss.seen)]) if loss.seen else None
        acknowledged_ns = None if step.return_ns == LARGEST else step.return_ns
        finding = "edit of a lost write" if (loss.kind, step.kind) == (LOST, CHANGE) else NAMES[loss.kind]
        return LostWrite(
            ref, step.call_ns, acknowledged_ns, server_id, value, step.user, str(step.trace), finding, found
        )

    def in_order() -> Iterator[Discrepancy]:
        yield from sorted([*losses, *_edits_of_lost_entries(known, losses)], key=lambda loss: loss.step.call_ns)

    return LostWriteList(map(described, in_order()), Origin(name))


def _edits_of_lost_entries(known: Entries, losses: Sequence[Discrepancy]) -> Iterator[Discrepancy]:
    """They count as no further losses, but a repair needs them."""
    if not (lost := {loss.row: loss for loss in losses if loss.kind == LOST and loss.row is not None}):
        return
    is_edited = known.having(known.acknowledged(CHANGE)) & np.isin(known.rows, list(lost))
    for number in np.flatnonzero(is_edited).tolist():
        edits = (step for step in known[number].steps if (step.kind, step.outcome) == (CHANGE, ACKNOWLEDGED))
        yield from (replace(lost[known.rows.item(number)], step=step) for step in edits)


def _timed(key: str, discrepancy: Discrepancy) -> TimedWrite:
    step = discrepancy.step
    is_acknowledged = step.outcome == ACKNOWLEDGED and step.return_ns != LARGEST
    return TimedWrite(key, step.call_ns, step.return_ns if is_acknowledged else None)


def _example(discrepancy: Discrepancy, writes: Writes, copies: Ints, asked: Asked) -> dict[str, Any]:
    step, row = discrepancy.step, discrepancy.row
    example = {
        "kind": discrepancy.kind,
        "ref": discrepancy.key,
        "id": None if row is None else writes.ids[row],
        "outcome": OUTCOME_NAMES[step.outcome],
        "sent_s": seconds(step.call_ns, asked),
        "fault": relative_to_fault(step.call_ns, asked),
        "request": str(step.trace),
    }
    if discrepancy.kind in WRITE_KINDS:
        return example | {"attempts": writes.attempts.get(discrepancy.key, 1), "copies": int(copies[row])}
    return example | {"ref": redact(discrepancy.key), "attempts": 1, "sentence": sentence(discrepancy, writes, asked)}


def entry_name(ref: str, server_id: str | None) -> str:
    """The server's log may have only the id."""
    return ref if server_id is None else f"{ref} (id {server_id})"


def sentence(discrepancy: Discrepancy, writes: Writes, asked: Asked) -> str:
    step, row = discrepancy.step, discrepancy.row
    key = redact(entry_name(discrepancy.key, None if row is None else writes.ids[row]))
    subject = key if discrepancy.field == WHOLE else f"{redact(discrepancy.field)} of {key}"
    if step.kind == DELETE:
        did = f"the deletion of {key}"
    elif not discrepancy.written:
        did = f"{'the write' if step.kind == WRITE else 'a change'} of {key}"
    else:
        did = f"{'writing' if step.kind == WRITE else 'changing'} {subject} "
        did += f"{'as' if step.kind == WRITE else 'to'} {label_of(discrepancy.written)}"
    read = discrepancy.read.source or "a user's read"
    if discrepancy.read.kind == SAW and discrepancy.read.call_ns:
        read += f" at {seconds(discrepancy.read.call_ns, asked):.3f} s"
    showed = (
        f"had {label_of(discrepancy.seen)}"
        if discrepancy.seen
        else "had the entry"
        if step.kind == DELETE
        else "lacked the entry"
    )
    link = "and" if discrepancy.kind == REFUSED_EDITS else "but"
    return f"{did}, {when_sent(step, asked)}, was {OUTCOME_NAMES[step.outcome]}, {link} {read} {showed}"


def when_sent(step: Step, asked: Asked) -> str:
    at_s = seconds(step.call_ns, asked)
    when = f"{-at_s:.3f} s before the load" if at_s < 0 else f"at {at_s:.3f} s"
    return f"sent {when}, {relative_to_fault(step.call_ns, asked)}".removesuffix(", ")


def entries(count: int, adjective: str = "") -> str:
    return f"{grouped(count)} {adjective}{'entry' if count == 1 else 'entries'}"


def relative_to_fault(at_ns: int, asked: Asked) -> str:
    options = []
    for fault in asked.faults:
        before_s, after_s = (fault.effect_ns - at_ns) / 1e9, (at_ns - (fault.healed_ns or LARGEST)) / 1e9
        if before_s > 0:
            options.append((before_s, f"{before_s:.3f} s before {fault.title}"))
        elif after_s > 0:
            options.append((after_s, f"{after_s:.3f} s after the end of {fault.title}"))
        else:
            options.append((0.0, f"during {fault.title}"))
    return min(options)[1] if options else ""


def _between(times: Ints, first_ns: int, last_ns: int) -> int:
    return int(np.count_nonzero((times >= first_ns) & (times <= last_ns)))


def seconds(at_ns: int, asked: Asked) -> float:
    return round((at_ns - (asked.start_ns or 0)) / 1e9, 3)

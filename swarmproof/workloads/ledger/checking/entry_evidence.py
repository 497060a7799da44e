"""The counts, sentences and examples for the findings about a ledger's changes, deletions and reads."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import numpy as np

from swarmproof.core.redaction import redact
from swarmproof.judge.checker import Asked
from swarmproof.judge.verdict import grouped, lasting, plural, share
from swarmproof.records.histories.entry_values import WHOLE, label_of
from swarmproof.records.histories.ledgers import (
    DELETE,
    INDETERMINATE_WRITES,
    SAW,
    STALE_ENTRY_READS,
    STALE_RESPONSES,
    STALLED_LEDGER,
    UNSEEN_EDITS,
    WRITE,
)
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.entry_audit import EntryAudit, unexplained_steps
from swarmproof.workloads.ledger.checking.evidence import (
    MAX_EXAMPLES,
    MAX_REFS,
    OUTCOME_NAMES,
    marks,
    relative_to_fault,
    seconds,
)
from swarmproof.workloads.ledger.checking.findings import (
    CAME_BACK,
    LOST_EDITS,
    REFUSED_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Finding,
)
from swarmproof.workloads.ledger.history import LedgerHistory, Writes

#: The kinds of finding that make a check invalid by themselves, with their names as counterexamples.
VIOLATIONS: Final = {
    LOST_EDITS: "lost edit",
    CAME_BACK: "undone deletion",
    WRONG_CONTENTS: "wrong contents",
    REFUSED_EDITS: "refused edit",
}


def add_evidence(
    facts: dict[str, Any], findings: Mapping[str, Sequence[Finding]], writes: Writes, asked: Asked
) -> None:
    """Add the refs, marks and examples of each kind."""
    for kind, found in findings.items():
        keys = [redact(one.key) for one in found]
        facts[f"{kind}_refs"] = list(dict.fromkeys(keys))[:MAX_REFS]
        facts["marks"] += marks(kind, np.array([one.step.call_ns for one in found], np.int64), keys, asked)
        facts["examples"] += [_example(one, writes, asked) for one in found[:MAX_EXAMPLES]]


def violations(facts: Mapping[str, Any]) -> Iterator[str]:
    """Yield a clause for each kind of violation in a check's evidence."""
    if lost := facts.get(LOST_EDITS):
        yield f"{share(lost, facts['changes'], 'acknowledged edit')} lost"
    if came_back := facts.get(CAME_BACK):
        yield f"{grouped(came_back)} of {entries(facts['deletions'], 'deleted ')} came back"
    if wrong := facts.get(WRONG_CONTENTS):
        yield f"{entries(wrong)} {'has' if wrong == 1 else 'have'} wrong contents"
    if refused := facts.get(REFUSED_EDITS):
        yield f"{plural(refused, 'refused edit')} took effect"
    if stale := facts.get(STALE_READS):  # their observation cannot make the verdict worse, and so is not shown
        yield f"{share(stale, facts['reads_of_users'], 'read')} stale"


def why_valid(facts: Mapping[str, Any], compared: int) -> str:
    """`compared` is the number of entries whose values the final read has confirmed."""
    nouns = {"acknowledged": "write", "changes": "edit", "deletions": "deletion"}
    *others, last = [plural(facts[kind], noun) for kind, noun in nouns.items() if facts.get(kind)]
    listed = f"{', '.join(others)} and {last}" if others else last
    contents = f", and the right contents in {entries(compared)}" if compared else ""
    return f"after {listed}, the final read has the right entries{contents}"


def observations(audit: Audit, stale: Sequence[Finding]) -> Iterator[Observation]:
    """Report stale reads, and changes and deletions without a clear outcome."""
    name, ledger, asked = audit.name, audit.ledger, audit.asked
    if audit.edits and stale:
        oldest = max(stale, key=lambda one: one.read.call_ns - one.step.return_ns)
        reads = plural(audit.step_counts["reads_of_users"], "read")
        were = "was stale, by at least" if len(stale) == 1 else "were stale, one by at least"
        age = lasting(oldest.read.call_ns - oldest.step.return_ns)
        text = f"{name}: {grouped(len(stale))} of {reads} {were} {age}: {_sentence(oldest, asked)}"
        if not ledger.reads_may_be_stale:
            yield Observation(STALE_ENTRY_READS, name, text)
        elif any(map(audit.edits.has_caught_up, stale)):
            yield Observation(STALE_RESPONSES, name, text)
        else:
            yield Observation(UNSEEN_EDITS, name, f"{text}; no later read showed those edits, so they may be lost")
    for is_most, text in () if audit.leader else unexplained_steps(audit.entries, asked):
        remedy = "; if that is a refusal, list its status in refused=" if is_most else ""
        yield Observation(STALLED_LEDGER if is_most else INDETERMINATE_WRITES, name, f"{name}: {text}{remedy}")


def not_checked(name: str, ledger: LedgerHistory, audit: EntryAudit | None) -> Iterator[str]:
    """Say what a ledger with a final read has not shown about the contents of its entries."""
    assert ledger.read is not None
    how = ledger.read.how
    if how.reconnections:
        yield f"what {name} was sent while its listener reconnected ({plural(how.reconnections, 'time')})"
    if not (audit and audit.values.compared):
        why = "no value was compared with the final read" if how.has_values else "only their existence was checked"
        yield f"contents and edits of the entries in {name}: {why}"
    if audit is None:
        return
    if how.has_values and not ledger.follows and not audit.values.matched[SAW]:
        yield f"stale reads of {name}: no read of a user showed a value that was written"
    if count := audit.values.with_unknown_start:
        yield f"wrong contents of {entries(count)} in {name} whose first value is not known"
    if how.lookup and (count := audit.unmatched[DELETE]):
        yield f"whether the lookup of {name} ever found {entries(count, 'deleted ')} that this test did not write"
    if (count := audit.values.unseen_edits) and not (ledger.follows or audit.findings[LOST_EDITS]):
        yield f"{plural(count, 'edit')} of {name} that no read showed before another edit or a deletion"
    if count := audit.maybe_deleted:
        yield f"whether {entries(count, 'absent ')} of {name} had been lost before an indeterminate deletion"
    if audit.reused_ids:
        yield f"whether {entries(audit.reused_ids, 'deleted ')} of {name} came back: others may have their ids"


def entries(count: int, adjective: str = "") -> str:
    return f"{grouped(count)} {adjective}{'entry' if count == 1 else 'entries'}"


def _example(one: Finding, writes: Writes, asked: Asked) -> dict[str, Any]:
    return {
        "kind": one.kind,
        "ref": redact(one.key),
        "id": None if one.row is None else writes.ids[one.row],
        "outcome": OUTCOME_NAMES[one.step.outcome],
        "attempts": 1,
        "sent_s": seconds(one.step.call_ns, asked),
        "fault": relative_to_fault(one.step.call_ns, asked),
        "request": str(one.step.trace),
        "sentence": _sentence(one, asked),
    }


def _sentence(one: Finding, asked: Asked) -> str:
    step, key = one.step, redact(one.key)
    subject = key if one.field == WHOLE else f"{redact(one.field)} of {key}"
    if step.kind == DELETE:
        did = f"the deletion of {key}"
    elif not one.written:
        did = f"{'the write' if step.kind == WRITE else 'a change'} of {key}"
    else:
        did = f"{'writing' if step.kind == WRITE else 'changing'} {subject} "
        did += f"{'as' if step.kind == WRITE else 'to'} {label_of(one.written)}"
    sent = ", ".join(
        filter(None, [f"sent at {seconds(step.call_ns, asked):.3f} s", relative_to_fault(step.call_ns, asked)])
    )
    read = one.read.source or "a user's read"
    if one.read.kind == SAW and one.read.call_ns:
        read += f" at {seconds(one.read.call_ns, asked):.3f} s"
    showed = f"had {label_of(one.seen)}" if one.seen else "had the entry" if step.kind == DELETE else "lacked the entry"
    link = "and" if one.kind == REFUSED_EDITS else "but"
    return f"{did}, {sent}, was {OUTCOME_NAMES[step.outcome]}, {link} {read} {showed}"

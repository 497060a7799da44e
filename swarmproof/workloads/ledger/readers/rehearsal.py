"""A ledger's step in `swarmproof try`: whether its reader finds what the users have written."""

from typing import TYPE_CHECKING, Final

import gevent

from swarmproof.core.features import FEATURES
from swarmproof.load.fleet.final_reading.phase import FinalReadPhase
from swarmproof.records.histories.ledgers import CHANGE, DELETE
from swarmproof.workloads.ledger.checking.acknowledgements import why_unacknowledged
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, LedgerHistory
from swarmproof.workloads.ledger.readers.proof import Proof
from swarmproof.workloads.ledger.readers.read_writes import histories_of

if TYPE_CHECKING:
    from swarmproof.load.rehearsal.journal import Journal
    from swarmproof.workloads.ledger.readers.reading import FinalRead

_POLL_S: Final = 0.2


def rehearse_reads(reads: dict[str, "FinalRead"], proof: Proof, phase: FinalReadPhase, journal: "Journal") -> None:
    """Read each ledger once. While something is missing, it is read for as long as in a run."""
    histories = histories_of(phase.run, {read.reader.origin for read in reads.values()})
    for name, read in reads.items():
        reader, ledger = read.reader, read.reader.ledger
        with journal.step(name) as step:
            read.poll()
            step.is_muted = True
            if read.is_behind and ledger.within_s:
                phase.say(f"ledger {name}: {read.progress()}")
            while read.is_behind and not read.is_settled:
                gevent.sleep(_POLL_S)
                if ledger.lookup is not None and not reader.is_proved:
                    proof.attempt(reader)
                    read.follow_proof()
                read.poll()
            _report(read, histories[reader.origin], journal)


def _report(read: "FinalRead", history: LedgerHistory, journal: "Journal") -> None:
    """Add the result of a finished read to the journal's current step."""
    step, writes, snapshot, listener = journal.current, history.writes, read.snapshot, read.reader.listener
    acknowledged = writes.outcomes.count(ACKNOWLEDGED)
    summary = f"{acknowledged} of {len(writes.refs)} writes acknowledged"
    if not read.error and read.reader.ledger.lookup is None:
        summary += f"; the reader returned {snapshot.rows} {'entry' if snapshot.rows == 1 else 'entries'}"
        summary += "".join(f", such as {row or None!r}" for row in snapshot.first_rows[:1])
    elif not read.error and writes.refs:
        summary += f"; the reader found {len(snapshot.found) + len(snapshot.stored)}"
    step.note(summary, was_tried=bool(read.required))
    journal.has_activity |= bool(acknowledged)
    if history.resource:
        obstacles, parts = FEATURES["resource-checker"].preview(step.result.name, history)
        for obstacle in obstacles:
            step.fail(obstacle.text)
        if not obstacles:
            step.result.notes += (f"a run would not check {part.text}" for part in parts)
    if problem := read.error or (listener and listener.mistake):
        step.fail(problem)
    elif missing := [write for write in read.required if not snapshot.has(write)]:
        first = missing[0]
        example = repr(first.ref) + (f" with the id {first.server_id!r}" if first.server_id else "")
        step.fail(
            f"the reader did not find {len(missing)} of {len(read.required)} acknowledged writes, such as {example}"
        )
        _compare_writes(read, journal)
        if first.key in snapshot.stored:
            step.fail(f"lookup= returned {snapshot.stored[first.key]!r}, which is not its ref")
    elif read.outdated:
        step.fail(f"the reader does not show {read.outdated[0].key!r} as it was last written or deleted")
    elif repeated := [key for key, copies in snapshot.found.items() if copies > 1]:
        step.fail(f"the reader returned {repeated[0]!r} more than once")
    elif not (acknowledged or read.required or journal.has_failure) and (
        writes.refs or not (history.steps or journal.is_partial)
    ):
        step.fail(why_unacknowledged(writes).text)
    elif history.resource and (fields := history.resource.unproved_edits):
        edits = ", ".join(f"edits of {name}" if name else "deletions" for name in fields)
        step.fail(f"{edits} cannot be checked, because the proof saw none take effect")
    elif not journal.has_failure and (problem := _why_edits_are_open(history)):
        step.fail(problem)
    elif acknowledged and not (read.required or step.result.problems):
        step.note("no write remains that the reader must find", was_tried=False)


def _compare_writes(read: "FinalRead", journal: "Journal") -> None:
    """Show the first write that the reader missed, and the next that it found, or else the one before."""
    writes = sorted(read.required, key=lambda write: write.at_ns)
    are_found = [read.snapshot.has(write) for write in writes]
    missed = are_found.index(False)
    found = next((place for place in range(missed, len(writes)) if are_found[place]), missed - 1)
    for label, place in (("missed", missed), ("found ", found)):
        if place >= 0:
            sent = journal.sent_with(writes[place].ref) or repr(writes[place].key)
            journal.current.result.details.append((f"{label} write {place + 1}:", sent))


def _why_edits_are_open(history: LedgerHistory) -> str:
    """Return "" unless all changes, or all deletions, are indeterminate."""
    steps = history.resource.all_steps if history.resource else list(history.steps)
    for kind, noun in ((CHANGE, "change"), (DELETE, "deletion")):
        edits = [step for step in steps if step.kind == kind]
        if edits and all(step.outcome == INDETERMINATE for step in edits):
            return f"no {noun} was acknowledged or refused: {edits[0].trace}"
    return ""

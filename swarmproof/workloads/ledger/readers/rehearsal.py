"""A ledger's step in `swarmproof try`: whether its reader finds what the users have written."""

from typing import TYPE_CHECKING, Final

import gevent

from swarmproof.core.features import FEATURES
from swarmproof.judge.verdict import plural
from swarmproof.load.final_reading.phase import FinalReadPhase
from swarmproof.load.rehearsal.hooks import note_response, noting_login
from swarmproof.records.histories.ledgers import CHANGE, DELETE
from swarmproof.workloads.ledger.checking.acknowledgements import why_unacknowledged
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, LedgerHistory, Step
from swarmproof.workloads.ledger.readers.proof import Proof
from swarmproof.workloads.ledger.readers.read_writes import Write, histories_of

if TYPE_CHECKING:
    from swarmproof.load.rehearsal.journal import Journal
    from swarmproof.workloads.ledger.readers.reading import FinalRead

_POLL_S: Final = 0.2
_EDITS: Final = {CHANGE: "change", DELETE: "deletion"}
#: So much of a reply is shown on each side of a ref.
_CONTEXT_CHARS: Final = 80


def rehearse_reads(reads: dict[str, FinalRead], proof: Proof, phase: FinalReadPhase, journal: Journal) -> None:
    """Read each ledger once. While something is missing, it is read for as long as in a run."""
    histories = histories_of(phase.run, {read.reader.origin for read in reads.values()})
    for name, read in reads.items():
        reader, ledger = read.reader, read.reader.ledger
        with journal.step(name) as step:
            if ledger.driver is not None:  # it has logged in for its proof
                with noting_login():
                    note_response(ledger.driver.login_response)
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
            step.is_muted = False
            _report(read, histories[reader.origin], journal)


def _report(read: FinalRead, history: LedgerHistory, journal: Journal) -> None:
    """Add the result of a finished read to the journal's current step."""
    step, writes, snapshot, listener = journal.current, history.writes, read.snapshot, read.reader.listener
    acknowledged = writes.outcomes.count(ACKNOWLEDGED)
    step.note(_summary(read, history), was_tried=bool(read.required))
    if driver := read.reader.ledger.driver:
        if journal.has_failure and not acknowledged:  # an earlier failure may be why nothing was created
            return
        recorded = {edit.kind for edit in _steps(history)}
        step.result.notes += (
            f"not tried: {request}, as no {_EDITS[kind]} was recorded; if they are rare, use --repeat"
            for kind, request in driver.declared_edits.items()
            if acknowledged and kind not in recorded
        )
    journal.has_activity |= bool(acknowledged)
    if history.resource:
        obstacles, parts = FEATURES["resource-checker"].preview(step.result.name, history)
        for obstacle in obstacles:
            step.fail(obstacle.text)
        if not obstacles:
            step.result.notes += (f"a run would not check {part.text}" for part in parts)
    if problem := read.error or (listener and listener.mistake):
        step.fail(problem)
        if listener and not read.error:
            listener.note_mistake()
    elif missing := [write for write in read.required if not snapshot.has(write)]:
        first = missing[0]
        example = repr(first.ref) + (f" with the id {first.server_id!r}" if first.server_id else "")
        step.fail(
            f"the reader did not find {len(missing)} of {len(read.required)} acknowledged writes, such as {example}"
        )
        _compare_writes(read, history, journal)
        if first.key in snapshot.stored:
            step.fail(f"lookup= returned {snapshot.stored[first.key]!r}, which is not its ref")
    elif read.outdated:
        step.fail(f"the reader does not show {read.outdated[0].key!r} as it was last written or deleted")
        _show_requests("written by", read.outdated[0], history, journal)
        _show_in_replies(read.outdated[0], journal)
    elif repeated := [key for key, copies in snapshot.found.items() if copies > 1]:
        step.fail(f"the reader returned {repeated[0]!r} more than once")
        for write in [write for write in read.required if write.is_in(repeated[:1])][:1]:
            _show_requests("written by", write, history, journal)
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
        leader = read.reader.ledger.follows
        why = f", as none was found in {leader.name}" if leader else ""
        step.note(f"no write remains that the reader must find{why}", was_tried=False)


def _steps(history: LedgerHistory) -> list[Step]:
    return history.resource.all_steps if history.resource else list(history.steps)


def _summary(read: FinalRead, history: LedgerHistory) -> str:
    writes, snapshot = history.writes, read.snapshot
    summary = f"{writes.outcomes.count(ACKNOWLEDGED)} of {len(writes.refs)} writes"
    deletions = sum(step.kind == DELETE and step.outcome == ACKNOWLEDGED for step in _steps(history))
    summary += f" and {plural(deletions, 'deletion')} acknowledged" if deletions else " acknowledged"
    if not read.error and read.reader.ledger.lookup is None:
        summary += f"; the reader returned {snapshot.rows} {'entry' if snapshot.rows == 1 else 'entries'}"
        summary += "".join(f", such as {row or None!r}" for row in snapshot.first_rows[:1])
    elif not read.error and read.required:
        summary += f"; the reader found {sum(map(snapshot.has, read.required))} of {len(read.required)} that must exist"
    return summary


def _compare_writes(read: FinalRead, history: LedgerHistory, journal: Journal) -> None:
    """Show the first write that the reader missed, and the next that it found, or else the one before."""
    writes = sorted(read.required, key=lambda write: write.at_ns)
    are_found = [read.snapshot.has(write) for write in writes]
    missed = are_found.index(False)
    found = next((place for place in range(missed, len(writes)) if are_found[place]), missed - 1)
    write, result = writes[missed], journal.current.result
    _show_requests(f"missed write {missed + 1}:", write, history, journal)
    is_in_reply = _show_in_replies(write, journal)
    if write.server_id is None and journal.was_omitted(write.ref):
        result.details.append(("these requests lack the text", f"{write.ref!r}, and ref.assign() gave it no id"))
    else:
        result.lacks_sent_write = not is_in_reply
    if found >= 0:
        _show_requests(f"found  write {found + 1}:", writes[found], history, journal)


def _show_requests(label: str, write: Write, history: LedgerHistory, journal: Journal) -> None:
    """A client that fires no request event leaves only the ledger's record of its attempts."""
    details, requests = journal.current.result.details, journal.requests_for(write.ref)
    for request in requests:
        details.append((label, request.sent))
        if request.got:
            details.append(("got".rjust(len(label)), request.got))
    if not requests and write.ref in history.writes.refs:
        trace = history.writes.trace(history.writes.refs.index(write.ref))
        details.append((label, str(trace) or "no request was seen in its block"))


def _show_in_replies(write: Write, journal: Journal) -> bool:
    """Show the lookup of a write and where a reply has its ref, and return whether one has."""
    step = journal.current
    step.mark_evidence(write.key)
    for request in journal.redacted(step.captures):
        before, ref, after = request.exchange.reply.partition(write.ref)
        if ref:
            excerpt = f"…{before[-_CONTEXT_CHARS:]}{ref}{after[:_CONTEXT_CHARS]}…"
            step.result.details.append(("a reply to the reader has the ref:", excerpt))
            return True
    return False


def _why_edits_are_open(history: LedgerHistory) -> str:
    """Return "" unless all changes, or all deletions, are indeterminate."""
    for kind, noun in _EDITS.items():
        edits = [step for step in _steps(history) if step.kind == kind]
        if edits and all(step.outcome == INDETERMINATE for step in edits):
            return f"no {noun} was acknowledged or refused: {edits[0].trace}"
    return ""

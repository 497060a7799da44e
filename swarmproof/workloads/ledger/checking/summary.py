"""Puts an audit and its conclusion into the figures and sentences of an `Assessment`."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

import numpy as np

from swarmproof.core.message import SEE_READS, Message
from swarmproof.judge.assessment import Assessment, WriteCounts
from swarmproof.judge.checker import examined_of
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import DUPLICATES, LOST_WRITES, UNREAD_DATA
from swarmproof.judge.run_events import Ints
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, grouped, lasting, plural, share
from swarmproof.records.histories import ledgers as records
from swarmproof.records.histories.ledgers import DELETE, LEDGER, SAW, STOPPED, Delay, LateRead, Reading
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking import discrepancies as kinds
from swarmproof.workloads.ledger.checking import doubts, evidence, indeterminate
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.declarations import advice_for_indeterminate
from swarmproof.workloads.ledger.checking.discrepancies import DUPLICATED, LOST, WRITE_KINDS, Cause, Conclusion
from swarmproof.workloads.ledger.checking.evidence import MAX_REFS, OUTCOME_NAMES, at_risk, entries
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, ReadProblem, Step

_KEEP_WORK: Final = "see in the application's log what became of those writes; to wait longer for them, raise within="
_RESUME: Final = "keep messages for a client that reconnects, and have listen= resume after the last one that it got"


def assess_ledger(audit: Audit, conclusion: Conclusion) -> Assessment:
    facts = _evidence(audit, conclusion)
    example: dict[str, Any] | None = None
    if conclusion.verdict == INVALID:
        finding = _violation(audit, conclusion, ", and ".join(_violations(audit, conclusion, facts)))
        discrepancy = next(found[0] for found in conclusion.proven.values() if found)
        text = facts["examples"][0].get("sentence") or _write_sentence(audit, discrepancy.step, facts["examples"][0])
        example = {"kind": kinds.NAMES[discrepancy.kind], LEDGER: audit.name, "sentence": text, "operations": []}
    elif conclusion.doubts:
        finding = _undecided(audit, conclusion.doubts[0].message)
    else:
        finding = Finding.of(LEDGER, VALID, _why_valid(audit, facts), subject=audit.name)
    call = np.asarray(audit.writes.call_ns)
    period = (int(call.min()), int(call.max())) if len(call) else None
    what = f"writes found in {audit.ledger.follows}" if audit.ledger.follows else "acknowledged writes"
    return Assessment(
        f"{LEDGER} {audit.name}",
        [finding.with_prefix(f"{audit.name}: ")],
        facts,
        example,
        writes=_write_counts(audit, conclusion, facts["acknowledged"], facts.get("marks", ())),
        examined=examined_of(facts["acknowledged_writes"], what, (), period, audit.asked),
        not_checked=tuple(_not_checked(audit, conclusion, facts)),
        observations=tuple(_observations(audit, conclusion, facts)),
        sums_up_observations=conclusion.verdict == UNKNOWN,
        family=LEDGER,
    )


def _violation(audit: Audit, conclusion: Conclusion, sentence: str) -> Finding:
    found = conclusion.violated
    if found & {LOST, kinds.LOST_EDITS, kinds.CAME_BACK}:
        kind = LOST_WRITES
    elif found == {DUPLICATED}:
        kind = DUPLICATES
    else:
        kind = LEDGER if kinds.WRONG_CONTENTS in found else records.REFUSED_ENTRIES
    step = _KEEP_WORK if _lacks_deferred_work(audit, conclusion) else ""
    if found == {LOST} and audit.how.missing_while_away >= len(conclusion.proven[LOST]):
        step = _RESUME
    return Finding.of(kind, INVALID, sentence, step, subject=audit.name)


def _undecided(audit: Audit, why: Message) -> Finding:
    ledger = audit.ledger
    if audit.tally is not None:
        return Finding.from_message(LEDGER, UNKNOWN, why, subject=audit.name)
    finding = Finding.from_message(UNREAD_DATA, UNKNOWN, why, subject=ledger.follows or audit.name)
    is_unproved = ledger.read_problem is ReadProblem.PROOF_FAILED and ledger.resource is None
    return finding.with_diagnosis(SEE_READS) if is_unproved and not finding.is_diagnosed else finding


def _lacks_deferred_work(audit: Audit, conclusion: Conclusion) -> bool:
    """Whether entries are missing that the application may store after its reply."""
    return LOST in conclusion.violated and bool(audit.ledger.follows or audit.ledger.within_s)


def _write_counts(
    audit: Audit, conclusion: Conclusion, created: int, marks: Sequence[Mapping[str, Any]]
) -> WriteCounts:
    """`created` counts the acknowledged writes without the edits and deletions."""
    is_deferred = _lacks_deferred_work(audit, conclusion)
    return WriteCounts(
        created + _acknowledged_edits(audit),
        None if conclusion.verdict == UNKNOWN else len(conclusion.losses),
        len(conclusion.proven.get(DUPLICATED, ())),
        is_lower_bound=bool(conclusion.gap),
        marks=marks,
        listed=evidence.listed_losses(audit.name, audit.writes, audit.entries, conclusion.losses),
        headline_total=created if conclusion.violated <= {LOST, DUPLICATED} and not is_deferred else None,
        is_follower=bool(audit.ledger.follows),
        lacks_stored_entries=LOST in conclusion.violated and not is_deferred,
    )


def _acknowledged_edits(audit: Audit) -> int:
    return audit.step_counts.get("changes", 0) + audit.step_counts.get("deletions", 0)


def _evidence(audit: Audit, conclusion: Conclusion) -> dict[str, Any]:
    """A count is None if it is unknown."""
    ledger, outcomes = audit.ledger, audit.outcomes.copy()
    if injected := conclusion.doubt(Cause.INJECTED):
        rows = [found.row for found in injected.discrepancies if found.kind != DUPLICATED]
        outcomes[np.array(rows, int)] = INDETERMINATE
    facts: dict[str, Any] = {
        LEDGER: audit.name,
        "follows": ledger.follows,
        "within_s": ledger.within_s,
        "watched_s": round(audit.how.watched_s, 3),
        **{name: int((outcomes == outcome).sum()) for outcome, name in OUTCOME_NAMES.items()},
        "stopped": sum(cause == STOPPED for cause in ledger.writes.causes.values()),
        "retries": sum(ledger.writes.attempts.values()) - len(ledger.writes.attempts),
        "at_risk": [] if ledger.follows else at_risk(audit.writes, audit.asked, audit.steps),
        **dict.fromkeys(("found", *WRITE_KINDS)),
        **audit.step_counts,
        **_results(audit, conclusion, outcomes),
    }
    facts["acknowledged_writes"] = facts["acknowledged"] + _acknowledged_edits(audit)
    if conclusion.verdict != UNKNOWN:
        lost = len(conclusion.losses)
        facts |= {"lost_writes": lost, "duplicated_writes": facts[DUPLICATED], "lost_at_least": False}
    if conclusion.gap:
        facts |= {"lost_at_least": True, LOST: facts[LOST] or None}
    if injected and injected.discrepancies:
        facts[DUPLICATED] = facts[DUPLICATED] or None
    return facts


def _results(audit: Audit, conclusion: Conclusion, outcomes: Ints) -> dict[str, Any]:
    """Return the evidence that needs a final read."""
    counted, how, proven = audit.tally, audit.how, conclusion.proven
    if counted is None:
        return {}
    facts: dict[str, Any] = {"found": counted.found} | {kind: len(found) for kind, found in proven.items()}
    for outcome in (ACKNOWLEDGED, INDETERMINATE):
        facts[f"{OUTCOME_NAMES[outcome]}_found"] = int(np.count_nonzero(counted.copies[outcomes == outcome]))
    facts["shows_duplicates"] = bool(how.counts and (audit.leader or not counted.by_id))
    if audit.leader:
        facts["orphans"] = len(audit.orphans.rows)
        facts["orphan_refs"] = [audit.writes.refs[row] for row in audit.orphans.rows[:MAX_REFS]]
    if audit.edits and audit.edits.maybe_restored:
        facts["maybe_restored"] = audit.edits.maybe_restored
    if backlog := conclusion.doubt(Cause.BACKLOG):
        facts["pending"] = len(backlog.discrepancies)
    if how.delays:
        delays = (Delay(*fields) for fields in how.delays)
        facts["delays"] = [[evidence.seconds(delay.at_ns, audit.asked), round(delay.seconds, 2)] for delay in delays]
    if late := _late_reads(audit):
        facts["late"] = max(read.writes for read in late)
    if how.reconnections is not None:
        facts |= {"listener_away_s": round(how.away_s, 3), "sent_while_away": how.sent_while_away}
        facts["missing_while_away"] = how.missing_while_away
    if how.reads:
        facts |= {"reads": how.reads, "vanished": next(iter(how.vanished), 0)}
    return facts | evidence.details(audit.writes, counted.copies, proven, audit.asked)


def _violations(audit: Audit, conclusion: Conclusion, facts: Mapping[str, Any]) -> Iterator[str]:
    if lost := facts["lost"]:
        missing = f"still missing after {audit.ledger.within_s:g} s" if audit.ledger.within_s else "missing"
        least, total = "at least " if conclusion.gap else "", facts["acknowledged"]
        away = _missed_while_away(audit.how, lost)
        if leader := audit.ledger.follows:
            yield f"{missing} for {least}{grouped(lost)} of {plural(total, 'write')} found in {leader}{away}"
        else:
            yield f"{least}{share(lost, total, 'acknowledged write')} {missing}{away}"
    if facts["duplicated"]:
        yield f"{plural(facts['duplicated'], 'write')} took effect more than once"
    if facts["refused_present"]:
        yield f"{plural(facts['refused_present'], 'refused write')} took effect"
    if lost := facts.get(kinds.LOST_EDITS):
        yield f"{share(lost, facts['changes'], 'acknowledged edit')} lost"
    if came_back := facts.get(kinds.CAME_BACK):
        yield f"{grouped(came_back)} of {entries(facts['deletions'], 'deleted ')} came back"
    if wrong := facts.get(kinds.WRONG_CONTENTS):
        yield f"{entries(wrong)} {'has' if wrong == 1 else 'have'} wrong contents"
    if refused := facts.get(kinds.REFUSED_EDITS):
        yield f"{plural(refused, 'refused edit')} took effect"
    # Their observation cannot make the verdict worse, and so is not shown.
    if audit.edits and (stale := conclusion.proven.get(kinds.STALE_READS)):
        if any(map(audit.edits.has_caught_up, stale)):
            yield f"{share(len(stale), facts['reads_of_users'], 'read')} stale"
        else:
            yield _never_shown(stale, "other edit" if facts.get(kinds.LOST_EDITS) else "edit")


def _missed_while_away(how: Reading, lost: int) -> str:
    if not how.away_s:
        return ""
    away = min(how.missing_while_away, lost)
    others = f", {grouped(lost - away)} while it was subscribed" if lost > away else ""
    return f" ({grouped(away)} sent while the listener was away for {how.away_s:.1f} s{others})"


def _never_shown(stale: Sequence[kinds.Discrepancy], noun: str) -> str:
    edits = len({(discrepancy.key, discrepancy.step.call_ns) for discrepancy in stale})
    return f"{plural(edits, noun)} did not read back and may be lost"


def _why_valid(audit: Audit, facts: Mapping[str, Any]) -> str:
    once = " exactly once" if audit.how.counts and audit.tally and not audit.tally.by_id else ""
    values = audit.edits.values.compared if audit.edits else 0
    sent, away = audit.how.sent_while_away, ""
    if audit.how.away_s:
        away = f" ({grouped(sent)} sent while the listener was away for {audit.how.away_s:.1f} s)"
    if audit.ledger.follows:
        same = ", with the same values" if values else ""
        return f"found{once} for each of {plural(facts['acknowledged'], 'write')} in {audit.ledger.follows}{same}{away}"
    if not (values or audit.steps):
        return f"{plural(facts['acknowledged'], 'acknowledged write')} all found{once}{away}"
    nouns = {"acknowledged": "write", "changes": "edit", "deletions": "deletion"}
    *others, last = [plural(facts[kind], noun) for kind, noun in nouns.items() if facts.get(kind)]
    listed = f"{', '.join(others)} and {last}" if others else last
    contents = f", and the right contents in {entries(values)}" if values else ""
    return f"after {listed}, the final read has the right entries{contents}{away}"


def _write_sentence(audit: Audit, step: Step, example: Mapping[str, Any]) -> str:
    fate = {LOST: "missing", DUPLICATED: f"present {example['copies']} times"}.get(example["kind"], "present")
    write = evidence.entry_name(example["ref"], example["id"])
    leader = audit.ledger.follows
    state = f"is in {leader}" if leader and example["kind"] == "lost" else f"was {example['outcome']}"
    request = f": {example['request']}" if example["request"] else ""
    waited = f" after {audit.ledger.within_s:g} s" if audit.ledger.within_s and example["kind"] == "lost" else ""
    sent = evidence.when_sent(step, audit.asked)
    return f"the write {write}, {sent}, {state} but is {fate} in {audit.name}{waited}{request}"


def _not_checked(audit: Audit, conclusion: Conclusion, facts: Mapping[str, Any]) -> Iterator[str]:
    name, counted, read = audit.name, audit.tally, audit.ledger.read
    if counted is None or read is None:
        yield f"lost and duplicated writes of {name}"
        return
    if conclusion.gap:
        yield f"some writes of {name}: {conclusion.gap.text}"
    yield from _unchecked_contents(audit, facts)
    by_own_id = counted.by_id and not audit.ledger.follows
    if not audit.ledger.resource:  # which finds duplicates in its list, and not with this reader
        yield from _unchecked_duplicates(audit, facts, by_own_id=by_own_id)
    if audit.ledger.within_s and facts["lost"]:
        yield f"whether the missing writes of {name} arrived after the last read: a longer within= would show it"
    if audit.ledger.within_s:
        yield f"the delay of each write of {name}: it is only seen at the times of the reads"
    if unseen := int((~counted.visible & (counted.copies == 0) & (audit.outcomes != ACKNOWLEDGED)).sum()):
        reuse = ", and whether one reused the id of a lost write" if by_own_id and not read.stored else ""
        yield f"{plural(unseen, 'unacknowledged write')} of {name} without an id{reuse}"
    absent = [] if conclusion.gap else counted.absent_indeterminate.tolist()
    traces = () if audit.ledger.follows else map(audit.writes.trace, absent)
    if halfway := [trace for trace in traces if any(attempt.is_success for attempt in trace.attempts)]:
        yield f"{plural(len(halfway), 'missing write')} of {name}, indeterminate despite a 2xx: {halfway[0]}"
    ignores_deletions = audit.leader and not audit.edits and audit.how.reconnections is None
    if ignores_deletions and audit.steps.places_of(DELETE).size:
        yield f"{name} for the deleted entries of {audit.ledger.follows}"
    if count := audit.orphans.interrupted:
        yield f"{plural(count, 'write')} found only in {name}, whose user was stopped in the block"
    if count := audit.orphans.without_id:
        yield f"whether {plural(count, 'write')} of {name} without an id exist in {audit.ledger.follows}"
    if audit.how.foreign and not counted.by_id:
        yield f"{plural(audit.how.foreign, 'new row')} in {name} that no write of this test accounts for"
    idle = [
        risk for risk in facts["at_risk"] if not (risk["acknowledged_before"] + risk["in_flight"] + risk["sent_during"])
    ]
    if idle:
        more = f" and {plural(len(idle) - 1, 'other fault')}" if len(idle) > 1 else ""
        yield f"{name} under {idle[0]['fault']} at {idle[0]['at_s']:.1f} s{more}: no write was at risk"


def _unchecked_duplicates(audit: Audit, facts: Mapping[str, Any], *, by_own_id: bool) -> Iterator[str]:
    name = audit.name
    if not audit.how.counts:
        yield f"duplicates in {name}: the reader shows only whether a write exists"
    elif by_own_id:
        yield f"duplicates in {name} that got another id: the reader uses ids, not refs"
    elif audit.ledger.within_s:
        yield f"duplicates in {name} that appear later: it was watched for {audit.how.watched_s:.1f} s"
    if facts["at_risk"] and not facts["retries"] and not facts["duplicated"]:
        yield f"duplicates in {name} from client retries: no write was retried"


def _unchecked_contents(audit: Audit, facts: Mapping[str, Any]) -> Iterator[str]:
    name, how, edits = audit.name, audit.how, audit.edits
    if count := len(audit.before_listener):
        yield f"the messages of {name} for {plural(count, 'write')} made before its listener began, as in a setup"
    if how.reconnections and not how.away_s:  # releases up to 0.5.0 did not measure it
        yield f"what {name} was sent while its listener reconnected ({plural(how.reconnections, 'time')})"
    if not (edits and edits.values.compared):
        why = "no value was compared with the final read" if how.has_values else "only their existence was checked"
        yield f"contents and edits of the entries in {name}: {why}"
    if edits is None:
        return
    if how.has_values and not audit.leader and not edits.values.matched[SAW]:
        yield f"stale reads of {name}: no read of a user showed a value that was written"
    if count := edits.values.with_unknown_start:
        yield f"wrong contents of {entries(count)} in {name} whose first value is not known"
    if how.lookup and (count := edits.unmatched[DELETE]):
        yield f"whether the lookup of {name} ever found {entries(count, 'deleted ')} that this test did not write"
    if (count := edits.values.unseen_edits) and not (audit.leader or facts[kinds.LOST_EDITS]):
        yield f"{plural(count, 'edit')} of {name} that no read showed before another edit or a deletion"
    if count := edits.maybe_deleted:
        yield f"whether {entries(count, 'absent ')} of {name} had been lost before an indeterminate deletion"
    if count := edits.maybe_restored:
        yield f"why {entries(count, 'deleted ')} of {name} came back: an indeterminate PUT may have arrived late"
    if edits.reused_ids:
        yield f"whether {entries(edits.reused_ids, 'deleted ')} of {name} came back: others may have their ids"


def _edit_observations(audit: Audit, stale: Sequence[kinds.Discrepancy]) -> Iterator[Observation]:
    """Report stale reads, and changes and deletions without a clear outcome."""
    name, ledger, asked = audit.name, audit.ledger, audit.asked
    if audit.edits and stale:
        oldest = max(stale, key=lambda found: found.read.call_ns - found.step.return_ns)
        reads = plural(audit.step_counts["reads_of_users"], "read")
        were = "was stale, by at least" if len(stale) == 1 else "were stale, one by at least"
        age = lasting(oldest.read.call_ns - oldest.step.return_ns)
        example = evidence.sentence(oldest, audit.writes, asked)
        text = f"{name}: {grouped(len(stale))} of {reads} {were} {age}: {example}"
        kind = records.STALE_RESPONSES
        if not any(map(audit.edits.has_caught_up, stale)):
            kind = records.UNSEEN_EDITS
            text = f"{name}: {_never_shown(stale, 'edit')}: {example}"
        yield Observation(kind if ledger.reads_may_be_stale else records.STALE_ENTRY_READS, name, text)
    if not audit.leader:
        yield from indeterminate.edit_observations(name, audit.entries, asked, partial(advice_for_indeterminate, audit))


def _observations(audit: Audit, conclusion: Conclusion, facts: Mapping[str, Any]) -> Iterator[Observation]:
    if audit.tally is None:
        return
    name, how = audit.name, audit.how
    sizes = f"successive final reads showed {', '.join(map(str, how.sizes))} entries of this test"
    orphans: Sequence[Any] = [facts["orphans"], *facts["orphan_refs"]] if audit.orphans.rows else []
    refused = [facts["refused_present"], *facts["refused_present_refs"]]
    unwritten = () if audit.asked.lost_workers else how.unwritten  # `incomplete_records` has the cause
    for kind, counted, what in (
        (records.VANISHED_WRITES, how.vanished, f"found and later missing; {sizes}"),
        (records.VANISHED_WRITES, how.reverted, "as last edited in one final read, but not in a later one"),
        (records.DISAGREEING_READS, how.unsteady, f"not the same in every read; {sizes}"),
        (records.ORPHAN_ENTRIES, orphans, f"present here but not in {audit.ledger.follows}"),
        (records.REFUSED_ENTRIES, refused, "present although refused"),
        (records.UNWRITTEN_ENTRIES, unwritten, "named like this test's refs, but by no recorded write"),
        (records.ALTERED_ENTRIES, how.altered, "similar to this test's refs, but not equal to any"),
    ):
        if counted and counted[0]:
            count, example, *_ = counted
            subject = f"{grouped(count)} entries, such as {example}, were" if count > 1 else f"{example} was"
            yield Observation(kind, name, f"{name}: {subject} {what}")
    yield from _late_entries(audit)
    yield from doubts.nothing_at_risk(audit)
    yield from _edit_observations(audit, conclusion.proven.get(kinds.STALE_READS, ()))
    if undecided := conclusion.doubt(Cause.UNDECIDED):
        yield Observation.from_message(records.UNDECIDED_WRITES, name, undecided.message.with_prefix(f"{name}: "))
    elif not audit.ledger.follows and facts["acknowledged"]:
        existed = audit.tally.copies > 0
        existed[list(audit.tally.released)] = True
        yield from indeterminate.observations(
            name, audit.writes, existed, audit.asked, partial(advice_for_indeterminate, audit)
        )


def _late_reads(audit: Audit) -> list[LateRead]:
    """A fault and its recovery stop the clock, so only a wait that lies wholly outside them counts."""
    windows = audit.asked.fault_windows
    reads = [] if windows is None else [LateRead(*fields) for fields in audit.how.late]
    return [read for read in reads if all(read.to_ns < start or read.from_ns > end for start, end in windows or ())]


def _late_entries(audit: Audit) -> Iterator[Observation]:
    if reads := _late_reads(audit):
        worst = max(reads, key=lambda read: read.writes)
        text = (
            f"{audit.name}: at least {plural(worst.writes, 'write')} took longer than {audit.ledger.within_s:g} s; "
            f"{worst.oldest_ref} was still missing after {(worst.to_ns - worst.oldest_ns) / 1e9:.1f} s"
        )
        yield Observation(records.LATE_ENTRIES, audit.name, text, reads[0].to_ns, reads[-1].to_ns)

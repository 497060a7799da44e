"""Puts an audit and its conclusion into the figures and sentences of a `Check`."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from swarmproof.judge.checker import examined_of
from swarmproof.judge.run_events import Ints
from swarmproof.judge.verdict import INVALID, UNKNOWN, Check, grouped, plural, share
from swarmproof.records.histories import ledgers as records
from swarmproof.records.histories.ledgers import DELETE, LEDGER, STOPPED, LateRead
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking import entry_evidence, indeterminate
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.evidence import MAX_REFS, OUTCOME_NAMES, at_risk, violations
from swarmproof.workloads.ledger.checking.findings import (
    CAME_BACK,
    DUPLICATED,
    EDIT_KINDS,
    LOST,
    LOST_EDITS,
    STALE_READS,
    WRITE_KINDS,
    WRONG_CONTENTS,
    Cause,
    Conclusion,
    Finding,
)
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE


def as_check(audit: Audit, conclusion: Conclusion) -> Check:
    facts, example = _evidence(audit, conclusion), None
    if conclusion.verdict == INVALID:
        reason, example = (
            ", and ".join(_violations(audit, conclusion, facts)),
            _counterexample(audit, facts["examples"][0]),
        )
    else:
        reason = conclusion.doubts[0].text if conclusion.doubts else _why_valid(audit, facts)
    call = np.asarray(audit.writes.call_ns)
    period = (int(call.min()), int(call.max())) if len(call) else None
    what = f"writes found in {audit.ledger.follows}" if audit.ledger.follows else "acknowledged writes"
    return Check(
        f"{LEDGER} {audit.name}",
        conclusion.verdict,
        f"{audit.name}: {reason}",
        facts,
        example,
        examined=examined_of(facts["acknowledged_writes"], what, (), period, audit.asked),
        not_checked=tuple(_not_checked(audit, conclusion, facts)),
        observations=tuple(_observations(audit, conclusion, facts)),
    )


def _evidence(audit: Audit, conclusion: Conclusion) -> dict[str, Any]:
    """A count is None if it is unknown."""
    ledger, outcomes = audit.ledger, audit.outcomes.copy()
    if injected := conclusion.doubt(Cause.INJECTED_WRITE):
        outcomes[_rows(finding for finding in injected.findings if finding.kind != DUPLICATED)] = INDETERMINATE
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
    facts["acknowledged_writes"] = sum(facts.get(kind, 0) for kind in ("acknowledged", "changes", "deletions"))
    if conclusion.verdict != UNKNOWN:
        lost = sum(facts.get(kind, 0) for kind in (LOST, LOST_EDITS, CAME_BACK, WRONG_CONTENTS))
        facts |= {"lost_writes": lost, "duplicated_writes": facts[DUPLICATED], "lost_at_least": False}
    if conclusion.gap:
        facts |= {"lost_at_least": True, LOST: facts[LOST] or None}
    if injected:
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
    if late := _late_reads(audit):
        facts["late"] = max(read.writes for read in late)
    if how.reads:
        facts |= {"reads": how.reads, "vanished": next(iter(how.vanished), 0)}
    facts |= violations(audit.writes, counted.copies, {kind: _rows(proven[kind]) for kind in WRITE_KINDS}, audit.asked)
    if audit.edits:
        entry_evidence.add_evidence(facts, {kind: proven[kind] for kind in EDIT_KINDS}, audit.writes, audit.asked)
    return facts


def _rows(findings: Iterable[Finding]) -> Ints:
    return np.array([finding.row for finding in findings], np.int64)


def _violations(audit: Audit, conclusion: Conclusion, facts: Mapping[str, Any]) -> Iterator[str]:
    if lost := facts["lost"]:
        missing = f"not done within {audit.ledger.within_s:g} s" if audit.ledger.within_s else "missing"
        least, total = "at least " if conclusion.gap else "", facts["acknowledged"]
        if leader := audit.ledger.follows:
            yield f"{missing} for {least}{grouped(lost)} of {plural(total, 'write')} found in {leader}"
        else:
            yield f"{least}{share(lost, total, 'acknowledged write')} {missing}"
    if facts["duplicated"]:
        yield f"{plural(facts['duplicated'], 'write')} took effect more than once"
    if facts["refused_present"]:
        yield f"{plural(facts['refused_present'], 'refused write')} took effect"
    yield from entry_evidence.violations(facts)


def _why_valid(audit: Audit, facts: Mapping[str, Any]) -> str:
    once = " exactly once" if audit.how.counts and audit.tally and not audit.tally.by_id else ""
    values = audit.edits and audit.edits.values.compared
    if audit.ledger.follows:
        same = ", with the same values" if values else ""
        return f"found{once} for each of {plural(facts['acknowledged'], 'write')} in {audit.ledger.follows}{same}"
    if not (values or audit.steps):
        return f"{plural(facts['acknowledged'], 'acknowledged write')} all found{once}"
    return entry_evidence.why_valid(facts, values or 0)


def _counterexample(audit: Audit, example: Mapping[str, Any]) -> dict[str, Any]:
    if kind := entry_evidence.VIOLATIONS.get(example["kind"]):
        return {"kind": kind, LEDGER: audit.name, "sentence": example["sentence"], "operations": []}
    kind, fate = {
        "lost": ("lost write", "missing"),
        "duplicated": ("applied twice", f"present {example['copies']} times"),
        "refused_present": ("refused write", "present"),
    }[example["kind"]]
    write = example["ref"] + ("" if example["id"] is None else f" (id {example['id']})")
    sent = ", ".join(filter(None, [f"sent at {example['sent_s']:.3f} s", example["fault"]]))
    leader = audit.ledger.follows
    state = f"is in {leader}" if leader and example["kind"] == "lost" else f"was {example['outcome']}"
    request = f": {example['request']}" if example["request"] else ""
    waited = f" after {audit.ledger.within_s:g} s" if audit.ledger.within_s and example["kind"] == "lost" else ""
    sentence = f"the write {write}, {sent}, {state} but is {fate} in {audit.name}{waited}{request}"
    return {"kind": kind, LEDGER: audit.name, "sentence": sentence, "operations": []}


def _not_checked(audit: Audit, conclusion: Conclusion, facts: Mapping[str, Any]) -> Iterator[str]:
    name, counted, read = audit.name, audit.tally, audit.ledger.read
    if counted is None or read is None:
        yield f"lost and duplicated writes of {name}"
        return
    if conclusion.gap:
        yield f"some writes of {name}: {conclusion.gap}"
    yield from entry_evidence.not_checked(name, audit.ledger, audit.edits)
    by_own_id = counted.by_id and not audit.ledger.follows
    if not audit.how.counts:
        yield f"duplicates in {name}: the reader shows only whether a write exists"
    elif by_own_id:
        yield f"duplicates in {name} that got another id: the reader uses ids, not refs"
    elif audit.ledger.within_s:
        yield f"duplicates in {name} that appear later: it was watched for {audit.how.watched_s:.1f} s"
    if audit.ledger.within_s and facts["lost"]:
        yield f"whether the missing writes of {name} arrived after the last read: a longer within= would show it"
    if audit.ledger.within_s:
        yield f"the delay of each write of {name}: it is only seen at the times of the reads"
    if unseen := int((~counted.visible & (counted.copies == 0) & (audit.outcomes != ACKNOWLEDGED)).sum()):
        reuse = ", and whether one reused the id of a lost write" if by_own_id and not read.stored else ""
        yield f"{plural(unseen, 'unacknowledged write')} of {name} without an id{reuse}"
    absent = [] if conclusion.gap else counted.absent_indeterminate.tolist()
    traces = () if audit.ledger.follows else map(audit.writes.trace, absent)
    if partial := [trace for trace in traces if any(attempt.is_success for attempt in trace.attempts)]:
        yield f"{plural(len(partial), 'missing write')} of {name}, indeterminate despite a 2xx: {partial[0]}"
    ignores_deletions = audit.leader and not audit.edits and audit.how.reconnections is None
    if ignores_deletions and any(step.kind == DELETE for step in audit.steps):
        yield f"{name} for the deleted entries of {audit.ledger.follows}"
    if count := audit.orphans.interrupted:
        yield f"{plural(count, 'write')} found only in {name}, whose user was stopped in the block"
    if count := audit.orphans.without_id:
        yield f"whether {plural(count, 'write')} of {name} without an id exist in {audit.ledger.follows}"
    if audit.how.foreign and not counted.by_id:
        yield f"{plural(audit.how.foreign, 'new row')} in {name} that no write of this test accounts for"
    if facts["at_risk"] and not facts["retries"] and not facts["duplicated"]:
        yield f"duplicates in {name} from client retries: no write was retried"
    idle = [
        risk for risk in facts["at_risk"] if not (risk["acknowledged_before"] + risk["in_flight"] + risk["sent_during"])
    ]
    if idle:
        more = f" and {plural(len(idle) - 1, 'other fault')}" if len(idle) > 1 else ""
        yield f"{name} under {idle[0]['fault']} at {idle[0]['at_s']:.1f} s{more}: no write was at risk"


def _observations(audit: Audit, conclusion: Conclusion, facts: Mapping[str, Any]) -> Iterator[Observation]:
    if audit.tally is None:
        return
    name, how = audit.name, audit.how
    sizes = f"successive final reads showed {', '.join(map(str, how.sizes))} entries of this test"
    orphans: Sequence[Any] = [facts["orphans"], *facts["orphan_refs"]] if audit.orphans.rows else []
    refused: Sequence[Any] = (
        [facts["refused_present"], *facts["refused_present_refs"]] if facts["refused_present"] else []
    )
    for kind, counted, what in (
        (records.VANISHED_WRITES, how.vanished, f"found and later missing; {sizes}"),
        (records.VANISHED_WRITES, how.reverted, "as last edited in one final read, but not in a later one"),
        (records.DISAGREEING_READS, how.unsteady, f"not the same in every read; {sizes}"),
        (records.ORPHAN_ENTRIES, orphans, f"present here but not in {audit.ledger.follows}"),
        (records.REFUSED_ENTRIES, refused, "present although refused"),
        (records.UNWRITTEN_ENTRIES, how.unwritten, "named like this test's refs, but by no recorded write"),
        (records.ALTERED_ENTRIES, how.altered, "similar to this test's refs, but not equal to any"),
    ):
        if counted:
            count, example, *_ = counted
            entries = f"{grouped(count)} entries, such as {example}, were" if count > 1 else f"{example} was"
            yield Observation(kind, name, f"{name}: {entries} {what}")
    yield from _late_entries(audit)
    yield from entry_evidence.observations(audit, conclusion.proven.get(STALE_READS, ()))
    if undecided := conclusion.doubt(Cause.UNDECIDED):
        yield Observation(records.UNDECIDED_WRITES, name, f"{name}: {undecided.text}")
    elif not audit.ledger.follows and facts["acknowledged"]:
        existed = audit.tally.copies > 0
        existed[list(audit.tally.released)] = True
        yield from indeterminate.observations(name, audit.writes, existed, audit.asked)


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

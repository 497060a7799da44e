"""One check for each ledger: an acknowledged write exists once, a refused one never, any other at most once.

The set checker cannot match these writes, because it knows neither server ids nor followers.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from swarmproof.judge.checker import Asked, Checker, examined_of
from swarmproof.judge.data.loss_counts import Losses
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.run_events import RunEvents
from swarmproof.judge.transactions.columns import without_gc
from swarmproof.judge.verdict import INVALID, UNKNOWN, Check, grouped, plural, share
from swarmproof.records.histories.ledgers import (
    ALTERED_ENTRIES,
    DECLARE,
    DELETE,
    DISAGREEING_READS,
    LATE_ENTRIES,
    LEDGER,
    ONLY_READS,
    ORPHAN_ENTRIES,
    PROOF,
    REFUSED_ENTRIES,
    SAW,
    STOPPED,
    UNDECIDED_WRITES,
    UNWRITTEN_ENTRIES,
    VANISHED_WRITES,
    LateRead,
    Reading,
)
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking import entry_evidence, indeterminate
from swarmproof.workloads.ledger.checking.doubts import undecided_among, why_undecided
from swarmproof.workloads.ledger.checking.entries import Entry, entries_of
from swarmproof.workloads.ledger.checking.entry_audit import EntryAudit, release_deleted, reopen_deletions, step_counts
from swarmproof.workloads.ledger.checking.evidence import MAX_REFS, OUTCOME_NAMES, at_risk, violations
from swarmproof.workloads.ledger.checking.excuses import Excuses
from swarmproof.workloads.ledger.checking.injected import excuse_writes, reopen_steps
from swarmproof.workloads.ledger.checking.missing_setup import excuse_missing_setup
from swarmproof.workloads.ledger.checking.resource_checks import resource_checks
from swarmproof.workloads.ledger.checking.tally import Tally, tally
from swarmproof.workloads.ledger.checking.value_check import CAME_BACK, LOST_EDITS, STALE_READS, WRONG_CONTENTS
from swarmproof.workloads.ledger.history import (
    ACKNOWLEDGED,
    INDETERMINATE,
    LedgerHistory,
    ReadProblem,
    Step,
    Writes,
    ledgers_in,
)


class LedgerChecker(Checker):
    signs = (DECLARE, PROOF)
    handles_gaps = True

    def check(self, events: Sequence[Event], asked: Asked) -> list[Check]:
        return check_ledgers(ledgers_in(events), asked)

    def check_events(self, events: Sequence[Event], asked: Asked) -> list[Check]:
        if asked.start_ns is None:
            asked = replace(asked, start_ns=min((event.call_ns for event in events), default=0))
        return self.check(events, asked)

    def check_run(self, events: RunEvents, asked: Asked) -> list[Check]:
        listed = events.others.get(self.name)
        return self.check(listed, asked) if listed else check_ledgers(events.packed, asked)


@without_gc()
def check_ledgers(ledgers: Mapping[str, LedgerHistory], asked: Asked) -> list[Check]:
    """A ledger comes after the one that it follows."""
    audits: dict[str, _Audit] = {}
    waiting = dict(ledgers)
    while waiting:
        name = min(waiting, key=lambda one: waiting[one].follows in waiting)
        ledger = waiting.pop(name)
        audits[name] = _Audit(name, ledger, audits.get(ledger.follows or ""), asked, ledgers.values())
    checks: list[Check] = []
    for name, audit in audits.items():
        check = audit.as_check()
        if audit.ledger.resource:
            checks += resource_checks(name, audit.ledger, check, audit=audit._edits, gap=audit.gap, asked=asked)
        else:
            checks.append(check)
    return checks


def _problem_of(ledger: LedgerHistory, asked: Asked) -> str:
    """A correct reader finds nothing if the run has separated the folder that it reads from the one that is written."""
    if not (asked.split_folders and ledger.read_problem is ReadProblem.PROOF_FAILED):
        return ledger.problem
    return (
        f"the reader was not proved, possibly because swarmproof split a folder: {asked.split_folders[0]}; "
        f"mount the outer folder in both services; otherwise: {ledger.problem_detail}"
    )


class _Audit:
    """`tally` is None if nothing can be counted. `gap` is why finding no violation would prove nothing."""

    def __init__(
        self,
        name: str,
        ledger: LedgerHistory,
        leader: "_Audit | None",
        asked: Asked,
        everyone: Collection[LedgerHistory],
    ) -> None:
        self.name, self.ledger, self.asked = name, ledger, asked
        self.how = ledger.read.how if ledger.read else Reading()
        self.writes: Writes = leader.writes if leader else ledger.writes
        self.outcomes = np.array(ledger.writes.outcomes, np.int64)
        self.tally: Tally | None = None
        self.gap: str = _problem_of(ledger, asked)
        #: The rows of the writes that a follower has, although the other ledger neither has nor requires them.
        self.orphans: list[int] = []
        self._undecided, self._interrupted = "", 0
        self._injection_doubt = ""
        #: The number of a follower's entries whose writes cannot be looked for in the other ledger, for lack of an id.
        self._unmatched = 0
        self._refused: Sequence[int] = leader._refused if leader else ledger._refused
        of_edits = reopen_steps(ledger.steps, asked.injected)
        reopen_deletions(ledger.steps, asked)
        self._entries: Sequence[Entry] = leader._entries if leader else entries_of(ledger)
        self._steps: Sequence[Step] = leader._steps if leader else ledger.steps
        self._edits: EntryAudit | None = None
        if leader and leader.tally:
            self.outcomes = leader.tally.outcomes_of_follower()
            if self.how.reconnections is not None:  # a deletion takes back no message
                deleted = list(leader.tally.released)
                self.outcomes[deleted] = np.minimum(self.outcomes[deleted], leader.outcomes[deleted])
        elif ledger.follows:
            self.gap = f"it follows {ledger.follows}, which could not be checked"
        elif len(set(self.writes.refs)) < len(self.writes.refs):
            self.gap = f"the ref {Counter(self.writes.refs).most_common(1)[0][0]!r} was used for several writes"
        if self.gap or ledger.read is None:
            return
        required = self.outcomes.copy()
        released = release_deleted(self._entries, required) if not leader or self.how.has_values else []
        counted = tally(self.writes, required, ledger.read)
        counted.released = released
        if counted.is_ambiguous:
            self.gap = "the reader's values match both refs and ids; use refs that cannot be mistaken for ids"
            return
        self.tally = counted
        before = required.copy()
        self._injection_doubt = excuse_writes(self.writes, counted, self._refused, asked.injected)
        self.outcomes[counted.outcomes != before] = INDETERMINATE
        if without_id := int((counted.missing & ~counted.visible).sum()):
            self.gap = f"the reader uses ids, but none was assigned to {plural(without_id, 'write')} that must exist"
        if leader:
            self.gap = self.gap or leader.gap
            absent = leader.tally.absent_indeterminate if leader.tally else np.zeros(0, np.int64)
            rows = absent[counted.copies[absent] > 0].tolist()
            self.orphans = self._completed(rows)
            self._interrupted = len(rows) - len(self.orphans)
            self._match_by_count(leader, counted)
        elif (late := counted.lost & (np.asarray(self.writes.return_ns) >= ledger.read.call_ns)).any():
            counted.visible &= ~late
            self.gap = f"the final read began before the acknowledgement of {plural(int(late.sum()), 'missing write')}"
        if asked.lost_workers:
            self.gap = f"{plural(len(asked.lost_workers), 'worker')} died with unrecorded writes"
        if asked.lost_workers and any(step.kind != SAW for step in self._steps):
            self.tally = None  # any entry may have been changed or deleted
            return
        if self.how.has_values or (self._entries and not leader):
            self._edits = EntryAudit(self._entries, self.writes, ledger, counted, asked)
        self.gap = excuse_missing_setup(self.writes, counted, self._edits, asked.without_setup_ns) or self.gap
        self._undecided = "" if ledger.follows else why_undecided(self.writes, counted, asked)
        self.gap = self.gap or self._undecided
        if not leader:
            excuses = Excuses(ledger, everyone, self.how, self._edits)
            reasons = excuses.for_missing_writes(counted, asked), excuses.for_other_contents(), self.gap
            self.gap = next(filter(None, reasons), "")
        if self._edits:
            self.gap = self.gap or self._edits.gap
        self.gap = self._injection_doubt or of_edits or self.gap

    def _completed(self, rows: Iterable[int]) -> list[int]:
        """Leave out the writes whose user was stopped or killed in its block, and may have had a step left to make."""
        writes = self.writes
        has_ended = (row for row in rows if writes.refs[row] in writes.waited_until_ns)
        return [row for row in has_ended if writes.causes.get(writes.refs[row]) != STOPPED]

    def _match_by_count(self, leader: "_Audit", counted: Tally) -> None:
        """Look for orphans among the writes without an id: each needs a row of `leader` that matches no other write."""
        if leader.tally is None or leader.gap:
            return
        unseen = ~leader.tally.visible & (self.outcomes == INDETERMINATE) & (counted.copies > 0)
        rows, how = self._completed(np.flatnonzero(unseen).tolist()), leader.how
        if rows and how.unmatched == 0:
            self.orphans += rows
            return
        self._unmatched = len(rows)
        # Old rows may have been deleted meanwhile, so a list that has grown too little proves no orphan.
        if how.unmatched is not None and len(rows) > (room := how.foreign if how.has_baseline else how.unmatched):
            self.gap = self.gap or (
                f"it has {plural(len(rows), 'write')} without an id, but {leader.name} has only "
                f"{plural(room, 'new row')} for them; have the reader of {leader.name} return refs"
            )

    def _observations(self, facts: Mapping[str, Any]) -> Iterator[Observation]:
        if self.tally is None:
            return
        name, how = self.name, self.how
        sizes = f"successive final reads showed {', '.join(map(str, how.sizes))} entries of this test"
        orphans: Sequence[Any] = [len(self.orphans), self.writes.refs[self.orphans[0]]] if self.orphans else []
        refused: Sequence[Any] = (
            [facts["refused_present"], *facts["refused_present_refs"]] if facts["refused_present"] else []
        )
        for kind, counted, what in (
            (VANISHED_WRITES, how.vanished, f"found and later missing; {sizes}"),
            (VANISHED_WRITES, how.reverted, "as last edited in one final read, but not in a later one"),
            (DISAGREEING_READS, how.unsteady, f"not the same in every read; {sizes}"),
            (ORPHAN_ENTRIES, orphans, f"present here but not in {self.ledger.follows}"),
            (REFUSED_ENTRIES, refused, "present although refused"),
            (UNWRITTEN_ENTRIES, how.unwritten, "named like this test's refs, but by no recorded write"),
            (ALTERED_ENTRIES, how.altered, "similar to this test's refs, but not equal to any"),
        ):
            if counted:
                count, example, *_ = counted
                entries = f"{grouped(count)} entries, such as {example}, were" if count > 1 else f"{example} was"
                yield Observation(kind, name, f"{name}: {entries} {what}")
        yield from self._late_entries()
        yield from entry_evidence.observations(name, self.ledger, self._edits, self.asked)
        if self._undecided:
            yield Observation(UNDECIDED_WRITES, name, f"{name}: {self._undecided}")
        elif not self.ledger.follows and facts["acknowledged"]:
            existed = self.tally.copies > 0
            existed[list(self.tally.released)] = True
            yield from indeterminate.observations(name, self.writes, existed, self.asked)

    def _late_reads(self) -> list[LateRead]:
        """A fault and its recovery stop the clock, so only a wait that lies wholly outside them counts."""
        windows = self.asked.fault_windows
        reads = [] if windows is None else [LateRead(*fields) for fields in self.how.late]
        return [one for one in reads if all(one.to_ns < first or one.from_ns > last for first, last in windows or ())]

    def _late_entries(self) -> Iterator[Observation]:
        if reads := self._late_reads():
            worst = max(reads, key=lambda one: one.writes)
            text = (
                f"{self.name}: at least {plural(worst.writes, 'write')} took longer than {self.ledger.within_s:g} s; "
                f"{worst.oldest_ref} was still missing after {(worst.to_ns - worst.oldest_ns) / 1e9:.1f} s"
            )
            yield Observation(LATE_ENTRIES, self.name, text, reads[0].to_ns, reads[-1].to_ns)

    def as_check(self) -> Check:
        facts = self._evidence()
        total = sum(facts.get(kind, 0) for kind in ("acknowledged", "changes", "deletions"))
        lost = sum(facts.get(kind) or 0 for kind in ("lost", LOST_EDITS, CAME_BACK, WRONG_CONTENTS))
        losses = Losses("write", total, lost, facts["duplicated"] or 0)
        losses.undecided, losses.evidence = self.gap, facts
        check = losses.as_check()
        if wrong := list(self._violations(facts)):
            if stale := facts.get(STALE_READS):  # their observation cannot make this verdict worse, and so is not shown
                wrong.append(f"{share(stale, facts['reads_of_users'], 'read')} stale")
            check.verdict, reason = INVALID, ", and ".join(wrong)
            check.counterexample = self._counterexample(facts["examples"][0])
        else:
            reason = self._why_unknown(facts) if check.verdict == UNKNOWN else self._why_valid(facts)
        if self.gap:
            check.evidence["lost_at_least"] = True
            check.evidence["lost"] = facts["lost"] or None
        if self._injection_doubt:
            check.evidence["duplicated"] = facts["duplicated"] or None
        call = np.asarray(self.writes.call_ns)
        period = (int(call.min()), int(call.max())) if len(call) else None
        what = f"writes found in {self.ledger.follows}" if self.ledger.follows else "acknowledged writes"
        return replace(
            check,
            name=f"{LEDGER} {self.name}",
            reason=f"{self.name}: {reason}",
            examined=examined_of(total, what, (), period, self.asked),
            not_checked=tuple(self._not_checked(facts)),
            observations=tuple(self._observations(facts)),
        )

    def _evidence(self) -> dict[str, Any]:
        ledger, counted = self.ledger, self.tally
        facts: dict[str, Any] = {
            LEDGER: self.name,
            "follows": ledger.follows,
            "within_s": ledger.within_s,
            "watched_s": round(self.how.watched_s, 3),
            **{name: int((self.outcomes == outcome).sum()) for outcome, name in OUTCOME_NAMES.items()},
            "stopped": sum(cause == STOPPED for cause in ledger.writes.causes.values()),
            "retries": sum(ledger.writes.attempts.values()) - len(ledger.writes.attempts),
            "at_risk": [] if ledger.follows else at_risk(self.writes, self.asked, self._steps),
            **dict.fromkeys(("found", "lost", "duplicated", "refused_present")),
        }
        if self.how.has_values or (self._steps and not ledger.follows):
            facts |= step_counts(self._steps)
        if counted is None:
            return facts
        masks = {"lost": counted.lost, "duplicated": counted.duplicated, "refused_present": counted.refused_present}
        rows = {kind: np.flatnonzero(mask) for kind, mask in masks.items()}
        facts |= {kind: len(of_kind) for kind, of_kind in rows.items()}
        for outcome in (ACKNOWLEDGED, INDETERMINATE):
            facts[f"{OUTCOME_NAMES[outcome]}_found"] = int(np.count_nonzero(counted.copies[self.outcomes == outcome]))
        facts["shows_duplicates"] = bool(self.how.counts and (ledger.follows or not counted.by_id))
        if ledger.follows:
            facts["orphans"] = len(self.orphans)
            facts["orphan_refs"] = [self.writes.refs[row] for row in self.orphans[:MAX_REFS]]
        if late := self._late_reads():
            facts["late"] = max(one.writes for one in late)
        if self.how.reads:
            facts |= {"reads": self.how.reads, "vanished": next(iter(self.how.vanished), 0)}
        facts |= {"found": counted.found} | violations(self.writes, counted.copies, rows, self.asked)
        if self._edits:
            entry_evidence.add_evidence(facts, self._edits.findings, self.writes, self.asked)
        return facts

    @property
    def _missing(self) -> str:
        return f"not done within {self.ledger.within_s:g} s" if self.ledger.within_s else "missing"

    def _violations(self, facts: Mapping[str, Any]) -> Iterator[str]:
        if lost := facts["lost"]:
            least, total = "at least " if self.gap else "", facts["acknowledged"]
            if leader := self.ledger.follows:
                yield f"{self._missing} for {least}{grouped(lost)} of {plural(total, 'write')} found in {leader}"
            else:
                yield f"{least}{share(lost, total, 'acknowledged write')} {self._missing}"
        if facts["duplicated"]:
            yield f"{plural(facts['duplicated'], 'write')} took effect more than once"
        if facts["refused_present"]:
            yield f"{plural(facts['refused_present'], 'refused write')} took effect"
        yield from entry_evidence.violations(facts)

    def _why_unknown(self, facts: Mapping[str, Any]) -> str:
        if facts["acknowledged"] or facts.get("changes") or facts.get("deletions") or self.ledger.follows:
            return self.gap or f"nothing was found in {self.ledger.follows}, so nothing had to follow"
        if not self.writes.refs:
            return "no write was recorded; wrap the requests in the ledger's write()"
        counts = f"{grouped(facts['indeterminate'])} indeterminate, {grouped(facts['refused'])} refused"
        if why := undecided_among(self.writes, range(len(self.writes.refs)), self.asked)[1]:
            return f"no write was acknowledged ({counts}): {why}"
        if only_read := next((ref for ref, cause in self.writes.causes.items() if cause == ONLY_READS), None):
            return (
                f"no write was acknowledged ({counts}): a request such as GET counts as a read, and the block had no "
                f"other ({self.writes.trace(self.writes.refs.index(only_read))}); if it writes, check the response "
                "in the block and call ref.acknowledge()"
            )
        example = next(filter(None, (str(self.writes.trace(row)) for row in range(len(self.writes.refs)))), "")
        return f"no write was acknowledged ({counts}){f', for example {example}' if example else ''}"

    def _why_valid(self, facts: Mapping[str, Any]) -> str:
        once = " exactly once" if self.how.counts and self.tally and not self.tally.by_id else ""
        values = self._edits and self._edits.values.compared
        if self.ledger.follows:
            same = ", with the same values" if values else ""
            return f"found{once} for each of {plural(facts['acknowledged'], 'write')} in {self.ledger.follows}{same}"
        if not (values or self._steps):
            return f"{plural(facts['acknowledged'], 'acknowledged write')} all found{once}"
        return entry_evidence.why_valid(facts, values or 0)

    def _counterexample(self, example: Mapping[str, Any]) -> dict[str, Any]:
        if kind := entry_evidence.VIOLATIONS.get(example["kind"]):
            return {"kind": kind, LEDGER: self.name, "sentence": example["sentence"], "operations": []}
        kind, fate = {
            "lost": ("lost write", "missing"),
            "duplicated": ("applied twice", f"present {example['copies']} times"),
            "refused_present": ("refused write", "present"),
        }[example["kind"]]
        write = example["ref"] + ("" if example["id"] is None else f" (id {example['id']})")
        sent = ", ".join(filter(None, [f"sent at {example['sent_s']:.3f} s", example["fault"]]))
        leader = self.ledger.follows
        state = f"is in {leader}" if leader and example["kind"] == "lost" else f"was {example['outcome']}"
        request = f": {example['request']}" if example["request"] else ""
        waited = f" after {self.ledger.within_s:g} s" if self.ledger.within_s and example["kind"] == "lost" else ""
        sentence = f"the write {write}, {sent}, {state} but is {fate} in {self.name}{waited}{request}"
        return {"kind": kind, LEDGER: self.name, "sentence": sentence, "operations": []}

    def _not_checked(self, facts: Mapping[str, Any]) -> Iterator[str]:
        name, counted, read = self.name, self.tally, self.ledger.read
        if counted is None or read is None:
            yield f"lost and duplicated writes of {name}"
            return
        if self.gap:
            yield f"some writes of {name}: {self.gap}"
        yield from entry_evidence.not_checked(name, self.ledger, self._edits)
        by_own_id = counted.by_id and not self.ledger.follows
        if not self.how.counts:
            yield f"duplicates in {name}: the reader shows only whether a write exists"
        elif by_own_id:
            yield f"duplicates in {name} that got another id: the reader uses ids, not refs"
        elif self.ledger.within_s:
            yield f"duplicates in {name} that appear later: it was watched for {self.how.watched_s:.1f} s"
        if self.ledger.within_s and facts["lost"]:
            yield f"whether the missing writes of {name} arrived after the last read: a longer within= would show it"
        if self.ledger.within_s:
            yield f"the delay of each write of {name}: it is only seen at the times of the reads"
        if unseen := int((~counted.visible & (counted.copies == 0) & (self.outcomes != ACKNOWLEDGED)).sum()):
            reuse = ", and whether one reused the id of a lost write" if by_own_id and not read.stored else ""
            yield f"{plural(unseen, 'unacknowledged write')} of {name} without an id{reuse}"
        absent = [] if self.gap else counted.absent_indeterminate.tolist()
        traces = () if self.ledger.follows else map(self.writes.trace, absent)
        if partial := [trace for trace in traces if any(attempt.is_success for attempt in trace.attempts)]:
            yield f"{plural(len(partial), 'missing write')} of {name}, indeterminate despite a 2xx: {partial[0]}"
        if (
            self.ledger.follows
            and not self._edits
            and self.how.reconnections is None
            and any(step.kind == DELETE for step in self._steps)
        ):
            yield f"{name} for the deleted entries of {self.ledger.follows}"
        if self._interrupted:
            yield f"{plural(self._interrupted, 'write')} found only in {name}, whose user was stopped in the block"
        if self._unmatched:
            yield f"whether {plural(self._unmatched, 'write')} of {name} without an id exist in {self.ledger.follows}"
        if self.how.foreign and not counted.by_id:
            yield f"{plural(self.how.foreign, 'new row')} in {name} that no write of this test accounts for"
        if facts["at_risk"] and not facts["retries"] and not facts["duplicated"]:
            yield f"duplicates in {name} from client retries: no write was retried"
        idle = [
            one for one in facts["at_risk"] if not (one["acknowledged_before"] + one["in_flight"] + one["sent_during"])
        ]
        if idle:
            more = f" and {plural(len(idle) - 1, 'other fault')}" if len(idle) > 1 else ""
            yield f"{name} under {idle[0]['fault']} at {idle[0]['at_s']:.1f} s{more}: no write was at risk"

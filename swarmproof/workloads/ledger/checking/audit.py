"""Compares a ledger's records with its final read, and keeps the discrepancies. Nothing changes them afterwards.

Each source of doubt then names the discrepancies that it could explain. A violation that no doubt names is INVALID.
Otherwise any doubt makes the check UNKNOWN.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from swarmproof.core.message import Message
from swarmproof.judge.checker import Asked
from swarmproof.judge.lost_workers import NEEDS_ALL_WORKERS
from swarmproof.judge.run_events import Ints
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.ledgers import SAW, STOPPED, Reading
from swarmproof.workloads.ledger.checking.discrepancies import WRITE_KINDS, Discrepancy
from swarmproof.workloads.ledger.checking.entries import Entries
from swarmproof.workloads.ledger.checking.entry_audit import EntryAudit
from swarmproof.workloads.ledger.checking.indeterminate import reopen
from swarmproof.workloads.ledger.checking.tally import Tally, tally
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, LedgerHistory, ReadProblem


class Audit:
    """A follower is compared with the writes and steps of its `leader`, whose `Conclusion.gap` is `leader_gap`."""

    def __init__(
        self,
        name: str,
        ledgers: Mapping[str, LedgerHistory],
        asked: Asked,
        leader: Audit | None = None,
        leader_gap: Message | None = None,
    ) -> None:
        self.name, self.asked, self.leader, self.leader_gap = name, asked, leader, leader_gap
        self.ledger = ledger = ledgers[name]
        self.everyone = ledgers.values()
        #: The ledger that has the blocks.
        self.origin: LedgerHistory = leader.origin if leader else ledger
        self.writes, self.steps = self.origin.writes, self.origin.steps
        self.how = ledger.read.how if ledger.read else Reading()
        #: For each edit that an injected status has made indeterminate, that status.
        self.reopened = reopen(ledger.steps, asked)
        self.entries: Entries = leader.entries if leader else Entries(ledger)
        self.step_counts = self.entries.counts() if self.how.has_values or ledger.steps else {}
        #: The rows of the writes that were made before its `listen` function began, and so need no message.
        self.before_listener: list[int] = []
        self.outcomes: Ints = self._outcomes()
        if self.how.reconnections is not None:
            is_early = np.asarray(self.writes.call_ns)[: len(self.outcomes)] < ledger.declared_ns
            self.before_listener = np.flatnonzero(is_early & (self.outcomes == ACKNOWLEDGED)).tolist()
            self.outcomes[self.before_listener] = INDETERMINATE
        self.tally: Tally | None = None
        self.edits: EntryAudit | None = None
        #: By kind, in the order of their steps.
        self.discrepancies: dict[str, list[Discrepancy]] = {}
        #: Why nothing could be compared, if `tally` is None.
        self.obstacle = self._obstacle() or self._compare()
        self.orphans = self._orphans()

    def of(self, *kinds: str) -> list[Discrepancy]:
        return [discrepancy for kind in kinds for discrepancy in self.discrepancies.get(kind, ())]

    def _outcomes(self) -> Ints:
        leader = self.leader
        if not (leader and leader.tally):
            return np.array(self.ledger.writes.outcomes, np.int64)
        outcomes = leader.tally.outcomes_of_follower()
        if self.how.reconnections is not None:  # a deletion takes back no message
            deleted = list(leader.tally.released)
            outcomes[deleted] = np.minimum(outcomes[deleted], leader.outcomes[deleted])
        return outcomes

    def _obstacle(self) -> Message | None:
        ledger, refs, asked = self.ledger, self.ledger.writes.refs, self.asked
        if ledger.follows and not (self.leader and self.leader.tally):
            return Message(f"it follows {ledger.follows}, which could not be checked")
        if len(set(refs)) < len(refs):
            return Message(f"the ref {Counter(refs).most_common(1)[0][0]!r} was used for several writes")
        # A correct reader finds nothing if the run has separated the folder that it reads from the one that is written.
        if ledger.read_problem is ReadProblem.PROOF_FAILED and asked.split_folders:
            detail = ledger.problem_detail.text if ledger.problem_detail else ""
            return Message(
                f"the reader failed its initial check, and swarmproof had split a folder: {asked.split_folders[0]}",
                f"mount the outer folder in both services; otherwise: {detail}",
            )
        if asked.lost_workers and not ledger.read_problem and any(step.kind != SAW for step in self.steps):
            return Message(
                f"the records lack the last writes of {plural(len(asked.lost_workers), 'worker')}, which may be edits",
                NEEDS_ALL_WORKERS,
            )
        return ledger.why_unreadable()

    def _compare(self) -> Message | None:
        """Compute the discrepancies, or return why that is impossible."""
        if (read := self.ledger.read) is None:
            return ReadProblem.NOT_READ.describe()
        entries, required, released = self.entries, self.outcomes.copy(), []
        if not self.leader or self.how.has_values:  # an entry that may have been deleted need not exist
            released = entries.rows[entries.having(entries.deletions()) & (entries.rows >= 0)].tolist()
            required[released] = np.maximum(required[released], INDETERMINATE)
        counted = replace(tally(self.writes, required, read), released=[*released, *self.before_listener])
        if counted.is_ambiguous:
            return Message("the reader's values match both refs and ids", "use refs that cannot be mistaken for ids")
        self.tally, final = counted, read.as_step()
        for kind, mask in zip(WRITE_KINDS, (counted.lost, counted.duplicated, counted.refused_present), strict=True):
            rows = np.flatnonzero(mask)
            rows = rows[np.argsort(np.asarray(self.writes.call_ns)[rows], kind="stable")]
            steps = ((row, self.writes.as_step(row)) for row in rows.tolist())
            self.discrepancies[kind] = [Discrepancy(kind, step.key, row, step, final) for row, step in steps]
        if self.how.has_values or (self.entries and not self.leader):
            self.edits = EntryAudit(self.entries, self.writes, self.ledger, counted, self.asked)
            self.discrepancies |= self.edits.discrepancies
        return None

    def _orphans(self) -> Orphans:
        leader = self.leader
        if not (self.tally and leader and leader.tally):
            return Orphans([])
        exists, absent = self.tally.copies > 0, leader.tally.absent_indeterminate
        rows = self._completed(absent[exists[absent]])
        interrupted = int(exists[absent].sum()) - len(rows)
        is_unseen = ~leader.tally.visible & (self.outcomes == INDETERMINATE) & exists
        without_id = [] if self.leader_gap else self._completed(np.flatnonzero(is_unseen))
        if leader.how.unmatched == 0:  # each would need a row of the leader that matches no other write
            return Orphans(rows + without_id, interrupted)
        return Orphans(rows, interrupted, len(without_id))

    def _completed(self, rows: Ints) -> list[int]:
        """Leave out the writes whose user was stopped or killed in its block, and may have had a step left to make."""
        writes = self.writes
        has_ended = (row for row in rows.tolist() if writes.refs[row] in writes.waited_until_ns)
        return [row for row in has_ended if writes.causes.get(writes.refs[row]) != STOPPED]


class Orphans(NamedTuple):
    """The writes that a follower has, although its leader neither shows nor requires them."""

    rows: list[int]
    #: The numbers of further ones whose user was stopped, and that cannot be looked for in the leader.
    interrupted: int = 0
    without_id: int = 0

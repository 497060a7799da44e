"""The final read of the ledgers: each is polled until its result is settled, and what the reads showed is recorded."""

import functools
import time
from collections.abc import Collection, Sequence
from itertools import chain
from typing import ClassVar, Final

import gevent

from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.load.final_reading.phase import READERS, FinalReader, FinalReadPhase
from swarmproof.load.rehearsal.hooks import Rehearsal, note_exception
from swarmproof.load.script.observers import bypass_faults
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LedgerLog, OutsideRequests, Reading
from swarmproof.records.histories.operations import OK
from swarmproof.records.run.faults import read_faults
from swarmproof.workloads.ledger.readers.declared import DeclaredLedger
from swarmproof.workloads.ledger.readers.delays import DelayMeter, Drain
from swarmproof.workloads.ledger.readers.proof import Proof, proof_problem
from swarmproof.workloads.ledger.readers.read_client import RECOVERY_S, BrokenReader, problem_of
from swarmproof.workloads.ledger.readers.read_pages import suspected_truncation
from swarmproof.workloads.ledger.readers.read_series import Lateness, ReadSeries, ValueSeries
from swarmproof.workloads.ledger.readers.read_writes import (
    GENERATED_REF,
    Expectations,
    Write,
    histories_of,
    own_prefixes,
    writes_in,
)
from swarmproof.workloads.ledger.readers.reader import Reader, Snapshot
from swarmproof.workloads.ledger.recording.untracked import UNTRACKED
from swarmproof.workloads.ledger.request_paths import matches, shape_of
lazy from swarmproof.workloads.ledger.readers.rehearsal import rehearse_reads

PROCESS: Final = "ledger-reads"
POLL_S: Final = 0.5
PROGRESS_EVERY_S: Final = 5.0
#: For how long a result must not change: when writes are missing, when requests may still be queued, and otherwise.
CONFIRM_S: Final = 3.0
DRAIN_S: Final = 1.5
_QUIET_S: Final = 0.4
#: For how long a result may keep changing without `within`.
SETTLE_S: Final = 30.0
#: For how much longer than `within` a follower is read while it is catching up.
CATCH_UP_S: Final = 120.0
#: The time for retries if the reader has never worked.
UNPROVED_S: Final = 3.0
#: With more writes than this, only so many of the lookups that found their write are repeated until `within` ends.
MAX_REPEATED_LOOKUPS: Final = 200
#: A complete result is read this often in a row, so that a load balancer shows each instance. All ledgers together
#: use the pause between two polls for that. A slow list may take longer, for a few reads.
_REPEATS: Final = 12
_FEW_REPEATS: Final = 3
_SLOW_REPEATS_S: Final = 1.5
#: After the deadline, so many further reads show whether what is missing is lost, or only absent from a stale copy.
_CONFIRMING_READS: Final = 3
_EXAMPLES: Final = 3
#: Messages about concurrent writes may overtake each other by so much.
_REORDERED_NS: Final = 50_000_000


class FinalRead:
    """The state of polling one ledger. `parent` is that of the ledger which it follows."""

    def __init__(
        self,
        reader: Reader,
        writes: Sequence[Write],
        parent: FinalRead | None,
        faults_ns: Sequence[int],
        expected: Expectations | None = None,
        *,
        restarts: Sequence[tuple[int, int]] = (),
        meter: DelayMeter | None = None,
    ) -> None:
        self._edits, self._restarts = expected or Expectations(), restarts
        reader.fields = self._edits.fields
        if reader.listener is None:  # a deletion takes back no message
            writes = self._edits.applied_to(writes)
        self.reader, self._parent, self._faults_ns = reader, parent, faults_ns
        self._writes = writes
        self.follow_proof()
        self.snapshot = Snapshot()
        self._problem: Message | None = None
        #: Settled: no further read is needed. Closed: none is allowed, because it failed or its time is up.
        self.is_settled = self.is_closed = False
        self._within_s = reader.ledger.within_s or 0.0
        self._expected: list[Write] = []
        self._missing = 0
        self._series = ReadSeries()
        self._values = ValueSeries(self._edits, self._writes, with_deletions=not parent or reader.ledger.has_values)
        self._lateness = Lateness(reader.allowed_s)
        self._meter, self._drain = meter, Drain(max(self._within_s, CONFIRM_S))
        for sample in (one for one in reader.samples if one.pages):
            self._lateness.add(sample.at_ns, (one for one in writes if not one.is_in(sample.values)), sample.pages)
        #: The keys that some read lacked, and how many reads in a row have had the present result.
        self._lacked: set[str] = set()
        self._agreeing = self._reads_past_deadline = 0
        self._may_repeat = True
        self._first_at = self._last_at = self._changed_at = self._failing_since = self._deadline = 0.0
        self._may_be_queued = bool(faults_ns) or any(write.status != OK for write in writes)
        reader.answers.clear()
        reader.close()

    def poll(self) -> None:
        began = time.monotonic()
        if not self._problem:
            self._forget_answers(began)
        answered = len(self.reader.answers)
        try:
            snapshot = self.reader.read(self._writes)
        except Exception as error:
            if len(self.reader.answers) > answered:
                self._failing_since = time.monotonic()
            elif not self._problem:
                self._failing_since = began
            self._problem = problem_of(error)
            note_exception(error)
            self._may_repeat &= not self._agreeing  # the repetitions may have met a rate limit
            patience_s = max(RECOVERY_S, self._within_s) if self.reader.is_proved else UNPROVED_S
            is_hopeless = isinstance(error, BrokenReader) or time.monotonic() - self._failing_since > patience_s
            self.is_settled = self.is_closed = is_hopeless
        else:
            self._accept(snapshot, began)

    def _poll_repeatedly(self, budget_s: float) -> None:
        """Poll, and repeat that at once if nothing is missing: another instance may give another answer."""
        began = time.monotonic()
        self.poll()
        for _ in range(_REPEATS):
            if (
                self._problem
                or self._missing
                or not (self._expected and self._may_repeat)
                or self._agreeing >= _REPEATS
            ):
                return
            is_short = self._agreeing <= _FEW_REPEATS and self.reader.ledger.read is not None
            if time.monotonic() - began > (_SLOW_REPEATS_S if is_short else budget_s):
                return
            self.poll()

    def _forget_answers(self, now: float) -> None:
        answers = self.reader.answers
        is_last = bool(self._within_s) and self._last_at < self._deadline <= now and self.snapshot.shows_duplicates
        if is_last or len(self._writes) <= MAX_REPEATED_LOOKUPS:
            answers.clear()
        if not answers:
            return
        behind = {write.key for write in self._values.behind}
        found = [
            one.key for one in self._writes if one.status == OK and self.snapshot.has(one) and one.key not in behind
        ]
        # A stale instance is most likely to lack the newest writes, and those that some read has lacked.
        suspects = [key for key in found if key in self._lacked] or found
        half = MAX_REPEATED_LOOKUPS // 2
        for key in answers.keys() - set(found).difference(suspects[-half:], found[:: len(found) // half + 1]):
            del answers[key]

    def _accept(self, snapshot: Snapshot, began: float) -> None:
        parent, reader = self._parent, self.reader
        is_list = reader.ledger.read is not None
        if not is_list:
            self._lacked.update(write.key for write in self._writes if not snapshot.has(write))
        if pages := reader.pages_read():
            snapshot = self._series.add(snapshot, pages)
            self._values.add(snapshot)
            if is_list or not self._problem:  # after a failed read, some lookups are older
                self._lateness.add(int(began * 1e9), (one for one in self._writes if not snapshot.has(one)), pages)
        expected = list(filter(self._is_required, self._writes))
        if not self._first_at or len(expected) > len(self._expected):
            self._deadline = began + (self._within_s or SETTLE_S)
        is_first, self._first_at = not self._first_at, self._first_at or began
        if is_first or snapshot != self.snapshot or expected != self._expected:
            self._changed_at, self._agreeing = began, 0
        self._agreeing += 1
        self.snapshot, self._problem, self._expected, self._last_at = snapshot, None, expected, began
        missing = [write for write in expected if not snapshot.has(write)]
        self._missing = len(missing)
        if parent and pages:
            self._drain.add(began, [*missing, *self._values.behind])
            if is_first and self._meter:
                self._meter.note_final_read(int(began * 1e9), expected, snapshot, max(self._faults_ns, default=0))
        has_orphans, is_behind = self._has_orphans(), bool(self._missing or self._values.behind)
        self._reads_past_deadline = self._reads_past_deadline + 1 if began >= self._deadline else 0
        may_be_stale = self._missing and self._series.has_disagreed and self._reads_past_deadline <= _CONFIRMING_READS
        if has_orphans and parent and began < parent._deadline and parent._within_s:
            self.is_settled = False  # their entries in the other ledger may still arrive
        elif self._is_catching_up and began < self._deadline + CATCH_UP_S:
            self.is_settled = False
        elif began >= self._deadline and not may_be_stale:
            self.is_settled, self.is_closed = True, is_behind
        elif self._within_s and (
            is_behind or has_orphans or (expected and self._faults_ns and snapshot.shows_duplicates)
        ):
            self.is_settled = False  # after a fault, a job may be delivered again long after all are done
        else:
            quiet_s = CONFIRM_S if is_behind or has_orphans else DRAIN_S if self._may_be_queued else _QUIET_S
            self.is_settled = began - self._changed_at > quiet_s

    @property
    def _is_catching_up(self) -> bool:
        return self._drain.is_active(self._last_at)

    def _is_required(self, write: Write) -> bool:
        if not self.reader.can_find(write):
            return False
        if self._parent is None or write.ref in self._edits.optional:
            return write.status == OK
        return self._parent._has(write)

    def _has(self, write: Write) -> bool:
        """Return whether the latest read shows a write of a follower, which may know it by its ref alone."""
        return self.snapshot.has(self._by_ref.get(write.ref, write) if write.server_id is None else write)

    @functools.cached_property
    def _by_ref(self) -> dict[str, Write]:
        return {one.ref: one for one in reversed(self._writes)}

    def _has_orphans(self) -> bool:
        """Return whether a follower has an entry whose write the other ledger lacks, and could show."""
        if self._parent is None:
            return False
        leader, writes = self._parent.snapshot, self._parent._writes
        uses_ids = any(one.server_id in leader.found or one.server_id in leader.stored for one in writes)
        kept = (one for one in writes if one.ref not in self._edits.optional)
        visible = (one for one in kept if one.server_id is not None or not uses_ids)
        return any(self.snapshot.has(one) and not leader.has(one) for one in visible)

    @property
    def is_only_confirming(self) -> bool:
        """Whether all was found, and no deadline has to be waited for."""
        return not (self._problem or self._missing or self._values.behind or self._within_s)

    @property
    def required(self) -> Sequence[Write]:
        """The writes that the latest read had to find."""
        return self._expected

    @property
    def outdated(self) -> Sequence[Write]:
        """The entries that the latest read did not show as last edited."""
        return self._values.behind

    @property
    def is_behind(self) -> bool:
        """Whether the latest read succeeded, but lacked a write or an edit."""
        return not self._problem and bool(self._missing or self.outdated)

    def follow_proof(self) -> None:
        """Look for refs alone, if the proof has shown that the reader ignores ids."""
        if self.reader.ignores_ids:
            self._writes = list({one.ref: one._replace(server_id=None) for one in reversed(self._writes)}.values())[
                ::-1
            ]

    @property
    def error(self) -> str:
        """Why the last read failed; "" if it did not."""
        return self._problem.text if self._problem else ""

    def progress(self) -> str:
        if self._problem:
            return f"{'no' if self.is_settled else 'retrying the'} final read: {self.error}"
        text = f"found {len(self._expected) - self._missing} of {len(self._expected)} required writes"
        if behind := len(self._values.behind):
            text += f", and {behind} not as last edited"
        if self.is_settled:
            return f"final read {text}"
        if self._is_catching_up and self._last_at >= self._deadline:
            return f"{text}; still catching up, waiting up to {self._deadline + CATCH_UP_S - self._last_at:.0f} s"
        if not self._within_s:
            return f"{text}; reading again"
        left = f"{max(self._deadline - time.monotonic(), 0):.0f} s"
        return (
            f"{text}; waiting up to {left}"
            if self._missing or behind
            else f"{text}; watching for duplicates for up to {left}"
        )

    def record(self, log: LedgerLog, number: int) -> None:
        snapshot = self.snapshot
        if old := (self.reader.baseline & snapshot.found.keys()) - {one.ref for one in self._edits.adopted}:
            self._problem = Message(
                f"the reader listed {len(old)} of this test's refs or ids, such as {redact(repr(min(old))):.60}, "
                "before the load began, so old rows cannot be told from new ones",
                "use the refs that write() generates",
            )
        if not self.reader.is_proved:  # a short test may end before the proof
            edited = [one for one in self._writes if one.ref in self._edits.optional]
            listed = (one for one in self._edits.adopted if one.ref in self.reader.baseline)
            if write := next(chain(filter(snapshot.has, [*self._expected, *edited]), listed), None):
                log.proof(write.ref)
            elif edited and not (self._expected or self._problem):
                text = f"it found no entry before all had been deleted, among {snapshot.rows} values"
                log.proof(None, error=text, next_step="keep some")
            else:
                problem = self._problem or proof_problem(self._expected, snapshot, self.reader.listener)
                log.proof(None, error=problem.sentence, next_step=problem.next_step)
        if self._problem:
            log.fail_read(number, self._problem.sentence, self._problem.next_step)
            return
        is_lookup = self.reader.ledger.lookup is not None
        doubt = self._doubt() or Message("")
        how = Reading(is_lookup, snapshot.shows_duplicates, self._last_at - self._first_at, doubt.sentence)
        how = self._with_findings(how)
        if listener := self.reader.listener:
            sent = [write for write in self._expected if listener.absences.overlap(write.sent_ns, write.at_ns)]
            missing = sum(not snapshot.has(write) for write in sent)
            how = how._replace(away_s=listener.absences.total_s, sent_while_away=len(sent), missing_while_away=missing)
        log.end_read(
            number,
            snapshot.found.elements(),
            how,
            stored=snapshot.stored,
            values=snapshot.field_values,
            next_step=doubt.next_step,
        )

    def _with_findings(self, how: Reading) -> Reading:
        """Add what only the reader knows: how the reads differed, and the rows that belong to no write."""
        series, snapshot, old_rows = self._series, self.snapshot, self.reader.baseline_rows
        required = series.vanished & {value for write in self._expected for value in (write.ref, write.key)}
        deleted = (one for one in self._writes if one.ref in self._edits.optional)
        others = series.vanished - required - {value for write in deleted for value in (write.ref, write.key)}
        if self._parent and self._within_s:  # undoing half-done work, such as by a refund, is work too
            others &= series.returned
        unsteady = (others | series.unsteady) - required
        unwritten = set(filter(GENERATED_REF.fullmatch, snapshot.lookalikes))
        return how._replace(
            reads=series.reads,
            sizes=list(series.sizes) if required or unsteady else (),
            vanished=_counted(required),
            unsteady=_counted(unsteady),
            unwritten=_counted(unwritten),
            altered=_counted(snapshot.lookalikes - unwritten),
            foreign=0 if old_rows is None else max(0, snapshot.foreign_rows - len(snapshot.lookalikes) - old_rows),
            unmatched=None if how.lookup else snapshot.foreign_rows,
            has_baseline=old_rows is not None,
            outside=self._outside(),
            path=redact(shape_of(self.reader.trace.first_path)),
            old_rows_gone=max(0, (old_rows or 0) - snapshot.foreign_rows),
            late=() if series.vanished else self._lateness.findings(snapshot.has),  # a stale copy proves no delay
            ignores_ids=self.reader.ignores_ids,
            has_values=self.reader.ledger.has_values,
            proved_fields=sorted(self.reader.proved_fields),
            listed_before=[one.ref for one in self._edits.adopted if one.ref in self.reader.baseline],
            reverted=_counted(self._values.reverted),
            reconnections=self.reader.listener.reconnections if self.reader.listener else None,
            delays=self._meter.delays({write.ref for write in self._expected}) if self._meter else (),
            allowed_s=self.reader.allowed_s,
            delay_problem=self._meter.problem if self._meter else None,
            pending_since_ns=self._drain.pending_since_ns() if self._is_catching_up else None,
        )

    def _outside(self) -> list[OutsideRequests]:
        """A `Resource` sees all requests itself, except those of native clients."""
        ledger = self.reader.ledger
        if self._parent or not (self._missing or ledger.has_values):
            return []
        keys = (key for write in self._writes for key in (write.ref, write.key))
        kinds = UNTRACKED.about(keys, only_events=ledger.driver is not None)
        return [kind for kind in kinds if not matches(ledger.harmless, kind.name)]

    def _doubt(self) -> Message | None:
        reader = self.reader
        is_list = reader.ledger.read is not None
        duplicates = [value for value, copies in self.snapshot.found.items() if copies > 1]
        if is_list and (why := reader.trace.why_repeated(duplicates)):
            return why
        if not self._missing:
            return self._why_still_changing() if self._values.behind else None
        if reader.listener:
            last_ns = max(one.at_ns for one in self._expected if not self.snapshot.has(one))
            missed = reader.listener.why_missed(last_ns - _REORDERED_NS)
            return Message(missed) if missed else None
        if why := reader.trace.why_incomplete(reader.usual_redirects, is_list=is_list):
            return why
        if why := self._why_still_changing() or self._why_cut_off():
            return why
        if reader.ledger.complete or self._is_catching_up or self._first_at < self._changed_at == self._last_at:
            return None  # a list that still grows has reached no limit
        least = self.snapshot.rows + self._missing
        most = least + len(self._writes) - len(self._expected)
        totals = (f"a total of {number}" for number in self.snapshot.numbers if least <= number <= most)
        return suspected_truncation(
            self._expected,
            self.snapshot.found,
            self.snapshot.rows,
            samples=self.reader.samples,
            faults_ns=self._faults_ns,
            next_page=self.snapshot.next_page or next(totals, ""),
            old_rows=sum(value in reader.baseline for value in self.snapshot.first_rows),
            within_ns=int(self._within_s * 1e9),
            most_rows=reader.most_rows,
            is_whole=self.snapshot.is_whole,
            has_deletions=bool(self._edits.optional),
            order=self.snapshot.first_rows if self.snapshot.shows_duplicates else (),
            restarts=self._restarts,
        )

    def _why_still_changing(self) -> Message | None:
        if self._first_at < self._changed_at > self._last_at - CONFIRM_S and not (
            self._within_s or self._is_catching_up
        ):
            return Message(
                f"the result was still changing after {SETTLE_S:g} s", "set within= if the work is asynchronous"
            )
        return None

    def _why_cut_off(self) -> Message | None:
        """Recognize a list that a user fills, and so begins and ends with the load."""
        is_fixed = self._changed_at == self._first_at and not self.reader.trace.responses
        if not (self._parent and self._within_s and is_fixed) or self._faults_ns:
            return None
        missing = [one.at_ns for one in self._expected if not self.snapshot.has(one)]
        arrived = [one.at_ns for one in self._expected if self.snapshot.has(one)]
        if not arrived:
            return None
        ended_ns = max(max(missing) - self._within_s * 1e9, max(arrived) - _REORDERED_NS)
        if max(missing) < ended_ns or any(min(arrived) + _REORDERED_NS < at_ns < ended_ns for at_ns in missing):
            return None
        return Message(
            "the last writes are missing, and none arrived after the load", "if a user receives them, use listen="
        )


def _counted(values: Collection[str]) -> list[int | str]:
    return [len(values), *(redact(value)[:60] for value in sorted(values)[:_EXAMPLES])] if values else []


class LedgerFinalReader(FinalReader):
    """Declares, proves and reads all ledgers."""

    kind = "ledgers"
    ledgers: ClassVar[dict[str, DeclaredLedger]] = {}
    #: The log of the current test, until its final read has ended.
    _open_log: ClassVar[EventLog | None] = None

    def __init__(self, phase: FinalReadPhase) -> None:
        super().__init__(phase)
        self._log = EventLog(phase.run.events_dir / f"{PROCESS}.msgpack", PROCESS)
        bypass_faults(phase.run.nodes_dir)
        self._readers = {name: Reader(ledger, phase.environment) for name, ledger in self.ledgers.items()}
        for name, ledger in self.ledgers.items():
            follows = ledger.follows.name if ledger.follows else None
            LedgerLog(self._log, name).declare(within_s=ledger.within_s, follows=follows, refused=ledger.refused)
        LedgerFinalReader._open_log = self._log
        self._listeners = [one.listener for one in self._readers.values() if one.listener]
        gevent.joinall([gevent.spawn(one.wait_until_connected) for one in self._listeners])
        self._proof = Proof(phase, list(self._readers.values()), self._log)

    @classmethod
    def declared(cls, user_classes: Sequence[type]) -> list[str]:
        """Return the names of the ledgers."""
        return list(cls.ledgers)

    @classmethod
    def log_of(cls, name: str) -> LedgerLog | None:
        return LedgerLog(cls._open_log, name) if cls._open_log else None

    def read(self) -> None:
        """Poll every ledger until its result is settled, and record that."""
        try:
            self._proof.stop()
            if journal := Rehearsal.journal:
                rehearse_reads(self._final_reads(), self._proof, self.phase, journal)
                return
            self._poll(self._final_reads())
            for name, reader in self._readers.items():
                if reader.listener and reader.listener.mistake:  # the verdict has it only if messages are missing
                    self.phase.say(f"ledger {name}: {reader.listener.mistake}")
        finally:
            for listener in self._listeners:
                listener.stop()
            LedgerFinalReader._open_log = None
            self._log.close()

    def _final_reads(self) -> dict[str, FinalRead]:
        run = self.phase.run
        faults = read_faults(run)
        for listener in self._listeners:
            listener.note_faults(faults)
        faults_ns = [fault.effect_ns for fault in faults if fault.effect_ns is not None]
        restarts = [
            (fault.requested_ns, fault.healed_ns or fault.effect_ns)
            for fault in faults
            if fault.effect_ns is not None and not fault.traits.acts_on_network
        ]
        histories = histories_of(run, {reader.origin for reader in self._readers.values()})
        writes = {name: writes_in(history) for name, history in histories.items()}
        expected = {name: Expectations.of(histories[name], has_values=self.ledgers[name].has_values) for name in writes}
        reads: dict[str, FinalRead] = {}
        prefixes = own_prefixes(writes)
        for name, reader in self._readers.items():
            reader.prefixes = prefixes[reader.origin]
            reader.remove_from_baseline(writes[reader.origin])
            parent = reads[reader.ledger.follows.name] if reader.ledger.follows else None
            meter = self._proof.meters.get(reader)
            reads[name] = FinalRead(
                reader,
                writes[reader.origin],
                parent,
                faults_ns,
                expected[reader.origin],
                restarts=restarts,
                meter=meter,
            )
        return reads

    def _poll(self, reads: dict[str, FinalRead]) -> None:
        """A ledger and its followers are read until all are settled, so that their results are of the same moment."""
        numbers = {name: LedgerLog(self._log, name).begin_read() for name in reads}
        self.phase.say(f"reading the ledgers: {', '.join(reads)}")
        began = time.monotonic()
        report_at = began + CONFIRM_S
        while reads:
            repeats_s = 0.0
            for read in reads.values():
                if not read.is_closed:
                    polled_at = time.monotonic()
                    read._poll_repeatedly(POLL_S / len(reads))
                    repeats_s += max(0.0, read._last_at - polled_at)
            unsettled = {read.reader.origin for read in reads.values() if not read.is_settled}
            if is_due := time.monotonic() >= report_at:
                report_at = time.monotonic() + PROGRESS_EVERY_S
            for name, read in list(reads.items()):
                if read.reader.origin not in unsettled:
                    reads.pop(name).record(LedgerLog(self._log, name), numbers[name])
                    self.phase.say_routine(f"ledger {name}: {read.progress()}")
                elif is_due and not read.is_settled:
                    say = self.phase.say_routine if read.is_only_confirming else self.phase.say
                    say(f"ledger {name}: {read.progress()}")
            if reads:
                gevent.sleep(max(POLL_S - repeats_s, (time.monotonic() - began) / 50))


def register(ledger: DeclaredLedger) -> None:
    """Have the ledger read in every test from now on."""
    LedgerFinalReader.ledgers[ledger.name] = ledger
    READERS.add(LedgerFinalReader)

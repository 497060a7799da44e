"""The final read of the ledgers: each is polled until its result is settled, and that result is recorded."""

import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar, Final

import gevent

from swarmproof.fleet._final_reads.phase import READERS, FinalReader, FinalReadPhase
from swarmproof.records.events import EventLog
from swarmproof.records.faults import read_faults
from swarmproof.records.ledgers import LedgerLog, Reading
from swarmproof.records.operations import OK
from swarmproof.redaction import redact
from swarmproof.workloads.ledger.proof import Proof, why_unproved
from swarmproof.workloads.ledger.read_client import RECOVERY_S, BrokenReader, describe
from swarmproof.workloads.ledger.read_pages import why_truncated
from swarmproof.workloads.ledger.read_writes import Write, writes_of
from swarmproof.workloads.ledger.reader import Reader, Snapshot

if TYPE_CHECKING:
    from swarmproof.workloads.ledger.ledger import Ledger

PROCESS: Final = "ledger-reads"
POLL_S: Final = 0.5
PROGRESS_EVERY_S: Final = 5.0
#: For how long a result must not change: when writes are missing, and when requests may still be queued.
CONFIRM_S: Final = 3.0
DRAIN_S: Final = 1.5
#: For how long a result may keep changing without `within`.
SETTLE_S: Final = 30.0
#: The time for retries if the reader has never worked.
UNPROVED_S: Final = 3.0
#: With more writes than this, a lookup that found its write is repeated only when `within` ends.
MAX_REPEATED_LOOKUPS: Final = 200


class FinalRead:
    """The state of polling one ledger. `parent` is that of the ledger which it follows."""

    def __init__(
        self, reader: Reader, writes: Sequence[Write], parent: "FinalRead | None", faults_ns: Sequence[int]
    ) -> None:
        self.reader, self._writes, self._parent, self._faults_ns = reader, writes, parent, faults_ns
        self.snapshot = Snapshot()
        self.error = ""
        #: Settled: no further read is needed. Closed: none is allowed, because it failed or its time is up.
        self.is_settled = self.is_closed = False
        self._within_s = reader.ledger.within_s or 0.0
        self._expected: list[Write] = []
        self._missing = 0
        self._first_at = self._last_at = self._changed_at = self._failing_since = self._deadline = 0.0
        self._may_be_queued = bool(faults_ns) or any(write.status != OK for write in writes)
        reader.answers.clear()
        reader.close()

    def poll(self) -> None:
        began = time.monotonic()
        if not self.error:
            self._forget_answers(began)
        answered = len(self.reader.answers)
        try:
            snapshot = self.reader.read(self._writes)
        except Exception as error:
            if len(self.reader.answers) > answered:
                self._failing_since = time.monotonic()
            elif not self.error:
                self._failing_since = began
            self.error = describe(error)
            patience_s = max(RECOVERY_S, self._within_s) if self.reader.is_proved else UNPROVED_S
            is_hopeless = isinstance(error, BrokenReader) or time.monotonic() - self._failing_since > patience_s
            self.is_settled = self.is_closed = is_hopeless
        else:
            self._accept(snapshot, began)

    def _forget_answers(self, now: float) -> None:
        is_last = bool(self._within_s) and now >= self._deadline and self.snapshot.shows_duplicates
        repeat_all = is_last or len(self._writes) <= MAX_REPEATED_LOOKUPS
        for write in self._writes if self.reader.answers else ():
            if repeat_all or write.status != OK or not self.snapshot.has(write):
                self.reader.answers.pop(write.key, None)

    def _accept(self, snapshot: Snapshot, began: float) -> None:
        parent = self._parent
        expected = [one for one in self._writes if (parent.snapshot.has(one) if parent else one.status == OK)]
        if not self._first_at or len(expected) > len(self._expected):
            self._deadline = began + (self._within_s or SETTLE_S)
        is_first, self._first_at = not self._first_at, self._first_at or began
        if is_first or snapshot != self.snapshot or expected != self._expected:
            self._changed_at = began
        self.snapshot, self.error, self._expected, self._last_at = snapshot, "", expected, began
        self._missing = sum(not snapshot.has(write) for write in expected)
        if began >= self._deadline:
            self.is_settled, self.is_closed = True, bool(self._missing)
        elif self._within_s and (self._missing or (expected and self._faults_ns and snapshot.shows_duplicates)):
            self.is_settled = False  # after a fault, a job may be delivered again long after all are done
        else:
            quiet_s = CONFIRM_S if self._missing else DRAIN_S if self._may_be_queued else 0.0
            self.is_settled = began - self._changed_at > quiet_s

    def progress(self) -> str:
        if self.error:
            return f"no final read: {self.error}" if self.is_settled else f"retrying the final read: {self.error}"
        text = f"found {len(self._expected) - self._missing} of {len(self._expected)} required writes"
        if self.is_settled:
            return f"final read {text}"
        if not self._within_s:
            return f"{text}; reading again"
        left = f"{max(self._deadline - time.monotonic(), 0):.0f} s"
        return f"{text}; waiting up to {left}" if self._missing else f"{text}; watching for duplicates for up to {left}"

    def record(self, log: LedgerLog, number: int) -> None:
        snapshot = self.snapshot
        if old := self.reader.baseline & snapshot.found.keys():
            self.error = (
                f"the reader listed {len(old)} of this test's refs or ids, such as {redact(repr(min(old))):.60}, "
                "before the load began, so old rows cannot be told from new ones; use the refs that write() generates"
            )
        if not self.reader.is_proved:  # a short test may end before the proof
            if write := next(filter(snapshot.has, self._expected), None):
                log.proof(write.ref)
            else:
                log.proof(None, error=self.error or why_unproved(self._expected, snapshot))
        if self.error:
            log.fail_read(number, self.error)
            return
        is_lookup = self.reader.ledger.lookup is not None
        how = Reading(is_lookup, snapshot.shows_duplicates, self._last_at - self._first_at, self._doubt())
        log.end_read(number, snapshot.found.elements(), how, stored=snapshot.stored)

    def _doubt(self) -> str:
        reader = self.reader
        is_list = reader.ledger.read is not None
        duplicates = [value for value, copies in self.snapshot.found.items() if copies > 1]
        if is_list and (why := reader.trace.why_repeated(duplicates)):
            return why
        if not self._missing:
            return ""
        if why := reader.trace.why_incomplete(reader.usual_redirects, is_list=is_list):
            return why
        is_changing = self._first_at < self._changed_at > self._last_at - CONFIRM_S
        if is_changing and not self._within_s:
            return f"the result was still changing after {SETTLE_S:g} s; set within= if the work is asynchronous"
        if self._first_at < self._changed_at == self._last_at:
            return ""  # a list that still grows has reached no limit
        return why_truncated(
            self._expected,
            self.snapshot.found,
            self.snapshot.rows,
            samples=self.reader.samples,
            faults_ns=self._faults_ns,
            next_page=self.snapshot.next_page,
            old_rows=sum(value in reader.baseline for value in self.snapshot.first_rows),
            within_ns=int(self._within_s * 1e9),
        )


class LedgerFinalReader(FinalReader):
    """Declares, proves and reads all ledgers."""

    kind = "ledgers"
    ledgers: ClassVar[dict[str, "Ledger"]] = {}

    def __init__(self, phase: FinalReadPhase) -> None:
        super().__init__(phase)
        self._log = EventLog(phase.run.events_dir / f"{PROCESS}.msgpack", PROCESS)
        self._readers = {name: Reader(ledger, phase.environment) for name, ledger in self.ledgers.items()}
        for name, ledger in self.ledgers.items():
            follows = ledger.follows.name if ledger.follows else None
            LedgerLog(self._log, name).declare(within_s=ledger.within_s, follows=follows)
        self._proof = Proof(phase, list(self._readers.values()), self._log)

    @classmethod
    def declared(cls, user_classes: Sequence[type]) -> list[str]:
        """Return the names of the ledgers."""
        return list(cls.ledgers)

    def read(self) -> None:
        """Poll every ledger until its result is settled, and record that."""
        try:
            self._proof.stop()
            self._poll(self._final_reads())
        finally:
            self._log.close()

    def _final_reads(self) -> dict[str, FinalRead]:
        run = self.phase.run
        faults_ns = [fault.effect_ns for fault in read_faults(run) if fault.effect_ns is not None]
        writes = writes_of(run, {reader.origin for reader in self._readers.values()})
        reads: dict[str, FinalRead] = {}
        for name, reader in self._readers.items():
            parent = reads[reader.ledger.follows.name] if reader.ledger.follows else None
            reads[name] = FinalRead(reader, writes[reader.origin], parent, faults_ns)
        return reads

    def _poll(self, reads: dict[str, FinalRead]) -> None:
        """A ledger and its followers are read until all are settled, so that their results are of the same moment."""
        numbers = {name: LedgerLog(self._log, name).begin_read() for name in reads}
        self.phase.say(f"reading the ledgers: {', '.join(reads)}")
        began = time.monotonic()
        report_at = began + CONFIRM_S
        while reads:
            for read in reads.values():
                if not read.is_closed:
                    read.poll()
            unsettled = {read.reader.origin for read in reads.values() if not read.is_settled}
            if is_due := time.monotonic() >= report_at:
                report_at = time.monotonic() + PROGRESS_EVERY_S
            for name, read in list(reads.items()):
                if read.reader.origin not in unsettled:
                    reads.pop(name).record(LedgerLog(self._log, name), numbers[name])
                if name not in reads or (is_due and not read.is_settled):
                    self.phase.say(f"ledger {name}: {read.progress()}")
            if reads:
                gevent.sleep(max(POLL_S, (time.monotonic() - began) / 50))


def register(ledger: "Ledger") -> None:
    """Have the ledger read in every test from now on."""
    LedgerFinalReader.ledgers[ledger.name] = ledger
    READERS.add(LedgerFinalReader)

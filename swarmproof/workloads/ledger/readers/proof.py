"""Proves each reader on an acknowledged write while the load runs. Scheduled faults wait for that."""

import contextlib
import math
import time
from collections.abc import Sequence
from typing import Final

import gevent
from gevent.event import Event

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.load.final_reading.phase import FinalReadPhase
from swarmproof.load.options.profiles import load_options
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.script.observers import observing
from swarmproof.records.histories.entry_values import Values, digest_of, fields_of
from swarmproof.records.histories.event_tail import EventTail
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LedgerLog
from swarmproof.records.histories.operations import OK, HistoryError
from swarmproof.records.loads.fault_delays import latest_first_fault_s
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RUN_JSON, RunDirectoryError
from swarmproof.records.run_files import RunFiles
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, LedgerHistory
from swarmproof.workloads.ledger.readers.delays import DelayMeter
from swarmproof.workloads.ledger.readers.listener import Listener
from swarmproof.workloads.ledger.readers.read_client import BrokenReader, describe
from swarmproof.workloads.ledger.readers.read_pages import MAX_SAMPLED_ROWS, Sample
from swarmproof.workloads.ledger.readers.read_writes import Write, cooperatively, first_changes, histories_of, writes_in
from swarmproof.workloads.ledger.readers.reader import Reader, Snapshot

#: Faults wait this long plus `within`, from the start or from the latest request of a resource's proof. They wait
#: at most for half of the run time. While a ledger has no acknowledged write, they wait as long as the load allows.
HOLD_S: Final = 10.0
#: Less than the time after which a run gives up on a fault that is due.
_MAX_RENEWED_HOLD_S: Final = 110.0
#: The users wait this long for the lists of existing rows.
BASELINE_S: Final = 1.0
#: A call in progress at the end of the load may finish: interrupting it could break a connection that it shares.
GRACE_S: Final = 5.0
_CANDIDATES: Final = 500
_LOOKUPS: Final = 3
_BACKOFF: Final = 1.3
_MIN_PAUSE_S: Final = 0.01
#: The users may share this process, so the search for a first write gets about this share of the time.
_SEARCH_SHARE: Final = 0.2


def proof_problem(acknowledged: Sequence[Write], snapshot: Snapshot, listener: Listener | None = None) -> Message:
    """Explain a read that found none of these writes."""
    if not acknowledged:
        return Message("no write was acknowledged")
    if listener is not None and listener.mistake:
        return Message(listener.mistake, "fix that error in the listen= function")
    text = f"the reader found no acknowledged write, such as {acknowledged[0].key!r}"
    if snapshot.stored:
        return Message(
            f"{text}; lookup= returned {redact(repr(next(iter(snapshot.stored.values())))):.60}, which is not its ref"
        )
    if snapshot.first_rows:
        return Message(
            f"{text}, among {snapshot.rows} values such as {redact(repr(snapshot.first_rows[0])):.60}",
            "the reader must return the refs, or the ids given to ref.assign(), from every page",
        )
    return Message(text)


class Proof:
    """All calls of readers before the end of the load. They run one at a time, as they may share a connection."""

    def __init__(self, phase: FinalReadPhase, readers: Sequence[Reader], log: EventLog) -> None:
        self._phase, self._readers, self._log = phase, readers, log
        self.meters = {reader: DelayMeter(reader) for reader in readers if reader.ledger.follows}
        self._events = EventTail(phase.run)
        self._files = RunFiles()
        self._problems: dict[Reader, str] = {}
        #: The readers whose ledgers had no acknowledged write at their latest attempt.
        self._without_writes = set(readers)
        self._hold_until = 0.0
        self._stopped, self._has_baseline = Event(), Event()
        run_time_s = getattr(phase.environment.parsed_options, "run_time", None) or float("inf")
        self._hold_s = HOLD_S + max(reader.ledger.within_s or 0 for reader in readers)
        self._hold_limit = time.monotonic() + min(run_time_s / 2, max(self._hold_s, _MAX_RENEWED_HOLD_S))
        self._announce_at = time.monotonic() + HOLD_S
        self._drivers = [reader.ledger.driver for reader in readers if reader.ledger.driver is not None]
        self._hold_faults(readers, self._hold_limit)
        baseline_s = min(BASELINE_S, run_time_s / 4)
        gevent.get_hub().loop.update_now()
        self._greenlet = gevent.spawn(self._run, time.monotonic() + baseline_s)
        self._has_baseline.wait(baseline_s)

    def stop(self) -> None:
        self._stopped.set()
        self._greenlet.join(GRACE_S)
        self._greenlet.kill(timeout=GRACE_S)

    def attempt(self, reader: Reader) -> None:
        """Try to prove a reader now."""
        self._prove_all([reader])

    def _hold_faults(self, pending: Sequence[Reader], limit: float) -> None:
        self._hold_until = max(self._hold_until, min(time.monotonic() + self._hold_s, limit))
        has_ledger = any(reader.ledger.driver is None for reader in pending)
        why = "a ledger's reader had not yet found a write" if has_ledger else "a resource had not yet been proved"
        self._phase.hold_faults(why, self._hold_until - time.monotonic())

    def _latest_first_fault(self) -> float:
        """Return until when the planned faults can wait for a first write (monotonic); 0 if there are none."""
        environment = self._phase.environment
        try:
            info = self._files.read(self._phase.run, RUN_JSON, read_run_info)
        except RunDirectoryError, OSError:  # the judge reports it
            return 0.0
        if not (info.schedule and info.load.start_ns):
            return 0.0
        first_due_s = min(fault.due_s or 0.0 for fault in info.schedule)
        options = load_options(environment)
        latest_s = latest_first_fault_s(info.load.profile, options.run_time_s, first_due_s, options.last_deadline_s)
        return info.load.start_ns / NS_PER_S + latest_s

    def _await_first_writes(self, pending: Sequence[Reader]) -> None:
        """A fault before a ledger's first write could lose nothing."""
        if not (waiting := [reader for reader in pending if reader in self._without_writes]):
            return
        self._hold_faults(pending, limit := self._latest_first_fault())
        if self._announce_at < (now := time.monotonic()) < limit:
            self._announce_at = math.inf
            names = name_some(sorted({reader.origin for reader in waiting}))
            how_long = f" up to {limit - now:.0f} s more" if math.isfinite(limit) else ""
            self._phase.say(f"faults wait{how_long} for the first acknowledged write to {names}")

    @observing()
    def _run(self, baseline_until: float) -> None:
        if Rehearsal.journal:  # each reader runs in its step
            self._has_baseline.set()
            return
        lists = [reader for reader in self._readers if reader.ledger.read is not None]
        for reader in lists:
            with contextlib.suppress(Exception):  # the proof reports it
                if time.monotonic() < baseline_until:
                    reader.read_baseline(baseline_until)
        self._has_baseline.set()
        pending = list(self._readers)
        pause_s, requests = 0.2, 0
        while pending and time.monotonic() < self._hold_until and self._pause(pause_s):
            began = time.monotonic()
            pending = self._prove_all(pending)
            self._measure_delays()
            self._await_first_writes(pending)
            before, requests = requests, sum(driver.own_requests for driver in self._drivers)
            if requests > before:
                self._hold_faults(pending, self._hold_limit)
            pause_s = min(pause_s * _BACKOFF, 1.0)
            if self._without_writes.intersection(pending):  # the search for a first write reads the whole history
                pause_s = max(pause_s, min((time.monotonic() - began) / _SEARCH_SHARE, HOLD_S / 2))
        self._phase.hold_faults("")
        for reader in pending:
            if problem := self._problems.get(reader):
                self._phase.say(f"ledger {reader.ledger.name}: no write has been read back yet: {problem}")
        pause_s = 1.0
        while (pending or lists or self.meters) and self._measure_for(pause_s):
            lists = [reader for reader in lists if reader in pending or (reader.is_proved and self._sample(reader))]
            pending = self._prove_all(pending)
            pause_s *= _BACKOFF

    def _measure_for(self, seconds: float) -> bool:
        """As `_pause`, but the delays of the followers are measured meanwhile."""
        until = time.monotonic() + seconds
        while (now := time.monotonic()) < until:
            due_at = min([until, *(meter.due_at for meter in self.meters.values() if meter.reader.is_proved)])
            if not self._pause(max(due_at - now, _MIN_PAUSE_S)):
                return False
            self._measure_delays()
        return self._pause(0)

    def _measure_delays(self) -> None:
        meters = self.meters.values()
        if not (due := [meter for meter in meters if meter.reader.is_proved and meter.due_at <= time.monotonic()]):
            return
        try:
            for event in cooperatively(self._events.read_new()):
                for meter in meters:
                    meter.note(event)
        except (HistoryError, OSError) as error:  # it may pass, as a lack of file descriptors does
            for meter in due:
                meter.note_failure(describe(error))
            return
        for meter in due:
            meter.measure()
            self._phase.publish_delays(meter.reader.ledger.name, meter.reader.allowed_s, meter.delays())

    def _pause(self, seconds: float) -> bool:
        """Whether the load still runs afterwards."""
        return not (self._stopped.wait(seconds) or self._phase.load_has_ended)

    def _prove_all(self, readers: list[Reader]) -> list[Reader]:
        """Returns those that need another attempt."""
        if not readers:  # the search for their first writes would go through the whole history
            return []
        try:
            ledgers = histories_of(self._phase.run, {reader.origin for reader in readers}, _CANDIDATES)
        except HistoryError:  # the final read reports it, if it lasts
            self._without_writes = set()
            return readers
        writes = {name: writes_in(ledger) or first_changes(ledger) for name, ledger in ledgers.items()}
        self._without_writes = {reader for reader in readers if not _has_acknowledged(reader, ledgers[reader.origin])}
        return [reader for reader in readers if not self._prove(reader, writes[reader.origin])]

    def _prove(self, reader: Reader, writes: list[Write]) -> bool:
        """Whether no further attempt is needed."""
        if reader.ledger.driver is not None:
            return bool(reader.ledger.driver.prove(reader))
        writes = [write for write in writes if write.status == OK and reader.can_find(write)]
        reader.fields.update(name for write in writes for name, _ in fields_of(write.values))
        if reader.ledger.lookup is None:
            return self._try(reader, writes)
        writes = list({one[:2]: one for one in writes[:_LOOKUPS] + writes[-_LOOKUPS:]}.values())
        is_done = self._try(reader, writes)
        if not reader.is_proved and any(write.server_id is not None for write in writes):
            # The ids may be meant for another ledger, or for the script.
            with contextlib.suppress(Exception):
                reader.answers.clear()
                snapshot = self._read(reader, without_ids := [write._replace(server_id=None) for write in writes])
                reader.ignores_ids = self._accept(reader, without_ids, snapshot)
        return is_done or reader.is_proved

    def _try(self, reader: Reader, writes: list[Write]) -> bool:
        reader.answers.clear()
        try:
            snapshot = self._read(reader, writes) if writes else Snapshot()
        except BrokenReader as error:
            self._phase.say(f"ledger {reader.ledger.name}: {describe(error)}")
            return True
        except Exception as error:
            self._problems[reader] = describe(error)
            return False
        if not self._accept(reader, writes, snapshot):
            self._problems[reader] = proof_problem(writes, snapshot, reader.listener).text
            reader.close()  # its login may have come before the account existed
        return reader.is_proved

    def _accept(self, reader: Reader, writes: list[Write], snapshot: Snapshot) -> bool:
        """Record the proof, if the read has found one of the writes."""
        name = reader.ledger.name
        if write := next(filter(snapshot.has, writes), None):
            reader.is_proved, reader.usual_redirects = True, reader.trace.redirects
            for written in writes:
                shown = snapshot.field_values.get(written.key, snapshot.field_values.get(written.ref))
                reader.proved_fields.update(name for name, _ in _digests(written.values) & _digests(shown))
            LedgerLog(self._log, name).proof(write.ref)
            self._phase.say_routine(f"ledger {name}: the reader found an acknowledged write")
        return reader.is_proved

    def _sample(self, reader: Reader) -> bool:
        """Note how a list grows, which reveals a page limit. Returns whether it is still short enough for that."""
        with contextlib.suppress(Exception):  # only the final read has to succeed
            if reader.samples and all(fault.healed_ns or fault.error for fault in read_faults(self._phase.run)):
                return self._read(reader, []).rows <= MAX_SAMPLED_ROWS
        return bool(reader.samples)

    def _read(self, reader: Reader, writes: Sequence[Write]) -> Snapshot:
        at_ns = time.monotonic_ns()
        snapshot = reader.read(writes, until_found=True)
        if snapshot.rows <= MAX_SAMPLED_ROWS:
            pages = reader.pages_read() if reader.ledger.read is not None else 0
            reader.samples.append(Sample(at_ns, snapshot.rows, frozenset(snapshot.first_rows), pages))
        return snapshot


def _has_acknowledged(reader: Reader, ledger: LedgerHistory) -> bool:
    has_write = any(write.status == OK and reader.can_find(write) for write in writes_in(ledger))
    return has_write or (reader.listener is None and ACKNOWLEDGED in ledger.steps.column("outcome"))


def _digests(values: Values | None) -> set[tuple[str, str]]:
    return {(name, digest_of(token)) for name, token in fields_of(values)}

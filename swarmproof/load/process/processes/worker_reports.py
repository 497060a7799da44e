"""What a master knows of its workers during one test: their records, their clocks, and which of them are lost."""

import contextlib
import logging
from collections.abc import Callable
from typing import Any, cast

from locust.runners import STATE_MISSING, MasterRunner, Runner

from swarmproof.load.fleet.distributed import clock_offsets
from swarmproof.load.fleet.distributed.backlogs import Backlogs
from swarmproof.load.fleet.distributed.last_reports import Outstanding, wait_for_last_reports
from swarmproof.load.fleet.distributed.lost_requests import Unreported
from swarmproof.load.fleet.distributed.lost_workers import LostWorkers
from swarmproof.load.fleet.distributed.receipts import RECEIPT
from swarmproof.load.fleet.distributed.record_transfer import REPORT_KEY, RESEND, Receiver
from swarmproof.load.fleet.distributed.worker_counts import WorkerCounts
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.records.clock import Reading
from swarmproof.records.measurements.latency import Delta, LatencyStore
from swarmproof.records.measurements.latency_recorder import INVALID_DELTA
from swarmproof.records.merging.merger import Merger
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.progress import ProgressLine
from swarmproof.records.run.run_info import update_load_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError

logger = logging.getLogger("swarmproof.fleet")


class WorkerReports:
    """`add` gets each delta, and `on_report` the worker's id with the whole report. A local runner gets no reports.

    `add_unreported` gets the deltas that only a lost worker's file has.
    """

    def __init__(
        self,
        runner: Runner,
        add: Callable[[Delta], None],
        on_report: Callable[[str, dict[str, Any]], None],
        add_unreported: Callable[[Delta], None],
    ) -> None:
        # A local runner never calls `receive_into` or `wait_after_quit`, and nothing else uses a master's parts.
        self._runner = cast("MasterRunner", runner)
        self._add, self._on_report, self._add_unreported = add, on_report, add_unreported
        self._losses = LostWorkers(self._runner)
        self._receiver: Receiver | None = None
        self._merger: Merger | None = None
        self._backlogs = Backlogs()
        self._outstanding = Outstanding()
        self._recording: set[str] = set()  # workers that have begun this test, and not sent their last report
        self._clocks = clock_offsets.attach(runner, str)
        self._counts = WorkerCounts()
        self._run: RunDirectory | None = None
        self._unsent: list[str] = []  # as last written to run.json
        self.unreported = Unreported()

    @property
    def lost(self) -> set[str]:
        return self._losses.lost

    @property
    def have_all_left(self) -> bool:
        """From `test_stopping` on: whether all workers had left or were leaving by then."""
        return self._losses.have_all_left

    def forget(self) -> None:
        """Put the previous test away. Reports are ignored until `receive_into`."""
        self._receiver, self._outstanding = None, Outstanding()
        if self._merger:
            self._merger.close()
        self._merger, self._backlogs = None, Backlogs()
        self._recording = set()
        self._counts = WorkerCounts()
        self._losses.start()
        self.unreported.start()

    def receive_into(self, run: RunDirectory, clock: Reading) -> None:
        self._receiver, self._merger = Receiver(run), Merger(run, clock, self._add, internal_errors.add)
        self._run, self._unsent = run, []
        self._losses.watch()
        if self._clocks:
            self._clocks.start(run)

    def look(self) -> None:
        """Notice the workers that have users, and those that have records to send."""
        self._note_unsent()
        for client in self._runner.clients.all if self._receiver else ():
            if client.state != STATE_MISSING:
                self._counts.note_users(client.id, client.user_count)

    def merge(self) -> None:
        """Pass on the latencies that have arrived since the last call."""
        if self._merger:
            self._merger.merge()

    def backlogs(self) -> ProgressLine:
        return self._backlogs.progress(self.lost)

    def note_hello(self, worker: str, process: str, *, has_files_here: bool) -> None:
        self._counts.note_recording(worker, process)
        if has_files_here:
            self.unreported.note_recording(worker, process)
            self._losses.has_files_here(worker)
        self._recording.add(worker)
        self._outstanding.heard(worker, is_last=False)
        if not (has_files_here or self._unsent):
            self._note_unsent()

    def _with_unsent_records(self) -> list[str]:
        return self._losses.remote_among(self._recording | self.lost)

    def _note_unsent(self) -> None:
        """The run may be checked while it is in progress, or after this process was killed."""
        if self._receiver and self._run and (unsent := self._with_unsent_records()) != self._unsent:
            with contextlib.suppress(OSError, RunDirectoryError):  # the next look tries again
                update_load_info(self._run, LoadInfo(unsalvaged_workers=unsent))
                self._unsent = unsent

    def receive(self, client_id: str, data: dict[str, Any], **_: Any) -> None:
        """The listener of Locust's `worker_report`."""
        report, receiver = data.get(REPORT_KEY), self._receiver
        if receiver and (not report or receiver.is_current(report)):
            self._counts.note_statistics(client_id, data)
        if not report or not receiver or not receiver.is_current(report):
            return
        try:
            self._counts.note_recording(client_id, str(report["process"]), int(report.get("counted", 0)))
            receiver.accept(report)
            self._backlogs.note(client_id, receiver.backlog_bytes)
            self._add_latencies(client_id, report)
            if receiver.lacking:
                self._runner.send_message(RESEND, receiver.lacking, client_id=client_id)
            if is_last := report.get("is_last", True):
                self._recording.discard(client_id)
                self._losses.note_return(client_id)
            self._outstanding.heard(client_id, is_last=is_last and not receiver.lacking)
            if report.get("wants_receipt"):  # part of the backlog of a worker that has stopped
                self._runner.send_message(RECEIPT, client_id=client_id)
                if not receiver.lacking:
                    self._outstanding.progress.restart()
            self._on_report(client_id, report)
        except (ValueError, KeyError, TypeError, OSError) as error:
            logger.error("invalid report from worker %s: %s", client_id, error)

    def _add_latencies(self, worker: str, report: dict[str, Any]) -> None:
        assert self._merger is not None
        if self.unreported.is_salvaged(worker):
            self.salvage()
            return
        for digest in report["digests"]:
            self._merger.add(str(report["process"]), digest)
        self.unreported.heard(worker, report["digests"])

    def salvage(self) -> None:
        """Pass on all that has arrived, and what the workers that are gone have only written to their files."""
        self.merge()
        if not (self._receiver and self._run):
            return
        for worker in sorted(self._losses.gone):
            try:
                for delta in self.unreported.salvage(worker, self._run):
                    self._add_unreported(delta)
            except INVALID_DELTA as error:  # the judge reports a damaged file
                logger.error("the live figures lack the last records of worker %s: %r", worker, error)

    def stop_clocks(self) -> None:
        if self._clocks:
            self._clocks.stop()

    def wait_after_stop(self) -> None:
        """Wait for the last reports of workers that stay for another test."""
        self._losses.settle(self._outstanding.wait(self._awaits_return))
        self.salvage()

    def wait_after_quit(self) -> None:
        """Wait for the last reports of all workers, including those that Locust has forgotten."""
        self.look()
        silent = wait_for_last_reports(
            self._runner, self._outstanding.progress, self._expects_more, self._awaits_return
        )
        self._losses.settle(silent | self._recording)
        self.salvage()

    def _awaits_return(self) -> bool:
        return any(map(self._losses.may_be_cut_off, self._recording))

    def _expects_more(self) -> bool:
        return any(map(self._outstanding.is_reporting, self._recording - self.lost))

    def finish_files(self) -> None:
        """Complete the files that the master writes for its workers, and mark those that lack records."""
        if self._merger:
            self._merger.close()
        self.stop_clocks()
        if self._receiver:
            self._receiver.note_incomplete_files()

    def load_info(self, reported: LatencyStore, recorded: Callable[[], LatencyStore]) -> LoadInfo:
        """Return their entries of run.json."""
        self.merge()
        info = LoadInfo.from_json(self._losses.facts() | (self._clocks.facts() if self._clocks else {}))
        info |= LoadInfo(unsalvaged_workers=self._with_unsent_records())
        if lost := list(info.lost_workers):
            info |= LoadInfo.from_json(
                self.unreported.facts(reported, recorded(), lost, self._losses.remote_among(self.lost))
            )
        return info | LoadInfo(worker_counts=self._counts.by_worker()).without_empty()

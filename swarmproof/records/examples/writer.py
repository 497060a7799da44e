"""Selects a run's examples from those of its processes, and appends them to its file.

A server may send one reply for every error, so that only its log tells an outage from the damage that remains. Each
request name and status also keeps its first failure after a heal, and its last before the next fault or the end.
"""

import contextlib
import json
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

from swarmproof.records.clock import Reading, read_clock, shift_ns
from swarmproof.records.examples.selection import Selection, Words, words_of
from swarmproof.records.examples.slowest import SlowBatch, SlowestSelection
from swarmproof.records.examples.stored import EXAMPLES_JSONL, MAX_LASTING, PRIVATE_EXAMPLES, Example
from swarmproof.records.run.faults import FaultPeriod, read_faults
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import FAULTS_JSONL, RunDirectory

#: The time of a fault, a request name without ids or an exception's place, and a status.
_Kind = tuple[int, Words | str, str]


class ExampleWriter:
    """Unexpected errors go to `on_error`, because they must not cost the latencies of the same report."""

    def __init__(self, run: RunDirectory, on_error: Callable[[Exception], None]) -> None:
        self._on_error = on_error
        self._is_private = read_run_info(run).stored_plan.private_logs
        self._path = run.file(PRIVATE_EXAMPLES if self._is_private else EXAMPLES_JSONL)
        self._run, self._selection, self._slowest = run, Selection(), SlowestSelection()
        self._faults: list[FaultPeriod] = []
        self._faults_bytes = 0
        self._seen_after_heal: set[_Kind] = set()
        #: The records that are not yet written, with their times, in the order of their arrival.
        self._latest: dict[_Kind, tuple[dict[str, Any], int]] = {}
        self._latest_room = MAX_LASTING

    def add(self, records: list[dict[str, Any]], clock: Reading) -> None:
        """`records` are results of `Example.to_json`, and `clock` is that of their process."""
        self._read_faults()
        own_clock = read_clock()
        for record in records:
            with self._reporting_errors():
                self._add(record, int(record["at_ns"]) + shift_ns(clock, own_clock))

    def add_slow(self, batches: list[SlowBatch], clock: Reading) -> None:
        with self._reporting_errors():
            self._slowest.add(batches, shift_ns(clock, read_clock()))

    def finish(self) -> None:
        """Write the last failures and the slowest requests, once the load has ended."""
        with self._reporting_errors():
            self._slowest.write(self._run, is_private=self._is_private)
        while self._latest and self._latest_room:
            self._latest_room -= 1
            _, (record, at_ns) = self._latest.popitem()
            with self._reporting_errors():
                self._write(record, at_ns)

    @contextlib.contextmanager
    def _reporting_errors(self) -> Iterator[None]:
        try:
            with contextlib.suppress(OSError):  # no verdict depends on an example
                yield
        except Exception as error:
            self._on_error(error)

    def _add(self, record: dict[str, Any], at_ns: int) -> None:
        operation, status = record["operation"], record["status"]
        is_kept = not record.get("is_repetition") and self._selection.admits(
            operation, status, record["error"], record.get("content") or record["reply"]
        )
        if fault := next((fault for fault in reversed(self._faults) if fault.requested_ns <= at_ns), None):
            is_after_heal = fault.healed_ns is not None and fault.healed_ns <= at_ns - record["took_ns"]
            record = record | {"fault": fault.title, "is_after_heal": is_after_heal}
            kind = fault.requested_ns, operation if record.get("is_exception") else words_of(operation, 0), status
            if is_after_heal and kind not in self._seen_after_heal and len(self._seen_after_heal) < MAX_LASTING:
                self._seen_after_heal.add(kind)
                is_kept = True
            self._latest.pop(kind, None)
            if not is_kept:
                self._latest[kind] = record, at_ns
                if len(self._latest) > MAX_LASTING:
                    del self._latest[next(iter(self._latest))]
        if is_kept:
            self._write(record, at_ns)

    def _read_faults(self) -> None:
        with contextlib.suppress(OSError):
            if (size_bytes := self._run.file(FAULTS_JSONL).stat().st_size) != self._faults_bytes:
                faults = read_faults(self._run)
                self._faults = [FaultPeriod.of(fault) for fault in faults if fault.took_effect or not fault.error]
                self._faults_bytes = size_bytes

    def _write(self, record: dict[str, Any], at_ns: int) -> None:
        example = replace(Example.from_json(record), at_ns=at_ns)
        with self._path.open("ab") as file:
            file.write(json.dumps(example.to_json(), ensure_ascii=False).encode(errors="backslashreplace") + b"\n")

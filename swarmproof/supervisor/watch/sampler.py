"""Records each service's resource usage, and its log lines around faults and failures, in a supervisor thread."""

import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from swarmproof.core.redaction.logs import WITHHELD, are_logs_private
from swarmproof.core.redaction.sent.folder import SENT_SECRETS
from swarmproof.records.examples.logs import EXAMPLE_LOGS_JSONL
from swarmproof.records.run.fault_logs import FAULT_LOGS, Excerpt, LogLine, write_excerpts
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.resources import RESOURCES_JSONL, Reading, Sample, append_samples
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.node import Node
lazy from swarmproof.supervisor.watch.example_logs import ExampleLogWriter
lazy from swarmproof.supervisor.watch.log_index import LogIndex

#: How often log sizes are noted: the precision of a log line's time.
TICK_S: Final = 0.1
SAMPLE_S: Final = 1.0
#: The interval is at least this share of the time so far, so that after an hour the file grows only logarithmically.
INTERVAL_SHARE: Final = 1 / 3600
#: The supervisor learns late that the load has begun, so it keeps the latest samples while it waits.
HELD_SAMPLES: Final = 10
AFTER_HEAL_NS: Final = 5_000_000_000
#: Excerpts of active faults are refreshed for the live page, with at most this share of a core.
EXCERPT_CPU_SHARE: Final = 0.01
MAX_FAULTS_WITH_LOGS: Final = 500
#: Reading the memory of a process that hangs in the kernel can block. That must not prevent the cleanup.
STOP_WITHIN_S: Final = 10.0


class _SampledNode:
    def __init__(self, node: Node) -> None:
        self.node = node
        self.log = LogIndex(node.log_path)
        self._started_ns = node.started_ns
        self._starts_ns: list[int] = []
        self._cpu_s = 0.0

    def look(self) -> None:
        self.log.mark(time.monotonic_ns())
        if (started_ns := self.node.started_ns) != self._started_ns:
            self._starts_ns.append(started_ns)
            self._started_ns, self._cpu_s = started_ns, 0.0

    def read(self) -> Reading:
        self.look()
        usage = self.node.usage()
        starts_ns, self._starts_ns = self._starts_ns, []
        if usage is None:
            return Reading(None, log_bytes=self.log.size_bytes, starts_ns=starts_ns)
        used_s = max(0.0, usage.cpu_s - self._cpu_s)
        self._cpu_s += used_s
        sizes = usage.memory_bytes, usage.processes, self.log.size_bytes
        return Reading(round(used_s, 3), *sizes, starts_ns, usage.cpu_is_partial, usage.demand)

    def excerpt(self, fault: FaultRecord, now_ns: int) -> Excerpt:
        if are_logs_private():
            return Excerpt(self.node.name, str(self.log.path), [], [LogLine(None, WITHHELD)], [])
        log, start_ns, end_ns = self.log, min(fault.requested_ns, now_ns), min(_end_ns(fault) or now_ns, now_ns)
        after = log.lines(end_ns, min(end_ns + AFTER_HEAL_NS, now_ns))
        return Excerpt(self.node.name, str(log.path), log.lines(None, start_ns), log.lines(start_ns, end_ns), after)


def _end_ns(fault: FaultRecord) -> int | None:
    """None while the fault is active."""
    return fault.healed_ns or (fault.requested_ns if fault.error and not fault.took_effect else None)


class Sampler:
    """Records one test at a time. A write error is only reported with `say`: the checks notice the gap."""

    def __init__(
        self,
        has_load: Callable[[], bool],
        say: Callable[[str], None],
        current_nodes: Callable[[], Sequence[Node]] = tuple,
    ) -> None:
        """`current_nodes` includes those that are added during a test, as by an autoscaler."""
        self._current_nodes = current_nodes
        self._has_load = has_load
        self._say = say
        self._services: dict[str, _SampledNode] = {}
        self._thread: threading.Thread | None = None
        self._stopping = threading.Event()
        self._changed_faults: deque[FaultRecord] = deque(maxlen=MAX_FAULTS_WITH_LOGS)
        self._unwritten: set[str] = set()

    def start(self, run: RunDirectory, nodes: Sequence[Node]) -> None:
        self.stop()
        self._services = {node.name: self._services.get(node.name) or _SampledNode(node) for node in nodes}
        self._changed_faults.clear()
        self._stopping = threading.Event()
        if nodes:
            thread = threading.Thread(target=self._record, args=(run, self._sample(0)), name="sampler", daemon=True)
            thread.start()
            self._thread = thread

    def note_fault(self, fault: FaultRecord) -> None:
        """Called from any thread when a fault has changed. Never blocks."""
        self._changed_faults.append(fault)

    def stop(self) -> None:
        """Complete the records. Idempotent."""
        self._stopping.set()
        if self._thread is not None:
            self._thread.join(STOP_WITHIN_S)

    def _sample(self, from_ns: int) -> Sample:
        self._services |= {
            node.name: _SampledNode(node) for node in self._current_nodes() if node.name not in self._services
        }
        return Sample(from_ns, time.monotonic_ns(), {name: one.read() for name, one in self._services.items()})

    def _record(self, run: RunDirectory, sample: Sample) -> None:
        held: deque[Sample] = deque(maxlen=HELD_SAMPLES)
        faults: dict[int, FaultRecord] = {}
        idle_ns, excerpts_due, is_last = sample.to_ns, 0.0, False
        stopping, examples = self._stopping, ExampleLogWriter(run)
        while not is_last:
            is_last = stopping.wait(TICK_S)
            for service in self._services.values():
                service.look()
            interval_ns = max(SAMPLE_S * 1e9, (sample.to_ns - idle_ns) * INTERVAL_SHARE)
            if is_last or time.monotonic_ns() - sample.to_ns >= interval_ns:
                held.append(sample := self._sample(sample.to_ns))
                if is_last or self._has_load():
                    self._write(RESOURCES_JSONL, lambda: append_samples(run, held))
                    held.clear()
                else:
                    idle_ns = sample.to_ns
            if is_last:
                SENT_SECRETS.catch_up(is_after_load=True)
            if is_last or time.monotonic() >= excerpts_due:
                now_ns = time.monotonic_ns() if is_last else SENT_SECRETS.settled_ns()
                began = time.thread_time()
                self._write(FAULT_LOGS, partial(self._write_excerpts, run, faults, now_ns))
                excerpts_due = time.monotonic() + max(SAMPLE_S, (time.thread_time() - began) / EXCERPT_CPU_SHARE)
            if not are_logs_private():
                logs = {name: service.log for name, service in self._services.items()}
                self._write(EXAMPLE_LOGS_JSONL, partial(examples.write, logs, is_last=is_last))

    def _write_excerpts(self, run: RunDirectory, faults: dict[int, FaultRecord], now_ns: int) -> None:
        """`faults`: those whose excerpts can still change. Lines after `now_ns` wait for the next call."""
        while self._changed_faults:
            if (fault := self._changed_faults.popleft()).id <= MAX_FAULTS_WITH_LOGS:
                faults[fault.id] = fault
        known_ns = min(now_ns, SENT_SECRETS.known_until_ns())
        for fault in list(faults.values()):
            if fault.is_withdrawn or known_ns > (_end_ns(fault) or now_ns) + AFTER_HEAL_NS:
                del faults[fault.id]
            write_excerpts(run, fault.id, [service.excerpt(fault, now_ns) for service in self._services.values()])

    def _write(self, name: str, write: Callable[[], None]) -> None:
        try:
            write()
        except OSError as error:
            if name not in self._unwritten:
                self._unwritten.add(name)
                self._say(f"cannot write {name}: {error.strerror or error}")

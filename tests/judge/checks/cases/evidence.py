"""Synthetic runs with the evidence of load processes."""

import time
from pathlib import Path

from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import OK, LatencyLog, LatencyRecorder
from swarmproof.records.run_directory import RunDirectory
from tests.judge.synthetic import S, fault, write_run

NOW = time.monotonic_ns() // S * S  # a fault must take effect in the second in which it is requested


def a_run(
    root: Path,
    recorder: LatencyRecorder,
    evidence: Evidence | None = None,
    *,
    is_faulty: bool = False,
    load: dict[str, object] | None = None,
) -> RunDirectory:
    faults = [fault(1, 2.0, NOW)] if is_faulty else None
    run = write_run(root, [], start_ns=NOW, faults=faults, facts={"load": load} if load else None)
    log = LatencyLog(run.latency_dir / "w.msgpack", "w")
    log.append(recorder.take() | {"evidence": (evidence or Evidence()).take()})
    log.close()
    return run


def answered(operation: str = "envelope echo", count: int = 20, outcome: int = OK) -> LatencyRecorder:
    recorder = LatencyRecorder()
    for number in range(count):
        at_ns = NOW + S + number
        recorder.record(operation, at_ns, at_ns, at_ns + 500_000, outcome)
    return recorder

"""Synthetic runs with given response times."""

from pathlib import Path

from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents

S = 10**9


def with_times(times_ms):
    """Two seconds at 20 requests a second for each response time."""
    recorder = LatencyRecorder()
    for number in range(40 * len(times_ms)):
        end_ns = 1000 * S + number * S // 20
        begun_ns = end_ns - times_ms[number // 40] * 10**6
        recorder.record("GET /", begun_ns, begun_ns, end_ns, OK)
    store = LatencyStore()
    store.add(recorder.take())
    return Contents(RunDirectory(Path("run")), latency=store)

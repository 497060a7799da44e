"""The table of percentiles."""

from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.report.topics.table import cells


def test_a_missing_response_time_differs_from_zero() -> None:
    recorder, store, at_ns = LatencyRecorder(), LatencyStore(), 10**9
    recorder.record_untimed("job queued", at_ns, OK)
    recorder.record("cache hit", at_ns, at_ns, at_ns, OK)
    store.add(recorder.take())
    assert set(cells(store.summary("job queued"))[5:]) == {"–"}
    assert "–" not in cells(store.summary("cache hit")) + cells(store.summary())

"""Windows of a search, from simulated queues."""

from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.supervisor.search.capacity.window import MeasuredWindow

START_S, LENGTH_S = 1000, 6


def window_of(requests):
    """`requests`: name, when it was due and when it ended (from the start), and its outcome."""
    recorder = LatencyRecorder()
    for name, due_s, ended_s, outcome in requests:
        due_ns, ended_ns = (round((START_S + at_s) * 1e9) for at_s in (due_s, ended_s))
        recorder.record(name, due_ns, due_ns, ended_ns, outcome)
    store = LatencyStore(start_ns=START_S * 10**9, end_ns=(START_S + LENGTH_S) * 10**9)
    store.add(recorder.take())
    return MeasuredWindow(store, START_S + 2, START_S + LENGTH_S, START_S + LENGTH_S)

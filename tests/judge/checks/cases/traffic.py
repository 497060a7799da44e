"""Synthetic records of the traffic to targets."""

from swarmproof.judge.case import Case
from swarmproof.judge.history import read_history
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from tests.judge.checks.cases.deploys import START, a_fault, at

FRONT, APP, OUTSIDE = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:9"


def case_of(used, acknowledging, described, kind="kill", failing=()):
    """The users send 100 requests to these addresses. Unless some are `failing`, they miss the fault of `app`."""
    recorder, store = LatencyRecorder(), LatencyStore(None, START, at(10))
    for tenth in range(100):
        recorder.record(
            "GET /", at(tenth / 10), at(tenth / 10), at(tenth / 10 + 0.001), FAILED if tenth in failing else OK
        )
    store.add(recorder.take())
    store.evidence.destinations.update(used)
    store.evidence.acknowledged_by.update(dict.fromkeys(acknowledging, 100))
    facts = {"targets": list(described), "load": {"users": 2, "start_ns": START, "end_ns": at(10)}}
    return Case(read_history(()), latency=store, faults=[a_fault(kind, "app", 4, 5)], facts=facts)

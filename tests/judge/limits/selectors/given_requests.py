"""Records of requests that are given one by one."""

import msgpack

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.judge.limit_language.limits import split_limits
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import GrowingHistogram
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from tests.judge.synthetic import S

ZERO, MS = 1000 * S, S // 1000


def steady(sender, name, took_ms=10, *, fails=(), seconds=range(10), per_s=10):
    """Return requests as (sender, name, end in ms, duration, outcome). Those in the seconds `fails` fail."""
    return [
        (sender, name, second * 1000 + number * 1000 // per_s, took_ms, FAILED if second in fails else OK)
        for second in seconds
        for number in range(per_s)
    ]


def delta_of(requests, *, is_old=False, custom=(), hanging=(), tasks=()):
    recorder, evidence = LatencyRecorder(), Evidence()
    for sender, name, end_ms, took_ms, outcome in requests:
        sent_ns = ZERO + (end_ms - took_ms) * MS
        recorder.record(name, sent_ns, sent_ns, ZERO + end_ms * MS, outcome, "" if is_old else sender)
        if sender:
            evidence.load.classes[sender].count_request(name, outcome)
            evidence.load.classes[sender].has_service = True
    for sender, name in hanging:
        recorder.cancelled(name, ZERO + S, ZERO + S, ZERO + 10 * S - MS, sender)
    evidence.custom.update(custom)
    return msgpack.unpackb(
        msgpack.packb(recorder.take() | {"evidence": evidence.take(), "tasks": tasks}), strict_map_key=False
    )


def task(sender, name, second, ends, took_ms=50, *, scope="function", is_sampled=False):
    durations = GrowingHistogram()
    for _ in range(ends[0] + ends[1]):
        durations.add(took_ms * 1000)
    return [name, ZERO // S + second, ends, durations.pack(), sender, scope, GrowingHistogram().pack(), is_sampled]


def case_of(limits, delta, faults=()):
    store = LatencyStore(None, ZERO, ZERO + 10 * S)
    store.add(delta)
    records = [
        FaultRecord(1, "pause", "db", "db", took_effect=True, requested_ns=at, effect_ns=at, healed_ns=until)
        for at, until in ((ZERO + begin * S, ZERO + end * S) for begin, end in faults)
    ]
    return Case(read_history(()), latency=store, faults=records, facts={"thresholds": split_limits(limits)})


def result(limit, delta, faults=()):
    return thresholds.assess(case_of(limit, delta, faults)).evidence["results"][0]


def holds(limit, delta, faults=()):
    return result(limit, delta, faults)["holds"]

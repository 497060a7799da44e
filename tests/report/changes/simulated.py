"""Runs of simulated requests whose times are known."""

from pathlib import Path

from swarmproof.judge.verdict import Check, Examined, Verdict
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents

S = 10**9
ZERO, LENGTH_S, FAULT = 1000 * S, 45, (15.4, 27.4)


def steady(name, usual_s, during_s=None, outcome=OK, *, every_s=0.25, until_s=LENGTH_S - 1, fault=FAULT):
    """Yield (name, when it was sent, its time, its outcome). `during_s` and `outcome` apply during the fault."""
    for number in range(int(until_s / every_s)):
        at_s = number * every_s
        yield (name, at_s, during_s or usual_s, outcome) if fault[0] <= at_s < fault[1] else (name, at_s, usual_s, OK)


def run_of(*series, faults=(FAULT,), **facts) -> Contents:
    recorder, store = LatencyRecorder(), LatencyStore(None, ZERO, ZERO + LENGTH_S * S)
    for requests in series:
        for name, at_s, took_s, outcome in requests:
            sent_ns = ZERO + round(at_s * S)
            recorder.record(name, sent_ns, sent_ns, sent_ns + round(took_s * S), outcome)
    store.add(recorder.take())
    contents = Contents(RunDirectory(Path("missing")), facts, latency=store)
    for number, (begin_s, end_s) in enumerate(faults, 1):
        at_ns, healed_ns = ZERO + round(begin_s * S), end_s and ZERO + round(end_s * S)
        times = {"requested_ns": at_ns, "effect_ns": at_ns, "healed_ns": healed_ns}
        contents.faults.append(FaultRecord(number, "link", "db", took_effect=True, **times))
    names = "protocol", "generator", "liveness"
    contents.use_verdict(Verdict([Check(name, "valid", "it passed", examined=Examined(1)) for name in names]))
    return contents

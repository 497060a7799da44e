"""The contents of a run whose requests and hops are given."""

from swarmproof.judge import judge
from swarmproof.records.hops import HopLog, HopRow, ServiceLayout
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder
from swarmproof.report.reading import read_contents
from tests.judge.checks.cases.evidence import NOW
from tests.judge.synthetic import write_run
from tests.report.hops.sketches import S, calls, hop

LENGTH_S = 10


def contents_of(folder, thresholds, *, hop_s=2.0, failures=0, hops=("load>app", "app>db"), load_facts=None):
    """Each request takes 2 s. The hops show them waiting for `hop_s`."""
    load = {"start_ns": NOW, "end_ns": NOW + LENGTH_S * S} | (load_facts or {})
    run = write_run(folder, [], start_ns=NOW, facts={"load": load, "thresholds": thresholds})
    recorder = LatencyRecorder()
    for number in range(40, 20 * LENGTH_S):
        end_ns = NOW + number * S // 20
        recorder.record("GET /", end_ns - 2 * S, end_ns - 2 * S, end_ns, FAILED if number % 40 < failures else OK)
    latencies = LatencyLog(run.latency_dir / "w.msgpack", "w")
    latencies.append(recorder.take())
    latencies.close()
    log = HopLog(run, ServiceLayout({"app": "command", "db": "command"}))
    for at_s in range(LENGTH_S):
        log.append(HopRow(NOW + at_s * S, NOW + (at_s + 1) * S, {hop(one): calls(20, hop_s) for one in hops}))
    return read_contents(run, judge(run))

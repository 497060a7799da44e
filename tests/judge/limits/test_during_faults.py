"""The figures during a fault are those of the requests that met it, in thresholds, outages.csv and the report."""

from statistics import median
from types import SimpleNamespace

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.judge.outages.costs import CostRows
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.pages.series import percentile_curves
from tests.judge.synthetic import S

ZERO, MS = 1000 * S, S // 1000


def one_user(begin_ms, slow_ms, outcome=OK):
    """Return a run with a fault of 3 s, and the times in milliseconds of the requests that were sent during it."""
    recorder, met, at_ms = LatencyRecorder(), [], 0
    while at_ms < 15_000:
        is_met = begin_ms <= at_ms < begin_ms + 3000
        took_ms = slow_ms if is_met else 20
        met += [took_ms] * is_met
        sent_ns = ZERO + at_ms * MS
        recorder.record("GET /", sent_ns, sent_ns, sent_ns + took_ms * MS, outcome if is_met else OK)
        at_ms += took_ms
    store = LatencyStore(None, ZERO, ZERO + 15 * S)
    store.add(recorder.take())
    at = ZERO + begin_ms * MS
    fault = FaultRecord(1, "link", "db", "db", took_effect=True, requested_ns=at, effect_ns=at, healed_ns=at + 3 * S)
    fault.figures["recovery_s"] = 0.0
    return Case(read_history(()), latency=store, faults=[fault], facts={}), met


@pytest.mark.parametrize("begin_ms", [4970, 5100, 5500, 5900])
@pytest.mark.parametrize("slow_ms", [20, 250, 900, 4500])
def test_the_median_is_that_of_the_requests_that_met_the_fault(begin_ms, slow_ms):
    case, met = one_user(begin_ms, slow_ms)
    row = CostRows({}, SimpleNamespace(key_value_part=lambda: None), case.latency).of(case.faults[0])
    curve = percentile_curves(SimpleNamespace(latency=case.latency, faults=case.faults))["GET /"]["during faults"]
    found_ms = [
        thresholds.evaluate(case, "p50 during faults", "< 200ms")[0] * 1000,
        row["p50_during_us"] / 1000,
        curve["ms"][curve["x"].index(2)],
    ]
    assert found_ms == pytest.approx([median(met)] * 3, rel=0.01)
    assert ("back_to_baseline_s" in row) == (slow_ms > 20)


@pytest.mark.parametrize(("outcome", "ratio"), [(OK, 0), (FAILED, 1)])
def test_requests_beside_the_fault_do_not_dilute_a_ratio_or_a_rate(outcome, ratio):
    case, _ = one_user(5500, 250, outcome)
    assert thresholds.evaluate(case, "fail_ratio during faults", "< 50%")[:2] == (ratio, not ratio)
    assert thresholds.evaluate(case, "rate during faults", "> 10")[:2] == (4, False)

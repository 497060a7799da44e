"""Failures that a fault explains are noted only if they are most of the load, and the note names the way out."""

from types import SimpleNamespace

import pytest

from swarmproof.judge.checks.observations import failed_requests
from swarmproof.judge.outages.deadline import Deadline
from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.run_info import RunInfo

S = 10**9


@pytest.mark.parametrize(("failures", "notes"), [(40, 0), (60, 1)])
def test_only_a_majority_is_noted(failures, notes):
    recorder, store = LatencyRecorder(), LatencyStore()
    for number in range(100):
        at_ns = (1005 if number < failures else 1020) * S + number
        recorder.record("GET /", at_ns, at_ns, at_ns + 1000, FAILED if number < failures else OK)
    store.add(recorder.take())
    kill = FaultPeriod("kill", 1004 * S, 1004 * S, 1006 * S)
    deadlines = {kill: Deadline(5, "", kill.healed_ns)}
    case = SimpleNamespace(latency=store, info=RunInfo(), fault_periods=[kill], deadlines=deadlines, impacts=[])
    case.faults, case.reach = [], FaultReach(case.info, store)
    assert ["failures{GET /}" in one.next_step for one in failed_requests(case)] == [True] * notes

"""An outage that reaches the end of the load is not shortened by it."""

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID
from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.outages.impact import Outages
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.histories.operations import Operation
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.run.run_info import RunInfo
from tests.judge.build import history_of
from tests.judge.outages.cases.curves import Load


@pytest.mark.parametrize("is_exact", [True, False])
@pytest.mark.parametrize("end_s", [6.6, 6.95, 12])
@pytest.mark.parametrize("back_s", [6.9, 7.2, None])
def test_an_outage_lasts_until_the_next_success(is_exact: bool, end_s: float, back_s: float | None) -> None:
    load = Load(0, end_s, [(5.3, 6.7)])
    load.start_s = 1000
    load.faults[0].requested_ns, load.faults[0].healed_ns = load.ns(5.3), load.ns(6.7)
    requests = [(n / 40, n / 40 + 0.005, True) for n in range(216)] + [(5.41, 5.42, False)]
    if back_s:
        requests += [(5.45, back_s, True)]
        requests += [(n / 40, n / 40 + 0.005, True) for n in range(int(back_s * 40) + 1, int(end_s * 40))]
    operations = []
    for number, (call_s, return_s, ok) in enumerate(requests):
        call_ns, return_ns, status = load.ns(call_s), load.ns(return_s), "ok" if ok else "info"
        load.recorder.record("kv put", call_ns, call_ns, return_ns, OK if ok else FAILED)
        operations.append(Operation(number, 0, "put", "k", "v", call_ns=call_ns, return_ns=return_ns, status=status))
    latency = load.case().latency
    assert latency is not None
    history = history_of(operations) if is_exact else None
    (impact,) = Outages(Requests(latency, RunInfo()), load.faults, history).impacts
    if back_s is None:
        assert impact.outage_s is None
    else:
        assert impact.outage_s == pytest.approx(back_s - 5.38, abs=0.01)
        assert impact.recovery_s == pytest.approx(back_s - 5.3, abs=0.01)


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("stop_lag_s", [0, 0.11, 0.7, 2.5])
@pytest.mark.parametrize(("end_s", "verdict"), [(8.1, UNKNOWN), (25, INVALID), (600, INVALID), (25, VALID)])
def test_a_hang_right_after_the_last_success_is_no_recovery(end_s: float, verdict: str, stop_lag_s: float) -> None:
    """Workers stop their users after the load has ended, and histograms round long waits up."""
    for phase in range(20):
        load = Load(0, end_s, [(5, 6)])
        load.start_s = 1000 + phase / 20 + 0.001
        load.faults[0].requested_ns, load.faults[0].healed_ns = load.ns(5), load.ns(6.02)
        load.facts["load"] |= {"start_ns": load.ns(0), "end_ns": load.ns(end_s)}
        load.send("GET /", 40, until_s=4.9)
        for _ in range(4):
            load.recorder.record("GET /", load.ns(4.95), load.ns(4.95), load.ns(6), OK)
            load.recorder.cancelled("GET /", load.ns(6.01), load.ns(6.01), load.ns(end_s + stop_lag_s))
        for number in range(61, 250) if verdict == VALID else ():  # other users go on
            load.recorder.record("GET /", load.ns(number / 10), load.ns(number / 10), load.ns(number / 10 + 0.005), OK)
        assert liveness.assess(load.case()).verdict == verdict, phase

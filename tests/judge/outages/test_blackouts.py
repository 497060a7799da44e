"""One slow user, and a server that is dead for a known time, at every offset from the clock's seconds."""

import numpy as np
import pytest

from swarmproof.judge.checks.availability.liveness import longest_outage
from swarmproof.judge.outages.history import NO_KEY, ROW, UserHistory
from swarmproof.judge.outages.impact import Impact, Outages
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo

KILL_S, HEAL_S, END_S = 3.0, 4.05, 8.0
OFFSETS = [tenth / 10 + 0.003 for tenth in range(10)]
#: Sent, ended, and whether it succeeded.
Request = tuple[float, float, bool]


def impact_of(
    offset_s: float, during: list[Request], *, has_history: bool = True, heal_s: float = HEAL_S, exit_s: float = 0
) -> Impact:
    def ns(at_s: float) -> int:
        return int((1000 + offset_s + at_s) * 1e9)

    usual = [(at_s, at_s + 0.005, True) for at_s in np.arange(0.1, END_S, 0.4) if not KILL_S <= at_s <= heal_s + 0.2]
    recorder, rows = LatencyRecorder(), []
    for sent_s, ended_s, ok in sorted([*usual, *during]):
        recorder.record("queue send", ns(sent_s), ns(sent_s), ns(ended_s), OK if ok else FAILED)
        rows.append((ns(sent_s), ns(ended_s), NO_KEY, NO_KEY, ok, not ok, True, False, False))
    latency = LatencyStore(None, ns(0), ns(END_S))
    latency.add(recorder.take())
    fault = FaultRecord(1, "kill", "db", "db", requested_ns=ns(KILL_S), took_effect=True, healed_ns=ns(heal_s))
    fault.figures["exit_s"] = exit_s
    facts = {"load": {"start_ns": ns(0), "end_ns": ns(END_S), "users": 1}}
    history = UserHistory({"queue"}, np.array(rows, ROW)) if has_history else None
    return Outages(Requests(latency, RunInfo.from_json(facts)), [fault], history).impacts[0]


@pytest.mark.parametrize(
    "during",
    [[(2.99, 3.01, False), (3.4, 4.1, True)], [(2.99, 3.01, False)], [(3.02, 3.03, False)], [(3.4, 4.1, True)]],
    ids=["breaks and waits", "breaks", "is refused", "waits"],
)
def test_the_outage_covers_the_time_in_which_nothing_succeeded(during: list[Request]) -> None:
    for offset_s in OFFSETS:
        impact = impact_of(offset_s, during)
        for seconds in (impact.outage_s, impact.recovery_s):
            assert seconds is not None, offset_s
            assert 1.0 <= seconds <= 2.1, offset_s


@pytest.mark.parametrize(("has_history", "heal_s"), [(True, HEAL_S), (False, 5.05)])
def test_without_a_request_during_the_fault_the_outage_is_unknown(has_history: bool, heal_s: float) -> None:
    for offset_s in OFFSETS:
        impact = impact_of(offset_s, [], has_history=has_history, heal_s=heal_s)
        assert (impact.outage_s, impact.recovery_s) == (None, None), offset_s
        assert longest_outage([impact], [{"outage_s": 0}]) != "no outage"


def test_successes_during_the_fault_show_that_there_was_no_outage() -> None:
    for offset_s in OFFSETS:
        impact = impact_of(offset_s, [(3.3, 3.305, True), (3.7, 3.705, True)])
        assert (impact.outage_s, impact.recovery_s) == (0, 0), offset_s


def test_a_fault_between_two_close_successes_caused_no_outage() -> None:
    impact = impact_of(0.5, [(3.02, 3.025, True), (3.22, 3.225, True)], heal_s=3.25)
    assert (impact.outage_s, impact.recovery_s) == (0, 0)


@pytest.mark.parametrize(("sent_s", "took_s", "is_outage"), [(4.5, 0.6, False), (4.2, 1.3, True), (6.5, 0.6, True)])
def test_a_brief_wait_in_the_middle_of_a_graceful_stop_is_no_outage(sent_s, took_s, is_outage) -> None:
    served = [(at_s, at_s + 0.005, True) for at_s in np.arange(3, 7.3, 0.1) if not sent_s <= at_s <= sent_s + took_s]
    impact = impact_of(0.5, [*served, (sent_s, sent_s + took_s, True)], heal_s=7, exit_s=4)
    assert (impact.outage_s > 0) == is_outage

"""The recovery deadline of a fault that lasts from 100 s to 102 s."""

import pytest

from swarmproof.judge.outages.deadline import recovery_deadline
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import Absence, EvidenceBounds, RunInfo
from tests.judge.synthetic import S


def kill(at_s):
    return FaultRecord(at_s, "kill", "db", took_effect=True, requested_ns=at_s * S, healed_ns=(at_s + 2) * S)


def down(at_s, ready_s=None, service="web", *, has_exited=True, **delays):
    return Absence(service=service, down_ns=at_s * S, ready_ns=ready_s and ready_s * S, has_exited=has_exited, **delays)


BACK_OFF = down(101, 116, back_off_s=13, probes_s=3)
CASES = {
    "nothing else went down": ([], 10),
    "a quick restart": ([down(101, 104, start_s=9)], 10),
    "a slow start": ([down(101, 117, start_s=15)], 25),
    "a start that is not over": ([down(101, start_s=15)], 40),
    "a start that is much slower than the first": ([down(101, 160, start_s=1)], 10),
    "back-off": ([down(100), BACK_OFF], 24),
    "a crash loop": ([BACK_OFF, down(118, back_off_s=20)], 10),
    "a crash much later": ([BACK_OFF, down(200, back_off_s=20)], 24),
    "a service that waits for another": ([BACK_OFF, down(115, 135, "front", back_off_s=20)], 43),
    "two that take turns": ([down(at, at + 14, f"s{at % 2}", back_off_s=14) for at in range(101, 900, 15)], 38),
    "a rare readiness probe": ([down(101, 130, has_exited=False, probes_s=31)], 38),
    "a slow liveness probe": ([down(135, 137, unnoticed_s=33, start_s=2)], 45),
    "an exit before the fault": ([down(99, back_off_s=40)], 10),
    "an exit after the deadline": ([down(113, back_off_s=40)], 10),
    "the limit": ([down(101, probes_s=3600)], 600),
}


@pytest.mark.parametrize(("absences", "within_s"), CASES.values(), ids=list(CASES))
def test_only_the_default_allows_for_other_services(absences, within_s):
    info = RunInfo(absences=absences)
    assert recovery_deadline(info, [kill(100)]).at_ns == (102 + within_s) * S
    stated = info | RunInfo(evidence=EvidenceBounds(recovery_within_s=10))
    assert recovery_deadline(stated, [kill(100)]).within_s == 10


def test_an_exit_under_the_next_fault_is_no_crash_loop():
    info = RunInfo(absences=[down(101, start_s=15), down(120, 123)])
    assert recovery_deadline(info, [kill(100), kill(119)]).at_ns == 142 * S

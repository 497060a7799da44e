"""A request that the server holds until it has news is no outage. Each user's first poll is answered at once."""

import pytest

from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.kinds import LASTING_OUTAGE, NO_RECOVERY
from swarmproof.judge.verdict import VALID
from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.cases.curves import Load, between


def polled(lengths_s, *, users=5, end_s=70, fault=None, think_s=0.0, hangs_from_s=999):
    load = Load(1, end_s, [fault] if fault else [])
    down_s, up_s = fault or (0, 0)
    load.send("GET page", 5, fails=between(down_s, up_s))
    load.facts["thresholds"] = {"recovery": "< 5s"}
    events = []
    for user in range(users):
        at_s, took_s = user / 10, 0.01
        while at_s < end_s:
            is_broken = at_s < up_s and at_s + took_s > down_s
            ended_s = max(at_s, down_s) + 0.001 if is_broken else at_s + took_s
            ended_s = end_s if ended_s > hangs_from_s else min(ended_s, end_s)
            events.append((ended_s, at_s, FAILED if is_broken else OK))
            at_s, took_s = ended_s + think_s + 0.5 * is_broken, load.rng.choice(lengths_s)
    for ended_s, at_s, outcome in sorted(events):
        times = load.ns(at_s), load.ns(at_s), load.ns(ended_s)
        if ended_s < end_s:
            load.recorder.record("GET sync", *times, outcome)
        else:
            load.recorder.cancelled("GET sync", *times)
    return load.case()


@pytest.mark.parametrize("lengths_s", [[30], [4, 30], [0.02, 4, 30], [5]], ids=str)
@pytest.mark.parametrize(("users", "end_s", "think_s"), [(1, 70, 0), (5, 45, 0), (5, 70, 1), (30, 100, 0)])
def test_long_polls_are_no_outage(lengths_s, users, end_s, think_s):
    case = polled(lengths_s, users=users, end_s=end_s, think_s=think_s)
    assert not case.unplanned_outages
    assert thresholds.assess(case).verdict == VALID


@pytest.mark.parametrize("lengths_s", [[30], [4, 30], [5]], ids=str)
@pytest.mark.parametrize("fault", [(6, 8), (40, 42)], ids=str)
def test_a_poll_that_is_answered_after_the_deadline_is_no_late_recovery(lengths_s, fault):
    case = polled(lengths_s, fault=fault, end_s=110)
    assert liveness.assess(case).verdict == VALID
    assert case.impacts[0].recovery_at_least_s < 2.2


@pytest.mark.parametrize("fault", [None, (20, 22)], ids=str)
def test_polls_that_are_no_longer_answered_are_an_outage(fault):
    found = liveness.assess(polled([3], fault=fault, hangs_from_s=22)).observations
    assert {observation.kind for observation in found} & {LASTING_OUTAGE, NO_RECOVERY}

"""Limits of users that a saturated generator woke late, on a simulated clock."""

import pytest

from swarmproof.judge.checks import generator
from swarmproof.judge.checks.delivery.late_waking import lost_tasks
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.report.topics.generator import keeping_up_text
from tests.judge.limits.stalls.simulation import Stalling, held

LIMITS = ("p50<1s", "fail_ratio<1%", "p50{GET /a}<1s", "p50<1ms")


def played(share, seconds=range(30), *, tolerate=(), **load):
    """Ten users in two workers lose this share of these seconds."""
    world = Stalling(0).busy()
    world.facts["tolerate"] = list(tolerate)
    world.load |= load
    case, first_s = world.case(*LIMITS), int(world.start_s)
    account = ClassAccount()
    for second in range(30):
        account.asked[first_s + second] = account.running[first_s + second] = 5
        account.overslept_us[first_s + second] = int(5e6 * share) * (second in seconds)
    for _ in range(2):
        case.latency.evidence.load.add({"Caller": account.to_plain()})
    return case


@pytest.mark.parametrize(
    ("share", "seconds", "met"),
    [
        (0, range(30), True),
        (0.09, range(30), True),
        (0.11, range(30), None),
        (0.9, range(2), True),
        (0.9, range(4), None),
    ],
)
def test_met_limits_are_unknown_if_a_class_lost_over_a_tenth_of_its_tasks(share, seconds, met):
    case = played(share, seconds)
    assert held(case) == [met, met, met, False]
    assert ("lost_task_share" in generator.assess(case).evidence) == (met is None)
    assert ("Caller" in keeping_up_text(case.info.load, case.latency, has_sent_all=True)) == (met is None)


def test_the_lower_load_can_be_tolerated():
    assert held(played(0.5, tolerate=["lag"])) == [True, True, True, False]


def test_a_period_is_judged_alone():
    case = played(0.5, range(25, 30))
    first_s = min(case.latency.evidence.load.classes["Caller"].running)
    periods = (None, (first_s, first_s + 25), (first_s + 25, first_s + 30))
    assert [lost_tasks(case.latency, case.info.load, period) for period in periods] == [None, None, ("Caller", 0.5)]


@pytest.mark.parametrize(("unscheduled", "is_lost"), [([], False), (["Caller"], True)])
def test_a_rate_loses_no_tasks_by_late_waking(unscheduled, is_lost):
    group = {"classes": ["Caller"], "rate": [[50, 50, 0]], "rate_counts": "tasks", "unscheduled": unscheduled}
    case = played(0.5, profile={"groups": [group]})
    assert bool(lost_tasks(case.latency, case.info.load)) == is_lost

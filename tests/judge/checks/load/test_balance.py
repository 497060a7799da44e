"""The comparison of counts, on constructed records. tests/end_to_end/planted has the real runs."""

import pytest

from swarmproof.judge.checks.delivery.balance import Gap
from swarmproof.judge.checks.load import check as load_check
from swarmproof.judge.judging import verdict_of
from swarmproof.judge.kinds import COUNTS_DIFFER
from swarmproof.records.measurements.evidence import Place
from tests.judge.outages.cases.sessions import CALL, Session


def counts(control=(), recorded=(), ended=1):
    return {
        "recordings_begun": 1,
        "recordings_ended": ended,
        "control": {"sent": 100, "locust_requests": 100, "tasks_begun": 50, **dict(control)},
        "recorded": {"outcomes": 100, "task_ends": 50, **dict(recorded)},
    }


def case_of(**processes):
    case = Session(faults=()).at(CALL, range(25)).case()
    case.latency.evidence.add({"counts": processes, "load": {"Buyer": {"task_ends": {"buy": [100, 0, 0, 0]}}}})
    return case


def gaps_of(case):
    return [found.subject for found in load_check.assess(case).observations if found.kind == COUNTS_DIFFER]


@pytest.mark.parametrize(
    ("control", "recorded", "gap"),
    [
        ({}, {}, None),
        ({"sent": 101}, {}, Gap.OUTCOMES),
        ({"locust_requests": 101}, {}, Gap.OUTCOMES),
        ({"sent": 101, "withheld": 1}, {}, None),
        ({"sent": 101, "withheld": 1, "withheld_errors": 1}, {}, Gap.WITHHELD_ERRORS),
        ({"sent": 101, "tasks_begun": 51, "greenlets_running": 1}, {}, None),
        ({"locust_failures": 1}, {}, Gap.FAILURES),
        ({"tasks_begun": 51}, {}, Gap.TASK_ENDS),
        ({"tasks_begun": 49}, {}, Gap.TASK_STARTS),
        ({}, {"failed_tasks": 1}, Gap.REASONS),
        ({"tasks_failed_otherwise": 1}, {"failed_tasks": 4, "failures": 1, "refused": 1, "exceptions": 1}, None),
        ({"tasks_raised": 1}, {"failed_tasks": 1, "failures": 9}, Gap.REASONS),
        ({"sent": 251}, {"outcomes": 251}, Gap.OUTCOMES),  # it was written, and lost on the way to the judge
    ],
)
def test_a_difference_of_one_rules_out_a_pass(control, recorded, gap):
    case = case_of(local=counts(control, recorded))
    assert gaps_of(case) == ([gap] if gap else [])
    assert verdict_of(case).verdict == ("unknown" if gap else "valid")


@pytest.mark.parametrize("is_assert", [True, False])
def test_another_exception_is_no_reason_for_a_failed_assert(is_assert):
    case = case_of(local=counts({"tasks_raised": 1, "tasks_asserted": 1}, {"exceptions": 1, "asserts": is_assert}))
    case.latency.evidence.add_raised(Place(is_assert, "Error", "shop.py:7", "buy"), "", None)
    assert gaps_of(case) == ([] if is_assert else [Gap.REASONS])


@pytest.mark.parametrize(
    ("lost", "sent", "gaps"),
    [(["a"], 100, []), ([], 100, [Gap.FINAL_COUNTS]), (["b"], 100, [Gap.FINAL_COUNTS]), (["a"], 101, [Gap.OUTCOMES])],
)
def test_a_lost_worker_explains_only_its_own_counts(lost, sent, gaps):
    case = case_of(a=counts(ended=0), b=counts({"sent": sent}))
    case.facts["load"] |= {"lost_workers": lost, "worker_counts": {name: {"process": name} for name in "ab"}}
    assert gaps_of(case) == gaps

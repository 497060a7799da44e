"""A script that ends the load right after an error has given up. One that has done its work passes."""

import pytest

from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.load.early_ends import observations_of_load
from swarmproof.records.measurements.evidence import ITERATIONS_DONE, QUITS
from tests.judge.outages.cases.curves import Load, between

ABORTED, FINISHED = [("aborted load", "unknown")], [("early end", "noted")]


def ended(fails_s=(0, 0), faults=(), **facts):
    load = Load(0, 10, faults).send("GET /", 10, between(*fails_s))
    load.facts["load"] |= {"run_time_s": 60, "ended_by_script": True}
    load.facts |= facts
    return load


def rulings(case):
    return [(ruling.kind, ruling.effect) for ruling in Accounting(case).rule_on(observations_of_load(case))]


@pytest.mark.parametrize(
    ("fails_s", "facts", "expected"),
    [
        ((0, 0), {}, FINISHED),
        ((2, 3), {}, FINISHED),
        ((9.8, 10), {}, ABORTED),
        ((9.8, 10), {"faults": [(8, 9)]}, FINISHED),
        ((9.8, 10), {"tolerate": ["failures{GET /}"]}, FINISHED),
        ((9.8, 10), {"tolerate": ["early-end"]}, [("aborted load", "explained")]),
        ((9.8, 10), {"thresholds": {"fail_ratio": "< 90%"}}, ABORTED),
        ((3, 10), {"thresholds": {"fail_ratio": "< 90%"}}, FINISHED),
    ],
)
def test_only_an_unexplained_failure_at_the_end_makes_an_abort(fails_s, facts, expected):
    assert rulings(ended(fails_s, **facts).case()) == expected


@pytest.mark.parametrize(("users", "expected"), [(1, FINISHED), (50, ABORTED)])
def test_a_request_that_never_worked_counts_while_the_users_are_starting(users, expected):
    load = ended().send("POST /login", 1, between(0, 10))
    load.facts["load"]["users"] = users
    assert rulings(load.case()) == expected


@pytest.mark.parametrize(("error_s", "expected"), [(1005, ABORTED), (1001, []), (1008, [])])
def test_a_logged_error_counts_if_a_worker_then_quits(error_s, expected):
    load = ended()
    load.facts["load"]["ended_by_script"] = False
    case = load.case()
    case.latency.evidence.add({"script_errors": {error_s: "refused"}, "activity": {QUITS: {1005: 1}}})
    assert rulings(case) == expected


def test_completed_iterations_are_no_abort():
    case = ended((9.8, 10)).case()
    case.latency.evidence.count_activity(ITERATIONS_DONE, 1)
    assert rulings(case) == FINISHED

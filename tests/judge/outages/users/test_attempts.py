"""Which failures, refused connections and redirects a fault has caused, and what became of their users."""

from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.service.interruptions import Activity
from tests.judge.outages.users.rows import (
    EXCUSED,
    NEW,
    ORDER,
    STOPPED,
    cases,
    denied_s,
    failures,
    gap,
    outage,
    outcomes,
    redirects,
    refusals,
    run,
    served,
    wait,
)

IDLE, BUSY = Activity.IDLE, Activity.BUSY
#: Another user's failure before the fault.
ORDINARY = served(failures(5))
BRIEF_OUTAGE = {ORDER: outage(12)}
LONG_POLL = [(ORDER, 5, 10.1, FAILED)]
A_FIFTH_FAILS = [(ORDER, 5, 5.01, FAILED)] * 20
NEVER_WORKED = {"name": NEW, "was_regular": False}
LATER = served(failures(15, served_s=14))


@cases(
    {
        "just before the heal": (run(served(failures(11.8, served_s=11.5))), "served"),
        "slept through the fault": (run(served(failures(15))), "served"),
        "served since the heal": (run(LATER), ""),
        "within the outage of a name": (run(LATER, outages={NEW: outage(16)}), "served"),
        "beside a name that stays down": (run(LATER, outages={NEW: outage(39, has_ended=False)}), ""),
        "beside a node that stays down": (run(LATER, faults=[(10, None)]), ""),
        "a series before the deadline": (run(served(failures(15, 20, 6, served_s=14))), "served"),
        "a series after the deadline": (run(served(failures(25, 30, 6, served_s=24))), ""),
        "ordinary": (run(ORDINARY, served(failures(11))), ""),
        "ordinary, as the end shows": (run(served(failures(30, served_s=29)), served(failures(11))), ""),
        "ordinary, but in an outage": (run(ORDINARY, served(failures(11)), outages=BRIEF_OUTAGE), "served"),
        "ordinary, but the user stopped": (run(ORDINARY, failures(11, ending=STOPPED)), "unserved"),
        "ordinary, and the user went on": (run(ORDINARY, failures(11, resumed_s=13, activity=BUSY)), ""),
        "ordinary lost connections": (
            run(served(refusals(5)), served(refusals(11), 30, resumed_s=None, has_relapsed=True)),
            "",
        ),
        "one ordinary failure came first": (run(failures(9.5, 39, 30)), "unserved"),
        "failing long before": (run(failures(2, 39, 38)), ""),
        "failing from its start": (run(failures(9.5, 39, 30, was_regular=False), outages=BRIEF_OUTAGE), ""),
        "stopped before": (run(failures(5, 9, 2, ending=STOPPED, end_s=9)), ""),
    }
)
def test_a_failure_counts_only_if_it_is_tied_to_the_fault(case, expected):
    assert outcomes(*case.impacts()) == expected


@cases(
    {
        "worked for this user": (run(failures(10, 39, 30, name=NEW)), "unserved"),
        "worked for all others": (run(failures(10, 39, 30, was_regular=False)), "unserved"),
        "never worked for some": (run(failures(5, was_regular=False), failures(10, 39, 30, was_regular=False)), ""),
        "never worked": (
            run(failures(10, 39, 30, **NEVER_WORKED), outages={NEW: outage(39, has_ended=False)}),
            "untried",
        ),
        "fails only in the fault": (run(served(failures(11, **NEVER_WORKED))), "served"),
        "fails after it too": (run(failures(11, 14, 2, resumed_s=15, **NEVER_WORKED)), ""),
        "fails before it too": (
            run(failures(5, **NEVER_WORKED), served(failures(11, **NEVER_WORKED)), outages=BRIEF_OUTAGE),
            "",
        ),
        "the fault only slows": (run(served(failures(11, **NEVER_WORKED)), only_slows=True), ""),
        "a first redirect": (run(served(redirects(11, **NEVER_WORKED))), ""),
        "a first connection": (run(served(refusals(11, **NEVER_WORKED), resumed_s=None)), ""),
    }
)
def test_a_route_must_have_worked_or_fail_only_during_the_fault(case, expected):
    assert outcomes(*case.impacts()) == expected


@cases(
    {
        "thinks": (run(failures(11)), "untried"),
        "thinks without a connection": (run(refusals(11)), "untried"),
        "connects": (run(served(refusals(11), resumed_s=None)), "reconnected"),
        "uses other routes": (run(failures(11, resumed_s=13)), "served"),
        "stops": (run(failures(11, ending=STOPPED)), "unserved"),
        "stops, and was never served": (run(failures(11, ending=STOPPED, served_s=None)), "untried"),
        "idles": (run(failures(11, activity=IDLE), end_s=18), "unserved"),
        "idles briefly": (run(failures(11, activity=IDLE), end_s=14), "untried"),
        "idles until an early ramp-down": (run(failures(11, activity=IDLE, ending=EXCUSED, end_s=18)), "untried"),
        "idles past the deadline": (run(failures(11, activity=IDLE, ending=EXCUSED, end_s=25)), "unserved"),
        "idles beside long polls": (run(failures(11, activity=IDLE), sent=LONG_POLL), "unserved"),
        "is blocked": (run(failures(11, activity=BUSY)), "unserved"),
        "may be in a long poll": (run(failures(11, activity=BUSY), sent=LONG_POLL), "untried"),
    }
)
def test_what_a_user_does_after_a_single_failure_decides(case, expected):
    assert outcomes(*case.impacts()) == expected


@cases(
    {
        "once": (run(failures(15)), "untried"),
        "once, and the name is down": (run(failures(15), outages={ORDER: outage(39, has_ended=False)}), "unserved"),
        "between other replies, and then no more": (run(served(failures(10, 15, 6, has_relapsed=True))), "served"),
        "twice": (run(failures(13, 15, 2), served(failures(11))), "unserved served"),
        "twice, as did a user that recovered": (run(failures(13, 15, 2), served(failures(15))), "untried served"),
        "until an early ramp-down": (run(failures(10, 18, 9, ending=EXCUSED, end_s=18)), "untried"),
        "until it stops": (run(failures(10, 18, 9, ending=STOPPED, resumed_s=18.5, end_s=19)), "unserved"),
        "as often as chance explains": (run(failures(10, 12.5, 30), sent=A_FIFTH_FAILS), "untried"),
        "more often": (run(failures(10, 20, 30), sent=A_FIFTH_FAILS), "unserved"),
        "three users once": (run(failures(15, 15, 3, users=3, served_s=14)), ""),
        "three users redirected": (run(redirects(15, 15, 3, users=3, served_s=14)), "unserved unserved unserved"),
        "redirected as usual": (run(redirects(15, 15, 3, users=3, served_s=14), usual_logins=20), ""),
        "one user redirected": (run(redirects(15, served_s=14)), ""),
        "its first request since the fault redirected": (run(redirects(15)), "unserved"),
        "a request from before the heal redirected": (run(redirects(11, 14, noticed_s=14)), "untried"),
    }
)
def test_failures_after_the_heal_must_show_that_they_last(case, expected):
    assert outcomes(*case.impacts()) == expected


@cases(
    {
        "a series": (run(served(failures(10, 15, 6))), 5),
        "two attempts": (run(served(failures(10, 15, 2))), None),
        "immediate retries": (run(served(failures(11, 11.5, 6))), None),
        "a route that never worked": (run(failures(10, 39, 30, **NEVER_WORKED)), None),
        "timeouts of 3 s": (run(served(failures(10, 19, 3, noticed_s=13))), 6),
        "a first redirect of 3 s": (run(served(redirects(10, 19, 3, noticed_s=13))), 9),
    }
)
def test_only_a_user_that_kept_trying_bounds_the_recovery_by_its_last_attempt(case, expected):
    assert denied_s(*case.impacts()) == expected


@cases(
    {
        "in the first": ([served(failures(11))], ["served", ""]),
        "once in each": ([served(failures(11, 31, 2))], ["untried", "served"]),
        "just before the second": ([served(failures(29, 31, 3, served_s=28))], ["", "served"]),
        "throughout": ([failures(11, 54, 44)], ["unserved", ""]),
        "hangs throughout": ([wait(11, 55)], ["unserved", ""]),
        "beside a lost user": ([served(failures(11, 31, 2)), failures(13, 15, 2)], ["unserved untried", "served"]),
    }
)
def test_the_second_fault_takes_over_users_that_hardly_tried_in_between(case, expected):
    assert list(map(outcomes, run(*case, faults=[(10, 12), (30, 32)], end_s=55).impacts())) == expected


@cases(
    {
        "kept timing out": ([failures(11, 38, 6, name=NEW, is_primary=False), wait(38, 40, previous_s=11)], 2),
        "hung since the fault": ([wait(12, 40, previous_s=11)], 2),
        "served since the heal": ([wait(38, 40, previous_s=11, served_s=37)], 1),
        "slept since before the fault": ([wait(38, 40)], 1),
        "served by another route": ([wait(36, 38, previous_s=11, resumed_s=39)], 1),
        "only waits for a rare push": ([gap(9, 20, previous_s=11)], 1),
        "of a class that recovered": (
            [served(failures(11, class_name="Admin")), wait(38, 40, previous_s=11, class_name="Admin")],
            1,
        ),
    }
)
def test_a_last_pending_request_counts_a_second_unserved_user(case, expected):
    (impact,) = run(failures(10, 39, 30), *case).impacts()
    assert impact.users.unserved == expected


@cases(
    {
        "retries in both faults": ((failures(11, 31, 20), [OK]), "untried"),
        "failures in between": ((failures(11, 31, 20), [OK, FAILED]), "unserved"),
        "redirects, which count as successes": ((redirects(11, 31, 20), [OK]), "unserved"),
    }
)
def test_a_user_did_not_fail_between_two_faults_if_no_request_did(case, expected):
    row, between = case
    sent = [(ORDER, 25, 25.01, outcome) for outcome in between]
    first, _ = run(row, faults=[(10, 12), (30, 32)], sent=sent).impacts()
    assert outcomes(first) == expected


@cases(
    {
        "a single failure": (ORDINARY, "untried"),
        "a single failure after the deadline": (served(failures(30, served_s=29, previous_s=15)), "untried"),
        "a timeout of a user that still hangs": (failures(30, previous_s=15, is_primary=False), "unserved"),
        "a series": (served(failures(3, 5, 3)), "unserved"),
        "a redirect": (served(redirects(5)), "unserved"),
    }
)
def test_only_stray_failures_of_other_routes_excuse_two_of_a_rare_one(case, expected):
    assert outcomes(*run(case, failures(13, 15, 2, name=NEW)).impacts()) == expected

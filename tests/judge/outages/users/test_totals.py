"""The counts and bounds that the users of a fault add to its impact."""

from dataclasses import replace

import pytest

from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import Outage
from swarmproof.judge.outages.impact import windows_of
from swarmproof.judge.outages.reconnects import Omission, ScriptCause
from swarmproof.judge.outages.users.progress import ordinary_steps
from swarmproof.judge.outages.users.totals import add_users, redirected_senders
from swarmproof.records.measurements.latency import OK
from swarmproof.records.run.fault_traits import UNPLANNED
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.load_kinds import NOT_RECONNECTED
from swarmproof.records.service.interruptions import Activity, InterruptionKind
from tests.judge.outages.stated import outage_in
from tests.judge.outages.users.rows import (
    NEW,
    ORDER,
    TICK,
    cases,
    denied_s,
    failures,
    gap,
    no_pushes,
    outage,
    outcomes,
    redirects,
    run,
    served,
    wait,
)
from tests.load.tracking.process import ns

SERIES = served(failures(10, 15, 6), 20)
WORKS = Outage()


@cases(
    {
        "failing": ([failures(10, 39, 30)], {"affected": 1, "unserved": 1, "redirected": 0}),
        "logged out": ([redirects(10, 39, 30)], {"unserved": 1, "redirected": 1}),
        "between rare pushes": ([gap(9, 20)], {"affected": 0, "waiting": 0}),
        "between them since a reconnection": ([gap(9, 20, previous_s=11)], {"affected": 1, "waiting": 1}),
        "served, and then lost": (
            [served(failures(11)), failures(14, 39, 26, previous_s=11)],
            {"affected": 1, "served_again": 0, "after_s": None},
        ),
        "one served and one lost": ([SERIES, failures(10, 39, 30)], {"affected": 2, "after_s": 10, "at_least_s": 5}),
        "not followed": ([failures(10, 39, 30, class_name="Threaded")], {"affected": 0, "present": 20}),
    }
)
def test_each_user_counts_for_its_worst_outcome(case, expected):
    (impact,) = run(*case).impacts()
    assert {name: getattr(impact.users, name) for name in expected} == expected


def test_the_peak_of_unserved_users_ends_with_the_next_fault():
    case = run(faults=[(10, 12), (15, 17)], outages={ORDER: outage(17)})
    requests = case.requests()
    requests.latency.evidence.load.classes["Shopper"].unserved.update({11: 2, 16: 7})
    assert case.impacts(requests)[0].users.affected == 2


@cases(
    {
        "in time": ([SERIES], []),
        "late": ([served(failures(10, 25, 16))], [(1, 26)]),
        "never, whenever they last tried": ([failures(10, 18, 9), failures(10, 39, 30)], [(2, 0)]),
    }
)
def test_users_that_missed_the_deadline_are_listed(case, expected):
    (impact,) = run(*case).impacts()
    assert [(found.users, found.served_s) for found in impact.unserved] == expected


@cases(
    {
        "failed after the outage of its name": (run(SERIES, outages={ORDER: outage(13)}), (5, 10)),
        "slept from within that outage": (run(SERIES, outages={ORDER: outage(16)}), (5, 5)),
        "listened from within it": (run(served(no_pushes(10, 15), 17), outages={ORDER: outage(16)}), (5, 7)),
        "a rolling fault": (run(served(wait(27, 30)), kind="rolling-kill", faults=[(10, 30)]), (3, 3)),
        "met 1 s after the fault": (run(served(wait(11, 15))), (5, 5)),
        "met 1 s after the last success": (run(served(wait(11, 15)), kind=UNPLANNED), (4, 5)),
        "prolonged by the script": (
            run(SERIES, outages={ORDER: outage(13, script_cause=ScriptCause(Omission.DIAL, 11))}),
            (1, 10),
        ),
    }
)
def test_a_user_sets_both_bounds_of_the_recovery(case, expected):
    (impact,) = case.impacts()
    assert list(impact.user_bounds_s.values()) == [expected]


@pytest.mark.parametrize(("last_s", "least_s"), [(14, 4), (20, 0)])
def test_a_script_that_keeps_a_dead_connection_is_blamed_only_for_a_long_outage(last_s, least_s):
    case = run(served(failures(10, last_s, 9, name="rpc call")))
    requests = case.requests()
    requests.latency.evidence._seconds_of(NOT_RECONNECTED, "rpc call", "")[13] += 1
    assert denied_s(*case.impacts(requests)) == least_s


@cases(
    {
        "unseen": (run(served(no_pushes(10, 15)), outages={TICK: WORKS}), [(0, 6)]),
        "already measured": (run(served(no_pushes(10, 15)), outages={TICK: outage(13)}), [(0, 3)]),
        "not recovered": (run(served(no_pushes(10, 15)), outages={TICK: outage_in(State.OPEN)}), []),
        "lost for one user": (run(no_pushes(10, 39), outages={TICK: WORKS}), []),
        "a request": (run(served(wait(10, 15)), outages={ORDER: WORKS}), []),
    }
)
def test_a_gap_in_pushes_becomes_the_outage_of_a_name_that_shows_none(case, expected):
    (impact,) = case.impacts()
    assert impact.downtime == expected


@cases(
    {
        "logged out": (run(redirects(10, 39, 30)), 1),
        "logged in again": (run(served(redirects(10, 25, 16))), 0),
        "failing": (run(failures(10, 39, 30)), 0),
        "of another class": (run(redirects(10, 39, 30, class_name="Admin")), 0),
        "tolerated": (run(redirects(10, 39, 30), tolerate=[f"unrecovered{{{ORDER}}}"]), 0),
    }
)
def test_a_lasting_redirect_concerns_the_other_requests_of_its_class(case, expected):
    requests = case.requests()
    requests.latency.evidence.load.classes["Shopper"].count_request(NEW, OK)
    assert len(redirected_senders(*case.impacts(requests), NEW, requests)) == expected


@cases(
    {
        "before the fault": ((3, 5, 6), ["/third"]),
        "after the heal": ((3, 14, 15), ["/third"]),
        "across the fault": ((3, 9, 13), []),
        "no step before the fault": ((13, 14, 15), []),
    }
)
def test_a_further_page_is_a_step_if_a_user_reached_it_without_a_fault(case, expected):
    first_s, last_s, advanced_s = case
    steps = run(served(redirects(first_s, last_s, 2, to="/second"), advanced_s), redirects(advanced_s, to="/third"))
    assert [page for _, _, page in ordinary_steps(steps.requests(), steps.impacts())] == expected


def timeout(served_s, *, ended_s=11.5):
    return served(failures(10.1, ended_s, noticed_s=ended_s), served_s)


@cases(
    {
        "served only after the fault": (run(timeout(12.1), timeout(14)), (0, 2)),
        "one was served during it": (run(timeout(11.6), timeout(14)), None),
        "the timeout outlasted it": (run(timeout(16, ended_s=15)), None),
        "a prompt failure": (run(served(failures(10.1), 14)), None),
        "it is meant to delay requests": (run(timeout(12.1), only_slows=True), None),
    }
)
def test_timeouts_during_a_fault_last_until_its_end_unless_a_user_got_around_it(case, expected):
    (impact,) = case.impacts()
    assert impact.user_bounds_s.get(ORDER) == expected


def test_a_reply_after_the_heal_began_may_be_that_of_the_victim():
    requests = run(timeout(11.9)).requests()
    fault = FaultRecord(0, "pause", "db", took_effect=True, requested_ns=ns(10), healed_ns=ns(13))
    (impact,) = impacts = windows_of([replace(fault, heal_began_ns=ns(11.8))], requests)
    add_users(impacts, requests)
    assert impact.user_bounds_s == {ORDER: (0, 1.9)}


def old_messages(ended_s, last_s, **fields):
    return wait(ended_s, last_s, kind=InterruptionKind.OLD_MESSAGES, activity=Activity.BUSY, **fields)


@cases(
    {
        "to the end": (run(old_messages(10, 39)), ("unserved", 0)),
        "beside other requests": (run(old_messages(10, 39, resumed_s=39.5)), ("unserved", 0)),
        "left for other work": (run(old_messages(10, 15, resumed_s=16)), ("untried", 0)),
        "until a new connection": (run(served(old_messages(10, 29))), ("served", 20)),
        "another was back earlier": (run(served(old_messages(10, 29)), served(failures(11), 13)), ("served served", 3)),
        "of a stream that ended long after the fault": (run(old_messages(30, 39)), ("", 0)),
        "as without a fault": (run(served(old_messages(3, 8)), old_messages(10, 39)), ("", 0)),
    }
)
def test_old_messages_are_no_recovery(case, expected):
    (impact,) = case.impacts()
    assert (outcomes(impact), impact.user_bounds_s.get(ORDER, (0, 0))[1]) == expected

"""Which waits for replies and pushes a fault has caused, and what became of their users."""

from swarmproof.judge.outages.users.lost_pushes import lost_pushes
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.service.interruptions import Activity
from tests.judge.outages.users.rows import (
    EXCUSED,
    NEW,
    ORDER,
    STOPPED,
    STREAM,
    TICK,
    cases,
    denied_s,
    gap,
    no_pushes,
    outcomes,
    run,
    served,
    silence,
    wait,
)

IDLE = Activity.IDLE
#: They come every 8 s, so a pause of 24 s is ordinary.
RARE_PUSHES = [(TICK, 1, 9, OK)]
LONG_POLL = [(ORDER, 5, 10.1, FAILED)]
HELD = served(wait(10, 15))


@cases(
    {
        "alone": (run(HELD), "served"),
        "after the heal": (run(served(wait(15, 18))), ""),
        "as before the fault": (run(HELD, served(wait(3, 7))), ""),
        "beside an earlier hang": (run(HELD, wait(3, 40)), "served"),
        "as after the deadline": (run(HELD, served(wait(25, 29, served_s=24))), ""),
        "again after the deadline": (run(HELD, served(wait(25, 29, previous_s=11, served_s=24))), ""),
        "beside the end of a long outage": (run(HELD, served(wait(25, 29, previous_s=11))), "served"),
        "beside a request that the end cut off": (run(HELD, wait(36, 40, served_s=35)), "served"),
        "a route that is often slow": (run(HELD, sent=[(ORDER, at_s, at_s + 2, OK) for at_s in range(1, 8)] * 9), ""),
        "a stalled generator": (run(HELD, stall=(10, 14.5)), ""),
        "longer than the stall": (run(HELD, stall=(10, 12)), "served"),
        "pushes": (run(served(no_pushes(10, 15))), "served"),
        "pushes that are rare for others": (run(served(no_pushes(10, 15)), sent=RARE_PUSHES), ""),
        "pushes that are rare later": (run(served(no_pushes(10, 15)), sent=[(TICK, 25, 33, OK)]), ""),
        "pushes after a snapshot": (run(served(no_pushes(10, 15, has_relapsed=True))), "served"),
        "answered only by a heal after the load": (run(served(wait(10, 41)), faults=[(10, 41)]), "unserved"),
    }
)
def test_a_pause_that_ended_counts_if_it_was_unusual(case, expected):
    assert outcomes(*case.impacts()) == expected


@cases(
    {
        "since the fault": (run(wait(10, 18), end_s=18), "unserved"),
        "since before the fault": (run(wait(3, 40)), ""),
        "later, for longer than the deadline allows": (run(wait(25, 40)), "unserved"),
        "later, and shorter": (run(wait(35, 40)), ""),
        "until an early ramp-down": (run(wait(10, 18, ending=EXCUSED, end_s=18)), "untried"),
        "under a fault that only slows": (run(wait(10, 18), end_s=18, only_slows=True), "untried"),
        "briefly": (run(wait(11, 13), end_s=13), "untried"),
        "until the user stops": (run(wait(11, 13, ending=STOPPED, end_s=13)), "unserved"),
        "repeatedly": (run(wait(10, 40, has_relapsed=True), served(wait(3, 5))), "unserved"),
        "a route that worked for this user": (run(wait(10, 40, name=NEW)), "unserved"),
        "a route that worked for others": (run(wait(10, 40, was_regular=False)), "unserved"),
        "a route that never answered": (run(wait(10, 40, name=NEW, was_regular=False)), ""),
        "a long poll": (run(wait(10, 40, was_regular=False), sent=LONG_POLL), ""),
    }
)
def test_an_unanswered_request_leaves_its_user_unserved_if_a_reply_was_due(case, expected):
    assert outcomes(*case.impacts()) == expected


@cases(
    {
        "since the fault": (run(no_pushes(10, 39)), "unserved"),
        "briefly": (run(no_pushes(11, 13), end_s=14), "waiting"),
        "since long after it": (run(no_pushes(25, 39)), ""),
        "since a reconnection": (run(no_pushes(16, 39, previous_s=11)), "unserved"),
        "until just before the end": (run(no_pushes(10, 17, resumed_s=18), end_s=18.5), "served"),
        "except for snapshots": (run(no_pushes(10, 38, resumed_s=39, has_relapsed=True)), "unserved"),
        "a finite feed": (run(no_pushes(10, 39), no_pushes(5, 39)), ""),
        "beside an earlier lull": (run(no_pushes(10, 39), served(no_pushes(5, 7))), "unserved"),
        "beside a later loss": (run(no_pushes(10, 39), no_pushes(30, 39)), "unserved"),
        "one long gap": (run(no_pushes(10, 39), sent=RARE_PUSHES), "unserved"),
        "several ordinary gaps": (run(no_pushes(10, 39, has_relapsed=True), sent=RARE_PUSHES), ""),
        "rare, and nobody gets it": (run(no_pushes(17, 32, 8), sent=RARE_PUSHES), "unserved"),
        "rare, and it fails for others": (
            run(no_pushes(17, 32, 8), sent=[*RARE_PUSHES, (TICK, 30, 30, FAILED)]),
            "unserved",
        ),
        "rare, and others get it": (run(no_pushes(17, 32, 8), sent=[*RARE_PUSHES, (TICK, 22, 30, OK)]), "waiting"),
        "rare, and others may get these events": (
            run(no_pushes(17, 32, 8, name=STREAM), served(no_pushes(2, 9, name=STREAM))),
            "waiting",
        ),
    }
)
def test_overdue_pushes_are_lost_if_they_ceased_with_the_fault(case, expected):
    assert outcomes(*case.impacts()) == expected


@cases(
    {
        "since before the fault": (gap(9, 20), "waiting"),
        "since long before it": (gap(2, 2), ""),
        "since after the heal": (gap(13, 20), ""),
        "a push in the fault, and the next is due": (gap(11, 20), "waiting"),
        "a push in the fault, and the next is not due": (gap(11, 40), ""),
        "until an early ramp-down": (gap(9, 20, end_s=18), ""),
        "past the deadline": (gap(9, 20, end_s=25), "waiting"),
    }
)
def test_a_listener_waits_until_its_first_rare_push_after_the_fault(case, expected):
    assert outcomes(*run(case).impacts()) == expected


@cases(
    {
        "blocked": (run(silence(10, 39)), "unserved"),
        "after a greeting": (run(silence(10, 39, name=TICK)), ""),
        "in a quiet stream": (run(silence(10, 39, name=STREAM)), ""),
        "in a long poll": (run(silence(10, 39), sent=LONG_POLL), ""),
        "idle": (run(silence(10, 39, IDLE)), "unserved"),
        "idle, like others after their last route": (run(silence(10, 39, IDLE), silence(30, 39, IDLE, name=NEW)), ""),
        "idle within three rare pushes": (run(silence(9, 32, IDLE, name=TICK, usual_s=8), sent=RARE_PUSHES), ""),
    }
)
def test_a_silent_user_is_unserved_unless_its_script_explains_that(case, expected):
    assert outcomes(*case.impacts()) == expected


@cases(
    {
        "from the injection": (served(wait(10, 13)), 3),
        "in the middle": (served(wait(18, 21)), None),
        "until the heal": (served(wait(25, 30)), 20),
        "a hang": (wait(10, 50), 40),
        "lost pushes": (no_pushes(10, 49), 39),
        "a silence": (silence(10, 49), None),
    }
)
def test_a_pause_bounds_the_recovery_if_it_is_tied_to_a_long_fault(case, expected):
    assert denied_s(*run(case, faults=[(10, 30)], end_s=50).impacts()) == expected


@cases(
    {
        "ceased": (run(no_pushes(10, 39)), [(1, 10)]),
        "briefly": (run(no_pushes(37, 39)), []),
        "in a stall": (run(no_pushes(30, 39), stall=(30, 39)), []),
        "unsubscribed": (run(no_pushes(10, 30, activity=Activity.ASLEEP)), []),
        "a request": (run(wait(10, 40)), []),
        "a class whose users are not followed": (run(no_pushes(10, 39, class_name="Threaded")), []),
    }
)
def test_pushes_that_ceased_are_counted_among_the_users_of_their_class(case, expected):
    assert [(lost.users, lost.present) for lost in lost_pushes(case.requests())] == expected

"""A few users that a fault leaves unserved are found and counted, and their healthy twins pass."""

import itertools
import re

import pytest

from swarmproof.judge.checks.availability import faults as faults_check
from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.load.failed_load import FailedLoad
from swarmproof.judge.checks.load.redirects import unreached_pages
from swarmproof.judge.checks.observations import failed_requests
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.kinds import FAILED_NAME, SENT_TO_LOGIN, SILENCE, UNSERVED_USERS
from swarmproof.judge.outages.ending import Wait, awaited
from swarmproof.judge.verdict import MISSED, UNKNOWN, VALID
from swarmproof.records.measurements.generator_stalls import Stall
from tests.judge.outages.cases.sessions import CALL, DIAL, TICK
from tests.judge.outages.simulator.crowd import Crowd
from tests.judge.outages.users.simulated_users import (
    ALERT,
    ORDER,
    PAGE,
    VICTIMS,
    judged,
    listener,
    seeds,
    shopper,
    ticks_and_alerts,
)


@seeds
@pytest.mark.parametrize("think_s", [0.5, 3])
def test_the_affected_users_are_counted_once(think_s, seed):
    crowd = Crowd(shopper(think_s=think_s), seed=seed)
    *verdicts, users = judged(crowd, "< 3.5s")
    assert verdicts == [VALID, VALID]
    assert (users.present, users.affected, users.served_again) == (20, len(crowd.harmed), len(crowd.harmed))
    assert users.at_least_s < 2.1
    assert 2 < users.after_s < 2.1 + 1.5 * think_s


@seeds
@pytest.mark.parametrize("think_s", [1, 3])
@pytest.mark.parametrize("harm", ["fails", "hangs", "idles", "stops", "is redirected", "is blocked"])
def test_a_few_users_that_are_never_served_again_pass_nothing(harm, think_s, seed):
    *verdicts, users = judged(Crowd(shopper(harm, think_s=think_s), users=60, seed=seed))
    assert VALID not in verdicts
    assert (users.unserved, users.served_again) == (VICTIMS, users.affected - VICTIMS)
    assert (users.redirected, users.redirected_to) == ((VICTIMS, ("/login",)) if harm == "is redirected" else (0, ()))


@seeds
@pytest.mark.parametrize("flaky", [0.005, 0.05, 0.3])
@pytest.mark.parametrize("harm", ["", "fails"])
def test_ordinary_failures_neither_accuse_nor_hide(harm, flaky, seed):
    _, limit, users = judged(Crowd(shopper(harm, flaky=flaky), seed=seed))
    assert (users.unserved, limit == VALID) == ((VICTIMS, False) if harm else (0, True))


def test_users_that_leave_as_planned_are_not_unserved():
    *verdicts, users = judged(Crowd(shopper("leaves")))
    assert (verdicts, users.unserved, users.served_again) == ([VALID, VALID], 0, 20 - VICTIMS)


@pytest.mark.parametrize(
    ("until_s", "expected"), [(13, [VALID, VALID]), (19, [VALID, MISSED]), (28, [UNKNOWN, MISSED])]
)
@pytest.mark.parametrize("listens", [False, True])
def test_the_last_user_sets_the_recovery_time(listens, until_s, expected):
    script = listener(deaf_until_s=until_s) if listens else shopper("is redirected", until_s=until_s)
    *verdicts, users = judged(Crowd(script))
    assert (verdicts, users.served_again) == (expected, 20)
    assert users.after_s == pytest.approx(until_s - 10, abs=1.5)


@pytest.mark.parametrize("beside", ["", "snapshot", "heartbeats", "calls"])
def test_listeners_need_their_pushes(beside):
    *verdicts, users = judged(Crowd(listener(beside=beside), users=6), "< 3s")
    assert (verdicts, users.served_again) == ([VALID, VALID], 6)
    assert users.after_s == pytest.approx(2.4, abs=0.4)
    *verdicts, users = judged(Crowd(listener(beside=beside, deaf_until_s=999), users=6))
    assert (verdicts, users.affected, users.unserved) == ([UNKNOWN, MISSED], 6, VICTIMS)


@seeds
@pytest.mark.parametrize("mean_s", [0.5, 2, 8])
def test_pushes_at_random_times_leave_nobody_unserved(mean_s, seed):
    script = listener(gap_s=lambda user: user.crowd.rng.expovariate(1 / mean_s))
    case = Crowd(script, users=50, seed=seed).case()
    assert not case.impacts[0].unserved
    assert max((least_s for least_s, _ in case.impacts[0].user_bounds_s.values()), default=0) < 3


@pytest.mark.parametrize("since_s", [10, 30, 999])
def test_each_fault_has_its_own_users(since_s):
    crowd = Crowd(shopper("is redirected", since_s=since_s), faults=((10, 12), (30, 32)), end_s=55)
    _, limit, first, second = judged(crowd)
    assert (first.unserved, second.unserved) == (VICTIMS * (since_s == 10), VICTIMS * (since_s == 30))
    assert (first.affected, second.affected, limit == VALID) == (20, 20, since_s == 999)


def test_a_rare_request_that_meets_every_fault_was_not_down_in_between():
    def script(user):
        for second in itertools.count():
            yield from user.request(PAGE, fails=user.crowd.is_down)
            if user.number or second in (0, 11, 21, 31):
                yield from user.request(ORDER, fails=user.crowd.is_down)
            yield 0.99

    assert judged(Crowd(script, faults=((10, 12), (20, 22), (30, 32)), end_s=50))[:2] == (VALID, VALID)


@seeds
def test_work_that_is_done_at_any_time_is_no_interruption(seed):
    def script(user):
        while user.number > 15 or user.now_s < 10.5 + user.number:
            yield from user.request(PAGE)
            yield from user.think(0.5)
        yield from user.idle()

    assert judged(Crowd(script, seed=seed))[:2] == (VALID, VALID)


def test_greetings_do_not_fall_silent():
    def script(user):
        yield from user.connect()
        for second in itertools.count():
            if second in (0, 2):
                user.push()
            yield from user.request(CALL)
            yield 1

    assert not Crowd(script, users=60, faults=()).case().unplanned_outages


def test_a_stall_of_the_generator_misses_no_limit():
    crowd = Crowd(listener(deaf_until_s=19))
    crowd.evidence.stalls.record(Stall(crowd.start_s + 12.5, crowd.start_s + 19, 6.5))
    assert judged(crowd)[1] == UNKNOWN


@pytest.mark.parametrize(
    ("script", "tolerance"), [(listener(deaf_until_s=999), f"unrecovered{{{TICK}}}"), (shopper("stops"), "early-end")]
)
def test_unserved_users_can_be_tolerated_but_meet_no_limit(script, tolerance):
    crowd = Crowd(script, users=6)
    crowd.facts["tolerate"] = [tolerance]
    verdict, limit, _ = judged(crowd)
    assert verdict == VALID != limit


@pytest.mark.parametrize(("deaf_until_s", "end_s", "what"), [(0, 30, None), (999, 30, Wait.RECOVERY), (999, 55, None)])
def test_the_load_waits_a_while_for_unserved_users(deaf_until_s, end_s, what):
    case = Crowd(listener(deaf_until_s=deaf_until_s), users=6, end_s=end_s).case()
    found = awaited(case.outages.requests, case.faults)
    assert (found and found.what) == what


@pytest.mark.parametrize("harm", ["", "is redirected", "idles"])
def test_users_must_also_be_served_after_an_outage_without_a_fault(harm):
    crowd = Crowd(shopper(harm))
    crowd.faults = []
    case = crowd.case(recovery="< 4s")
    is_found = UNSERVED_USERS in {found.kind for found in liveness.assess(case).observations}
    assert (is_found, thresholds.assess(case).verdict == VALID) == (bool(harm), not harm)


def test_a_rare_push_beside_calls_does_not_prolong_the_recovery():
    def script(user):
        yield from user.connect()
        for second in itertools.count():
            if second in (0, 26, 38):
                user.push()
            yield from user.request(CALL, fails=user.crowd.is_down)
            yield 1

    assert judged(Crowd(script))[:2] == (VALID, VALID)


def test_one_time_work_does_not_fall_silent():
    def script(user):
        while user.number or user.now_s < 8:
            yield from user.request(PAGE if user.number else ORDER)
            yield 0.1
        yield from user.idle()

    assert not Crowd(script, users=2, faults=()).case().unplanned_outages


@seeds
@pytest.mark.parametrize("lengths_s", [[30], [4, 30], [0.02, 0.02, 4, 30]], ids=str)
@pytest.mark.parametrize("end_s", [30, 60])
def test_users_in_a_long_poll_are_not_unserved(lengths_s, end_s, seed):
    def script(user):
        yield from user.request("GET /sync")
        while True:
            takes_s = user.crowd.rng.choice(lengths_s)
            fails = user.now_s < 12 and user.now_s + takes_s > 10
            yield from user.request(
                "GET /sync", fails=fails, takes_s=max(10.01 - user.now_s, 0.005) if fails else takes_s
            )
            yield 0.5 * fails

    (impact,) = Crowd(script, seed=seed, end_s=end_s).case().impacts
    assert not impact.unserved
    assert impact.recovery_at_least_s < 2.5


@pytest.mark.parametrize("times_s", [(), (3,), (3, 30), (2, 9, 25)], ids=str)
def test_quiet_subscribers_beside_callers_stay_valid(times_s):
    def subscriber(user):
        yield from user.connect()
        for second in itertools.count():
            if user.crowd.is_down:
                yield from user.connect()
            if second in times_s:
                user.push()
            yield 1

    *verdicts, users = judged(Crowd(lambda user: subscriber(user) if user.number % 2 else shopper()(user)))
    assert (verdicts, users.unserved) == ([VALID, VALID], 0)


def test_listeners_with_a_login_recover_and_end_the_load():
    def script(user):
        user.crowd.account.start_requests.add(CALL)
        user.crowd.account.started += 1
        yield from user.request(CALL)
        yield from listener()(user)

    case = Crowd(script, users=6, end_s=30).case(recovery="< 3s")
    assert (thresholds.assess(case).verdict, awaited(case.outages.requests, case.faults)) == (VALID, None)
    assert faults_check.assess(case).evidence["faults"][0]["succeeded_before"]


@pytest.mark.parametrize(("ticks_from_s", "limit"), [(0, VALID), (39, MISSED)])
def test_a_rare_push_beside_frequent_ones_does_not_prolong_the_recovery(ticks_from_s, limit):
    assert judged(ticks_and_alerts(ticks_from_s=ticks_from_s))[:2] == (VALID, limit)


def silences(case):
    return [found for found in liveness.assess(case).observations if found.kind == SILENCE]


@pytest.mark.parametrize(
    ("deaf_until_s", "faults", "is_noted"), [(999, (), True), (0, (), False), (20, (), False), (999, [(10, 12)], False)]
)
def test_pushes_that_cease_for_some_without_a_fault_are_noted(deaf_until_s, faults, is_noted):
    case = Crowd(listener(deaf_until_s=deaf_until_s), users=6, faults=faults).case(recovery="< 6s")
    assert [(found.subject, found.text[:6]) for found in silences(case)] == [(TICK, "2 of 6")] * is_noted
    assert thresholds.assess(case).verdict == (MISSED if faults else VALID)


@seeds
@pytest.mark.parametrize("mean_s", [0.5, 2, 8])
def test_pushes_at_random_times_do_not_cease(mean_s, seed):
    script = listener(gap_s=lambda user: user.crowd.rng.expovariate(1 / mean_s))
    assert not silences(Crowd(script, users=50, seed=seed, faults=()).case())


@pytest.mark.parametrize(("alerts_until_s", "end_s", "unserved"), [(999, 75, 0), (30, 63, 0), (30, 75, 4)])
def test_a_rare_push_that_nobody_gets_for_three_gaps_after_the_heal_is_lost(alerts_until_s, end_s, unserved):
    verdict, _, users = judged(ticks_and_alerts(alerts_until_s=alerts_until_s, end_s=end_s))
    assert (verdict, users.unserved) == (UNKNOWN if unserved else VALID, unserved)


@pytest.mark.parametrize("end_s", [41, 50, 63, 75, 110])
@pytest.mark.parametrize("way", [{}, {"drops": False}, {"has_snapshot": True}], ids=str)
@pytest.mark.parametrize("victims", [0, 1, 4])
def test_no_run_is_so_short_that_a_lost_rare_push_meets_a_limit(victims, way, end_s):
    case = ticks_and_alerts(alerts_until_s=30, end_s=end_s, victims=victims, **way).case(recovery="< 15s")
    (impact,) = case.impacts
    assert sum(found.users for found in (*impact.waiting, *impact.unserved)) == victims
    assert (thresholds.assess(case).verdict == VALID) == (not victims)
    if "drops" not in way:
        assert (impact.users.served_again, impact.users.waiting + impact.users.unserved) == (8 - victims, victims)


def test_a_push_that_is_not_due_yet_is_only_noted_without_a_limit():
    case = ticks_and_alerts(end_s=38).case(recovery="< 15s")
    assert (liveness.assess(case).verdict, thresholds.assess(case).verdict) == (VALID, UNKNOWN)
    assert [found.subject for found in silences(case)] == [ALERT]


@pytest.mark.parametrize(("victims", "end_s", "what"), [(0, 75, None), (1, 75, Wait.PUSH), (1, 110, None)])
def test_the_load_waits_until_a_rare_push_comes_or_is_lost(victims, end_s, what):
    case = ticks_and_alerts(alerts_until_s=30, end_s=end_s, victims=victims).case()
    found = awaited(case.outages.requests, case.faults)
    assert (found and found.what) == what


@pytest.mark.parametrize("faults", [[(10, 12)], [(10, 12), (20, 22)]], ids=len)
@pytest.mark.parametrize("beside", ["", "greeting", "second drop"])
def test_a_new_connection_is_no_service(beside, faults):
    def script(user):
        while True:
            yield from user.connect()
            if beside == "greeting":
                user.push("rpc push hello")
            elif beside and user.now_s > 10:
                user.service.note_connection_failure(DIAL, user.now_ns, user.now_ns)
                yield from user.connect()
            while not user.crowd.is_down:
                if user.number < 2:
                    user.push()
                yield 0.25

    verdict, limit, *each = judged(Crowd(script, users=8, faults=faults))
    assert (verdict, limit) == (VALID, VALID)
    assert {(users.affected, users.served_again, users.reconnected) for users in each} == {(8, 2, 6)}


@pytest.mark.parametrize("end_s", [30, 33, 36])
def test_users_that_time_out_on_different_routes_are_all_counted(end_s):
    def script(user):
        name = ORDER if user.number % 2 else PAGE
        while True:
            hangs = user.number < 10 and user.now_s > 12
            yield from user.request(name, fails=hangs or user.crowd.is_down, takes_s=5 if hangs else 0.005)
            yield from user.think(0.5)

    *_, users = judged(Crowd(script, users=14, end_s=end_s))
    assert (users.served_again, users.unserved) == (4, 10)


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("think_s", [1, 2])
def test_the_short_waits_of_a_fault_do_not_make_its_long_ones_usual(think_s, seed):
    faults = (10, 11.5), (50, 51.5)  # in between, each user has quick replies on both routes again
    delayed = {fault: set() for fault in faults}

    def script(user):
        while True:
            takes_s = user.crowd.rng.uniform(0.005, 0.02)
            for fault in faults:
                if fault[0] <= user.now_s < fault[1]:
                    takes_s += fault[1] - user.now_s
                    if takes_s > 1:
                        delayed[fault].add(user.number)
            yield from user.request(user.crowd.rng.choice((PAGE, ORDER)), takes_s=takes_s)
            yield from user.think(think_s)

    verdict, _, *users = judged(Crowd(script, seed=seed, faults=faults, end_s=70))
    assert (verdict, [one.affected for one in users]) == (VALID, [len(delayed[fault]) for fault in faults])


@seeds
def test_users_whose_first_redirect_waited_for_a_slow_start_are_not_served_again(seed):
    def script(user):
        for name in itertools.cycle(["GET /bills", "GET /balance"]):
            takes_s = 30 - user.now_s if user.crowd.is_down else 0.005
            yield from user.request(name, takes_s=takes_s, leads_to="/login" * (user.now_s >= 10))
            yield from user.think(2)

    crowd = Crowd(script, users=6, seed=seed, faults=((10, 28),), end_s=45)
    users = judged(crowd)[2]
    assert (users.affected, users.redirected, users.served_again) == (6, 6, 0)
    assert {crowd.account.unserved[crowd.ns(at_s) // 10**9] for at_s in range(31, 44)} == {6}


def test_a_user_whose_first_failure_has_a_new_name_is_affected():
    def script(user):
        while True:
            is_new = user.crowd.is_down and user.number < VICTIMS and user.number not in user.crowd.harmed
            yield from user.request("POST /thanks" if is_new else ORDER, fails=user.crowd.is_down)
            yield from user.think(1)

    verdict, _, users = judged(crowd := Crowd(script))
    assert (verdict, users.affected, users.served_again) == (VALID, len(crowd.harmed), len(crowd.harmed))


@pytest.mark.parametrize("tries_again", [False, True])
def test_redirects_to_a_login_that_refused_the_users_are_found(tries_again):
    def script(user):
        user.crowd.account.start_requests.add("POST /login")
        is_refused = user.number < VICTIMS
        yield from user.request("POST /login", fails=is_refused)
        for _ in range(5):
            yield from user.request(ORDER, leads_to="/login" * is_refused)
        if tries_again:
            yield from user.request("POST /login")

    case = Crowd(script, faults=()).case()
    found = unreached_pages(case.latency, case.info)
    assert [(note.kind, note.subject) for note in found] == ([] if tries_again else [(SENT_TO_LOGIN, ORDER)])


@pytest.mark.parametrize("failures", [1, 2, 20])
def test_the_limit_that_is_said_to_fail_the_run_does(failures):
    def script(user):
        for number in range(10):
            yield from user.request(ORDER, fails=number == 5 and user.number < failures)
            yield 3

    (note,) = failed_requests(Crowd(script, faults=()).case())
    limit = note.next_step.partition("'fail_ratio ")[2].partition("'")[0]
    assert thresholds.assess(Crowd(script, faults=()).case(fail_ratio=limit)).verdict == MISSED


def test_requests_that_were_cut_off_are_not_blamed_on_the_error_of_others():
    def script(user):
        yield from user.request(PAGE)
        yield from user.request(ORDER, fails=True, takes_s=999 if user.number < 7 else 0.005)

    case = Crowd(script, faults=()).case()
    (note,) = FailedLoad(case, case.latency).observations()
    assert (note.kind, re.findall(r"\d+", note.text)[:3]) == (FAILED_NAME, ["20", "7", "13"])


def test_the_end_of_a_long_outage_does_not_make_its_first_waits_ordinary():
    def script(user):
        while not user.crowd.is_down:
            yield from user.request(PAGE)
            yield from user.think(0.1)
        while user.number == 0 and user.now_s < 24:
            yield from user.request(PAGE, fails=True, takes_s=5)
        yield from user.request(PAGE, takes_s=2)
        while True:
            yield from user.request(PAGE)
            yield from user.think(0.1)

    *_, users = judged(Crowd(script, users=6, end_s=40))
    assert users.affected == 6

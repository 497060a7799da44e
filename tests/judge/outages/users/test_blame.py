"""A finding names what happened. Each healthy case has a twin that must not pass."""

import itertools

import pytest

from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.ending import awaited
from swarmproof.judge.outages.periods import HUNG, SILENT
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.report.pages.series import served_series
from swarmproof.report.summary import summary_of
from swarmproof.report.topics.recovery import describe_users, users_of, users_text
from tests.judge.outages.cases.curves import Load
from tests.judge.outages.cases.sessions import CALL
from tests.judge.outages.simulator.crowd import Crowd
from tests.judge.outages.users.report_contents import contents_of
from tests.judge.outages.users.simulated_users import ORDER, PAGE, judged, seeds, shopper


@seeds
@pytest.mark.parametrize(
    ("is_sent", "until_s", "expected"),
    [(True, 17, {(HUNG, True)}), (True, 99, {(HUNG, False)}), (False, 17, {(SILENT, True)})],
)
def test_a_slow_request_is_not_silent(is_sent, until_s, expected, seed):
    """Slow first replies make a wait of 5 s look usual."""

    def script(user):
        yield from user.request(ORDER, takes_s=2)
        while True:
            yield from user.request(PAGE)
            locked_s = until_s - user.now_s if 12 < user.now_s < until_s else 0
            yield 0 if is_sent else locked_s
            yield from user.request(ORDER, takes_s=0.05 + locked_s * is_sent)
            yield from user.think(0.5)

    outages = Crowd(script, users=6, faults=(), seed=seed, end_s=17 if until_s == 99 else 28).case().unplanned_outages
    assert {(outage.symptom, outage.has_ended) for outage in outages} == expected


@pytest.mark.parametrize(
    ("last", "until_s", "unserved"),
    [("reply", 16, 0), ("rare failure", 16, 0), ("reply", 9.9, 3), ("login page", 16, 3), ("greeting", 16, 3)],
)
def test_a_user_that_has_finished_after_the_heal_was_served(last, until_s, unserved):
    def uploader(user):
        while user.now_s < until_s:
            yield from user.request(ORDER, fails=user.crowd.is_down)
            if last == "rare failure" and user.crowd.is_down:
                yield from user.request(PAGE, fails=True)
            yield 0.8
        if last == "login page":
            yield from user.request(ORDER, fails=True)
            yield from user.request("GET /login")
        elif last == "greeting":
            yield from user.connect()
            user.push()
        yield from user.idle()

    verdict, _, users = judged(Crowd(lambda user: uploader(user) if user.number < 3 else shopper()(user)))
    assert (verdict, users.unserved) == (UNKNOWN if unserved else VALID, unserved)


def led_to(destination, **options):
    def script(user):
        while True:
            yield from user.request(PAGE, fails=user.crowd.is_down)
            yield from user.request("GET /start", fails=user.crowd.is_down, leads_to=destination(user))
            yield from user.think(0.7)

    verdict, _, users = judged(Crowd(script, **options))
    return verdict, users.redirected


@seeds
@pytest.mark.parametrize("logged_out", [0, 2, 20])
def test_the_next_step_of_an_onboarding_is_no_logout(logged_out, seed):
    def destination(user):
        step = ["/profile", "/team", "/billing", "/dashboard"][min(int(user.now_s / 5), 3)]
        return "/login" if user.number < logged_out and user.now_s > 10 else step

    assert led_to(destination, seed=seed) == (UNKNOWN if logged_out else VALID, logged_out)


def test_a_logout_in_two_steps_is_no_onboarding():
    assert led_to(lambda user: "/home" if user.now_s < 10 else "/expired" if user.now_s < 14 else "/login")[1] == 20


def test_a_route_that_once_led_back_hides_no_late_logout():
    def destination(user):
        is_sold_out = user.number == 0 and (3 < user.now_s < 5 or user.now_s > 12)
        return "/login" if user.now_s > 15 + 3 * (user.number == 0) else "/sorry" if is_sold_out else "/thanks"

    assert led_to(destination) == (UNKNOWN, 20)


def test_a_route_that_alternates_hides_no_late_logout():
    def destination(user):
        return "/first" if user.now_s < 2 else "/login" if user.now_s > 15 else user.crowd.rng.choice(["/a", "/b"])

    assert led_to(destination) == (UNKNOWN, 20)


@pytest.mark.parametrize("never_served", [0, 2])
def test_the_users_that_the_chart_shows_in_an_outage_were_affected(never_served):
    """For three users, the outage begins with a wait that is ordinary."""

    def script(user):
        while user.number < never_served:
            yield from user.request(ORDER, fails=True)
            yield 1
        for step in itertools.count():
            is_slow = user.number > 16 and step in (6, 17)
            yield max(19.5 - user.now_s, 0) * (is_slow and step == 17)
            yield from user.request(PAGE, fails=user.crowd.is_down, takes_s=2 if is_slow else 0.005)
            yield 0.9

    *_, users = judged(Crowd(script, faults=((20, 80),), end_s=100))
    assert (users.affected, users.served_again) == (20 - never_served,) * 2


@pytest.mark.parametrize(
    ("before_per_s", "limit", "verdict"),
    [
        (15, (10, 100), UNKNOWN),  # the baseline fitted into the burst
        (5, (10, 1), UNKNOWN),  # the load has risen
        (15, (10, 5), INVALID),
        (15, (2, 50), INVALID),
        (15, (20, 100), VALID),
    ],
)
def test_a_rate_limit_is_due_to_the_fault_only_if_it_would_have_refused_the_baseline(before_per_s, limit, verdict):
    def script(user):
        per_s, tokens = limit
        while user.now_s < 12:
            yield from user.request(CALL, fails=user.crowd.is_down, takes_s=0.001)
            yield 1 / before_per_s
        while True:
            is_refused = (tokens := tokens + per_s / 15) < 1
            tokens -= not is_refused
            yield from user.request(CALL, fails=is_refused, takes_s=0.001)
            if is_refused:
                user.crowd.evidence.note_overload(CALL, user.now_ns)
            yield 1 / 15

    assert liveness.assess(Crowd(script, users=1, end_s=60).case()).verdict == verdict


@seeds
@pytest.mark.parametrize(("until_s", "is_late"), [(99, False), (32, True)])
def test_a_gap_between_waves_of_failures_is_no_recovery(until_s, is_late, seed):
    def script(user):
        while user.number > 3 and user.now_s < until_s:
            is_refused = user.now_s > 10
            yield from user.request(PAGE, fails=is_refused, takes_s=2 if is_refused else 0.005)
            yield user.crowd.rng.uniform(1, 3) if is_refused else 0.5
        while True:
            yield from user.request(PAGE, fails=user.crowd.is_down)
            yield from user.think(0.5)

    outage = Crowd(script, users=40, end_s=53, seed=seed).case().impacts[0].outages[PAGE]
    assert (outage.state, outage.is_late) == (State.FAILS, is_late)


def test_the_pauses_of_a_rare_request_are_no_waves():
    def script(user):
        while True:
            yield from user.request(PAGE, fails=10 < user.now_s < 29)
            yield 4

    assert Crowd(script, end_s=35).case().impacts[0].outages[PAGE].is_late


def logged_out(*, redirected_until_s=999, failing_until_s=999, is_new=False):
    def script(user):
        while True:
            leads_to = "/login" * (10 < user.now_s < redirected_until_s)
            yield from user.request(PAGE, fails=user.crowd.is_down, leads_to=leads_to)
            if user.now_s > 12 or not is_new:
                for name in (ORDER, "POST /reply"):
                    yield from user.request(name, fails=10 < user.now_s < failing_until_s)
            yield from user.think(1)

    return Crowd(script, users=6, end_s=55)


@pytest.mark.parametrize("is_new", [False, True])
@pytest.mark.parametrize("until_s", [0, 30, 999])
def test_a_logout_is_named_and_ends_the_wait_for_the_requests_that_it_fails(until_s, is_new):
    case = logged_out(redirected_until_s=until_s, is_new=is_new).case()
    result, wait = liveness.assess(case), awaited(case.outages.requests, case.faults)
    assert (result.verdict, "/login" in result.headline.sentence) == (UNKNOWN if is_new else INVALID, until_s == 999)
    assert (wait is None or wait.is_capped) == (until_s == 999 or not is_new)


@pytest.mark.parametrize("way", ["tolerated", "another class", "recovered"])
def test_unrelated_redirects_explain_no_failure(way):
    crowd = logged_out(failing_until_s=30 if way == "recovered" else 999)
    crowd.facts["tolerate"] = [f"unrecovered{{{PAGE}}}"] * (way == "tolerated")
    for name in (ORDER, "POST /reply") * (way == "another class"):
        crowd.evidence.load.classes["Other"].requests[name] = crowd.account.requests.pop(name)
    result = liveness.assess(crowd.case())
    assert (result.verdict, "/login" in result.headline.sentence) == (INVALID, False)


def test_a_late_recovery_also_shows_the_users_that_never_got_back():
    contents = contents_of(logged_out(failing_until_s=30))
    assert describe_users(users_of(contents)) in repr(summary_of(contents))


@pytest.mark.parametrize("harm", ["", "is redirected"])
def test_visitors_are_counted_as_visits(harm):
    crowd = Crowd(shopper(harm), users=4)
    for _ in range(120):
        crowd.account.count_visit()
    crowd.account.failed_visits.update(crowd.ns(at_s) // 10**9 for at_s in (5, 10, 11, 11, 30))
    contents = contents_of(crowd)
    users = users_of(contents)
    assert (users.visits, users.failed_visits, users.present, users.affected) == (120, 3, 0, 0)
    assert users_text(contents, contents.faults[0]) == "3 of 120 visits failed"
    assert not served_series(contents)
    check = contents.stored.check("liveness")
    assert (check.verdict, "visitors" in check.reason) == (UNKNOWN if harm else VALID, bool(harm))


@pytest.mark.parametrize("is_push", [False, True])
def test_a_gap_that_no_request_spans_remains_a_silence(is_push):
    def script(user):
        yield from user.connect() if is_push else user.request(ORDER, takes_s=2)
        while True:
            if 12 < user.now_s < 30:
                yield 30 - user.now_s
                yield from () if is_push else user.request(ORDER, takes_s=2)
            if is_push:
                user.push()
            else:
                yield from user.request(ORDER)
            yield 0.3

    assert [outage.symptom for outage in Crowd(script, faults=()).case().unplanned_outages] == [SILENT]


def test_timeouts_that_last_to_the_end_are_no_recovery_although_they_were_sent_earlier():
    def takes_s(at_s):
        return 3 if 5 < at_s < 36.9 and int(at_s * 20) % 4 else 0.005

    load = Load(0, end_s=40).send(PAGE, 20, fails=lambda at_s: takes_s(at_s) > 1, takes=takes_s)
    outage = load.case().impacts[0].outages[PAGE]
    assert (outage.state, outage.is_late) == (State.FAILS, False)

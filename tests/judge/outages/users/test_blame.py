"""A finding names what happened. Each healthy case has a twin that must not pass."""

import itertools

import pytest

from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.outages.periods import HUNG, SILENT
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from tests.ground_truth.simulator.crowd import Crowd
from tests.judge.outages.test_reconnects import CALL
from tests.judge.outages.users.test_fates import ORDER, PAGE, judged, seeds, shopper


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

    assert liveness.check(Crowd(script, users=1, end_s=60).case()).verdict == verdict

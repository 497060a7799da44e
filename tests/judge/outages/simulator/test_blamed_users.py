"""Which failures and redirects of single users count against a fault."""

import itertools

import pytest

from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.simulator.crowd import Crowd
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.properties import violations
from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load, Scenario, Server
from tests.judge.outages.users import rows

pytestmark = pytest.mark.further


@pytest.mark.parametrize(
    ("failed_reads_s", "late_writes_s", "unserved"),
    [
        pytest.param({4}, {23}, 0, id="another route fails now and then"),
        pytest.param({36}, {23}, 0, id="it does so only after the deadline"),
        pytest.param(set(), {23}, 1, id="nothing else fails"),
        pytest.param({25}, {23}, 1, id="it fails only before the deadline"),
        pytest.param({4, 5}, {23}, 1, id="it had an outage"),
        pytest.param({4}, set(range(23, 40, 3)), 1, id="too many for chance"),
    ],
)
def test_a_rare_route_may_fail_as_often_as_the_others(failed_reads_s, late_writes_s, unserved):
    def script(user):
        for at_s in itertools.count():
            is_victim, is_down = user.number == 0 and at_s > 10, user.crowd.is_down
            yield from user.request(READ, fails=is_down or (user.number == 1 and at_s in failed_reads_s))
            if not is_victim:
                yield from user.request(WRITE, fails=is_down)
            elif is_down or at_s in late_writes_s:
                yield from user.request(WRITE, fails=True)
            yield from user.sleep(at_s + 1.2 - user.now_s)

    assert Crowd(script, users=4, faults=((10, 21.9),)).case().impacts[0].users.unserved == unserved


@pytest.mark.parametrize(
    ("redirected_s", "lingers"),
    [({18}, False), ({17, 18}, True), ({15, 18}, True), ({4, 17, 18}, False), ({21, 22}, False)],
)
def test_the_recovery_lasts_until_a_users_second_redirect(redirected_s, lingers):
    def script(user):
        for at_s in itertools.count():
            page = "/login" if user.number == 0 and at_s in redirected_s else ""
            yield from user.request(READ, fails=user.crowd.is_down, leads_to=page)
            yield from user.sleep(0.995)

    impact = Crowd(script, users=3).case().impacts[0]
    assert (impact.recovery_at_least_s < 3, impact.recovery_s >= 8) == (True, lingers)


def test_users_that_exceed_a_rate_limit_anyway_miss_no_recovery_limit():
    load = Load(10, names=(READ, "GET /cart", WRITE, "GET /receipt"), rate="4")
    scenario = Scenario((load,), Server(0.05, limit=3), (Fault(12, 13),), (Harm(Effect.REFUSE, 12, 13),))
    run = play(scenario._replace(stalls=((13.4, 13.9),), run_time_s=43, limits=("recovery<6s",), seed=106))
    assert (violations(run), run.result.limits) == ([], (None,))


@pytest.mark.parametrize("tries_between", [False, True])
def test_retries_in_two_faults_do_not_show_an_outage_between_them(tries_between):
    def script(user):
        while True:
            is_victim = user.number == 0 and 10 < user.now_s < 20
            if not is_victim or user.crowd.is_down or tries_between:
                for _ in range(4 if is_victim else 1):
                    yield from user.request(READ, fails=is_victim or user.crowd.is_down)
            yield from user.sleep(1 if is_victim else 0.5)

    first = Crowd(script, users=4, faults=((10, 12), (18, 20))).case().impacts[0]
    assert (first.recovery_at_least_s > 6) == tries_between


def waited(first_s, last_s):
    return rows.served(rows.wait(first_s, last_s, served_s=first_s - 1))


@rows.cases(
    {
        "after the heal": (rows.run(waited(15, 19)), (19, False)),
        "as long as the deadline allows": (rows.run(waited(15, 26)), (26, True)),
        "briefly": (rows.run(waited(15, 17)), (None, False)),
        "in a stall": (rows.run(waited(15, 19), stall=(15, 18.5)), (None, False)),
        "during the fault": (rows.run(waited(15, 19), faults=[(10, 25)]), (None, False)),
        "after the deadline": (rows.run(rows.served(rows.wait(23, 35, previous_s=11))), (None, False)),
        "into the next fault": (rows.run(waited(15, 19), faults=[(10, 12), (17, 19)]), (None, False)),
        "on a slow route": (rows.run(waited(15, 19), sent=[(rows.ORDER, 3, 6, OK)] * 5), (None, False)),
        "for a push": (rows.run(rows.served(rows.no_pushes(15, 19))), (None, False)),
    }
)
def test_the_recovery_lasts_through_a_hang_of_one_user(case, expected):
    impact = case.impacts()[0]
    assert (max(impact.harmed_until_s.values(), default=None), bool(impact.unserved)) == expected


def test_a_failure_after_the_next_fault_does_not_prolong_the_first():
    def script(user):
        for at_s in itertools.count():
            is_rare = at_s in (3, 31)
            yield from user.request(WRITE if is_rare else READ, fails=user.crowd.is_down or at_s == 31)
            yield from user.sleep(0.995)

    assert Crowd(script, users=1, faults=((10, 12), (26, 28)), end_s=50).case().impacts[0].recovery_at_least_s < 3


STRAY, VICTIM = rows.served(rows.failures(5, name=rows.NEW)), rows.failures(11, 14, 3)


@rows.cases(
    {
        "a failure elsewhere": ([VICTIM, STRAY], False),
        "a redirect elsewhere": ([VICTIM, rows.served(rows.redirects(5, name=rows.NEW))], True),
        "another victim of the route": ([VICTIM, rows.failures(30)], True),
        "a redirected user": ([rows.redirects(13), STRAY], True),
        "more than its baseline can hide": ([rows.failures(11, 30, 5), *[STRAY] * 30], True),
    }
)
def test_only_failures_elsewhere_excuse_a_few_on_a_rare_route(case, expected):
    assert bool(rows.run(*case).impacts()[0].unserved) == expected


@rows.cases(
    {
        "nothing failed": ((rows.failures, [OK]), False),
        "something failed": ((rows.failures, [OK, FAILED]), True),
        "redirects count as successes": ((rows.redirects, [OK]), True),
    }
)
def test_the_requests_between_two_faults_show_whether_retries_went_on(case, expected):
    attempts, outcomes = case
    sent = [(rows.ORDER, 20, 20.01, outcome) for outcome in outcomes]
    run = rows.run(rows.served(attempts(11, 31, 20)), faults=[(10, 12), (30, 32)], sent=sent, end_s=55)
    assert bool(run.impacts()[0].unserved) == expected

"""The default limit on failures. For 60 s, a Shopper's `GET /page` succeeds 20 times a second."""

import math
import re
import shlex
import string
from fractions import Fraction

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.load.failed_load import FailedLoad
from swarmproof.judge.checks.observations import failed_requests
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.checks.performance.default_limit.evaluation import chance_of_at_least
from swarmproof.judge.history import History
from swarmproof.judge.limit_language.limits import split_limits
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from tests.judge.limits.load import ns

LENGTH_S = 60
KILL = FaultRecord(1, "kill", "app", "app", requested_ns=ns(30), took_effect=True, effect_ns=ns(30), healed_ns=ns(32))


class Shop:
    def __init__(self, pages=20 * LENGTH_S):
        self.recorder, self.evidence = LatencyRecorder(), Evidence()
        self.send("GET /page", pages)

    def send(self, name, count, outcome=OK, during=(0, LENGTH_S), sender="Shopper"):
        for number in range(count):
            at_s = during[0] + (during[1] - during[0]) * number / count
            self.recorder.record(name, ns(at_s), ns(at_s), ns(at_s + 0.01), outcome, sender)
            self.evidence.load.classes[sender].count_request(name, outcome)
        return self

    def fail(self, name, count, **where):
        return self.send(name, count, FAILED, **where)

    def hang(self, count):
        for _ in range(count):
            self.recorder.cancelled("GET /page", ns(5), ns(5), ns(LENGTH_S - 0.001), "Shopper")
        return self

    def store(self):
        store = LatencyStore(None, ns(0), ns(LENGTH_S))
        store.add(self.recorder.take() | {"evidence": self.evidence.take()})
        return store


def assessed(store, limits="", tolerate=(), faults=(), *, has_default=True):
    facts = {"thresholds": split_limits(limits), "tolerate": list(tolerate), "has_default_limit": has_default}
    return thresholds.assess(Case(History([]), latency=store, facts=facts, faults=list(faults)))


def default_of(shop, *arguments, **options):
    """Return whether the default holds, or "absent"."""
    row = assessed(shop.store(), *arguments, **options).evidence.get("default")
    return row["holds"] if row else "absent"


@pytest.mark.parametrize(
    ("pages", "failed", "holds"), [(1188, 12, False), (1189, 11, True), (3, 1, True), (100, 2, False), (1, 311, False)]
)
def test_under_one_per_cent_may_fail_or_one_request(pages, failed, holds):
    assert default_of(Shop(pages).fail("GET /page", failed)) is holds


@pytest.mark.parametrize(("ok", "failed", "holds"), [(0, 1, True), (18, 2, True), (15, 5, False), (300, 8, True)])
def test_a_route_misses_it_only_beyond_chance(ok, failed, holds):
    assert default_of(Shop().send("POST /pay", ok).fail("POST /pay", failed)) is holds


@pytest.mark.parametrize(("failed", "holds"), [(2, True), (3, False)])
def test_leaving_out_the_successes_around_a_fault_makes_no_miss(failed, holds):
    shop = Shop(0).send("GET /page", 140, during=(0, 29)).send("GET /page", 140, during=(31, 40))
    shop.fail("GET /page", failed, during=(5, 25))
    assert default_of(shop, faults=[KILL]) is holds


@pytest.mark.parametrize(("failed", "holds"), [(2, True), (9, False)])
def test_many_successes_around_a_fault_hide_no_failures_beyond_chance(failed, holds):
    shop = Shop(0).send("GET /page", 140, during=(0, 29)).send("GET /page", 2000, during=(31, 40))
    assert default_of(shop.fail("GET /page", failed, during=(5, 25)), faults=[KILL]) is holds


@pytest.mark.parametrize(("others", "holds"), [(0, False), (26, True)])
def test_chance_explains_more_among_many_routes(others, holds):
    shop = Shop().send("POST /pay", 9).fail("POST /pay", 3)
    for number in range(others):
        shop.send(f"GET /{chr(ord('a') + number)}", 5)
    assert default_of(shop) is holds


@pytest.mark.parametrize(("failed", "requests"), [(2, 2), (3, 12), (25, 1000), (30, 3000), (400, 500)])
def test_the_chance_is_the_binomial_tail(failed, requests):
    below = sum(math.comb(requests, count) * 99 ** (requests - count) for count in range(failed))
    assert chance_of_at_least(failed, requests) == pytest.approx(float(1 - Fraction(below, 100**requests)))


def with_broken(names, working):
    shop = Shop()
    for name in names:
        shop.fail(name, 8 // len(names))
    return shop.send(working, 900 if "v1" in working else 30)


BROKEN = {
    "GET /orders/#": lambda: with_broken([f"GET /orders/{number}" for number in range(8)], "GET /orders/99"),
    "GET /v2/notes": lambda: with_broken(["GET /v2/notes"], "GET /v1/notes"),
    "GET (other names)": lambda: with_broken(["GET (other names)"], "GET (other names)"),
    "GET /search#": lambda: with_broken([f"GET /search?q={letter}" for letter in "abcdefgh"], "GET /search?q=z"),
}


def advised(step):
    """Return the limits and the tolerances at the end of a next step."""
    words = shlex.split(re.sub(".* add ", "", step))
    given = list(zip(words[::2], words[1::2], strict=True))
    limits = ";".join(value for flag, value in given if flag == "--threshold")
    return limits, [value for flag, value in given if flag == "--tolerate"]


def with_flaky_routes(count):
    shop = Shop()
    for letter in string.ascii_lowercase[:count]:
        shop.send(f"GET /{letter}", 60).fail(f"GET /{letter}", 4)
    return shop


@pytest.mark.parametrize("route", BROKEN)
def test_a_broken_route_is_named(route):
    row = assessed(BROKEN[route]().store()).evidence["default"]
    assert (row["holds"], row["requests"]) == (False, [route])


@pytest.mark.parametrize(
    "shop",
    [
        *BROKEN.values(),
        lambda: Shop().fail("GET /page", 600),
        lambda: Shop(1).fail("GET /page", 311),
        lambda: Shop().fail("GET /page", 50).fail("GET /rare", 1),
        lambda: Shop().fail("GET /page", 13, during=(55, 60)),
        lambda: Shop().fail("GET /page", 11).fail("GET /a", 1).fail("GET /b", 1),
        lambda: with_flaky_routes(8),
    ],
)
def test_the_printed_option_accepts_these_failures_and_no_others(shop):
    store = shop().store()
    check = assessed(store, faults=[KILL])
    assert check.verdict == "missed"
    limits, tolerate = advised(check.headline.next_step)
    assert assessed(store, limits, tolerate, [KILL]).verdict in ("valid", "not applicable")
    assert default_of(shop().fail("GET /broken", 4), limits, tolerate, [KILL]) is False


def test_the_options_for_many_routes_are_cut_short():
    step = assessed(with_flaky_routes(26).store()).headline.next_step
    assert (step.count("--threshold"), step.endswith(" 16 more")) == (10, True)


@pytest.mark.parametrize("observe", [failed_requests, lambda case: FailedLoad(case, case.latency).observations()])
def test_the_advice_of_other_checks_accepts_no_other_route(observe):
    shop = Shop().fail("GET /missing", 90).fail("GET /gone", 90)
    store = shop.store()
    options = advised(next(observe(Case(History([]), latency=store))).next_step)
    assert assessed(store, *options).verdict == "valid"
    assert default_of(Shop().fail("GET /missing", 90).fail("GET /broken", 4), *options) is False


@pytest.mark.parametrize(
    ("limit", "holds"),
    [
        ("fail_ratio < 90%", "absent"),
        ("fail_ratio{*} < 90%", "absent"),
        ("fail_ratio over 5s < 90%", "absent"),
        ("fail_ratio without faults < 90%", "absent"),
        ("fail_ratio{/pay} < 90%", True),
        ("fail_ratio{class:Admin} < 90%", True),
        ("fail_ratio{class:Admin, /pay} < 90%", True),
        ("fail_ratio{class:Shopper} < 90%", False),
        ("fail_ratio{class:Shopper, /pay} < 90%", False),
        ("fail_ratio{/page} < 90%", False),
        ("fail_ratio{/typo} < 90%", False),
        ("fail_ratio > 0%", False),
        ("fail_ratio{/pay} >= 0.5%", False),
        ("fail_ratio >= 1%", "absent"),
        ("fail_ratio{/pay} > 40%", True),
        ("fail_ratio{/page} > 40%", False),
        ("unknown_ratio < 90%", False),
        ("p95 < 1s", False),
    ],
)
def test_a_limit_of_the_user_replaces_it_for_its_own_requests(limit, holds):
    shop = Shop().send("POST /pay", 60).send("POST /pay", 60, sender="Admin").fail("POST /pay", 60, sender="Admin")
    assert default_of(shop, limit) == holds


@pytest.mark.parametrize(
    ("limit", "failed", "verdict"),
    [("fail_ratio > 0%", 600, "missed"), ("fail_ratio > 0%", 1, "valid"), ("fail_ratio{/pay} > 90%", 600, "valid")],
)
def test_a_lower_limit_accepts_only_the_failures_that_it_demands(limit, failed, verdict):
    assert assessed(Shop().send("POST /pay", 5).fail("POST /pay", failed).store(), limit).verdict == verdict


@pytest.mark.parametrize(
    ("during", "limit", "tolerate", "holds"),
    [
        ((30, 42), "", [], True),
        ((20, 29), "", [], False),
        ((44, 60), "", [], False),
        ((20, 29), "fail_ratio before faults < 90%", [], True),
        ((44, 60), "fail_ratio before faults < 90%", [], False),
        ((44, 60), "fail_ratio after faults < 90%", [], True),
        ((44, 60), "", ["unrecovered"], True),
        ((20, 29), "", ["unrecovered"], False),
    ],
)
def test_a_fault_explains_failures_until_its_deadline(during, limit, tolerate, holds):
    assert default_of(Shop().fail("GET /page", 100, during=during), limit, tolerate, [KILL]) is holds


@pytest.mark.parametrize(("failed", "holds"), [(16, False), (6, True)])
def test_a_long_calm_does_not_dilute_new_failures_after_a_fault(failed, holds):
    shop = Shop().send("GET /page", 2000, during=(0, 30)).fail("GET /page", failed, during=(44, 60))
    assert default_of(shop, faults=[KILL]) is holds


@pytest.mark.parametrize(
    ("tolerance", "holds"),
    [
        ("failures", "absent"),
        ("overload", "absent"),
        ("failures{GET /orders/#}", True),
        ("overload{GET /orders/7}", True),
        ("failures{GET /page}", False),
        ("exceptions", False),
        ("outages", False),
    ],
)
def test_tolerated_failures_are_left_out(tolerance, holds):
    assert default_of(Shop().send("GET /orders/7", 600).fail("GET /orders/7", 60), "", [tolerance]) == holds


@pytest.mark.parametrize(("tolerate", "holds"), [([], False), (["outages"], True)])
def test_the_failures_of_a_tolerated_outage_are_left_out(tolerate, holds):
    shop = Shop(0).send("GET /page", 400, during=(0, 20)).fail("GET /page", 100, during=(20, 25))
    assert default_of(shop.send("GET /page", 700, during=(25, 60)), "", tolerate) is holds


@pytest.mark.parametrize(
    ("pages", "hung", "tolerate", "holds"),
    [(1200, 20, [], None), (1200, 5, [], True), (30, 1, [], True), (1200, 20, ["unrecovered"], True)],
)
def test_hung_requests_put_it_in_doubt(pages, hung, tolerate, holds):
    assert default_of(Shop(pages).hang(hung), "", tolerate) is holds


@pytest.mark.parametrize(
    ("during", "limit", "tolerate", "holds"),
    [
        ((0, 25), "", [], None),
        ((30, 35), "", [], True),
        ((0, 25), "unknown_ratio < 9%", [], True),
        ((0, 25), "", ["indeterminate"], True),
    ],
)
def test_so_do_indeterminate_requests(during, limit, tolerate, holds):
    assert default_of(Shop().send("GET /page", 40, UNKNOWN, during), limit, tolerate, [KILL]) is holds


def test_a_run_that_did_not_have_it_does_not_get_it():
    assert default_of(Shop().fail("GET /page", 600), has_default=False) == "absent"

"""Which names are examined for outages, alone and together."""

import math
from collections import Counter
from itertools import product

import pytest

from swarmproof.judge.outages.subjects import ALL_NAMES, RARE_NAMES, in_words
from swarmproof.records.measurements.connection_account import ConnectionAccount
from swarmproof.records.measurements.roles import Role
from tests.judge.outages.simulator.user import DIAL, LISTEN, TICK, User
from tests.judge.outages.timelines.records import (
    CALL,
    OTHER,
    PAGE,
    START,
    cases,
    failed,
    ok,
    one_way,
    pushed,
    requests_of,
    sender,
    whole_seconds,
)

ITEMS = [f"GET /items/{number}" for number in range(10)]
SLUGS = [f"GET /{first}{second}" for first, second in product("ghijklmnopq", repeat=2)]
FAMILY, FOLDED = f"GET {RARE_NAMES}", "GET (other names)"
PUSHES = [ok(3, name=TICK), pushed(TICK)]
LOGIN = [ok(0), sender(PAGE, start_requests={PAGE}, started=1)]


def once(*names):
    return [ok(1, name=name) for name in names]


def tolerating(*tolerances):
    return lambda world: world.facts.update(tolerate=list(tolerances))


@cases(
    "parts, sizes",
    {
        "ten ids": (once(*ITEMS), {FAMILY: 10}),
        "nine ids and a page": (once(*ITEMS[:9], PAGE), dict.fromkeys([*ITEMS[:9], PAGE], 1)),
        "a busy id": ([*once(*ITEMS), ok(1, name="GET /items/77", users=50)], {FAMILY: 10, "GET /items/77": 1}),
        "more names than a script has steps": (
            [*once(*SLUGS, FOLDED, CALL), ok(1, 2)],
            {FAMILY: 122, CALL: 1, PAGE: 1},
        ),
        "ids beyond the limit of names": (once(*ITEMS, FOLDED), {FAMILY: 11}),
        "other names beyond that limit": (once(FOLDED), {FOLDED: 1}),
        "failures under another type": ([*once(CALL), failed(2, name="timeout call")], {CALL: 2}),
        "hostile users": (once(PAGE, "hostile slow read"), {PAGE: 1}),
        "connections beside requests": (once(CALL, DIAL), {CALL: 1}),
        "connections long after the last request": ([*once(CALL), failed(9, name=DIAL)], {CALL: 1, DIAL: 1}),
        "two types that work": (once(CALL, "ws call"), {CALL: 1, "ws call": 1}),
        "a failing HTTP method": ([ok(1), failed(2, name="POST /")], {PAGE: 1, "POST /": 1}),
        "failed waits for pushes": ([*once("GET listen"), failed(2, name=LISTEN)], {"GET listen": 1, LISTEN: 1}),
    },
)
def test_names_that_share_a_timeline(parts, sizes):
    assert {subject: len(names) for subject, names in requests_of(parts).subjects.items()} == sizes


@cases(
    "parts, sizes",
    {
        "rare names": (once(OTHER, CALL), {ALL_NAMES: 2}),
        "beside a busy one": ([*once(OTHER, CALL), ok(1, users=100)], {RARE_NAMES: 2, ALL_NAMES: 3}),
        "one beside a busy one": ([*once(OTHER), ok(1, users=100)], {ALL_NAMES: 2}),
        "a single family": (once(*ITEMS), {}),
    },
)
def test_names_that_are_also_examined_together(parts, sizes):
    assert {pool: len(names) for pool, names in requests_of(parts).pools().items()} == sizes


@cases(
    "parts, names",
    {
        "not pushes": ([ok(1), *PUSHES], [PAGE]),
        "not pushes beside a task": ([ok(1), sender(PAGE), *PUSHES], [PAGE]),
        "pushes after a login": ([*LOGIN, sender(TICK, "Listener"), *PUSHES], [PAGE, TICK]),
        "not sends after a login": ([*LOGIN, *once(CALL), one_way(CALL)], [PAGE]),
        "not untimed events": ([ok(1), ok(1, name=CALL, took_s=None)], [PAGE]),
        "not a name that always failed": ([ok(1), failed(1, name=OTHER)], [PAGE]),
        "a name that is new": ([ok(1), failed(11, name=OTHER)], [PAGE, OTHER]),
        "an id that failed": ([failed(1, name=ITEMS[0]), *once(*ITEMS[1:])], ITEMS),
    },
)
def test_names_that_show_whether_the_server_works(parts, names):
    assert requests_of(parts).working(START + 10) == names


GREETINGS = [pushed(TICK), *(ok(at_s, name=name) for at_s in (0, 10) for name in (DIAL, TICK))]


@cases(
    "parts, is_examined",
    {
        "a greeting": ([ok(5)], False),
        "a greeting, and refused connections": ([ok(5), failed(15, name=DIAL)], False),
        "the server may have been down in between": ([], True),
        "missing on the last connection": ([ok(5), ok(15, name=DIAL)], True),
        "with a failure": ([ok(5), failed(10, name=TICK)], True),
    },
)
def test_a_push_that_only_greets_new_connections_is_not_examined(parts, is_examined):
    assert (TICK in requests_of([*GREETINGS, *parts]).names) is is_examined


@pytest.mark.parametrize(("opened", "names"), [(1, []), (0, [PAGE])])
def test_the_login_of_users_that_only_hold_a_connection_is_not_examined(opened, names):
    holder = sender(DIAL, connections=ConnectionAccount(opened=Counter({START: opened})))
    assert requests_of([*LOGIN, holder]).names == names


def test_the_failures_of_hostile_users_are_no_interruptions():
    def fail(world):
        for name in (PAGE, "hostile slow read"):
            world.start(User(world).request(name, fails=True))
        world.stop_at(world.end_s)

    assert {row.name for row in requests_of([fail]).interruptions} == {PAGE}


@cases(
    "parts, is_route",
    {
        "alone": (once(ITEMS[0]), False),
        "one of several": (once(*ITEMS[:2]), True),
        "tolerated by name": ([*once(*ITEMS[:2]), tolerating(f"unrecovered{{{ITEMS[0]}}}")], False),
    },
)
def test_a_name_with_an_id_is_reported_under_its_route(parts, is_route):
    assert (requests_of(parts).subject_of(ITEMS[0]) != ITEMS[0]) is is_route


@pytest.mark.parametrize(("tolerance", "expected"), [("outages", True), ("overload", True), ("lag", False)])
def test_tolerances_that_expect_outages(tolerance, expected):
    assert requests_of([tolerating(tolerance)]).expects_outages(PAGE) is expected


@cases(
    "parts, healed_s, cutoff_s",
    {
        "during the load": ([], 15, math.inf),
        "after it": ([], 21, START + 20),
        "in whole seconds": ([whole_seconds], 21, math.inf),
    },
)
def test_a_heal_after_the_load_cuts_off_later_successes(parts, healed_s, cutoff_s):
    requests = requests_of([ok(1), *parts])
    requests.note_heals([(START + healed_s) * 10**9])
    assert requests.cutoff_s == cutoff_s


def test_only_the_waits_for_pushes_have_no_successes():
    assert list(filter(requests_of(PUSHES).counts_only_failures, [LISTEN, TICK, "GET listen"])) == [LISTEN]


def test_a_sentence_quotes_only_real_names():
    assert [subject for subject in (PAGE, FAMILY, ALL_NAMES) if subject in in_words(subject)] == [PAGE]


@pytest.mark.parametrize(("role", "names"), [(Role.SETUP, []), (Role.REQUEST, [CALL])])
def test_a_request_of_on_connect_is_not_examined(role, names):
    assert requests_of([*once(CALL), lambda world: world.evidence.note_role(CALL, role)]).names == names

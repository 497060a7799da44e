"""A comparison names the requests that now end elsewhere, and passes none of their times."""

import json
import random
import string
from types import SimpleNamespace

import pytest

from swarmproof.load.locust_adapter.http_clients.diversions import diversion_of
from swarmproof.load.tracking import user_life
from swarmproof.load.tracking.class_service import ClassService
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison import estimates
from swarmproof.report.comparison.changed_ends import changed_ends
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.comparison.gate import FAILED, KEPT, UNKNOWN, judge_changes, read_change
from swarmproof.report.comparison.outputs.console import comparison_lines
from swarmproof.report.comparison.outputs.markdown import comparison_markdown
from swarmproof.report.comparison.outputs.pages import comparison_page
from swarmproof.report.comparison.periods import Timing
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.contents import Contents
from swarmproof.report.markdown import inline
from swarmproof.report.topics.ends import end_rows, forms_text
from tests.judge.limits.load import ns
from tests.judge.limits.redirects import Visits

FORM = "POST /orders"
TOKEN = "Zk3vQ9xT2mLp7RwY5bNc8HdJ"
_random = random.Random(1)


def word(letters=string.ascii_lowercase):
    return "".join(_random.choices(letters, k=6))


def each(pattern, values=None, count=120):
    return [pattern.format(_random.choice(values) if values else word()) for _ in range(count)]


@pytest.fixture
def shop(tmp_path, monkeypatch):
    """Return a function that records a form which is redirected to each of some pages in turn, or not for None."""

    def record(pages, *, host="http://shop", name=FORM, took_s=0.1, is_old=False, workers=1, tolerate=()):
        visits = Visits().reached(800, 0.1, "GET /home")
        monkeypatch.setattr(recorder, "evidence", visits.evidence)
        classes = [ClassService("Member") for _ in range(workers)]
        lives = [user_life.UserLife("Member", {}, UserService(shared), tasks=1) for shared in classes]
        state = SimpleNamespace()
        monkeypatch.setattr(user_life, "greenlet_state", lambda _: state)
        for number, page in enumerate(pages):
            state.life, at_s = lives[number % workers], 2 + 16 * number // len(pages)
            reply = SimpleNamespace(status_code=303 if page else 200, headers={"location": page}, history=[])
            if destination := diversion_of(url := host + name.split()[1], reply, is_read=name.startswith("GET")):
                user_life.count_redirect(name, url, destination, reply, (ns(at_s + 0.5),) * 3)
            visits.reached(1, took_s, name, [at_s])
        classes[0].report(visits.evidence)
        if is_old:
            visits.evidence.related_redirects = Evidence().related_redirects
        store = visits.store()
        monkeypatch.setattr(type(store), "has_senders", True)
        facts = {"load": {"host": host}, "tolerate": list(tolerate)}
        return Contents(RunDirectory(tmp_path), facts=facts, latency=store)

    return record


def outcome(limit, base, run):
    return judge_changes([read_change(limit)], base, run)[0].outcome


CHANGES = {
    "another page": (["/thanks"] * 30, ["/basket"] * 30, "/basket"),
    "few": (["/thanks"] * 5, ["/basket"] * 5, "/basket"),
    "a sibling": (["/pay/done"] * 30, ["/pay/failed"] * 15 + ["/pay/again"] * 15, "/pay/again"),
    "two other pages": (["/thanks", "/gift"] * 30, ["/basket", "/basket", "/closed"] * 20, "/basket"),
    "the form again": ([f"/orders/{number}" for number in range(30)], ["/orders"] * 30, "/orders"),
    "no redirect": ([f"/orders/{number}" for number in range(30)], [None] * 30, "(no redirect)"),
    "a word for the id": ([f"/orders/{number}" for number in range(30)], ["/orders/new"] * 30, "/orders/new"),
    "a greater share": ((["/thanks"] * 9 + ["/basket"]) * 12, ["/thanks", "/basket"] * 60, "/basket"),
    "later in the run": (["/thanks"] * 400, ["/thanks"] * 120 + ["/basket"] * 280, "/basket"),
    "among new pages": (each("/posts/{}"), [*each("/posts/{}", count=1), "/posts/new"] * 60, "/posts/new"),
    "new pages no more": (each("/posts/{}"), ["/basket"] * 120, "/basket"),
    "after each user": (each("/u/{}/home", "abcde"), each("/u/{}/blocked", "a"), "/u/a/blocked"),
}
SAME = {
    "numbers": ([f"/orders/{number}" for number in range(60)], [f"/orders/{number}" for number in range(900, 960)]),
    "other ids": ([f"/orders/{number}" for number in range(60)], [f"/orders/a{number}f" for number in range(60)]),
    "words for numbers": ([f"/orders/{number}" for number in range(60)], each("/orders/{}")),
    "mixed ids": tuple([f"/o/{word(string.ascii_letters + digits)}" for _ in range(200)] for digits in ("1", "12345")),
    "slugs": (each("/posts/{}"), each("/posts/{}", count=400)),
    "two users": (each("/users/{}", ["ann", "bob"]), each("/users/{}", ["cay", "dan"])),
    "users at the root": (each("/{}", "abcdef"), each("/{}", "ghijkl")),
    "another draw of users": (each("/users/{}", "aaabbcde", 900), each("/users/{}", "abcccdde", 900)),
    "tokens": ([f"/pay/{TOKEN}"] * 60, [f"/pay/{TOKEN[::-1]}"] * 60),
    "queries": ([f"/thanks?key={TOKEN}"] * 60, ["/thanks?key=other"] * 60),
    "hosts": (["http://blue:8001/thanks"] * 60, ["https://green:8002/thanks/"] * 60),
    "too few": (["/thanks"] * 2, ["/basket"] * 2),
    "a small share": (["/thanks"] * 2000, (["/thanks"] * 49 + ["/basket"]) * 40),
    "one more wave": (["/thanks"] * 750 + ["/busy"] * 50, ["/thanks"] * 650 + ["/busy"] * 150),
}


@pytest.mark.parametrize("case", CHANGES)
def test_a_change_is_found_and_passes_no_time(shop, case):
    before, after, page = CHANGES[case]
    base, run = shop(before), shop(after)
    (change,) = changed_ends(base, run).values()
    assert (change.operation, change.successes) == (FORM, [len(before), len(after)])
    assert page in [end.page for end in change.ends if end.count[1] > end.count[0]]
    assert outcome("p50{*} > +25%", base, run) == UNKNOWN


@pytest.mark.parametrize("case", SAME)
def test_ids_hosts_and_chance_are_no_change(shop, case):
    base, run = shop(SAME[case][0]), shop(SAME[case][1], workers=4)
    assert not changed_ends(base, run)
    assert outcome("p50{*} > +25%", base, run) == KEPT


def test_shares_that_differ_by_chance_are_rarely_a_change(shop):
    pages = ["/thanks"] * 3 + ["/basket", None]
    runs = [shop(random.Random(seed).choices(pages, k=60)) for seed in range(20)]
    alarms = [bool(changed_ends(base, run)) for number, base in enumerate(runs) for run in runs[:number]]
    assert sum(alarms) <= 0.02 * len(alarms)


def test_the_path_of_the_host_is_no_change(shop):
    base, run = (shop([f"/{build}/thanks"] * 30, host=f"http://shop/{build}") for build in ("blue", "green"))
    assert not changed_ends(base, run)


@pytest.mark.parametrize(
    ("limit", "expected"),
    [
        ("p50{POST /orders} > +25%", UNKNOWN),
        ("p50 > +25%", UNKNOWN),
        ("mean > +25%", UNKNOWN),
        ("rate < -25%", UNKNOWN),
        ("p50{GET /home} > +25%", KEPT),
        ("fail_ratio > +1%", KEPT),
    ],
)
def test_only_the_times_and_rates_that_include_the_name_are_in_doubt(shop, limit, expected):
    base = shop(["/thanks"] * 300)
    assert [outcome(limit, base, shop([page] * 300)) for page in ("/thanks", "/basket")] == [KEPT, expected]


def test_a_slower_name_still_fails(shop):
    assert outcome("p50{*} > +25%", shop(["/thanks"] * 300), shop(["/basket"] * 300, took_s=0.3)) == FAILED


@pytest.mark.parametrize(("of_base", "expected"), [((), KEPT), (("redirects{POST /orders}",), UNKNOWN)])
def test_a_new_tolerance_declares_the_change(shop, of_base, expected):
    base, run = shop(["/thanks"] * 99, tolerate=of_base), shop(["/done"] * 99, tolerate=("redirects{POST /orders}",))
    assert outcome("p50{*} > +25%", base, run) == expected
    assert changed_ends(base, run)


def test_a_name_with_a_token_is_hidden_and_still_in_doubt(shop):
    base, run = (shop([page] * 99, name=f"POST /pay/{TOKEN}") for page in ("/thanks", "/basket"))
    assert [change.operation for change in changed_ends(base, run).values()] == ["POST /pay/***"]
    assert outcome("p50 > +25%", base, run) == UNKNOWN


def test_an_earlier_release_is_compared_on_what_it_recorded(shop, monkeypatch):
    assert not changed_ends(shop(["/orders/7"] * 30, is_old=True), shop(["/orders/7"] * 30))
    base, run = shop(["/thanks"] * 30, is_old=True), shop(["/basket"] * 30)
    assert changed_ends(base, run)
    monkeypatch.setattr(type(base.latency), "has_senders", False)
    assert not changed_ends(base, run)
    assert not end_rows(base)


def test_every_output_shows_the_change_and_no_token(shop):
    base, run = shop([f"/thanks/{TOKEN}?key={TOKEN}"] * 30), shop([f"/basket?key={TOKEN}"] * 30)
    found = result_of_pair(base, run)
    ends = [{"page": "/basket", "count": [0, 30]}, {"page": "/thanks/#", "count": [30, 0]}]
    assert found.to_json()["changed_ends"] == [{"operation": FORM, "successes": [30, 30], "ends": ends}]
    outputs = ["\n".join(comparison_lines(found)), comparison_markdown(found), comparison_page(found, base, run)]
    for text in (*outputs, json.dumps(found.to_json())):
        assert "/basket" in text
        assert "/thanks/#" in text or inline("/thanks/#") in text
        assert TOKEN not in text
    assert "changed_ends" not in compare(base, base).to_json()


def test_a_run_shows_where_each_form_led(shop):
    run = shop([f"/orders/{number}" for number in range(6)] + ["/basket"] * 3 + [None])
    rows = [[FORM, "/orders/#", "6", "60%"], [FORM, "/basket", "3", "30%"], [FORM, "(no redirect)", "1", "10%"]]
    assert end_rows(run) == rows
    assert "/basket" in forms_text(run)
    assert not end_rows(shop([None] * 9))


@pytest.mark.parametrize("limit", ["p50{*} > +10%", "p99{*} > +10%", f"p99{{{FORM}}} > +10%", "p99.99 > +10%"])
@pytest.mark.parametrize("is_paired", [False, True])
def test_a_change_is_named_although_the_times_are_too_few(shop, monkeypatch, limit, is_paired):
    monkeypatch.setattr(estimates, "timing_of", lambda *_: Timing.SIMULTANEOUS if is_paired else Timing.SEPARATE)
    (found,) = judge_changes([read_change(limit)], shop(["/thanks"] * 6), shop(["/basket"] * 6))
    assert (found.outcome, found.shortage) == (UNKNOWN, None)
    assert found.text.count("now ends on /basket") == 1

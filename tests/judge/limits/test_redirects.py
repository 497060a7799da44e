"""A limit is decided only if the requests that ended on another page cannot have changed its answer."""

from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.checks.performance.diverted_limits import Diverted
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.redirect_signs import redirects_without_sign
from swarmproof.judge.history import History
from swarmproof.judge.limit_language.limits import parse
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import FAILED, LatencyRecorder
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.service.diverted_samples import RedirectKind, redirect_kind
from swarmproof.report.comparison import gate
from swarmproof.report.contents import Contents
from tests.judge.limits.load import START_S, facts_with, judged, ns
from tests.judge.limits.redirects import FORM, PAGE, USERS, Visits


@pytest.mark.parametrize(
    ("limit", "few", "half", "every"),
    [
        ("p95{/account} < 500ms", True, None, None),
        ("p95{/account} < 50ms", False, False, None),
        ("p25{/account} < 500ms", True, True, None),
        ("p50{/account} > 50ms", True, None, None),
        ("mean{/account} < 500ms", True, None, None),
        ("mean{/account} < 40ms", False, False, None),
        ("max{/account} < 500ms", None, None, None),
        ("max{/account} < 50ms", False, False, None),
        ("min{/account} < 50ms", None, None, None),
        ("fail_ratio{/account} < 2%", True, None, None),
        ("fail_ratio{/account} <= 0", None, None, None),
        ("unknown_ratio{/account} < 2%", True, None, None),
        ("count{/account} > 150", True, None, None),
        ("count{/account} < 150", False, None, None),
        ("count{/account} < 500", True, True, None),
        ("rate{/account} > 4", True, True, None),
        ("rate{/account} > 9", True, None, None),
        ("rate{/account} > 11", False, False, None),
        ("p95 < 500ms", True, None, True),
        ("p50 < 500ms", True, True, True),
        ("fail_ratio < 1%", True, None, True),
        ("max{/items} < 500ms", True, True, True),
    ],
)
def test_a_page_of_100_ms_is_replaced_by_a_quick_one(limit, few, half, every):
    stores = (Visits().reached(200 - count, 0.1).diverted(count, 0.005).store() for count in (2, 100, 200))
    assert [judged(store, limit)[0] for store in stores] == [few, half, every]


@pytest.mark.parametrize("limit", ["p95{/account} < 500ms", "mean{/account} < 100ms", "rate{/account} > 12"])
def test_a_slow_other_page_neither_misses_a_limit_nor_aborts(limit):
    for kind, holds in ((RedirectKind.TEMPORARY, None), (RedirectKind.MOVED, False)):
        store = Visits().reached(160, 0.01).diverted(40, 0.9, kind=kind).store()
        assert judged(store, limit)[0] is holds
        assert bool(AbortWatch(facts_with(f"{limit} abort")).missed(store, ns(20), ns(0), has_workers=False)) is (
            holds is False
        )


@pytest.mark.parametrize(
    ("name", "reached", "diverted", "how", "named", "unnamed"),
    [
        (PAGE, 0, 200, {"kind": RedirectKind.MOVED}, True, True),
        (PAGE, 0, 200, {"kind": RedirectKind.DEFERRED}, None, None),
        (PAGE, 0, 200, {"kind": RedirectKind.FROM_ROOT, "page": "/home"}, True, True),
        (PAGE, 0, 200, {"kind": RedirectKind.FROM_ROOT}, None, True),
        (FORM, 0, 200, {"kind": RedirectKind.AFTER_FORM, "page": "/thanks"}, True, True),
        (FORM, 0, 200, {"kind": RedirectKind.AFTER_FORM}, None, True),
        (FORM, 1, 200, {"kind": RedirectKind.AFTER_FORM}, None, None),
        (PAGE, 1, 200, {"kind": RedirectKind.EXPECTED}, True, True),
        (FORM, 0, USERS, {"kind": RedirectKind.AFTER_FORM}, True, True),  # a logout
        (FORM, 1, USERS, {"kind": RedirectKind.AFTER_FORM}, None, None),
        (PAGE, 0, USERS, {"is_in_task": False}, None, True),
        (PAGE, 0, 200, {"is_in_task": False}, None, True),
        (PAGE, 1, 200, {"is_in_task": False}, None, None),
    ],
)
def test_usual_redirects_are_successes(name, reached, diverted, how, *, named, unnamed):
    store = Visits().reached(reached, 0.01, name).diverted(diverted, 0.01, name, **how).store()
    assert [judged(store, f"max{subject} < 1s")[0] for subject in (f"{{{name}}}", "")] == [named, unnamed]


def holds(store, limit, faults=(), **facts):
    case = Case(History([]), latency=store, faults=list(faults), facts=facts_with(limit) | facts)
    return thresholds.assess(case).evidence["results"][0]["holds"]


@pytest.mark.parametrize(
    ("tolerance", "expected"),
    [
        ("redirects", True),
        ("redirects{GET /links/#}", True),
        ("redirects{GET /links/17}", True),
        ("redirects{GET /items}", None),
        ("failures", None),
    ],
)
def test_a_tolerance_declares_a_redirect(tolerance, expected):
    store = Visits().reached(1, 0.01, "GET /links/17").diverted(50, 0.01, "GET /links/17").store()
    assert holds(store, "p95 < 1s", tolerate=[tolerance]) is expected


LOGOUT, FILE = ("GET /logout", {}), ("GET /download", {"page": "/files/report.pdf"})
ORDERED = FORM, {"kind": RedirectKind.AFTER_FORM, "page": "/thanks"}


@pytest.mark.parametrize(
    ("redirects", "shown"),
    [
        ([LOGOUT, FILE], ["GET /logout", "GET /download"]),
        ([LOGOUT, ("GET /logout?token=7", {})], ["GET /logout", "GET /logout#"]),
        ([LOGOUT, ("GET /logout", {"is_in_task": False, "user_class": ""})], ["GET /logout"]),
        ([LOGOUT, ("POST /leave", {"kind": RedirectKind.AFTER_FORM})], ["GET /logout", "POST /leave"]),
        ([LOGOUT, (PAGE, {"kind": RedirectKind.EXPECTED})], ["GET /logout"]),
        ([("GET /go/1", {"page": "/news"}), ("GET /go/2", {"page": "/shop"})], ["GET /go/#", "GET /go/#"]),
        ([("GET /first", {"page": "/posts/#"}), ("GET /last", {"page": "/posts/#"})], ["GET /first", "GET /last"]),
        ([(PAGE, {"kind": RedirectKind.DEFERRED})], []),
        ([LOGOUT, (PAGE, {})], []),
        ([(PAGE, {"page": "/shops/#/gate"}), ("GET /orders", {"page": "/shops/#/gate"})], []),
        ([ORDERED, (FORM, {"kind": RedirectKind.AFTER_FORM})], []),
        ([(PAGE, {"kind": RedirectKind.MOVED, "page": "/new"}), (PAGE, {"page": "/gate"})], []),
        ([("GET /items", {"user_class": ""})], []),
    ],
)
def test_only_a_sign_raises_doubt_and_other_redirects_are_shown(redirects, shown):
    visits = Visits()
    for name, how in redirects:
        visits.diverted(50, 0.01, name, **how)
    store = visits.store()
    assert holds(store, "p95 < 1s") is (True if shown else None)
    assert [route for route, _ in redirects_without_sign(store, RunInfo())] == shown


def test_a_download_link_that_later_leads_to_the_login_is_in_doubt():
    store = Visits().diverted(50, 0.01, FILE[0], **FILE[1]).diverted(50, 0.01, FILE[0]).store()
    assert holds(store, "p95 < 1s") is None


@pytest.mark.parametrize(
    ("pages", "expected"),
    [
        pytest.param({"/a.pdf": range(2, 6), "/maintenance": range(6, 18)}, None, id="for good"),
        pytest.param({"/a.pdf": range(2, 18), "/maintenance": range(12, 15)}, None, id="for a while"),
        pytest.param({"/files/#": range(2, 9), "/maintenance": range(9, 18)}, None, id="after files with ids"),
        pytest.param({"/a.pdf": range(2, 18), "/b.pdf": range(3, 18)}, True, id="two mirrors"),
        pytest.param({f"/{name}.pdf": range(2, 18) for name in "abcdef"}, True, id="many files"),
        pytest.param({f"/{name}.pdf": [at_s] for at_s, name in enumerate("abcdef", 2)}, True, id="files in turn"),
    ],
)
def test_a_link_is_in_doubt_if_another_page_replaces_its_only_one(pages, expected):
    visits = Visits()
    for page, seconds in pages.items():
        visits.diverted(50, 0.01, FILE[0], seconds, page=page)
    assert holds(visits.store(), "p95 < 1s") is expected


@pytest.mark.parametrize(("reached", "expected"), [(0, None), (200, True)])
def test_the_login_and_a_failure_do_not_hide_that_all_else_was_redirected(reached, expected):
    visits = Visits()
    visits.recorder = LatencyRecorder()
    visits.reached(USERS, 0.01, "POST /enter").diverted(200, 0.01, "GET /logout")
    visits.reached(reached, 0.01).diverted(1, 0.01, page="/busy")
    visits.recorder.record("GET /logout", ns(3), ns(3), ns(3.1), FAILED)
    store = visits.store()
    assert [holds(store, limit) for limit in ("p95 < 1s", "p95{/logout} < 1s")] == [expected, None]


def test_the_records_of_release_0_6_0_are_read():
    evidence, row = Evidence(), ["Member", PAGE, "/enter", "temporary", True, {"7": [2, 900]}]
    evidence.add({"diverted_samples": [row]})
    again = Evidence()
    again.add(evidence.take())
    assert list(again.diverted_samples.seconds.values()) == [{7: (2, 900)}]
    assert again.diverted_samples.lacks_blocks


@pytest.mark.parametrize(
    ("seconds", "in_doubt"), [(range(2, 4), "before"), (range(8, 10), "during"), (range(15, 17), "after")]
)
def test_only_the_phase_or_window_of_the_redirects_is_unknown(seconds, in_doubt):
    store = Visits().reached(320, 0.01).diverted(14, 0.005, seconds=seconds).store()
    fault = FaultRecord(0, "pause", "app", chosen=["app"], requested_ns=ns(7), effect_ns=ns(7), healed_ns=ns(10.9))
    for phase in ("before", "during", "after"):
        assert holds(store, f"p95{{/account}} {phase} faults < 1s", [fault]) is (None if phase == in_doubt else True)
    assert holds(store, "p95{/account} < 1s") is True
    assert holds(store, "p95{/account} over 3s < 1s") is None


@pytest.mark.parametrize(("name", "expected"), [(PAGE, None), (FORM, True), ("GET /", True)])
def test_runs_of_earlier_releases_are_judged_by_their_routes(name, expected):
    visits = Visits().reached(32, 0.01, name)
    for at_s in range(2, 18):
        visits.evidence.redirects.count(name, "/other", START_S + at_s, 2)
    assert judged(visits.store(), f"p95{{{name}}} < 1s")[0] is expected


@pytest.mark.parametrize("change", ["p50{/account} > +10%", "p50{*} > +10%", "p75 > +10%"])
@pytest.mark.parametrize(
    ("base", "run", "outcome"),
    [
        ((0.1, 0, 0), (0.1, 4, 0.005), gate.KEPT),
        ((0.1, 0, 0), (0.3, 4, 0.005), gate.FAILED),
        ((0.1, 0, 0), (0.3, 780, 0.005), gate.UNKNOWN),
        ((0.1, 0, 0), (0.1, 780, 0.3), gate.UNKNOWN),
        ((0.1, 780, 0.005), (0.1, 0, 0), gate.UNKNOWN),
        ((0.1, 799, 0.005), (0.1, 799, 0.005), gate.UNKNOWN),
    ],
)
def test_a_comparison_is_not_decided_by_other_pages(tmp_path, change, base, run, outcome):
    """Each run is given as the page's time, how many of its 800 requests were redirected, and their time."""
    stores = (
        Visits().reached(800 - count, page_s).diverted(count, other_s).store() for page_s, count, other_s in (base, run)
    )
    runs = (Contents(RunDirectory(tmp_path), latency=store) for store in stores)
    assert gate.judge_changes([gate.read_change(change)], *runs)[0].outcome == outcome


@pytest.mark.parametrize(("change", "outcome"), [("p50{/account}", gate.UNKNOWN), ("p75", gate.KEPT)])
def test_a_comparison_of_nothing_but_other_pages_is_unknown(tmp_path, change, outcome):
    runs = (Contents(RunDirectory(tmp_path), latency=Visits().diverted(800, 0.005).store()) for _ in range(2))
    assert gate.judge_changes([gate.read_change(f"{change} > +10%")], *runs)[0].outcome == outcome


TIMES_MS = st.lists(st.integers(1, 1500), min_size=1, max_size=12)


@settings(max_examples=60, deadline=None, derandomize=True)
@given(TIMES_MS, TIMES_MS, st.sampled_from(["p10", "p50", "p95", "mean", "min", "max"]), st.data())
def test_the_bounds_enclose_whatever_the_page_would_have_taken(reached, diverted, metric, data):
    def samples(visits):
        store = visits.store()
        return Samples.of(store, parse(f"{metric}{{/account}}", "< 1s"), [(START_S, START_S + 20)], store.span())

    recorded, true, without = Visits(), Visits(), Visits()
    for time_ms in reached:
        for visits in (recorded, true, without):
            visits.reached(1, time_ms / 1000)
    for time_ms in diverted:
        recorded.diverted(1, time_ms / 1000, seconds=[data.draw(st.integers(2, 5))])
        true.reached(1, data.draw(st.integers(1, 2400)) / 1000)
    found = Diverted.of(samples(recorded), RunInfo())
    for other in (true, without):
        figure = samples(other).figure()
        assert found.bound(is_highest=False) * 0.998 <= figure <= found.bound(is_highest=True) * 1.002


@pytest.mark.parametrize(
    ("name", "statuses", "location", "kind"),
    [
        ("GET /old", [301, 308], "/new", RedirectKind.MOVED),
        ("GET /old", [301, 302], "/new", RedirectKind.TEMPORARY),
        ("GET /", [302], "/home?tab=", RedirectKind.FROM_ROOT),
        ("GET /", [302], "/enter?back=/", RedirectKind.DEFERRED),
        ("POST /order", [303], "/thanks?id=1", RedirectKind.AFTER_FORM),
        ("POST /order", [], "", RedirectKind.AFTER_FORM),
        ("POST /order", [307], "/elsewhere", RedirectKind.TEMPORARY),
        ("POST /order", [302], "/enter?a=1&back=https%3A%2F%2Fshop%2Forder%3Fb%3D2", RedirectKind.DEFERRED),
    ],
)
def test_kinds_of_redirects(name, statuses, location, kind):
    url = f"http://shop{name.split()[1]}"
    steps = [SimpleNamespace(status_code=status, headers={"location": location}) for status in statuses]
    assert redirect_kind(name, url, SimpleNamespace(status_code=200, history=steps)) is kind
    if steps:
        steps[-1].history = steps[:-1]  # not followed
        assert redirect_kind(name, url, steps[-1]) is kind


@pytest.mark.parametrize(
    ("name", "locations", "kind"),
    [
        ("POST /order", ["/enter?back=/order", "/home"], RedirectKind.DEFERRED),
        ("POST /order", ["/enter?back=/order", "/order"], RedirectKind.DEFERRED),
        ("POST /order", ["/pay", "/thanks"], RedirectKind.AFTER_FORM),
        ("GET /", ["/enter?back=/", "/home"], RedirectKind.DEFERRED),
        ("GET /", ["/enter?back=/", "http://shop/", "/home"], RedirectKind.FROM_ROOT),
    ],
)
def test_each_step_counts_for_the_kind(name, locations, kind):
    steps = [SimpleNamespace(status_code=302, headers={"location": location}) for location in locations]
    assert redirect_kind(name, f"http://shop{name.split()[1]}", SimpleNamespace(status_code=200, history=steps)) is kind

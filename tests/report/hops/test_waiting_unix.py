"""Which service is named when calls pass through Unix sockets."""

from dataclasses import replace

import pytest

from swarmproof.records.store_activity import StoreActivity
from swarmproof.report.hops.waiting import TracingObstacle
from swarmproof.report.topics.waiting import waiting_text
from tests.report.hops.findings import after_fault, over_limit
from tests.report.hops.sketches import calls, hop, record_of
from tests.report.hops.unix_hops import unix

CALM = {"load>nginx": calls(20, 0.05), "nginx>app": unix(proxied=1)}
SLOW = {"load>nginx": calls(20, 2), "nginx>app": unix(proxied=40)}
FULL = SLOW | {"nginx>app": unix(proxied=4, unaccepted=36)}
POOL = {"nginx>app": unix(proxied=64)}


@pytest.mark.parametrize(
    ("calm", "slow", "service"),
    [
        pytest.param({}, FULL, "app", id="too few workers"),
        pytest.param({}, {}, "app", id="slow by itself"),
        pytest.param({}, {"app>db": unix(idle=40)}, "app", id="beside idle connections"),
        pytest.param({}, {"app>partner": calls(20, 1.9)}, "partner", id="third party"),
        pytest.param({}, FULL | {"app>partner": calls(2, 2)}, "partner", id="third party takes all workers"),
        pytest.param(POOL, POOL | {"app>partner": calls(20, 1.9)}, "partner", id="through a large pool"),
        pytest.param({}, {"app>db": unix(active=38)}, "db", id="two in a row"),
        pytest.param({}, {"app>db": unix(active=4)}, "db", id="slow queries in a pool"),
        pytest.param({"app>db": unix(active=4)}, FULL | {"app>db": unix(active=4)}, "app", id="queries as before"),
        pytest.param({}, {"nginx>app": unix(proxied=2)}, "nginx", id="the proxy delays them"),
    ],
)
def test_the_search_goes_through_unix_sockets(calm, slow, service):
    assert after_fault(record_of(CALM | calm, SLOW | slow)).service == service


def test_a_lock_is_found_without_a_calm_time():
    locked = {"db": StoreActivity({"active": 4}, {"": 4})}
    assert over_limit(record_of(SLOW | {"app>db": unix(active=4)}, stores=locked)).service == "db"


@pytest.mark.parametrize(
    ("calm", "slow", "obscure"),
    [
        pytest.param(POOL, POOL, "nginx>app", id="a pool that has not grown"),
        pytest.param({}, {"app>db": unix(hidden=40)}, "app>db", id="an application may hold idle connections"),
    ],
)
def test_two_places_remain_where_nothing_shows_the_calls(calm, slow, obscure):
    found = after_fault(record_of(CALM | calm, SLOW | slow))
    assert (found.service, found.obstacle, found.obscure) == ("", TracingObstacle.UNIX_SOCKET, hop(obscure))


def test_inferred_calls_are_not_quoted():
    found = after_fault(record_of(CALM, SLOW))
    assert (found.figures.unanswered, found.in_front.unanswered) == pytest.approx((0, 40))


def test_the_time_in_front_replaces_a_lower_bound():
    text = waiting_text(over_limit(record_of(SLOW | {"nginx>app": replace(unix(active=40), oldest_s=0.25)})))
    assert ("2.00 s" in text, "250 ms" in text) == (True, False)

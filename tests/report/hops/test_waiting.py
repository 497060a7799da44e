"""Which service is named, for systems whose queues are known."""

from dataclasses import replace

import pytest

from swarmproof.records.hops import joined
from swarmproof.records.store_activity import StoreActivity
from swarmproof.report.hops.waiting import TracingObstacle
from swarmproof.report.topics.waiting import waiting_text
from tests.report.hops.findings import after_fault, over_limit
from tests.report.hops.sketches import calls, hop, record_of

HEALTHY = {"load>nginx": calls(20, 0.11), "nginx>app": calls(20, 0.11), "app>stock": calls(20, 0.1)}
QUEUED = {"load>nginx": calls(20, 2), "nginx>app": calls(20, 2)}


def test_retries_are_followed_to_the_last_service():
    found = after_fault(record_of(HEALTHY, QUEUED | {"app>stock": calls(60, 10, gone=560, opened_per_s=60)}))
    assert (found.service, found.path) == ("stock", list(map(hop, HEALTHY)))
    assert found.multiplied == (hop("app>stock"), pytest.approx(60), pytest.approx(20), pytest.approx(1))
    assert (found.figures.unanswered, found.before.unanswered) == pytest.approx((600, 2))


@pytest.mark.parametrize(("last_per_s", "origin"), [(40, "nginx>app"), (120, "app>stock")])
def test_a_service_that_passes_on_the_retries_of_a_proxy_is_not_their_origin(last_per_s, origin):
    rates = {"load>nginx": 20, "nginx>app": 40, "app>stock": last_per_s}
    storm = {name: calls(per_s, 2) for name, per_s in rates.items()}
    found = after_fault(record_of({name: calls(20, 0.02) for name in rates}, storm))
    assert (found.service, found.multiplied.hop) == ("stock", hop(origin))


def test_handshakes_and_a_higher_load_are_not_multiplied_calls():
    reconnecting = record_of(HEALTHY, QUEUED | {"app>stock": calls(60, 0.66, opened_per_s=20)})
    busier = record_of(HEALTHY, {name: calls(60, 2) for name in HEALTHY})
    assert [(found.service, found.multiplied) for found in map(after_fault, (reconnecting, busier))] == [
        ("stock", None)
    ] * 2


def test_a_service_that_gives_up_early_does_not_hide_the_queue_behind_it():
    assert after_fault(record_of(HEALTHY, HEALTHY | {"app>stock": calls(20, 9, gone=178)})).service == "stock"


@pytest.mark.parametrize("has_baseline", [True, False])
def test_too_few_workers_are_not_blamed_on_the_service_that_they_call(has_baseline):
    slow = {"load>nginx": calls(20, 2), "nginx>app": calls(20, 2, unread=36), "app>stock": calls(20, 0.2)}
    light = {name: calls(5, 0.2) for name in HEALTHY}
    found = over_limit(record_of(*[light] * has_baseline, slow))
    assert (found.service, found.before is not None) == ("app", has_baseline)


@pytest.mark.parametrize(
    ("stock", "activity", "service"),
    [
        (calls(20, 0.2, connections=4), None, "app"),
        (calls(4, 1.0, connections=4), None, "stock"),
        (calls(20, 0.2, connections=4, unread=3), None, "stock"),
        (calls(20, 0.2, connections=4), StoreActivity({"active": 4}, {"items": 3}), "stock"),
        (calls(20, 0.001, connections=4), StoreActivity({"idle in transaction": 4}), "app"),
    ],
)
def test_a_full_pool_leads_on_only_if_its_calls_wait_too(stock, activity, service):
    found = over_limit(record_of(QUEUED | {"app>stock": stock}, stores=activity and {"stock": activity}))
    assert (found.service, found.onward.hop, found.onward.constant) == (service, hop("app>stock"), 4)


def test_connections_that_are_opened_for_each_call_are_no_pool_and_the_queue_in_front_is_quoted():
    workers = {"nginx>app": calls(20, 2, unread=35), "app>stock": calls(2.5, 2, connections=5, opened_per_s=2.5)}
    found = over_limit(record_of(QUEUED | workers))
    assert (found.service, found.onward, found.in_front.unread) == ("stock", None, pytest.approx(35))


@pytest.mark.parametrize(("per_s", "has_risen"), [(6, True), (4.6, False)])
def test_retries_are_seen_at_a_low_rate(per_s, has_risen):
    calm = {"load>nginx": calls(3, 0.05), "nginx>app": calls(3, 0.05, opened_per_s=3)}
    storm = {"load>nginx": calls(3, 2), "nginx>app": calls(per_s, 2, opened_per_s=per_s)}
    assert bool(after_fault(record_of(calm, storm)).multiplied) == has_risen


@pytest.mark.parametrize(("unread", "is_stated"), [(0.6, False), (1, True)])
def test_less_than_one_unread_call_is_not_rounded_up(unread, is_stated):
    found = over_limit(record_of({"load>app": calls(20, 2, unread=unread)}))
    assert ("not read" in waiting_text(found)) == is_stated


def test_rare_readings_do_not_show_that_nothing_waited():
    record = record_of(HEALTHY)
    rare = replace(record, rows=[joined(record.rows[first : first + 5]) for first in range(0, len(record.rows), 5)])
    assert [(found.path, found.unseen_s) for found in map(over_limit, (record, rare))] == [((), 0), ((), 5)]


def test_the_idle_connections_of_busy_workers_are_no_pool():
    slow = {
        "load>app": calls(20, 2, unread=38),
        "app>db": calls(20, 0.001, connections=2),
        "app>stock": calls(20, 0.08),
    }
    found = over_limit(record_of(slow, stores={"db": StoreActivity({"idle": 2})}))
    assert (found.service, found.onward.hop) == ("app", hop("app>stock"))


@pytest.mark.parametrize(
    ("redis", "idle"),
    [(calls(20, 0.001, connections=2), {}), (calls(1, 2, connections=2), {"app>redis": calls(1, 2, connections=2)})],
)
def test_connections_that_the_load_does_not_keep_busy_are_no_pool(redis, idle):
    record = record_of(QUEUED | {"app>redis": redis}, idle=idle, stores={"redis": StoreActivity({"idle": 2})})
    assert "redis" not in waiting_text(over_limit(record))


@pytest.mark.parametrize(("took_s", "is_mentioned"), [(0.1, False), (0.22, True)])
def test_another_service_is_mentioned_only_if_the_calls_to_it_changed(took_s, is_mentioned):
    found = after_fault(record_of(HEALTHY, QUEUED | {"app>stock": calls(20, took_s, connections=30)}))
    assert (found.service, "stock" in waiting_text(found)) == ("app", is_mentioned)


def test_a_few_slow_calls_beside_a_long_queue_do_not_explain_it():
    assert over_limit(record_of(QUEUED | {"app>mail": calls(1, 1.2, connections=6)})).service == "app"


def test_calls_that_are_always_unanswered_are_not_followed():
    blocking = {"app>redis": calls(1, 5, connections=5)}
    assert over_limit(record_of(QUEUED | blocking, idle=blocking)).service == "app"


@pytest.mark.parametrize(
    ("behind", "obstacle"),
    [
        ({"app>stock": calls(30, 0.02, connections=1, busy=1, irregular=1)}, TracingObstacle.MULTIPLEXED),
        ({"app>stock": calls(0, 0, connections=0, unix_connections=2)}, TracingObstacle.UNIX_SOCKET),
    ],
)
def test_no_service_is_named_where_sockets_cannot_tell(behind, obstacle):
    found = over_limit(record_of(QUEUED | behind))
    assert (found.service, found.obstacle) == ("", obstacle)


def test_mixed_requests_of_a_few_workers_are_not_taken_for_multiplexing():
    mixed = calls(20, 0.1, connections=2, busy=2, irregular=2)
    assert over_limit(record_of(QUEUED | {"nginx>app": calls(20, 2, unread=38), "app>stock": mixed})).service == "app"


@pytest.mark.parametrize("worker", [calls(0.5, 0.001), calls(30, 0.001), calls(1, 1)])
@pytest.mark.parametrize("unread", [0, 38])
def test_a_background_worker_does_not_hide_where_calls_were_seen_to_wait(worker, unread):
    behind = {"nginx>app": calls(20, 2, unread=unread), "app>db": calls(50, 0.001), "worker>db": worker}
    found = over_limit(record_of(QUEUED | behind))
    assert (found.service, found.onward) == ("app", None)


def test_another_requests_slow_call_is_not_taken_for_that_of_the_limit():
    record = record_of({"load>app": calls(10, 1), "app>payments": calls(5, 1)})
    assert over_limit(record, share=0.5).obstacle is TracingObstacle.OTHER_REQUESTS
    assert over_limit(record).service == "payments"


def test_without_waiting_calls_nothing_is_named():
    for found in (after_fault(record_of(HEALTHY)), over_limit(record_of(HEALTHY))):
        assert (found.service, found.obstacle, found.figures) == ("", None, None)

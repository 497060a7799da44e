"""What a script may put into a queue, in one process."""

from collections.abc import Iterator
from types import SimpleNamespace

import gevent
import pytest
from locust.env import Environment

from swarmproof import Feed, FeedTimeout, FeedUsedUp
from swarmproof.core.redaction import redact
from swarmproof.load.feeds.queues import queue, rows
from swarmproof.load.feeds.queues.process import ProcessQueues
from swarmproof.load.script.feed_errors import FeedError

SECRET = "zebra-crossing-42"
CYCLE: list[object] = []
CYCLE.append(CYCLE)


@pytest.fixture
def test(monkeypatch: pytest.MonkeyPatch) -> Iterator[SimpleNamespace]:
    """A test that has started, and has no users."""
    process, environment = ProcessQueues(), Environment()
    monkeypatch.setattr(queue, "PROCESS", process)
    runner = environment.create_local_runner()
    process.listen(environment)
    environment.events.test_start.fire(environment=environment)
    yield SimpleNamespace(orders=Feed.queue("orders"), stop=runner.stop)
    runner.quit()


def test_rows_come_back_as_copies_in_their_order(test):
    row = {"items": [1, 2.5, "é\ud800", True, None, 10**30]}
    for value in (row, None, (1, 2), ""):
        test.orders.put(value)
    expected = [{"items": row["items"].copy()}, None, [1, 2], ""]
    row["items"].clear()
    test.stop()
    assert list(Feed.queue("orders")) == expected
    with pytest.raises(FeedUsedUp):
        test.orders.next(timeout=60)


@pytest.mark.parametrize(
    "value", [{SECRET}, SECRET.encode(), {1: SECRET}, float("nan"), CYCLE, 10**5000, SECRET * 70_000], ids=type
)
def test_other_values_are_refused_without_being_quoted(test, value):
    with pytest.raises(FeedError) as refusal:
        test.orders.put({"note": SECRET, "value": value})
    assert SECRET not in str(refusal.value)
    assert list(test.orders) == []


@pytest.mark.parametrize(("limit", "value"), [("MAX_ROWS", 2), ("MAX_BYTES", 6)])
def test_a_full_queue_refuses_rows_until_one_is_taken(test, monkeypatch, limit, value):
    monkeypatch.setattr(rows, limit, value)
    test.orders.put(100)
    test.orders.put(101)
    with pytest.raises(FeedError):
        test.orders.put(102)
    assert test.orders.next() == 100
    test.orders.put(103)
    assert list(test.orders) == [101, 103]


def test_a_user_that_has_timed_out_or_was_stopped_takes_no_row(test):
    timed = gevent.spawn(pytest.raises, FeedTimeout, test.orders.next, timeout=0.01)
    stopped, patient = gevent.spawn(test.orders.next), gevent.spawn(test.orders.next, timeout=60)
    timed.get(timeout=10)
    stopped.kill(block=False)
    test.orders.put(1)
    assert patient.get(timeout=10) == 1


def test_secrets_in_a_row_are_hidden(test):
    password, token, order = "correct-horse-7731", "q8Zr41xWm0Tb77aK", "ee3c2e5d-08b4-4ce2-b58c-884ea878ce06"
    test.orders.put({"id": order, "logins": [{"password": password}]})
    Feed.queue("tokens").put(token)
    assert redact(f"saw {password} and {token} in {order}") == f"saw *** and *** in {order}"


@pytest.mark.parametrize("timeout", [-1, "5s", True, float("nan")])
def test_a_timeout_must_be_seconds(test, timeout):
    with pytest.raises(FeedError):
        test.orders.next(timeout)


@pytest.mark.parametrize("name", ["", "a\nb", "x" * 101, 7])
def test_a_queue_needs_a_name(name):
    with pytest.raises(FeedError):
        Feed.queue(name)


def test_a_put_at_import_is_refused(monkeypatch):
    monkeypatch.setattr(queue, "PROCESS", ProcessQueues())
    with pytest.raises(FeedError):
        Feed.queue("orders").put(1)

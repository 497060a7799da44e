"""Think time, however a scenario takes it, is no part of a response time."""

import csv
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from time import monotonic_ns
from typing import Any

import gevent
import pytest
from gevent.server import StreamServer
from locust import TaskSet, User, constant
from locust.env import Environment

from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.tracking.recorder import recorder
from swarmproof.users.envelope.user import EnvelopeUser
from tests.load.in_process import in_process
from tests.locustfiles.runs import run_locust
from tests.support.processes import ServerProcess

SCENARIO = str(Path(__file__).with_name("pace_scenario.py"))


@pytest.mark.extended
def test_think_time_is_not_counted_however_it_is_taken(tmp_path: Path) -> None:
    with ServerProcess("envelope") as server:
        result = run_locust(SCENARIO, tmp_path, "--host", f"tcp://127.0.0.1:{server.port}", users=5)
    assert result.exit_code == 0, result.log
    with (result.run.path / "requests.csv").open(newline="") as file:
        median_us = {
            row["operation"]: float(row["p50_us"]) for row in csv.DictReader(file) if row["time"] == "response"
        }
    for name in ("by wait_time", "by task set", "by itself", "by both", "by other tasks"):
        assert result.requests(name) > 5
        # A tenth of a second of thinking would show; a loaded machine's own delays are far below.
        assert median_us[f"envelope {name}"] < 50_000


MS = 1_000_000


def thought_ns(pace: Pace, seconds: float) -> int:
    before_ns = recorder.think_ns
    pace.think(seconds)
    return recorder.think_ns - before_ns


@pytest.fixture
def no_work(monkeypatch: pytest.MonkeyPatch) -> None:
    """A slow statement of the test, or a preemption, would count as a task's computing."""
    monkeypatch.setattr("swarmproof.load.scheduling.timing.pace.MIN_WORK_NS", 60_000 * MS)


@pytest.mark.usefixtures("no_work")
def test_thinking_begins_with_the_reply() -> None:
    """Not when Locust comes to it: that would be added to every cycle of every user."""
    pace = Pace()
    replied_ns = monotonic_ns() - 3_600_000 * MS
    pace.returned(replied_ns)
    with gevent.Timeout(60):
        thought = thought_ns(pace, 3600.02)
    assert replied_ns + 3_600_020 * MS <= replied_ns + thought <= monotonic_ns()


@pytest.mark.parametrize("follows_replies", [False, True])
@pytest.mark.parametrize("wait", [Pace.think, lambda _, seconds: gevent.sleep(seconds)], ids=["think", "sleep"])
def test_waking_late_is_a_longer_think_time(wait: Any, follows_replies: bool) -> None:
    pace, before_ns = Pace(follows_replies=follows_replies), recorder.think_ns
    pace.returned(replied_ns := monotonic_ns())
    busy = gevent.spawn(time.sleep, 0.03)
    wait(pace, 0.001)
    made_ns = monotonic_ns()
    assert busy.ready()
    assert made_ns <= (intended_ns := pace.intended()) <= monotonic_ns()
    assert recorder.think_ns - before_ns == intended_ns - replied_ns, "Little's law needs all of a user's time"


def test_a_reply_that_was_read_late_does_not_make_the_next_request_of_a_thinking_user_late() -> None:
    pace = Pace()
    pace.returned(monotonic_ns() - 50 * MS)
    assert monotonic_ns() <= pace.intended()


def test_a_wait_for_a_connection_after_a_think_time_is_in_the_next_request() -> None:
    pace = Pace()
    pace.think(0.001)
    pace.add_wait(50 * MS)
    assert pace.intended() <= monotonic_ns() - 50 * MS


def test_an_interrupted_think_time_does_not_end_a_later_one() -> None:
    pace = Pace()
    with gevent.Timeout(0.001, False):
        pace.think(0.01)
    began_ns = monotonic_ns()
    assert not gevent.event.Event().wait(0.03)
    assert monotonic_ns() - began_ns >= 29 * MS


def test_it_begins_after_a_pause_of_the_task_itself_which_was_thinking_too() -> None:
    pace = Pace()
    replied_ns = monotonic_ns()
    pace.returned(replied_ns)
    gevent.sleep(0.08)
    thought = thought_ns(pace, 0.01)
    assert pace.intended() >= replied_ns + 90 * MS
    assert thought >= 90 * MS


def test_without_a_wait_time_a_generator_that_stood_still_after_the_reply_has_not_thought() -> None:
    pace = Pace(follows_replies=True)
    replied_ns = monotonic_ns()
    pace.returned(replied_ns)
    time.sleep(0.08)
    assert pace.intended() == replied_ns


def test_without_a_reply_it_begins_when_it_is_asked_for() -> None:
    """Tasks that make no request do not use up the think times after them."""
    pace = Pace()
    pace.returned(monotonic_ns())
    pace.think(0.001)
    for _ in range(3):
        time.sleep(0.02)  # what the task does
        begun_ns = monotonic_ns()
        pace.think(0.01)
        assert monotonic_ns() >= begun_ns + 10 * MS
    assert pace.intended() >= begun_ns + 10 * MS, "the next request is not late by all of them"


@pytest.mark.parametrize("pace", ["slow", 5, None])
def test_a_user_with_a_pace_of_its_own_waits_as_in_plain_locust(pace: object) -> None:
    class Walker(User):
        wait_time = constant(0.01)

    walker = Walker(Environment(user_classes=[Walker]))
    walker.pace = pace
    thought_before_ns, begun_ns = recorder.think_ns, monotonic_ns()
    TaskSet(walker).wait()
    assert monotonic_ns() - begun_ns >= 10 * MS
    assert recorder.think_ns == thought_before_ns, "it is no client of ours"
    assert walker.pace is pace


# -- pauses of the task itself -----------------------------------------------------------------------------------------


def echo(sock: Any, _: Any) -> None:
    while data := sock.recv(65_536):
        sock.sendall(data)


@contextmanager
def asking() -> Iterator[tuple[Any, dict[str, list[float]]]]:
    """A client, and the response times of its requests in ms, by name."""
    server = StreamServer(("127.0.0.1", 0), echo)
    server.start()
    taken_ms: dict[str, list[float]] = defaultdict(list)
    try:
        with in_process(EnvelopeUser, f"tcp://127.0.0.1:{server.server_port}") as (user, _):
            user.client.connect()
            user.environment.events.request.add_listener(
                lambda name, response_time, **_: taken_ms[name].append(response_time)
            )
            yield user.client, taken_ms
    finally:
        server.stop(timeout=0.1)


def sleeping(seconds: float) -> None:
    gevent.sleep(seconds)


def waiting(seconds: float) -> None:
    gevent.event.Event().wait(seconds)


@pytest.mark.extended
@pytest.mark.parametrize("pause", [sleeping, waiting])
@pytest.mark.parametrize("pause_ms", [10, 40, 100])
def test_a_pause_between_two_requests_is_in_no_response_time(pause: Any, pause_ms: int) -> None:
    uncounted_ms = []
    with asking() as (client, taken_ms):
        client.echo(b"x")
        for _ in range(9):
            began_ns = monotonic_ns()
            pause(pause_ms / 1000)
            client.echo(b"x")
            uncounted_ms.append((monotonic_ns() - began_ns) / MS - taken_ms["echo"][-1])
    assert median(uncounted_ms) > pause_ms / 2


@pytest.mark.parametrize("pause", [sleeping, waiting])
def test_no_pause_is_too_short_for_that(pause: Any) -> None:
    pace = Pace(follows_replies=True)
    replied_ns = monotonic_ns()
    pace.returned(replied_ns)
    pause(0.001)
    assert pace.intended() >= replied_ns + 1 * MS


def test_what_another_caller_computes_between_two_requests_is_in_the_response_time() -> None:
    """The generator was busy: a real user without a think time would have asked earlier."""

    def ask_and_compute() -> None:
        for _ in range(9):
            client.perform("busy", (0, b"x"))
            time.sleep(0.02)  # not gevent's

    with asking() as (client, taken_ms):
        lane = client.for_lane(client.user)
        others = [gevent.spawn(ask_and_compute), gevent.spawn(lambda: [lane.echo(b"y") for _ in range(9)])]
        gevent.joinall(others, timeout=30, raise_error=True)
    assert median(taken_ms["echo"][1:]) > 15


def test_to_give_others_their_turn_is_no_pause() -> None:
    def postponed_ns() -> int:
        pace = Pace(follows_replies=True)
        replied_ns = monotonic_ns()
        pace.returned(replied_ns)
        gevent.sleep(0)
        return pace.intended() - replied_ns

    # A slow attempt counts as the task's own computing. A pause would postpone every one.
    assert min(postponed_ns() for _ in range(10)) == 0


def test_a_request_of_another_client_is_a_pause_of_this_one() -> None:
    with asking() as (client, taken_ms), asking() as (other, other_ms):
        for _ in range(9):
            client.echo(b"x")
            for _ in range(50):
                other.echo(b"y")
    assert median(taken_ms["echo"][1:]) < median(other_ms["echo"]) * 25


def test_a_pause_takes_nothing_from_the_think_time_after_it() -> None:
    pace = Pace()
    for pause_ms in (1, 10, 40, 100):
        pace.returned(monotonic_ns())
        end_ns = monotonic_ns() + pause_ms * MS
        gevent.sleep(pause_ms / 1000)
        pace.think(0.03)
        assert monotonic_ns() - end_ns >= 30 * MS


@pytest.mark.parametrize("pause", [sleeping, waiting])
@pytest.mark.parametrize("is_spawned", [False, True])
def test_a_pause_after_parallel_requests_is_in_no_response_time(pause: Any, is_spawned: bool) -> None:
    with asking() as (client, taken_ms):
        for _ in range(3):
            gevent.spawn(client.echo, b"x").get()
            pause(0.02)
            began_ns = monotonic_ns()
            gevent.spawn(client.echo, b"y").get() if is_spawned else client.echo(b"y")
            assert taken_ms["echo"][-1] <= (monotonic_ns() - began_ns) / MS


def test_a_pause_after_parallel_requests_takes_nothing_from_the_think_time() -> None:
    pace = Pace()
    gevent.spawn(lambda: pace.returned(monotonic_ns())).get()
    gevent.sleep(0.03)
    began_ns = monotonic_ns()
    pace.think(0.03)
    assert monotonic_ns() - began_ns >= 30 * MS


def test_a_background_request_does_not_end_the_pause_of_a_task() -> None:
    def send_and_sleep() -> None:
        pace.intended()
        gevent.sleep(0.001)

    pace = Pace(follows_replies=True)
    pace.returned(began_ns := monotonic_ns())
    background = gevent.spawn(send_and_sleep)
    gevent.sleep(0.05)
    assert pace.intended() - began_ns >= 45 * MS
    background.get()

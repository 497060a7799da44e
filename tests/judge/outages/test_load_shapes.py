"""The pauses and ramp-downs of a load shape are no outages, and do not move those that happen."""

import socket
from contextlib import nullcontext

import gevent
import pytest

from swarmproof.judge.checks.availability.unproven_requests import unanswered
from swarmproof.judge.kinds import OPEN_OUTAGE, UNANSWERED_REQUESTS
from swarmproof.judge.outages.incidents import Incident
from swarmproof.load.script.destinations import Destinations
from swarmproof.load.script.observers import observing
from swarmproof.records.measurements.evidence import CONNECTS, Evidence
from tests.judge.outages.simulator.sketch import STOP, Sketch


def incidents_with_a_pause(world: Sketch) -> list[Incident]:
    """No user runs from 6 s to 14 s, while something else in the process connects."""
    world.users(lambda at_s, _: "GET /" if at_s < 6 else STOP, 5, lambda: 0.2)
    world.users("GET /", 5, lambda: 0.2, first_s=14)
    world.evidence.activity[CONNECTS].update({int(world.start_s) + second: 3 for second in range(30)})
    return world.case().outages.incidents


@pytest.mark.parametrize("seed", range(5))
def test_a_pause_without_users_is_no_outage(seed: int) -> None:
    assert incidents_with_a_pause(Sketch(seed)) == []


@pytest.mark.parametrize("seed", range(5))
def test_a_silence_after_a_pause_begins_when_the_users_return(seed: int) -> None:
    world = Sketch(seed).breaks("refuses", 10, 22)
    (incident,) = incidents_with_a_pause(world)
    assert incident.is_doubtful
    assert 12 <= incident.begin_s - world.start_s <= 14
    assert 22 <= incident.end_s - world.start_s <= 24


@pytest.mark.parametrize("is_reader", [False, True])
def test_only_connections_of_the_load_count_as_attempts(is_reader: bool) -> None:
    destinations, evidence = Destinations(), Evidence()
    with socket.create_server(("127.0.0.1", 0)) as server:

        def work() -> None:
            with observing() if is_reader else nullcontext():
                gevent.spawn(lambda: socket.create_connection(server.getsockname()).close()).get()

        destinations.start()
        gevent.spawn(work).get()
        destinations.stop()
    destinations.report(evidence)
    assert bool(evidence.activity[CONNECTS].total()) != is_reader


@pytest.mark.parametrize(("until_s", "kind"), [(30, UNANSWERED_REQUESTS), (2, OPEN_OUTAGE)])
def test_abandoned_requests_are_dated_when_their_users_were_stopped(until_s: int, kind: str) -> None:
    world = Sketch(1).users(lambda at_s, _: "GET /" if at_s < until_s else None, 2, lambda: 0.2)
    world.recorder.cancelled("GET /", world.ns(2), world.ns(2), world.ns(15))
    world.recorder.cancelled("GET /", world.ns(26), world.ns(26), world.ns(30))
    case = world.case()
    assert case.latency is not None
    early, final = unanswered(case, case.latency)
    assert (early.kind, final.kind) == (kind, UNANSWERED_REQUESTS)
    for one, begin_s, end_s in ((early, 2, 15), (final, 26, 30)):
        assert (one.from_ns, one.to_ns) == pytest.approx((world.ns(begin_s), world.ns(end_s)), abs=1.1e9)


@pytest.mark.parametrize("stop_lag_s", [0, 2.5, 20])
def test_a_hang_keeps_its_date_if_users_are_stopped_after_the_load(stop_lag_s: float) -> None:
    world = Sketch(1).users(lambda at_s, _: "GET /", 2, lambda: 0.2)
    world.recorder.cancelled("GET /", world.ns(26), world.ns(26), world.ns(30 + stop_lag_s))
    case = world.case()
    (hang,) = unanswered(case, case.latency)
    assert (hang.from_ns, hang.to_ns) == pytest.approx((world.ns(26), world.ns(30)), abs=0.3e9)

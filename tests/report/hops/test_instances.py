"""Instances are told apart if calls wait longer at some, and only then."""

import random
from dataclasses import replace

import pytest

from swarmproof.records.hops import Hop, HopFigures, HopInstances, HopLog, HopRow, ServiceLayout, read_hops
from swarmproof.records.run.traffic import UNIDENTIFIED, Listener
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.hops.figures import HopMeans
from swarmproof.report.hops.instances import find_uneven
from swarmproof.report.hops.waiting import WaitingQuestion, find_waiting
from swarmproof.report.topics.hops import hop_map
from swarmproof.supervisor.watch.hops.counting import MAX_PARTS, HopCounter, HopRoute
from swarmproof.supervisor.watch.hops.watch import HopFinder
from tests.report.hops.sketches import PERIOD, S, calls, hop, record_of
from tests.report.hops.unix_hops import unix

FAST, SLOW = calls(4, 0.03), calls(4, 1.53)
LIMIT = WaitingQuestion(PERIOD, [PERIOD], limit_s=1.0)


def parts(end="callee", **instances):
    whole = HopFigures()
    for name, figures in instances.items():
        whole.add(figures)
        whole.add_part(HopInstances(**{end: name}), figures)
    return whole


def behind_nginx(**instances):
    figures, front = parts(**instances), HopFigures()
    for part in instances.values():
        front.add(part)
    return {"load>nginx": front, "nginx>app": figures}


def names_on_the_map(record, waited_at=""):
    return {service.name for service in hop_map(record, PERIOD, [], waited_at=waited_at).services[1:]}


def test_a_slow_instance_is_named_with_its_own_figures():
    record = record_of(behind_nginx(app1=FAST, app2=SLOW))
    found = find_waiting(record, LIMIT)
    assert (found.place, found.service) == ("app2", "app")
    assert (found.figures.unanswered, found.figures.oldest_s) == pytest.approx((6.12, 1.53))
    assert (found.uneven[0].unanswered_share, found.uneven[0].call_share) == pytest.approx((1.53 / 1.56, 0.5))
    assert names_on_the_map(record) == {"nginx", "app1", "app2"}


def test_the_search_goes_on_from_the_slow_instance():
    onward = {"app>stock": parts("caller", app2=SLOW), "app>db": parts("caller", app1=FAST, app2=FAST)}
    found = find_waiting(record_of(behind_nginx(app1=FAST, app2=SLOW) | onward), LIMIT)
    assert found.path == [hop("load>nginx"), hop("nginx>app2"), hop("app2>stock")]


def test_the_others_of_many_instances_count_as_one():
    record = record_of(behind_nginx(**{f"app{number}": FAST for number in range(1, 9)} | {"app3": SLOW, "app7": SLOW}))
    (uneven,) = find_waiting(record, LIMIT).uneven
    assert (set(uneven.slow), len(uneven.others)) == ({"app3", "app7"}, 6)
    assert names_on_the_map(record) == {"nginx", "app3", "app7", uneven.others_name}


def test_a_paused_instance_is_named_when_it_holds_all_users():
    stuck = calls(2, 10, calls_per_s=0, replies_per_s=0)
    record = record_of(behind_nginx(app1=FAST, app2=FAST), behind_nginx(app1=HopFigures(connections=9), app2=stuck))
    assert find_waiting(record, WaitingQuestion(PERIOD, fault_ns=115 * S)).place == "app2"


@pytest.mark.parametrize(
    "phases",
    [
        pytest.param([{"app1": SLOW, "app2": SLOW}], id="equal"),
        pytest.param([{"app1": calls(2, 1.5), "app2": calls(38, 1.5)}], id="weights"),
        pytest.param([{"app1": FAST, "app2": FAST}, {"app2": calls(8, 1.5)}], id="down"),
        pytest.param([{"app1": FAST, "app2": FAST}, {"app1": calls(8, 0, replies_per_s=0), "app2": SLOW}], id="link"),
        pytest.param([{"app1": FAST, "app2": FAST}, {"app2": calls(8, 2)}, {"app1": FAST, "app2": FAST}], id="restart"),
    ],
)
def test_instances_that_do_not_differ_stay_one_service(phases):
    record = record_of(*(behind_nginx(**instances) for instances in phases))
    found = find_waiting(record, LIMIT)
    assert (found.place, found.uneven) == ("app", [])
    assert names_on_the_map(record) == {"nginx", "app"}


@pytest.mark.parametrize("evidence", ["active", "proxied"])
@pytest.mark.parametrize(
    ("first", "lasting", "took_s", "place"),
    [
        pytest.param(0.1, (0, 4.5), 2, "app2", id="slow"),
        pytest.param(6, (4.5, 4.5), 2, "app", id="equal"),
        pytest.param(0.6, (0.45, 4.5), 2, "app", id="weights"),
        pytest.param(0.6, (0, 0), 0.3, "app", id="weights and short calls"),
    ],
)
def test_accepted_calls_on_unix_sockets_differ_if_they_last_longer(evidence, first, lasting, took_s, place):
    app1, app2 = (replace(unix(**{evidence: n}), lasting=old) for n, old in zip((first, 6), lasting, strict=True))
    record = record_of({"load>nginx": calls((first + 6) / took_s, took_s), "nginx>app": parts(app1=app1, app2=app2)})
    found = find_waiting(record, replace(LIMIT, limit_s=0.2))
    assert (found.place, place in names_on_the_map(record)) == (place, True)
    assert [one.is_of_connections for one in found.uneven] == [evidence == "proxied"] * (place == "app2")


def test_the_calls_at_a_slow_instance_do_not_make_the_hop_to_another_multiplexed():
    mixed = calls(4, 0.2, connections=1, busy=1, irregular=1)
    found = hop_map(record_of(behind_nginx(app1=mixed, app2=SLOW)), PERIOD, [], waited_at="app2")
    assert not any(view.is_multiplexed for view in found.hops)


def simulated(rng, per_s, weights, took_s, *, is_least_busy=False):
    """Return 20 s of random arrivals, read twice a second. `took_s` gives the time of a call to an instance."""
    made, at_s = [], -10.0
    while (at_s := at_s + rng.expovariate(per_s)) < 20:
        (name,) = rng.choices(list(weights), weights.values())
        if is_least_busy:
            busy = [other for other, _, end_s in made if end_s > at_s]
            name = min(rng.sample(list(weights), len(weights)), key=busy.count)
        made.append((name, at_s, at_s + took_s(name)))
    rows = []
    for second in range(20):
        instances = {name: HopFigures() for name in weights}
        for name, begin_s, end_s in made:
            instances[name].calls_per_s += second <= begin_s < second + 1
            instances[name].replies_per_s += second <= end_s < second + 1
            for read_s in (second + 0.5, second + 1):
                if begin_s <= read_s < end_s:
                    instances[name].add(HopFigures(unanswered=0.5, oldest_s=read_s - begin_s))
        rows.append(HopRow(second * S, (second + 1) * S, {hop("nginx>app"): parts(**instances)}))
    return HopMeans(rows)


@pytest.mark.further
@pytest.mark.parametrize("is_least_busy", [False, True])
@pytest.mark.parametrize("weights", [(1, 1), (9, 1), (1,) * 8])
@pytest.mark.parametrize("per_s", [0.5, 2, 8])
def test_slow_calls_that_any_instance_can_get_are_no_difference(per_s, weights, is_least_busy):
    rng, shares = random.Random(1), {f"app{number}": weight for number, weight in enumerate(weights)}
    for _ in range(40):
        long_s, share = rng.choice([0.6, 1.5, 8]), rng.choice([0.05, 0.3])

        def took_s(_, long_s=long_s, share=share):
            return long_s if rng.random() < share else 0.03

        means = simulated(rng, per_s, shares, took_s, is_least_busy=is_least_busy)
        assert find_uneven("app", means, means) is None


@pytest.mark.parametrize("is_least_busy", [False, True])
def test_a_slow_instance_is_found_among_random_arrivals(is_least_busy):
    rng, times_s = random.Random(1), {"app1": 0.03, "app2": 1.53}
    for _ in range(5):
        means = simulated(rng, 8, dict.fromkeys(times_s, 1), times_s.get, is_least_busy=is_least_busy)
        assert find_uneven("app", means, means).slow == ["app2"]


def test_calls_of_an_unknown_instance_are_given_to_none():
    record = record_of(behind_nginx(app1=FAST, app2=SLOW) | {"app>db": calls(8, 0)})
    callers = {view.hop.caller for view in hop_map(record, PERIOD, []).hops if view.hop.callee == "db"}
    assert callers == {UNIDENTIFIED}


def test_instances_that_share_a_port_are_not_told_apart():
    routes = HopFinder([], set())
    routes.update([Listener(f"app{n}", "app", [f"127.0.0.1:{8000 + n}", "127.0.0.1:80"]) for n in (1, 2)])
    found = [routes.to(UNIDENTIFIED, f"127.0.0.1:{port}").instances.callee for port in (8001, 8002, 80)]
    assert found == ["app1", "app2", ""]


def test_the_parts_of_a_row_are_bounded_and_stored(tmp_path):
    counter, run = HopCounter(0), RunDirectory(tmp_path)
    for number in range(2 * MAX_PARTS):
        counter.add_unix(
            {HopRoute(Hop("nginx", "app"), instances=HopInstances("", str(number))): HopFigures(connections=1)}
        )
    HopLog(run, ServiceLayout()).append(counter.end_reading(S))
    figures = read_hops(run).rows[0].hops[hop("nginx>app")]
    assert (figures.connections, len(figures.by_instance)) == (2 * MAX_PARTS, MAX_PARTS)

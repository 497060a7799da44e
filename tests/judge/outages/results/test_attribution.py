"""The recovery time of each fault: whose trouble counts for it, and why its bounds are apart."""

from dataclasses import replace

import pytest

from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.deadline import recovery_deadline
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.recovery import Imprecision, length_text, recovery_lines
from swarmproof.judge.outages.recovery_times import attributed, for_clients, recovery_from
from swarmproof.judge.outages.subjects import ALL_NAMES, RARE_NAMES
from swarmproof.records.run.run_info import Absence, RunInfo
from tests.judge.outages.cases.targets import target
from tests.judge.outages.results.cases import BRIEF, NEVER, START_S, fault, incident, ns, slowdown
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.stated import outage_in

ROLLING = "rolling-restart"
ECHO, TOGGLE = "envelope echo", "f00d toggle"
SERVERS = Clients({"targets": [target("envelope", 1), target("f00d", 2)]}, [ECHO, TOGGLE])
#: The last failure was at 12 s, and the next request at 14 s.
SPARSE = outage_in(State.WORKS, incident(10, 14, last_s=START_S + 12))
HEALTHY = outage_in(State.WORKS)


def impact(found, at_s=10, kind="kill", victim="db", **fields):
    return Impact(
        fault(at_s, at_s + 2, kind, victim), START_S + at_s, START_S + 31, START_S + at_s + 2, found, **fields
    )


@pytest.mark.parametrize(
    ("found", "after_s", "imprecision", "name"),
    [
        (impact({READ: BRIEF}), 2, "", ""),
        (impact({READ: SPARSE}), 4, Imprecision.RARE_REQUESTS, READ),
        (impact({ALL_NAMES: SPARSE}), 4, Imprecision.RARE_REQUESTS, ""),
        (impact({f"GET {RARE_NAMES}": SPARSE}), 4, Imprecision.RARE_REQUESTS, ""),
        (impact({READ: replace(SPARSE, is_exact=False)}), 4, Imprecision.WHOLE_SECONDS, READ),
        (
            impact({READ: outage_in(State.WORKS, incident(10, 14, unobserved_since_s=START_S + 12))}),
            4,
            Imprecision.STALL,
            READ,
        ),
        (impact({READ: BRIEF}, slowdowns=slowdown(WRITE, after_s=6.0)), 6, Imprecision.SLOWDOWN, WRITE),
        (impact({READ: BRIEF}, harmed_until_s={WRITE: START_S + 16}), 6, Imprecision.SINGLE_REQUESTS, WRITE),
        (impact({READ: BRIEF}, resumed_s=START_S + 16), 6, Imprecision.RARE_REQUESTS, ""),
        (impact({READ: HEALTHY}, is_blackout=True, resumed_s=NEVER), None, "", ""),
        (
            impact({READ: HEALTHY}, kind=ROLLING, is_blackout=True, resumed_s=START_S + 16),
            6,
            Imprecision.RARE_REQUESTS,
            "",
        ),
        (
            impact({READ: SPARSE}, kind=ROLLING, harmed_until_s={WRITE: START_S + 16}),
            4,
            Imprecision.RARE_REQUESTS,
            READ,
        ),
        (
            impact({READ: SPARSE, WRITE: outage_in(State.WORKS, incident(15, 16))}, kind=ROLLING),
            4,
            Imprecision.RARE_REQUESTS,
            READ,
        ),
    ],
)
def test_an_inexact_recovery_time_names_what_decided_it(found, after_s, imprecision, name):
    recovery = recovery_from(found)
    assert (recovery.after_s, recovery.imprecision, recovery.name) == (after_s, imprecision, name)


def troubled(trouble, at_s, victim, until_s=20):
    """Return the impact of a fault after which the clients of the envelope server had trouble."""
    found = impact({ECHO: HEALTHY, TOGGLE: HEALTHY}, at_s, victim=victim)
    getattr(found, trouble)[ECHO] = {
        "outages": outage_in(State.WORKS, incident(at_s, until_s)),
        "harmed_until_s": START_S + until_s,
        "user_bounds_s": (0, until_s - at_s),
        "slowdowns": slowdown(ECHO)[ECHO],
    }[trouble]
    return found


def times_s(*impacts):
    return [found.recovery_s for found in attributed(impacts, SERVERS)]


@pytest.mark.parametrize("trouble", ["outages", "harmed_until_s", "user_bounds_s"])
def test_trouble_counts_for_the_fault_of_another_server_unless_an_earlier_one_explains_it(trouble):
    assert times_s(troubled(trouble, 10, "envelope"), troubled(trouble, 15, "f00d")) == [10, 0]
    assert times_s(troubled(trouble, 10, "envelope", 12), troubled(trouble, 15, "f00d")) == [2, 5]
    assert times_s(troubled(trouble, 10, "f00d"), troubled(trouble, 15, "envelope")) == [10, 5]


def test_a_lasting_slowdown_counts_for_the_first_fault():
    assert times_s(troubled("slowdowns", 10, "envelope"), troubled("slowdowns", 15, "f00d")) == [None, 0]
    assert times_s(troubled("slowdowns", 15, "f00d")) == [None]


def test_the_clients_of_another_server_show_no_recovery():
    assert times_s(impact({ECHO: HEALTHY, TOGGLE: outage_in(State.UNTRIED)}, victim="f00d")) == [None]


def clients_of(*targets, host="tcp://127.0.0.1:1", tables=(), names=("kv put",), **facts):
    return Clients({"targets": list(targets), "load": {"host": host}, "plan": {"target": list(tables)}, **facts}, names)


MAIN, SPARE = (target("raft", port, name=name) | {"cluster": True} for port, name in ((1, "main"), (2, "spare")))


@pytest.mark.parametrize(
    ("main", "spare", "table", "is_unused"),
    [
        ({}, {}, {}, True),
        ({"depends_on": ["spare"]}, {}, {}, False),
        ({}, {"in_load_env": True}, {}, False),
        ({}, {}, {"ports": [2]}, False),
    ],
)
def test_a_cluster_that_nothing_refers_to_is_unused(main, spare, table, is_unused):
    clients = clients_of(MAIN | main, SPARE | spare, tables=[{"name": "spare"} | table])
    faults = [fault(target=name) for name in ("spare", "main", "")]
    assert list(map(clients.misses, faults)) == [is_unused, False, False]
    assert list(map(clients.is_elsewhere, faults)) == [True, False, False]
    assert for_clients(impact({"kv put": HEALTHY}, victim="spare"), clients).recovery_s == (None if is_unused else 0)


def test_an_unused_cluster_has_none_of_the_requests_of_its_protocol():
    clients = clients_of(MAIN, SPARE, host=None, final_reads={"main": {}})
    assert clients.affected_by(fault(target="main")) == (("kv put",), True)
    assert clients.affected_by(fault(target="spare")) == ((), False)


@pytest.mark.parametrize(
    ("kind", "victim", "names"), [("command", "", (ECHO, TOGGLE)), ("command", "f00d", (TOGGLE,)), ("kill", "", ())]
)
def test_a_command_without_a_victim_may_affect_every_request(kind, victim, names):
    assert SERVERS.affected_by(fault(kind=kind, target=victim)).operations == names


@pytest.mark.parametrize(("protocol", "names"), [("f00d", (" untyped",)), ("", (" untyped", TOGGLE))])
def test_the_requests_of_another_targets_protocol_are_not_affected(protocol, names):
    other = target("command", 2) | {"protocol": protocol}
    clients = clients_of(target("db", 1), other, host=None, names=[" untyped", TOGGLE])
    assert clients.affected_by(fault()).operations == names


@pytest.mark.parametrize(("depends_on", "names"), [([], ()), (["db"], (READ,))])
def test_users_reach_only_what_their_service_depends_on(depends_on, names):
    targets = target("web", 1) | {"depends_on": depends_on}, target("jobs", 2) | {"depends_on": ["db"]}, target("db", 3)
    clients = clients_of(*targets, names=[READ])
    assert (clients.affected_by(fault()).operations, clients.is_on_the_way(fault())) == (names, bool(names))


@pytest.mark.parametrize(("ready", "is_behind"), [("tcp:80", True), ("log:80", False)])
def test_a_readiness_probe_shows_which_target_the_users_address(ready, is_behind):
    tables = [{"name": "web", "ready": ready}]
    clients = clients_of(target("web", 1), target("db", 2), host="http://127.0.0.1:80", tables=tables)
    assert clients.is_behind_a_service(fault()) == is_behind


@pytest.mark.parametrize(
    ("address", "is_target"),
    [("[::1]:1", True), ("127.0.0.1:2", True), ("127.0.0.1:3", False), ("other.test:1", False)],
)
def test_a_port_identifies_a_target_only_on_this_machine(address, is_target):
    clients = clients_of(target("db", 1) | {"entrances": ["127.0.0.1:2"]})
    assert clients.is_target(address) == is_target
    assert clients.ended_all_pods(fault(), [address]) == (address == "127.0.0.1:2")


def test_the_deadline_waits_for_the_slowest_service_after_a_fault_that_took_effect():
    slow = Absence(service="web", down_ns=ns(10), back_off_s=20, probes_s=2)
    info = RunInfo(absences=[slow, Absence(service="jobs", down_ns=ns(11), back_off_s=10)])
    deadline = recovery_deadline(info, [fault(), fault(50, 52, took_effect=False)])
    assert deadline.at_ns == ns(42)
    assert deadline.reason.endswith("back-off and probes of web")


def test_a_length_without_a_lower_bound_is_shown_as_an_upper_one():
    assert [length_text(least_s, 3) for least_s in (None, 1, 2.9)] == ["up to 3.00 s", "1.00 to 3.00 s", "3.00 s"]


@pytest.mark.parametrize(
    ("name", "max_s", "lines"), [("recovery_s", 0, 0), ("recovery_s", 1, 1), ("detection_s", 0, 1)]
)
def test_faults_without_an_outage_have_no_line_about_recovery(name, max_s, lines):
    assert len(recovery_lines({name: {"min": 0, "median": 0, "max": max_s, "count": 2}})) == lines

"""What a result says about the nodes of a host's list, on constructed records. n1 is down from 5 s to 8 s of 25 s."""

from dataclasses import replace

import pytest

from swarmproof.judge.answers import Value
from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.delivery.account import classes_of
from swarmproof.judge.checks.delivery.nodes import Nodes
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.judging import verdict_of
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.run.traffic import Listener, Traffic
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.topics.clients import clients_text
from swarmproof.report.topics.load_account import account_tables
from swarmproof.report.topics.recovery import recovery_text
from tests.judge.outages.cases.sessions import CALL, DIAL, Session

BOUND = {"n1": "127.0.0.1:1", "n2": "0.0.0.0:2", "n3": "[::]:3"}
DIALLED = {"n1": "localhost:1", "n2": "127.0.0.1:2", "n3": "127.0.0.1:3"}


def cluster(load, **last):
    """`last` has the time of each outcome's last request by node. By default a node works until the end."""
    load.faults = [replace(fault, chosen="n1") for fault in load.faults]
    case = load.send(CALL, 20).case(recovery="< 2s")
    case.traffic = Traffic(0, 0, [Listener(name, "db", [address]) for name, address in BOUND.items()])
    for name, address in DIALLED.items():
        buyers(case).add_node(address)
        for outcome, at_s in last.get(name, {OK: 24}).items():
            buyers(case).count_for_node(address, outcome, load.ns(at_s))
    return case


def buyers(case):
    return case.latency.evidence.load.classes["Buyer"]


def nodes(case):
    return Nodes(case, classes_of(case.latency))


def with_timeout():
    load = Session()
    load.recorder.record(CALL, load.ns(5.2), load.ns(5.2), load.ns(10.2), FAILED)
    return load


@pytest.mark.parametrize(
    ("last", "tolerate", "holds"),
    [
        ({"n3": {OK: 5, FAILED: 10.2}}, [], None),
        ({"n3": {OK: 5, FAILED: 10.2}}, ["failures{n3}"], True),
        ({"n3": {OK: 24, FAILED: 10.2}}, [], True),
        ({"n3": {OK: 5, FAILED: 6}}, [], True),  # its users left during the election
        ({"n1": {OK: 5, FAILED: 10.2}}, [], True),
    ],
)
def test_leaving_a_broken_node_meets_no_recovery_limit(last, tolerate, holds):
    load = with_timeout()
    load.facts["tolerate"] = tolerate
    assert thresholds.assess(cluster(load, **last)).evidence["results"][0]["holds"] is holds


def test_the_report_has_the_names_of_the_nodes_and_the_wait_of_the_users(tmp_path):
    case = cluster(with_timeout(), n1={OK: 5, FAILED: 10.2})
    contents = Contents(RunDirectory(tmp_path), case.facts, faults=case.faults, latency=case.latency)
    contents.use_verdict(verdict_of(case))
    assert [row[0] for row in account_tables(contents)["nodes"]] == [f"{name} ({at})" for name, at in DIALLED.items()]
    assert "5.20 s" in recovery_text(contents)


@pytest.mark.parametrize(
    ("last", "named"), [({}, []), ({"n1": {OK: 5}}, ["n1"]), ({"n2": {OK: 5}}, []), ({"n3": {}}, ["n3"])]
)
def test_unused_nodes_are_not_checked(last, named):
    lines = nodes(cluster(Session(), **last)).unchecked()
    assert [name for line in lines for name in BOUND if name in line.split() or f"{name}:" in line] == named


@pytest.mark.parametrize(("refusing", "named"), [(["n3"], ["n3"]), (["n1"], []), ([], []), (BOUND, [])])
def test_a_node_that_admits_nobody_is_named(refusing, named):
    case = cluster(Session(), **{name: {} for name in refusing})
    attempts = {address: [name not in refusing, 2, 0, 0] for name, address in DIALLED.items()}
    buyers(case).add({"node_attempts": attempts}, 0)
    assert [found.subject for found in nodes(case).observations()] == named


@pytest.mark.parametrize(
    ("failing", "has_timeouts", "is_hinted"), [("n2 n3", False, True), ("n2 n3", True, False), ("n3", False, False)]
)
def test_errors_at_all_nodes_but_one_point_to_leader_hint(failing, has_timeouts, is_hinted):
    case = cluster(Session(faults=()), **{name: {FAILED: 24} for name in failing.split()})
    buyers(case).connections.abandoned.update([1010] * has_timeouts)
    hints = {found.subject: "leader_hint" in found.text for found in nodes(case).observations()}
    assert hints == dict.fromkeys(failing.split(), is_hinted)


@pytest.mark.parametrize(("drops_s", "expected"), [([1005], False), ([1005, 1009], False), (range(1005, 1025), True)])
def test_drops_that_go_on_after_the_heal_are_recognized(drops_s, expected):
    case = Session().at(DIAL, range(25)).case()
    connections = {"opened": dict.fromkeys([1000, *drops_s], 2), "drops": [[4403, "", at_s, 2] for at_s in drops_s]}
    buyers(case).add({"started": 2, "connections": connections}, 0)
    assert RecoveryTime.of(liveness.assess(case).evidence).keeps_dropping is expected


def test_a_request_that_found_no_node_by_the_end_is_not_called_unknown(tmp_path):
    load = Session(faults=())
    load.recorder.cancelled(CALL, load.ns(23), load.ns(23), load.ns(25))
    case = cluster(load)
    text = clients_text(Contents(RunDirectory(tmp_path), case.facts, latency=case.latency), Value.YES)
    assert ("unknown" in text, "1 was left waiting" in text) == (False, True)

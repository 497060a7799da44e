"""Which faults can reach a user class, a request name or a service."""

from typing import Any

import pytest

from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.traffic import addresses_in_host

ENVELOPE, RAFT, APP = "tcp://127.0.0.1:1001", "kv://127.0.0.1:2001,127.0.0.1:2002", "tcp://127.0.0.1:3001"
OUTSIDE = "tcp://127.0.0.1:9000"
MAIN_JOB = {"invocation": {"way": "main-job"}}


def kill(*members: str, kind: str = "kill") -> FaultRecord:
    return FaultRecord(1, kind, "", chosen_names=list(members))


def reach_of(
    host: str, *, ports: tuple[int, ...] = (), names: tuple[str, ...] = (), app: Any = None, **facts: Any
) -> FaultReach:
    """`Tested` is pointed at `host`, beside a class for the cluster."""
    recorder, store = LatencyRecorder(), LatencyStore()
    for class_name, its_host, sent in (("Kv", RAFT, ["kv get"]), ("Tested", host, ["tested ask", *names])):
        account = store.evidence.load.classes[class_name]
        account.addresses = addresses_in_host(its_host)
        for name in sent:
            recorder.record(name, 1, 1, 2, OK, class_name)
            account.count_request(name, OK)
    store.evidence.load.classes["Tested"].ports = set(ports)
    store.add(recorder.take())
    ours, nodes = {"is_standalone": True}, [{"name": "n1"}, {"name": "n2"}]
    targets = [
        {"name": "envelope", "address": ENVELOPE, "protocol": "envelope", "members": [{"name": "envelope"}]} | ours,
        {"name": "raft", "address": RAFT, "protocol": "kv", "members": nodes} | ours,
        {"name": "app", "address": APP, "protocol": "", "members": [{"name": "app"}]} | (app or {}),
    ]
    return FaultReach(RunInfo.from_json({"targets": targets} | facts), store)


def test_a_fault_on_a_reference_server_reaches_only_its_own_classes() -> None:
    reach, faults = reach_of(ENVELOPE, ports=(1001,)), [kill("n1"), kill("envelope"), kill("n2", "envelope")]
    assert reach.faults_of_class(faults, "Tested") == reach.faults_of_name(faults, "tested ask") == faults[1:]
    assert reach.faults_of_service(faults, "envelope") == faults[1:]
    assert reach.faults_of_name(faults, "kv get") == reach.faults_of_service(faults, "n2") == faults[::2]
    assert reach.faults_of_name(faults, "never sent") == reach.faults_of_service(faults, "app") == faults


@pytest.mark.parametrize("fault", [kill("app"), kill("n1", "app"), kill("n1", kind="command"), kill(kind="spike")])
def test_any_other_fault_reaches_everything(fault: FaultRecord) -> None:
    assert reach_of(ENVELOPE, **MAIN_JOB).reaches_class(fault, "Tested")


@pytest.mark.parametrize(
    "reach",
    [
        pytest.param(reach_of(""), id="unknown server"),
        pytest.param(reach_of(ENVELOPE, ports=(1001, 3001)), id="also calls a service"),
        pytest.param(reach_of(f"{ENVELOPE},127.0.0.1:9000"), id="lists another address"),
        pytest.param(reach_of(ENVELOPE, names=("kv put",)), id="shares a client of the cluster"),
        pytest.param(reach_of(APP), id="a service in another plan"),
        pytest.param(reach_of(OUTSIDE), id="outside another plan"),
        pytest.param(reach_of(OUTSIDE, ports=(2001,), **MAIN_JOB), id="outside, and calls a node"),
        pytest.param(reach_of(APP, app={"depends_on": ["raft"]}, **MAIN_JOB), id="refers to the cluster"),
        pytest.param(reach_of(APP, plan={"target": [{"kind": "raft", "ports": [2001]}]}, **MAIN_JOB), id="fixed ports"),
        pytest.param(reach_of(OUTSIDE, plan={"target": [{"kind": "raft", "attach": RAFT}]}, **MAIN_JOB), id="attached"),
    ],
)
def test_in_doubt_a_kill_of_a_node_reaches_the_class(reach: FaultReach) -> None:
    assert reach.reaches_class(kill("n1"), "Tested")


@pytest.mark.parametrize("host", [APP, OUTSIDE, "ws://example.org/feed"])
def test_in_the_main_job_no_other_server_knows_a_cluster_that_was_just_started(host: str) -> None:
    assert not reach_of(host, **MAIN_JOB).reaches_class(kill("n1"), "Tested")


@pytest.mark.parametrize(
    ("host", "addresses"),
    [
        ("kv://user:secret@localhost:1,[::1]:2/path?at=x:3", {"127.0.0.1:1", "[::1]:2"}),
        ("ws://example.org/", {"example.org"}),
        ("redis://user:sec/ret@db:1", set()),
        ("", set()),
    ],
)
def test_the_addresses_of_a_host_have_no_secret(host: str, addresses: set[str]) -> None:
    assert addresses_in_host(host) == addresses

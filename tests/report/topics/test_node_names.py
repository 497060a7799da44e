"""Every output calls a cluster's node by the plan's name for the cluster."""

import json

import pytest

from swarmproof.records.run.faults import FaultPeriod, FaultRecord, append_fault, read_faults
from swarmproof.records.run.run_info import MemberInfo, RunInfo, TargetInfo, write_run_info
from swarmproof.records.run_directory import FAULTS_JSONL, RUN_JSON, RunDirectory
from swarmproof.report.pages.series import fault_bands
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.recovery import fault_story
from swarmproof.report.wording import what_happened


def plan_with(name, *nodes, cluster=True):
    return RunInfo(targets=[TargetInfo(name=name, cluster=cluster, members=[MemberInfo(name=node) for node in nodes])])


@pytest.mark.parametrize(
    ("info", "nodes", "label"),
    [
        (plan_with("postgres", "n1"), ["n1"], "postgres"),
        (plan_with("db", "db-n1"), ["db-n1"], "db"),
        (plan_with("etcd", "n1", "n2", "n3"), ["n2"], "etcd n2"),
        (plan_with("etcd", "n1", "n2", "n3"), ["n1", "n3"], "etcd n1, n3"),
        (plan_with("db", "db-n1", "db-n2"), ["db-n2"], "db-n2"),
        (plan_with("app", "app1", "app2", cluster=False), ["app2"], "app2"),
        (plan_with("postgres", "n1"), ["load"], "load"),
    ],
)
def test_only_a_name_that_the_plan_lacks_is_replaced(info, nodes, label):
    assert info.node_label(*nodes) == label


@pytest.fixture
def run(tmp_path):
    run = RunDirectory.create(tmp_path, "test")
    write_run_info(run, plan_with("postgres", "n1"))
    kill = FaultRecord(1, "kill", "leader of postgres", "n1", took_effect=True, before={"leader": "n1"})
    append_fault(run, kill)
    return run


def test_the_outputs_name_the_victim_as_the_plan_does(run):
    contents = read_contents(run)
    (fault,) = contents.faults
    texts = fault_story(contents, has_recovered=False), what_happened(fault, 1), fault_bands(contents)[0]["text"]
    assert all("postgres" in text and "n1" not in text for text in (*texts, FaultPeriod.of(fault).title))


def test_the_record_keeps_the_name_of_the_node(run):
    append_fault(run, read_faults(run)[0])
    stored = json.loads(run.file(FAULTS_JSONL).read_text().splitlines()[-1])
    assert (stored["chosen"], "label" in stored) == ("n1", False)


def test_faults_are_read_beside_a_damaged_run_json(run):
    run.file(RUN_JSON).write_text("{")
    assert [fault.victims for fault in read_faults(run)] == ["n1"]

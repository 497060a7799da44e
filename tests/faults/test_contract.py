"""Plugin faults, other runtimes, and selectors among several clusters."""

import random
from collections.abc import Callable
from importlib.metadata import EntryPoint

import pytest

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.options import RESERVED, Option
from swarmproof.faults.schedule import FaultMistake, parse_fault
from swarmproof.faults.selection import choose
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import Plan, parse_plan
from swarmproof.systems.command.target import CommandTarget
from swarmproof.systems.raft.target import RaftTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.errors import NoSuchTarget
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import Node, NodeSpec
from swarmproof.targets.runtime.process import LocalRuntime
from swarmproof.targets.stores.systems import LEADER
from tests.faults.conftest import Harness
from tests.faults.mark_fault import Mark

PLAN = """target = [{kind = "raft"}, {kind = "etcd", nodes = 1}]
load = {locustfile = "raft_kv", run_time = "9s"}
"""
MARK = '[[fault]]\nkind = "mark"\ntarget = "etcd"\nat = "1s"\n'


@pytest.fixture(autouse=True)
def plugins(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(CATALOGUE, "_loaded", {})
    for name in ("Mark", "Missing"):
        point = EntryPoint(name.lower(), f"tests.faults.mark_fault:{name}", "swarmproof.faults")
        monkeypatch.setitem(CATALOGUE._points, point.name, [point])


def with_fault(text: str) -> Plan:
    return override(parse_plan(PLAN, "plan"), Overrides(faults=[f"{text} @1s"]))


def test_a_plugin_gets_its_option(sleeper: CommandTarget, harness: Callable[..., Harness]) -> None:
    engine, mark = harness(sleeper).engine, sleeper.members[0].process.directory / "mark"
    for option, size in (("size=5", 5), ("", 1)):
        assert engine.inject_spec(parse_fault(f"mark sleeper {option} @0s")).took_effect
        assert mark.stat().st_size == size
        engine.heal()
        assert not mark.exists()


def test_an_option_is_the_same_in_a_plan_its_dump_and_on_the_command_line() -> None:
    (table,) = parse_plan(f"{PLAN}{MARK}size = 5", "plan").fault
    assert table.spec().options == (("size", "5"),)
    assert with_fault("mark etcd size=5").faults() == [table.spec()]
    assert FaultTable.model_validate(table.model_dump(by_alias=True)) == table


@pytest.mark.parametrize("line", ['size = "x"', "size = true", "size = [1]", "sise = 1", "evry = 1", 'delay = "1s"'])
def test_a_bad_option_is_reported_with_its_line(line: str) -> None:
    with pytest.raises(PlanError, match=f"line 7.*{line.split(maxsplit=1)[0]}"):
        parse_plan(PLAN + MARK + line, "plan")


def test_an_option_cannot_shadow_a_standard_key() -> None:
    assert {field.alias or name for name, field in FaultTable.model_fields.items()} == RESERVED
    with pytest.raises(ValueError, match="count"):
        Option("count", int, example="1")


def test_a_broken_plugin_and_a_missing_capability_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(FaultMistake, match="mark_fault:Missing"):
        parse_fault("missing all @1s")
    monkeypatch.setattr(Mark, "requires", ("frames",))
    with_fault("mark raft-n1")
    with pytest.raises(PlanError, match="'frames'"):
        with_fault("mark etcd")


@pytest.mark.parametrize(
    ("target", "links"),
    [
        ("leader of raft", ["peers", False]),
        ("n3", ["peers", False]),
        ("etcd", [False, "clients"]),
        ("all of etcd", [False, "clients"]),
    ],
)
def test_only_the_selected_cluster_gets_links(target: str, links: list[object]) -> None:
    assert [table.links for table in with_fault(f"link {target} drop").targets_to_start()] == links


@pytest.mark.parametrize("target", ["leader", "all", "n1", "raft", "n2 of etcd", "follower of etcd", "leader of db"])
def test_ambiguous_and_empty_selections_are_plan_errors(target: str) -> None:
    with pytest.raises(PlanError, match=target):
        with_fault(f"kill {target}")


def test_nodes_come_from_the_runtime_of_the_context(guard: Guard, run: RunDirectory) -> None:
    created: list[Node] = []

    class Recording(LocalRuntime):
        def create(self, spec: NodeSpec) -> Node:
            created.append(super().create(spec))
            return created[-1]

    cluster = RaftTarget(3, Context(guard, run.nodes_dir, runtime=Recording(guard)))
    assert [member.process for member in cluster.members] == created


@pytest.mark.extended
def test_a_cluster_without_leadership_takes_faults(cluster: RaftTarget, harness: Callable[..., Harness]) -> None:
    cluster.capabilities = cluster.capabilities - {LEADER}
    for selector, count in (("majority", 2), ("halves", 1), ("bridge", 1), ("all", 3)):
        assert len(set(choose([cluster], selector, random.Random(1)).members)) == count
    engine = harness(cluster).engine
    with pytest.raises(NoSuchTarget):
        engine.inject("kill", "leader")
    record = engine.inject("kill", "majority")
    engine.end_load()
    assert (record.took_effect, record.error, record.before) == (True, "", {})
    assert all(member.answers() for member in cluster.members)

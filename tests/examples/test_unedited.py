"""Each shipped plan that the tests run is also run unedited, so that no edit can hide what its users would get."""

import re
from contextlib import closing
from pathlib import Path

import pytest

from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.end_to_end.shorter import run_unedited
from tests.examples.shop_plans import IN_CONTAINERS, exit_code_of
from tests.examples.shop_runs import PLANS, SHOP
from tests.support.components import require, require_disks, require_postgres
from tests.support.processes import ROOT, Process, wait_until

#: The exit codes of the built-in plans that run here.
BUILT_IN = {"envelope": 0, "f00d": 0, "raft-failover": 0}
BUILT_IN |= {"postgres-async": 1, "postgres-sync": 0, "redis-power": 1, "redis-power-safe": 0}
#: A test in tests/ -> the plans that it runs unedited. Those of examples/ have their folders.
RUN_BY = {
    "examples/test_unedited.py::test_a_built_in_plan": list(BUILT_IN),
    "examples/test_unedited.py::test_the_plan_for_an_existing_store": ["store"],
    "examples/test_unedited.py::test_a_plan_of_the_shop": [f"shop/plans/{plan}" for plan in PLANS],
    "examples/test_chat.py::test_the_restart_cuts": ["chat/plan"],
    "examples/test_clusters.py::test_the_raft_node_survives": ["raft/plan"],
    "examples/test_clusters.py::test_etcd_survives": ["etcd/plan"],
    "examples/test_mongodb.py::test_only_w1_loses": ["mongodb/w1", "mongodb/majority"],
    "end_to_end/test_demo.py::test_the_demo": ["demo"],
    "end_to_end/test_galera.py::test_updates_undo_each_other": ["galera-updates", "galera-safe"],
    "end_to_end/test_nats.py::test_only_reads": ["nats-direct-reads", "nats-leader-reads"],
    "end_to_end/test_redis.py::test_a_failover": ["redis-sentinel", "redis-sentinel-wait"],
    "end_to_end/test_zookeeper.py::test_only_reads": ["zookeeper-reads", "zookeeper-sync-reads"],
    "systems/compose/test_shop.py::test_the_unedited_plan": [f"shop/plans/compose/{plan}" for plan in IN_CONTAINERS],
    "systems/kubernetes/test_shop.py::test_the_unedited_plan": [
        f"shop/plans/kubernetes/{plan}" for plan in ("rollout", "rollout-fixed")
    ],
}
#: These files name further plans, but only to read them or for a dry run.
ONLY_READ = {
    "documents/scenes.py": {"gauntlet", "pysyncobj-compaction"},
    "faults/test_options.py": {"gauntlet", "etcd-gauntlet", "pysyncobj-compaction"},
    "project/test_makefile.py": {"hundred-power-cuts"},
    "supervisor/plan/test_plan.py": {"websocket-rpc"},
    "supervisor/plan/test_plan_warnings.py": {"gauntlet", "hundred-kills"},
}
#: They are no part of the release check.
LONG_TRIALS = ("end_to_end/healthy/shipped.py", "supervisor/search/soak.py")
EDIT = re.compile(r'run_shorter|\.replace\(|write_text|run[-_]time|"-t|rate=(?!None)')


def test_the_tests_name_no_other_shipped_plan() -> None:
    shipped = {path.stem for path in (ROOT / "swarmproof").glob("**/plans/*.toml")} | {"demo"}
    examples = (path for path in (ROOT / "examples").rglob("*.toml") if "[load]" in path.read_text())
    shipped |= {str(path.relative_to(ROOT / "examples").with_suffix("")) for path in examples}
    unedited = {plan for plans in RUN_BY.values() for plan in plans}
    assert unedited <= shipped
    others = [plan.removeprefix("shop/plans/") for plan in shipped - unedited]
    for path in set((ROOT / "tests").rglob("*.py")) - {Path(__file__)}:
        if (name := str(path.relative_to(ROOT / "tests"))) not in LONG_TRIALS:
            text = path.read_text()
            named = {
                plan for plan in others if plan in text and re.search(rf"(?<![\w-]){plan}(\.toml|(?![\w.-]))", text)
            }
            assert named <= ONLY_READ.get(name, set()), f"{name} uses a plan that no test of RUN_BY runs unedited"


@pytest.mark.parametrize("test", RUN_BY)
def test_the_listed_test_edits_nothing(test: str) -> None:
    file, name = test.split("::")
    (source,) = re.findall(rf"^def {name}.*?(?:\n\n\n|\Z)", (ROOT / "tests" / file).read_text(), re.M | re.S)
    assert not EDIT.search(source)


@pytest.mark.extended
@pytest.mark.parametrize("plan", BUILT_IN)
def test_a_built_in_plan(plan: str, tmp_path: Path) -> None:
    if plan.startswith("postgres"):
        require_postgres()
    if plan.startswith("redis"):
        require("redis-server")
        require_disks()
    assert run_unedited(plan, tmp_path).returncode == BUILT_IN[plan]


@pytest.mark.extended
def test_the_plan_for_an_existing_store(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    command = [require("redis-server"), "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--logfile", "log"]
    with closing(Process(command, cwd=tmp_path)):
        wait_until(lambda: accepts("127.0.0.1", port), "Redis")
        assert run_unedited("store", tmp_path, host=f"redis://127.0.0.1:{port}").returncode == 0


@pytest.mark.extended
@pytest.mark.parametrize("plan", PLANS)
def test_a_plan_of_the_shop(plan: str, tmp_path: Path) -> None:
    require("nginx")
    require_postgres()
    if plan.startswith("missing-jobs"):
        require("redis-server")
    assert run_unedited(SHOP / f"plans/{plan}.toml", tmp_path).returncode == exit_code_of(plan)

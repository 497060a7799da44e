"""Which targets get network namespaces, and what happens where there are none."""

from pathlib import Path
from typing import Any

import pytest

from swarmproof.load.startup.launch import Launch
from swarmproof.supervisor.plan.built_in import built_in_plans
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.networks import choose_network
from swarmproof.supervisor.plan.outside import local_ports, remote_hosts
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import Plan, load_plan
from swarmproof.targets.network.namespaces.availability import remedy
from swarmproof.targets.network.namespaces.entering import require_entered
from swarmproof.targets.runtime.errors import TargetError

SHARED = {"kind": "command", "name": "db", "nodes": 3, "command": "db {host}:{port} {nodes}"}
OTHERS = SHARED | {"command": "db {host}:{port} {others}"}
APP = {"kind": "command", "name": "app", "command": "app {port} {db.nodes}"}
RABBIT = {"kind": "rabbitmq"}
CUT = "partition node 1"


def plan(targets: list[Any], *faults: str, host: str | None = None, **keys: Any) -> Plan:
    written = Plan.model_validate({"target": targets, "load": {"locustfile": "a.py", "host": host}, **keys})
    return override(written, Overrides(faults=[f"{fault} @1s" for fault in faults]))


def allowed() -> None:
    return None


def refused() -> str:
    return "REMEDY"


def test_built_in_plans_stay_on_loopback() -> None:
    for name in built_in_plans():
        _, found, _ = load_plan(name)
        assert choose_network(found, by_hand=True, probe=refused) == (found.targets_to_start(), {}, [])


@pytest.mark.parametrize(
    ("targets", "fault", "isolated", "links"),
    [
        ([SHARED], "kill node 1", set(), False),
        ([SHARED, APP], CUT, {"db"}, False),
        ([OTHERS], CUT, {"db"}, False),
        ([OTHERS], "link node 1 slicer=10", set(), "peers"),
        ([SHARED, APP], "partition db from app", set(), "clients"),
        ([SHARED, APP], "reject db from app", {"db", "app"}, False),
        ([RABBIT], "link leader latency=5ms", set(), "clients"),
        ([RABBIT], CUT, {"rabbitmq"}, False),
    ],
)
def test_only_faults_that_need_them_get_namespaces(targets: Any, fault: str, isolated: set[str], links: Any) -> None:
    choice = choose_network(plan(targets, fault), probe=allowed)
    assert (set(choice.isolated), choice.tables[0].links) == (isolated, links)


def test_the_proxy_stands_in_where_it_can() -> None:
    choice = choose_network(plan([OTHERS], CUT), probe=refused)
    assert (choice.isolated, choice.tables[0].links, len(choice.warnings)) == ({}, "peers", 1)
    for impossible in plan([SHARED], CUT), plan([OTHERS], network="namespaces"), plan([OTHERS], "reject node 1"):
        with pytest.raises(PlanError, match="REMEDY"):
            choose_network(impossible, probe=refused)


def test_faults_by_hand_never_prevent_a_run() -> None:
    for command in "db --port {port}", "db {host}:{port} https://pay.invalid":
        assert not choose_network(plan([SHARED | {"command": command}]), by_hand=True, probe=allowed).isolated
    assert set(choose_network(plan([SHARED, APP]), by_hand=True, probe=allowed).isolated) == {"db"}
    assert choose_network(plan([SHARED]), by_hand=True, probe=refused).tables[0].links is False
    assert choose_network(plan([OTHERS]), by_hand=True, probe=refused).tables[0].links == "peers"


@pytest.mark.parametrize(
    ("keys", "launch", "named"),
    [
        ({"network": "proxy"}, Launch(), "proxy"),
        ({"host": "https://shop.invalid"}, Launch(), "shop.invalid"),
        ({}, Launch(expect_workers=1), "--expect-workers"),
        ({}, Launch(web_host="0.0.0.0"), "--web-host"),
        ({}, Launch(passed=["--metrics-host", "0.0.0.0"]), "--metrics-host"),
    ],
)
def test_what_cannot_work_in_a_private_network_is_refused(keys: Any, launch: Launch, named: str) -> None:
    with pytest.raises(PlanError, match=named):
        choose_network(plan([SHARED], CUT, **keys), launch, probe=allowed)


def test_the_load_must_follow_a_target_into_its_namespace() -> None:
    fixed = plan([SHARED, APP | {"port": 81}], "link app loss=5%", host="http://localhost:81")
    with pytest.raises(PlanError, match=r"\{app.nodes\}"):
        choose_network(fixed, probe=allowed)


def test_literal_addresses_are_found() -> None:
    env = {"A": "redis://u:p@localhost/0", "B": "127.0.0.1:4318", "C": "https://pay.invalid/", "D": "localhost:81"}
    found = plan([SHARED, APP | {"env": env, "port": 81}], host="kv://127.0.0.1:7,127.0.0.1:{app.port}")
    assert (local_ports(found), remote_hosts(found)) == ({6379, 4318, 7}, ["pay.invalid"])


def test_the_remedy_names_the_setting_that_forbids_them(tmp_path: Path) -> None:
    (tmp_path / "kernel").mkdir()
    (tmp_path / "kernel/unprivileged_userns_clone").write_text("1\n")
    (tmp_path / "kernel/apparmor_restrict_unprivileged_userns").write_text("1\n")
    assert "kernel.apparmor_restrict_unprivileged_userns=0" in remedy(is_root=False, settings=tmp_path)
    assert "sysctl" not in remedy(is_root=True, settings=tmp_path)


def test_the_machines_network_is_not_taken_for_the_hub() -> None:
    with pytest.raises(TargetError):
        require_entered()


def test_the_number_of_namespaces_is_checked_with_the_plan() -> None:
    def services(last: int) -> list[Any]:
        sizes = enumerate([63, 63, 63, last])
        return [{"kind": "command", "name": f"s{n}x", "instances": size, "command": "s {port}"} for n, size in sizes]

    assert len(choose_network(plan(services(63), network="namespaces"), probe=allowed).isolated) == 4
    with pytest.raises(PlanError, match=r"252.*253"):
        choose_network(plan(services(64), network="namespaces"), probe=allowed)
    assert choose_network(plan(services(64)), probe=allowed).isolated == {}


def test_the_number_of_all_processes_is_limited() -> None:
    targets = [{"kind": "command", "name": f"s{n}x", "instances": 64, "command": "s {port}"} for n in range(16)]
    assert len(plan(targets).target) == 16
    with pytest.raises(ValueError, match=r"1025.*1024"):
        plan([*targets, {"kind": "command", "command": "s {port}"}])

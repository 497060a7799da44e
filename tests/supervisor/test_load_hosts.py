"""Which of a plan's targets a scenario is told to talk to."""

import re
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmproof.load.options import offers
from swarmproof.supervisor.launcher.scenarios import find_scenario
from swarmproof.supervisor.load_hosts import hosts_for, hosts_for_own, refuse_unrouted_host
from swarmproof.supervisor.plan.host_options import MULTI_TARGET
from swarmproof.targets.runtime.errors import TargetError


def target(kind: str, address: str) -> Any:
    return SimpleNamespace(
        name=kind, kind=kind, address=address, members=(), capabilities=(), default_host=lambda: address
    )


ENVELOPE = target("envelope", "tcp://127.0.0.1:19001")
F00D = target("f00d", "tcp://127.0.0.1:19002")
ECHO = target("websocket_echo", "ws://127.0.0.1:19003")
RPC = target("websocket_rpc", "ws://127.0.0.1:19004")
ETCD = target("etcd", "etcd://127.0.0.1:19005")


def test_hostile_users_attack_the_targets_of_their_plan_and_nothing_else() -> None:
    assert hosts_for("hostile", [F00D, ENVELOPE, ECHO], None) == {
        "envelope-host": ENVELOPE.address,
        "f00d-host": F00D.address,
        "echo-host": ECHO.address,
    }


def test_each_protocol_of_mixed_has_its_target() -> None:
    hosts = hosts_for("mixed", [ENVELOPE, F00D, ECHO, RPC, ETCD], None)
    assert (len(hosts), hosts["kv-host"], hosts["rpc-host"]) == (5, ETCD.address, RPC.address)


@pytest.mark.parametrize("scenario", ["hostile", "mixed"])
def test_a_host_that_a_scenario_with_several_targets_would_ignore_is_refused(scenario: str) -> None:
    with pytest.raises(
        TargetError, match=f"the scenario {scenario} has several targets and takes no host in \\[load\\]"
    ):
        hosts_for(scenario, [ENVELOPE, F00D, ECHO, RPC, ETCD], "tcp://10.0.0.1:9000")


def test_a_missing_target_is_named_instead_of_attacking_a_default_port() -> None:
    with pytest.raises(TargetError, match=r"missing: f00d, websocket_echo or websocket_load$"):
        hosts_for("hostile", [ENVELOPE], None)


def test_a_target_that_the_options_name_need_not_be_in_the_plan() -> None:
    own: dict[str, object] = {"f00d_host": "tcp://10.0.0.1:9500", "echo-host": "ws://10.0.0.1:8080"}
    assert hosts_for("hostile", [ENVELOPE], None, own) == {"envelope-host": ENVELOPE.address}


def test_the_scenario_of_one_target_takes_the_one_of_its_kind_or_the_host() -> None:
    assert hosts_for("f00d", [ENVELOPE, F00D], None) == {"host": F00D.address}
    assert hosts_for("f00d", [ENVELOPE, F00D], "tcp://10.0.0.1:9500") == {"host": "tcp://10.0.0.1:9500"}


@pytest.mark.extended
@pytest.mark.parametrize("name", ["mixed.py", "f00d.py", "load.py"])
def test_a_users_own_file_is_not_taken_for_the_scenario_of_its_name(name: str, tmp_path: Path) -> None:
    own = tmp_path / name
    own.write_text("from locust import HttpUser\n")
    command = target("command", "http://127.0.0.1:19006")
    assert hosts_for_own(own, [ENVELOPE, command], None, {}) == {"host": command.address}
    assert hosts_for_own(own, [ENVELOPE], None, {}) == {"host": ENVELOPE.address}
    assert hosts_for_own(own, [], "http://127.0.0.1:1", {}) == {"host": "http://127.0.0.1:1"}
    assert hosts_for_own(own, [], None, {}) == {}  # its classes may have hosts


def test_a_host_must_lead_to_the_run_if_its_targets_have_only_routed_ports() -> None:
    routed: Any = SimpleNamespace(
        capabilities=(), is_only_routed=True, routed_addresses=lambda: ["tcp://127.0.0.1:19010"]
    )
    external: Any = SimpleNamespace(capabilities={"external"}, routed_addresses=list)
    with pytest.raises(TargetError):
        refuse_unrouted_host("http://localhost:1", {}, [routed, external])
    direct: Any = SimpleNamespace(capabilities=(), is_only_routed=False)
    refuse_unrouted_host("http://127.0.0.1:19010", {}, [routed])
    refuse_unrouted_host("http://127.0.0.1:19011", {}, [routed, direct])
    with pytest.raises(TargetError):
        refuse_unrouted_host("http://127.0.0.1:19011", {}, [routed])


@pytest.mark.further
@pytest.mark.slow
def test_a_copy_of_a_scenario_keeps_its_options(tmp_path: Path) -> None:
    source = import_module("swarmproof.locustfiles.hostile").__file__
    assert source is not None
    own = tmp_path / "hostile.py"
    own.write_text(Path(source).read_text() + "\n# changed\n")
    assert set(hosts_for_own(own, [ENVELOPE, F00D, ECHO], None, {})) == {"envelope-host", "f00d-host", "echo-host"}


@pytest.mark.parametrize("scenario", sorted(MULTI_TARGET))
def test_the_table_has_exactly_the_host_options_of_the_scenario(scenario: str) -> None:
    source = import_module(f"swarmproof.locustfiles.{scenario}").__file__
    assert source is not None
    with open(source, encoding="utf-8") as file:
        offered = re.findall(r'options\.offer_host\("(\w+)"', file.read())
    assert [f"{name}-host" for name in offered] == list(MULTI_TARGET[scenario])
    assert {f"{name}_host" for name in offered} <= set(offers.offered)


def test_a_locustfile_is_the_one_beside_its_plan(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Two versions of a project in one folder each run their own."""
    base = tmp_path / "base"
    base.mkdir()
    for folder in (tmp_path, base):
        (folder / "locustfile.py").write_text("")
    (tmp_path / "other.py").write_text("")
    monkeypatch.chdir(tmp_path)
    assert find_scenario("locustfile.py", base) == base / "locustfile.py"
    assert find_scenario("other.py", base) == tmp_path / "other.py"
    assert find_scenario("locustfile.py") == tmp_path / "locustfile.py"

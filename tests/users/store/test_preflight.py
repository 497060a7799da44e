"""The preflight and the cleanup with a StoreUser of one's own."""

import socket
from argparse import Namespace
from pathlib import Path
from typing import Any

import pytest
from locust import User, task
from locust.env import Environment

from swarmproof.core.network.addresses import Host
from swarmproof.records.histories.writers import Writer
from swarmproof.records.run.existing_clusters import REMOVE, ExistingCluster, read_clusters, write_clusters
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores import housekeeping
from swarmproof.targets.stores.housekeeping import ClusterError, Unreachable
from swarmproof.targets.stores.store import Standing
from swarmproof.users.kv.existing import Registration, clean_up
from tests.users.store.small_store import Node, serving
from tests.users.store.small_user import Small


@pytest.fixture(autouse=True)
def _no_waiting(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(housekeeping, "FIND_LEADER_WITHIN_S", 0)


def begin(kind: type, host: str, **options: Any) -> Registration:
    own = type("Own", (kind,), {"abstract": False})
    registration = Registration(Environment(user_classes=[own], host=host, parsed_options=Namespace(**options)))
    registration.begin()
    return registration


class Lazy(Small):
    def connect(self, node: Any) -> Any:
        return node

    def get(self, key: str) -> Any:
        socket.create_connection((self.connection.host, self.connection.port)).close()
        raise PermissionError(f"wrong password {self.connection.password}")


@pytest.mark.parametrize("kind", [Small, Lazy])
def test_an_unreachable_cluster_is_refused(kind: type) -> None:
    host = f"tcp://127.0.0.1:{free_ports(1)[0]}"
    with pytest.raises(Unreachable):
        begin(kind, host)
    assert begin(kind, host, no_preflight=True).clusters


def test_a_node_that_never_answers_is_unreachable(monkeypatch: pytest.MonkeyPatch) -> None:
    class Asks(Small):
        def standing(self) -> Any:
            return self.get("role")

    monkeypatch.setattr(housekeeping, "CONNECT_WITHIN_S", 0)
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(Unreachable):
        begin(Asks, f"tcp://127.0.0.1:{silent.getsockname()[1]}")


def test_a_login_is_tried_unless_it_may_need_on_start() -> None:
    class LogsIn(Lazy):
        def on_start(self) -> None:
            self.token = "t"

    with serving(Node()) as host:
        with pytest.raises(ClusterError, match=r"wrong password \*\*\*$"):
            begin(Lazy, host.replace("//", "//app:hunter2@"))
        assert begin(LogsIn, host).clusters


def test_a_target_of_the_plan_has_no_preflight(tmp_path: Path) -> None:
    with serving(Node()) as ours, serving(Node()) as theirs:
        RunDirectory(tmp_path).write_json(RUN_JSON, {"targets": [{"kind": "redis", "address": ours}]})
        assert not begin(Small, ours, run_planned=True, run_dir=tmp_path).clusters
        assert begin(Small, theirs, run_planned=True, run_dir=tmp_path).clusters


@pytest.mark.parametrize("keep_data", [False, True])
def test_the_cleanup_follows_a_failover(keep_data: bool) -> None:
    calls = []

    class Replicated(Small):
        leader = 2

        def connect(self, node: Any) -> Any:
            self.number = node.number
            return super().connect(node)

        def standing(self) -> Standing:
            return Standing(self.number == self.leader, 1, 0)

        def prepare(self) -> None:
            calls.append(("prepare", self.number))

        def remove_run(self, mark: str) -> None:
            calls.append(("remove", self.number))

    with serving(Node(), Node()) as host:
        registration = begin(Replicated, host, keep_data=keep_data)
        Replicated.leader = 1
        registration.clean_up()
    assert calls == [("prepare", 2), *([] if keep_data else [("remove", 1)])]


@pytest.mark.parametrize(
    ("result", "removed"), [([], []), (["2 keys"], ["2 keys"]), ("2 keys", ["2 keys"]), (None, None), (2, None)]
)
def test_the_cleanup_says_nothing_was_removed_only_if_the_store_does(result: Any, removed: list[str] | None) -> None:
    class Removes(Small):
        def remove_run(self, mark: str) -> Any:
            return result

    with serving(Node()) as host:
        registration = begin(Removes, host)
        registration.clean_up()
    assert registration.clusters[0][0].removed == ([housekeeping.UNREPORTED] if removed is None else removed)


def test_the_preflight_mentions_unmarked_keys_if_the_script_has_tasks() -> None:
    class Cart(Small):
        @task
        def fill(self) -> None:
            self.client.append("cart", "a,")

    with serving(Node()) as host:
        plain, scripted = (begin(kind, host).clusters[0][0] for kind in (Small, Cart))
    assert (plain.has_script_tasks, scripted.has_script_tasks) == (False, True)
    assert len(scripted.preflight_lines()) == len(plain.preflight_lines()) + 1


def test_a_class_without_a_housekeeper_at_the_cleanup_is_a_recorded_problem(tmp_path):
    run, writer = RunDirectory(tmp_path), Writer("Client", Host("etcd", [("127.0.0.1", 1)], ""), built_in=False)
    write_clusters(run, [ExistingCluster(writer, "", "0123abcd", REMOVE)])
    user_class = type("Client", (User,), {"housekeeper": lambda *_: None})
    clean_up(Environment(user_classes=[user_class]), run)
    (cluster,) = read_clusters(run)
    assert cluster.problem
    assert cluster.removed is None

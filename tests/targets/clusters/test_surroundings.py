"""A built-in store takes no address, data folder or device from the machine on which it runs."""

import json
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import ip_address
from pathlib import Path

import psutil
import pytest

from swarmproof.protocols.kv import OK, PUT, KvRequest
from swarmproof.systems.etcd.target import EtcdTarget
from swarmproof.systems.patroni.target import PatroniTarget
from swarmproof.systems.postgres.target import PostgresTarget
from swarmproof.systems.rabbitmq.target import RabbitMqTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.runtime.node import NodeSpec
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.components import require, require_postgres, require_rabbitmq

#: Stands for another machine.
OTHER = "127.0.0.9"


@contextmanager
def running(target: ClusterTarget) -> Iterator[set[tuple[str, int]]]:
    """Yield the addresses on which the nodes listen, once they have taken a write."""
    target.start()
    try:
        with target.member_of(target.wait_for_leader().node).connect(30) as connection:
            assert connection.call(KvRequest(PUT, "k" if target.has_keys else "", "v", client_id=1, seq=1)).result == OK
        assert target.wait_until_all_answer(60) == []
        pids = {pid for member in target.members for pid in member.process.pids()}
        listeners = {tuple(one.laddr) for one in psutil.net_connections() if one.pid in pids and one.status == "LISTEN"}
        assert listeners
        assert all(ip_address(host).is_loopback for host, _ in listeners)
        yield listeners
    finally:
        target.stop()


def test_a_node_inherits_all_but_the_withheld_variables(around: Context, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("KEPT", "WITHHELD", "REPLACED"):
        monkeypatch.setenv(name, "ours")
    command = ["sh", "-c", 'echo "$KEPT ${WITHHELD-unset} $REPLACED"']
    spec = NodeSpec("n", command, around.nodes_dir, {"REPLACED": "own"}, withheld=["WITHHELD", "REPLACED"])
    node = around.node(spec)
    node.start()
    assert node.wait_for_exit(30)
    assert node.last_lines(1) == ["ours unset own"]


@pytest.mark.further
@pytest.mark.parametrize("is_set", [True, False])
def test_etcd_ignores_its_variables_and_says_so(
    is_set: bool, around: Context, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    require("etcd")
    (port,), said = free_ports(1), []
    if is_set:
        monkeypatch.setenv("ETCD_WAL_DIR", str(tmp_path / "real"))
        monkeypatch.setenv("ETCD_LISTEN_METRICS_URLS", f"http://{OTHER}:{port}")
    with running(EtcdTarget(1, around._replace(say=said.append))) as listeners:
        assert {host for host, _ in listeners} == {LOOPBACK}
    assert not (tmp_path / "real").exists()
    assert any("ETCD_WAL_DIR" in line for line in said) == is_set


@pytest.mark.extended
@pytest.mark.parametrize("source", ["variable", "service"])
def test_neither_clients_nor_replicas_of_postgres_follow_another_hostaddr(
    source: str, around: Context, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    require_postgres()
    if source == "variable":
        monkeypatch.setenv("PGHOSTADDR", OTHER)
    else:
        (tmp_path / "services").write_text(f"[real]\nhostaddr={OTHER}\n")
        monkeypatch.setenv("PGSERVICEFILE", str(tmp_path / "services"))
        monkeypatch.setenv("PGSERVICE", "real")
    with running(PostgresTarget(2, around, settings={"fsync": False})):
        pass


@pytest.mark.stores
def test_patroni_joins_no_other_cluster_and_arms_no_watchdog(
    around: Context, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    require_postgres()
    require("etcd")
    require("patroni")
    with socket.create_server((OTHER, 0)) as real_etcd:
        monkeypatch.setenv("PATRONI_ETCD3_HOSTS", f"{OTHER}:{real_etcd.getsockname()[1]}")
        monkeypatch.setenv("PATRONI_POSTGRESQL_DATA_DIR", str(tmp_path / "real"))
        monkeypatch.setenv("ETCD_WAL_DIR", str(tmp_path / "real"))
        target = PatroniTarget(1, around, settings={"fsync": False})
        with running(target):
            configuration = json.loads(Path(target.members[0].process.command[-1]).read_text())
        real_etcd.setblocking(False)
        with pytest.raises(BlockingIOError):
            real_etcd.accept()
    assert not (tmp_path / "real").exists()
    assert configuration["watchdog"] == {"mode": "off"}


@pytest.mark.stores
@pytest.mark.parametrize("prefix", ["RABBITMQ_", ""])
def test_rabbitmq_keeps_its_own_address_and_data(
    prefix: str, around: Context, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    require_rabbitmq()
    (tmp_path / "real.conf").write_text(f"listeners.tcp.real = {OTHER}:{free_ports(1)[0]}\n")
    monkeypatch.setenv(f"{prefix}CONFIG_FILES", str(tmp_path / "real.conf"))
    monkeypatch.setenv(f"{prefix}MNESIA_DIR", str(tmp_path / "real"))
    monkeypatch.setenv(f"{prefix}NODE_IP_ADDRESS", OTHER)
    with running(RabbitMqTarget(1, around)) as listeners:
        assert {host for host, _ in listeners} == {LOOPBACK}
    assert not (tmp_path / "real").exists()

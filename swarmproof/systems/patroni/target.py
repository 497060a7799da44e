"""PostgreSQL under Patroni, which performs failovers. Its single etcd node is not subject to faults."""

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import ClassVar, Final

from swarmproof.systems.etcd.target import EtcdTarget, find_etcd
from swarmproof.systems.postgres.cluster import ACCESS, PostgresCluster
from swarmproof.systems.postgres.node import ADMINISTRATOR, PostgresMember
from swarmproof.systems.postgres.target import NOTHING_UNSYNCED, WAITS_FOR_REPLICAS
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, accepts
from swarmproof.targets.runtime.node import Node, NodeSpec
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.store_cluster import Setting, require_program
from swarmproof.targets.stores.advice import LOST_WRITE, NOT_SYNCED, Advice

PROGRAM: Final = "patroni"
# Longer than with plain servers: replicas are copied from the primary, and roles are looked at in rounds.
LEADER_WITHIN_S: Final = 60.0
# The least that its documentation allows: whoever does not renew the lock for `ttl` seconds is replaced.
TIMES: Final[Mapping[str, Setting]] = {"ttl": 20, "loop_wait": 5, "retry_timeout": 5}
# Settings of Patroni itself; all others are PostgreSQL's.
OF_PATRONI: Final = re.compile(
    r"ttl|loop_wait|retry_timeout|maximum_lag_on_(failover|syncnode)|max_timelines_history|master_start_timeout|"
    r"master_stop_timeout|primary_start_timeout|primary_stop_timeout|synchronous_(mode|mode_strict|node_count)|"
    r"failsafe_mode|check_timeline"
)


class PatroniTarget(PostgresCluster):
    """A primary and its replicas, each below a Patroni. `settings` are Patroni's (`ttl`, ...) or PostgreSQL's."""

    kind = "patroni"
    store_variables = rf"PATRONI_.*|{PostgresCluster.store_variables}|{EtcdTarget.store_variables}"
    leader_within_s = LEADER_WITHIN_S
    stops_by_kill = True
    advice: ClassVar[Mapping[str, Advice]] = {
        LOST_WRITE: Advice(
            "synchronous_mode: true, synchronous_commit: on",
            "https://patroni.readthedocs.io/en/latest/replication_modes.html#synchronous-mode",
            in_force_with=("synchronous_mode",),
            given_up_with=(WAITS_FOR_REPLICAS,),
            documented="Patroni documents that a failover in asynchronous mode can lose commits.",
        ),
        NOT_SYNCED: NOTHING_UNSYNCED,
    }
    _etcd: Node | None = None

    def prepare(self) -> None:
        """Start etcd, write each Patroni's configuration. Errors: TargetError."""
        super().prepare()
        client_port, peer_port = free_ports(2)
        urls = [f"http://{LOOPBACK}:{port}" for port in (client_port, peer_port)]
        home = self.around.nodes_dir / f"{self.name}-etcd"
        command = [find_etcd(), "--name", "n1", "--data-dir", str(home / "data"), "--initial-cluster", f"n1={urls[1]}"]
        command += ["--listen-client-urls", urls[0], "--advertise-client-urls", urls[0]]
        command += ["--listen-peer-urls", urls[1], "--initial-advertise-peer-urls", urls[1]]
        self._etcd = self.around.node(NodeSpec(home.name, command, home, withheld=self.withheld_variables()))
        self.around.guard.protect(home / "data")
        self._etcd.start()
        self._etcd.wait_until(lambda: accepts(LOOPBACK, client_port), READY_WITHIN_S, f"listen on port {client_port}")
        for member, port, announced in zip(self.members, free_ports(len(self.members)), self._announced, strict=True):
            text = json.dumps(self._configuration(member, port, announced, client_port), indent=1)  # JSON is YAML
            path = _configuration_file(member.data_dir)
            path.parent.mkdir(mode=0o700, exist_ok=True)
            self.around.guard.protect(path.parent)
            self._programs.write(path, text)
            self._programs.give(path.parent)

    def stop(self) -> None:
        super().stop()
        for member in self.members:
            self.around.guard.remove(_configuration_file(member.data_dir).parent)
        if self._etcd is not None:
            self._etcd.stop()
            self.around.guard.remove(self._etcd.directory / "data")

    def _command(self, name: str, port: int, data_dir: Path) -> Sequence[str]:
        return [require_program(self.kind, "patroni", PROGRAM), str(_configuration_file(data_dir))]

    def _addresses(self, names: Sequence[str], ports: Sequence[int]) -> Sequence[Mapping[int, int]]:
        self._announced = self._announced_ports(names, ports)
        return [dict(enumerate(self._announced, start=1))] * len(names)

    def _configuration(self, member: PostgresMember, rest_port: int, announced: int, etcd_port: int) -> object:
        own = {name: value for name, value in self._settings.items() if OF_PATRONI.fullmatch(name)}
        parameters = {name: value for name, value in self._settings.items() if name not in own}
        login = {"username": ADMINISTRATOR, "password": self._password}
        return {
            "scope": self.name,
            "name": member.name,
            "restapi": {"listen": f"{LOOPBACK}:{rest_port}", "connect_address": f"{LOOPBACK}:{rest_port}"},
            "etcd3": {"hosts": f"{LOOPBACK}:{etcd_port}"},
            # By default a leader arms /dev/watchdog if it can, and killing or pausing it would reset the machine.
            "watchdog": {"mode": "off"},
            "bootstrap": {
                "dcs": {**TIMES, **own, "postgresql": {"use_pg_rewind": True, "parameters": parameters}},
                "initdb": [
                    {"encoding": "UTF8"},
                    {"locale": "C"},
                    {"auth": "scram-sha-256"},
                    "no-sync",
                    "data-checksums",
                ],
            },
            "postgresql": {
                "listen": f"{LOOPBACK}:{member.port}",
                "connect_address": f"{LOOPBACK}:{announced}",
                "data_dir": str(member.data_dir),
                "bin_dir": str(self._programs.folder),
                "pgpass": str(_configuration_file(member.data_dir).with_name("pgpass")),
                "pg_hba": list(ACCESS),
                "authentication": {"superuser": login, "replication": login, "rewind": login},
                "parameters": {"unix_socket_directories": "", **parameters},
            },
        }


def _configuration_file(data_dir: Path) -> Path:
    return data_dir.with_name("patroni") / "patroni.yml"

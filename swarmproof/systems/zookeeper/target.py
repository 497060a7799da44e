"""A ZooKeeper ensemble as a target. It comes with the distribution, and needs Java beside it."""

import re
import shutil
from collections.abc import Mapping, Sequence
from itertools import permutations
from pathlib import Path
from typing import ClassVar, Final

from swarmproof.systems.zookeeper.store import ZooKeeperStore, standing_of
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.kv_client import KvUnavailable, NodeConnection, NodeStatus
from swarmproof.targets.network.link_names import link_name
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.store_cluster import Setting, StoreTarget, check_setting, require_library
from swarmproof.targets.store_connection import StoreConnection
from swarmproof.targets.stores.advice import NOT_SYNCED, STALE_READ, Advice

JAVA: Final = "java"
LIBRARY: Final = Path("/usr/share/java/zookeeper.jar")
# Writes the server's errors to its output; without it nobody hears of them. `LIBRARY` cannot be installed without it.
LOGGER: Final = LIBRARY.with_name("slf4j-simple.jar")
MAIN: Final = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
HOSTS: Final = "hosts"
INSTALL: Final = "(Debian, Ubuntu: apt-get install zookeeper default-jre-headless)"
# Small and quick to start; three of them share a machine with the load.
JAVA_OPTIONS: Final = (
    *("-Xmx96m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"),
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
)

# Short ticks notice a lost server within a second. A killed process loses nothing that the system has cached, so
# nothing need be forced to the disk, unless that can lose its power.
DEFAULTS: Final[Mapping[str, Setting]] = {
    "tickTime": 200,
    "initLimit": 25,
    "syncLimit": 5,
    "maxSessionTimeout": 10_000,
    "maxClientCnxns": 0,
    "admin.enableServer": False,
    "4lw.commands.whitelist": "srvr",
    "forceSync": "no",
}
# `...ConfigException: Error processing .../zoo.cfg`, and then `Caused by: ...: ...` when there is more to say.
_REFUSAL: Final = re.compile(r"^(?:\S+ConfigException|Caused by: \S+): (.+)$", re.MULTILINE)
_NO_NUMBER: Final = re.compile(r"For input string: (\".*\")")
REFUSAL_LINES: Final = 40
_OURS: Final = ("dataDir", "dataLogDir", "clientPort", "clientPortAddress", "dynamicConfigFile")


class ZooKeeperConnection(StoreConnection):
    """One session at one server; its status is asked without one, which a server without a quorum would refuse."""

    store_class = ZooKeeperStore

    def node_status(self) -> NodeStatus:
        try:
            leads, term, position, _ = standing_of(self.host, self.port, self.timeout_s)
        except OSError as error:
            raise KvUnavailable(f"{self.host}:{self.port}: {error}") from error
        return NodeStatus("leader" if leads else "follower", term, position)


class ZooKeeperMember(ClusterMember):
    """One server."""

    logs = "version-2/log.*"
    connection_class: ClassVar[type[NodeConnection]] = ZooKeeperConnection

    def _configuration_error(self) -> str:
        said = _REFUSAL.findall("\n".join(self.process.last_lines(REFUSAL_LINES)))
        reason = _NO_NUMBER.sub(r"\1 is not a valid number", said[-1]) if said else ""
        return reason and f"cannot start zookeeper: invalid settings: {reason}"


class ZooKeeperTarget(StoreTarget):
    """An ensemble. `settings` are lines of zoo.cfg, for every server."""

    kind = "zookeeper"
    advice: ClassVar[Mapping[str, Advice]] = {
        STALE_READ: Advice(
            "sync before each read",
            "https://zookeeper.apache.org/doc/current/zookeeperInternals.html#sc_consistency",
            in_force_with=("sync_reads",),
            best_effort=True,
            documented="ZooKeeper documents that reads can be stale, and that sync is not a quorum operation.",
        ),
        NOT_SYNCED: Advice(
            "forceSync=yes",
            "https://zookeeper.apache.org/doc/current/zookeeperAdmin.html#Unsafe+Options",
            given_up_with=("forceSync",),
            documented="ZooKeeper documents forceSync=no as unsafe.",
        ),
    }

    def _take_settings(self, settings: Mapping[str, Setting]) -> None:
        synced = {"forceSync": "yes"} if self.around.disk is not None else {}
        self._settings = _lines({**DEFAULTS, **synced, **settings})

    def prepare(self) -> None:
        """Write each server's configuration and number."""
        super().prepare()
        for member in self.members:
            member.configure("zoo.cfg", [f"dataDir={member.data_dir.absolute()}", *self._settings, *self._servers])
            member.configure("data/myid", [str(member.node_id)])
            if self.has_peer_links:
                member.configure(HOSTS, _hosts(member.node_id, self._count))

    def _make_members(self) -> Sequence[ClusterMember]:
        require_library("kazoo", self.kind)
        java = shutil.which(JAVA)
        if java is None or not LIBRARY.exists():
            lacking = "there is no program 'java'" if java is None else f"there is no {LIBRARY}"
            raise TargetNotStarted(f"cannot start zookeeper: {lacking}; install both packages {INSTALL}")
        names, ports = self._allocate("zookeeper://")
        peer_ports, election_ports = free_ports(self._count), free_ports(self._count)
        self._servers = [
            f"server.{number}={host_name(number) if self.has_peer_links else LOOPBACK}:{peer}:{election}"
            f";{LOOPBACK}:{port}"
            for number, (peer, election, port) in enumerate(zip(peer_ports, election_ports, ports, strict=True), 1)
        ]
        members = []
        for number, name in enumerate(names, start=1):
            folder = self.around.nodes_dir / name
            command = [java, *JAVA_OPTIONS, f"-Dzookeeper.log.dir={folder}", *self._arguments]
            if self.has_peer_links:
                command.append(f"-Djdk.net.hosts.file={folder / HOSTS}")
            command += ["-cp", f"/etc/zookeeper/conf:{LIBRARY}:{LOGGER}", MAIN, str(folder / "zoo.cfg")]
            port, peer_port = ports[number - 1], peer_ports[number - 1]
            members.append(self._new_member(ZooKeeperMember, number, port, peer_port, command))
        if self.has_peer_links:
            self._link_plans += _peer_links(names, peer_ports, election_ports)
        return members


def host_name(number: int) -> str:
    """What the servers call each other when there are links between them."""
    return f"server{number}"


def _address(source: int, destination: int) -> str:
    """Where the link from one server to another listens."""
    return f"127.1.{source}.{destination}"


def _hosts(number: int, count: int) -> list[str]:
    """The names of all servers as this one finds them: itself, and the links to the others.

    Servers tell each other their own addresses and dial them, so that no configuration could lead them over links.
    The names that they tell are the same everywhere, and mean something else for each. See also `_peer_links`.
    """
    others = [other for other in range(1, count + 1) if other != number]
    return [
        f"{LOOPBACK} localhost {host_name(number)}",
        *(f"{_address(number, other)} {host_name(other)}" for other in others),
    ]


def _peer_links(names: Sequence[str], peer_ports: Sequence[int], election_ports: Sequence[int]) -> list[LinkPlan]:
    """Of two servers, the one with the higher number keeps the connection for elections.

    If the other one calls, it calls back at the address in the caller's greeting. ZooKeeper 3.8.0 puts its IP address
    there instead of its name, which would lead past the links, so the link replaces it.
    """
    plans = []
    for (source, source_name), (number, name) in permutations(enumerate(names, start=1), 2):
        link, host = link_name(source_name, name), _address(source, number)
        peer, election, own = peer_ports[number - 1], election_ports[number - 1], election_ports[source - 1]
        rewrite = _as_in_greeting(LOOPBACK, own), _as_in_greeting(_address(number, source), own)
        plans.append(LinkPlan(link, peer, peer, host=host))
        plans.append(LinkPlan(link, election, election, part="election", host=host, rewrite=rewrite))
    return plans


def _as_in_greeting(host: str, port: int) -> bytes:
    text = f"{host}:{port}".encode()
    return len(text).to_bytes(4, "big") + text


def _lines(settings: Mapping[str, Setting]) -> list[str]:
    """Errors: TargetNotStarted for settings that are not the plan's."""
    lines = []
    for name, value in settings.items():
        line = f"{name}={str(value).lower() if isinstance(value, bool) else value}"
        check_setting("zookeeper", name, reserved=name in _OURS or name.startswith("server."), valid=line.isprintable())
        lines.append(line)
    return lines

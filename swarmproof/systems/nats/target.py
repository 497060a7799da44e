"""NATS JetStream servers. Status comes from the monitoring port, because the leader answers all client requests."""

import functools
import json
import re
import shutil
import time
from collections.abc import Mapping, Sequence
from http.client import HTTPConnection
from typing import ClassVar, Final

from swarmproof.systems.nats.store import NatsStore
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.kv_client import CALL_TIMEOUT_S, NodeStatus
from swarmproof.targets.runtime.errors import TargetNotReady, TargetNotStarted
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.runtime.versions import ask_version
from swarmproof.targets.store_cluster import (
    Setting,
    StoreTarget,
    check_setting,
    connected,
    require_library,
)
from swarmproof.targets.store_connection import StoreConnection
from swarmproof.targets.stores.advice import NOT_SYNCED, STALE_READ, Advice
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.asyncio_store import LoneAsyncioStore
from swarmproof.targets.stores.store import Node

PROGRAM: Final = "nats-server"
INSTALL: Final = "apt install nats-server (Debian 13 or newer), or its makers' build from https://nats.io/download"
CONFIGURATION: Final = "nats.conf"
OLDEST: Final = (2, 10)  # the first that tells of its replicas, and that can write to the disk at once
ASK_AGAIN_S: Final = 0.1
VERSION: Final = re.compile(r"\bv(\d+)\.(\d+)(\S*)")
# What it says of its configuration when it does not start: file, line, column.
BAD_SETTING: Final = re.compile(rf"{re.escape(CONFIGURATION)}:\d+:\d+: (.+)$", re.MULTILINE)
# What applications without accounts of their own use.
ACCOUNT: Final = "$G"
# A server of a cluster waits up to 9 s before it asks to lead, and the first bucket needs two leaders.
BUCKET_WITHIN_S: Final = 40.0

# Settings within `jetstream { ... }`; all others stand at the top.
_OF_JETSTREAM: Final = re.compile(
    r"sync_interval|strict|max_(memory_store|file_store|outstanding_catchup|buffered_\w+)"
)
# What the target decides itself: another value would make it a cluster that nobody finds.
_OURS: Final = re.compile(
    r"server_name|listen|host|net|port|client_advertise|(http|https|monitor)_?(port)?|cluster|jetstream|store_dir|"
    r"authorization|accounts?|system_account|no_auth_user|operator|resolver|include|tls|pid_file|log_?file|syslog",
    re.IGNORECASE,
)
_NAME: Final = re.compile(r"[A-Za-z]\w*")
# NATS reads these as numbers only where they stand without quotes.
_SIZE: Final = re.compile(r"\d+[kmgt]i?b?", re.IGNORECASE)


@functools.cache
def find_nats() -> str:
    """The program's path. Errors: TargetNotStarted when it is missing, does not say its version, or is too old."""
    path = shutil.which(PROGRAM)
    if path is None:
        raise TargetNotStarted(f"cannot start nats: there is no program {PROGRAM!r}; install it: {INSTALL}")
    found = ask_version("nats", path, VERSION, "NATS")
    if (int(found[1]), int(found[2])) < OLDEST:
        raise TargetNotStarted(
            f"cannot start nats: {path} is version {found[1]}.{found[2]}{found[3]}, and 2.10 is the oldest that works; "
            f"install a newer one: {INSTALL}"
        )
    return path


def configuration(settings: Mapping[str, Setting]) -> tuple[list[str], list[str]]:
    """`settings` of a plan as lines of nats.conf: at the top, and of JetStream. Errors: TargetNotStarted."""
    top: list[str] = []
    jetstream: list[str] = []
    for name, value in settings.items():
        valid = _NAME.fullmatch(name) and str(value).isprintable()
        check_setting("nats", name, reserved=_OURS.fullmatch(name), valid=valid)
        (jetstream if _OF_JETSTREAM.fullmatch(name) else top).append(f"{name}: {_written(value)}")
    return top, jetstream


def _written(value: object) -> str:
    """As nats.conf has it."""
    if isinstance(value, bool):
        return str(value).lower()
    if not isinstance(value, str) or _SIZE.fullmatch(value):
        return str(value)
    return '"' + value.replace("\\", "\\\\").replace('"', '\\"') + '"'


class _LeaderReads(NatsStore):
    """A replica whose disk has failed can lack writes that the cluster has, and still report that it is current."""

    reads = "leader"


class NatsConnection(StoreConnection):
    """One connection to one server, and one to its monitoring port."""

    store_class = _LeaderReads

    def __init__(self, host: str, port: int, timeout_s: float, monitor_port: int) -> None:
        super().__init__(host, port, timeout_s)
        self._monitor = HTTPConnection(host, monitor_port, timeout=timeout_s)

    def close(self) -> None:
        self._monitor.close()
        super().close()

    def node_status(self) -> NodeStatus:
        """Of its replica of the bucket; a server that is alone has no cluster, and leads."""
        with self._closing_on_error():
            self._monitor.request("GET", f"/raftz?acc={ACCOUNT}")
            text = self._monitor.getresponse().read()
        if not text.startswith(b"{"):  # "No Raft nodes registered"
            return NodeStatus("leader", 1)
        replicas = json.loads(text).get(ACCOUNT, {})
        # Streams begin with S-, their consumers with C-. Ours was there before any of the user's.
        found = next((replicas[name] for name in replicas if name.startswith("S-")), None)
        if found is None:
            return NodeStatus("follower", 0, leader_known=False)
        role = "leader" if found["state"] == "LEADER" else "follower"
        return NodeStatus(role, found["term"], found["applied"], bool(found.get("leader")))


class NatsMember(ClusterMember):
    """One server."""

    logs = "**/streams/KV_*/msgs/*.blk"
    survives_disk_errors = False  # it answers, also as a leader, and stores nothing more until it is started again
    monitor_port: int

    def connect(self, timeout_s: float = CALL_TIMEOUT_S) -> NatsConnection:
        return NatsConnection(LOOPBACK, self.port, timeout_s, self.monitor_port)

    def _configuration_error(self) -> str:
        found = BAD_SETTING.search("\n".join(self.process.last_lines()))
        return f"cannot start nats: invalid settings: {found[1]}" if found else ""


class NatsTarget(StoreTarget):
    """Servers, and a bucket with a replica on each. `settings` go into the configuration of each server."""

    members: Sequence[NatsMember]
    kind = "nats"
    _refusal = ""
    words: ClassVar[Mapping[str, str]] = {"append": "update", "cas": "update"}
    advice: ClassVar[Mapping[str, Advice]] = {
        STALE_READ: Advice(
            "allow_direct: false",
            "https://docs.nats.io/nats-concepts/jetstream/key-value-store",
            in_force_with=("reads",),
            best_effort=True,
            documented="NATS documents that direct reads can be stale. A replaced leader can answer reads, too.",
        ),
        NOT_SYNCED: Advice(
            "sync_interval: always",
            "https://docs.nats.io/nats-concepts/jetstream#syncing-data-to-disk",
            in_force_with=("sync_interval=always",),
            documented="NATS documents that it acknowledges writes before it syncs them.",
        ),
    }

    def _take_settings(self, settings: Mapping[str, Setting]) -> None:
        self._top, self._jetstream = configuration(settings)

    def prepare(self) -> None:
        """Write each server's configuration."""
        super().prepare()
        for member in self.members:
            member.configure(CONFIGURATION, self._lines(member))

    def wait_until_all_answer(self, timeout_s: float, *, skip_the_dead: bool = False) -> list[str]:
        """Also make the bucket where it is gone, as applications do that start: servers that sync rarely forget it."""
        deadline = time.monotonic() + timeout_s
        while not self._makes_bucket() and time.monotonic() < deadline:
            time.sleep(ASK_AGAIN_S)
        return super().wait_until_all_answer(max(deadline - time.monotonic(), 0.0), skip_the_dead=skip_the_dead)

    def outdated_readers(self, late: Sequence[str]) -> list[int]:
        """None: the leader answers final reads, whichever server is asked."""
        return []

    def limits(self) -> list[str]:
        return ["the copies on NATS followers: the bucket's leader answers all final reads"] if self._count > 1 else []

    def _lines(self, member: NatsMember) -> list[str]:
        place = member.node_id - 1
        lines = [
            f"server_name: {_written(member.name)}",
            f'listen: "{LOOPBACK}:{member.port}"',
            f'client_advertise: "{LOOPBACK}:{self._advertised[place]}"',
            f'http: "{LOOPBACK}:{member.monitor_port}"',
            "jetstream {",
            *(f"  {line}" for line in (f"store_dir: {_written(str(member.data_dir.absolute()))}", *self._jetstream)),
            "}",
        ]
        if len(self.members) > 1:
            routes = [f'"nats://{LOOPBACK}:{port}"' for port in self._announced if port != self._announced[place]]
            lines += [
                "cluster {",
                f"  name: {_written(self.name)}",
                f'  listen: "{LOOPBACK}:{member.peer_port}"',
                f'  advertise: "{LOOPBACK}:{self._announced[place]}"',
                f"  routes: [{', '.join(routes)}]",
                "}",
            ]
        return [*lines, *self._top]

    def _introduce(self) -> None:
        """Make the bucket, which takes until the servers have found each other."""
        try:
            self._wait_for_bucket()
        except TargetNotReady:
            if len(self.members) == 1:
                raise
            # After two servers of NATS 2.10 have dialed each other at once, one can stay outside the metadata group.
            for member in self.members:
                member.process.kill()
            for member in self.members:
                member.start()
            self._wait_for_bucket()

    def _wait_for_bucket(self) -> None:
        try:
            self.members[0].process.wait_until(self._makes_bucket, BUCKET_WITHIN_S, "create a bucket")
        except TargetNotReady as error:
            raise TargetNotReady(f"{error}; it answered: {self._refusal}") from error

    def _makes_bucket(self) -> bool:
        nats = NatsStore()
        nats.replicas = len(self.members)
        try:
            with connected(LoneAsyncioStore(nats), Node(1, LOOPBACK, self.members[0].port, CALL_TIMEOUT_S)) as store:
                store.prepare()
        except Exception as error:  # whatever the library says of servers that have no leader yet
            self._refusal = words_of(error)
            return False
        return True

    def _make_members(self) -> Sequence[ClusterMember]:
        require_library("nats", self.kind)
        program = find_nats()
        names, ports = self._allocate("nats://")
        route_ports, monitor_ports = free_ports(self._count), free_ports(self._count)
        self._announced = self._announced_ports(names, route_ports)
        members: list[NatsMember] = []
        for node, (name, port) in enumerate(zip(names, ports, strict=True), start=1):
            command = [program, "-c", str(self.around.nodes_dir / name / CONFIGURATION), *self._arguments]
            member = self._new_member(NatsMember, node, port, route_ports[node - 1], command)
            member.monitor_port = monitor_ports[node - 1]
            members.append(member)
        return members

"""A RabbitMQ cluster with mirrored classic queues. It gets its own epmd, which would otherwise remain as a daemon."""

import json
import re
import secrets
import shutil
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from pathlib import Path
from typing import ClassVar, Final

from swarmproof.protocols.kv import OK, PUT, KvRequest
from swarmproof.systems.rabbitmq.node import ANSWERING, Leaderships, RabbitMqMember, erlang_name
from swarmproof.systems.rabbitmq.registry import PREFIX
from swarmproof.systems.rabbitmq.store import ACCOUNT
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, accepts
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.kv_client import KvUnavailable, NodeConnection
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.node import Node, NodeSpec
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.store_cluster import Setting, StoreTarget, check_setting, require_library
from swarmproof.targets.stores.advice import LOST_WRITE, Advice

PROGRAM: Final = "rabbitmq-server"
SBIN: Final = "/usr/sbin"  # not in the PATH of everybody
NAME_SERVER: Final = "epmd"
VERSION: Final = re.compile(r"rabbit-(\d+)\.(\d+)")
OLDEST: Final = (3, 8)  # the first with quorum queues
WITHOUT_MIRRORS: Final = 4
CONFIGURATION: Final = "rabbitmq.conf"
ADVANCED: Final = "advanced.config"
PLUGINS: Final = "plugins"
COOKIE: Final = ".erlang.cookie"

# A lost server is noticed within 5 s instead of 75. Servers that went separate ways become one cluster again; the usual
# setting leaves that to the operator, and "pause_minority" does not notice a server that stood still.
DEFAULTS: Final[Mapping[str, Setting]] = {"net_ticktime": 4, "cluster_partition_handling": "autoheal"}
# What the target decides itself: another value would make it a cluster that nobody finds.
_OURS: Final = re.compile(
    r"(listeners|distribution|cluster_formation|log|default_(user|pass|vhost|permissions))\b.*|load_definitions"
)
_NAME: Final = re.compile(r"[a-z][\w.$%-]*")


def find_rabbitmq() -> tuple[str, tuple[int, int]]:
    """The program's path and version. Errors: TargetNotStarted when it is missing or too old."""
    in_path = shutil.which(PROGRAM) or shutil.which(PROGRAM, path=SBIN)
    path = in_path and _itself(Path(in_path).resolve())
    if not path or shutil.which(NAME_SERVER) is None:
        raise TargetNotStarted(
            f"cannot start rabbitmq: there is no program {PROGRAM if path is None else NAME_SERVER!r}; install the "
            f"package {PROGRAM} (Debian, Ubuntu: apt-get install {PROGRAM})"
        )
    found = [VERSION.match(plugin.name) for plugin in path.parents[1].glob("plugins/rabbit-*")]
    version = max(((int(one[1]), int(one[2])) for one in found if one), default=OLDEST)
    if version < OLDEST:
        raise TargetNotStarted(
            f"cannot start rabbitmq: {path} is version {version[0]}.{version[1]}; install 3.8 or newer"
        )
    return str(path), version


def _itself(program: Path) -> Path:
    """What packages have in PATH is a wrapper, which becomes another user and writes to /var."""
    folder = program.parents[1]
    packaged = [folder / "sbin" / PROGRAM, *sorted(folder.glob(f"lib/rabbitmq_server-*/sbin/{PROGRAM}"))]
    return next((path for path in reversed(packaged) if path.exists()), program)


def configuration(settings: Mapping[str, Setting]) -> list[str]:
    """`settings` of a plan as lines of rabbitmq.conf. Errors: TargetNotStarted for those that are not the plan's."""
    lines = []
    for name, value in settings.items():
        text = str(value).lower() if isinstance(value, bool) else str(value)
        valid = _NAME.fullmatch(name) and text.isprintable()
        check_setting("rabbitmq", name, reserved=_OURS.fullmatch(name), valid=valid)
        lines.append(f"{name} = {text}")
    return lines


class RabbitMqTarget(StoreTarget):
    """A cluster. `settings` go into the configuration of each server."""

    members: Sequence[RabbitMqMember]
    kind = "rabbitmq"
    # It also reads its variables without the prefix. These name addresses and files that we do not set.
    store_variables = (
        r"RABBITMQ_.*|NODE_(PORT|IP_ADDRESS)|(MNESIA|QUORUM|STREAM|PLUGINS_EXPAND)_DIR|FEATURE_FLAGS_FILE|"
        r"ENABLED_PLUGINS|LOGS|UPGRADE_LOG"
    )
    stops_by_kill = True
    has_keys = False
    advice: ClassVar[Mapping[str, Advice]] = {
        LOST_WRITE: Advice(
            "x-queue-type: quorum", "https://www.rabbitmq.com/docs/quorum-queues", in_force_with=("quorum_queues",)
        ),
    }

    def _take_settings(self, settings: Mapping[str, Setting]) -> None:
        self._settings = configuration({**DEFAULTS, **settings})
        self._leaderships = Leaderships()

    def prepare(self) -> None:
        """Start the name server, write each server's configuration. Errors: TargetError."""
        super().prepare()
        self.around.guard.write_secret(self._home / COOKIE, secrets.token_hex(), 0o400)  # the mode that Erlang requires
        (self._home / "definitions.json").write_text(json.dumps(self._definitions()))
        for name in (PLUGINS, ADVANCED):  # without its own a server reads those of the machine in /etc
            (self._home / name).write_text("[].\n")
        for member in self.members:
            member.configure(CONFIGURATION, self._lines(member))
        for host, epmd in self._epmds.items():
            epmd.start()
            epmd.wait_until(partial(accepts, host, self._epmd_port), READY_WITHIN_S, "accept connections")

    def stop(self) -> None:
        super().stop()
        for epmd in self._epmds.values():
            epmd.stop()
        self.around.guard.remove(self._home / COOKIE)

    def _ports(self) -> list[int]:
        return [*super()._ports(), self._epmd_port, *(member.asking_port for member in self.members)]

    def _introduce(self) -> None:
        """Make a queue, which proves that they are one cluster: before that nobody leads any."""
        with self.members[0].connect() as connection:
            message = KvRequest(PUT, "", "hello")
            self.members[0].process.wait_until(
                lambda: _is_taken(connection, message), READY_WITHIN_S, "accept a message"
            )

    def _definitions(self) -> object:
        everything = {"configure": ".*", "write": ".*", "read": ".*"}
        mirrored = {"vhost": "/", "name": "mirrored", "pattern": f"^{re.escape(PREFIX)}", "apply-to": "queues"}
        return {
            "vhosts": [{"name": "/"}],
            "users": [{"name": ACCOUNT, "password": ACCOUNT, "tags": "administrator"}],
            "permissions": [{"user": ACCOUNT, "vhost": "/", **everything}],
            "policies": [{**mirrored, "priority": 0, "definition": {"ha-mode": "all"}}] if self._has_mirrors else [],
        }

    def _lines(self, member: RabbitMqMember) -> list[str]:
        if member.first is None:
            beginning = [f"load_definitions = {(self._home / 'definitions.json').absolute()}"]
        else:
            beginning = [
                "cluster_formation.peer_discovery_backend = classic_config",
                f"cluster_formation.classic_config.nodes.1 = {member.first.erlang_name}",
                f"cluster_formation.classic_config.nodes.2 = {member.erlang_name}",
            ]
        return [
            f"listeners.tcp.1 = {member.host}:{member.port}",
            f"distribution.listener.interface = {member.host}",
            f"distribution.listener.port_range.min = {member.peer_port}",
            f"distribution.listener.port_range.max = {member.peer_port}",
            *beginning,
            *([] if member.host == LOOPBACK else [f"loopback_users.{ACCOUNT} = false"]),
            "log.console = true",
            "log.file = false",
            *self._settings,
        ]

    def _make_members(self) -> Sequence[ClusterMember]:
        require_library("amqp", self.kind)
        program, version = find_rabbitmq()
        self._has_mirrors = version[0] < WITHOUT_MIRRORS
        self._home = self.around.nodes_dir / f"{self.name}-{NAME_SERVER}"
        names, ports = self._allocate("amqp://")
        peer_ports, asking_ports = free_ports(self._count), free_ports(self._count)
        self._epmd_port = free_ports(1)[0]
        environment = {
            "HOME": str(self._home.absolute()),  # of the cookie
            "ERL_EPMD_PORT": str(self._epmd_port),
            "ERL_CRASH_DUMP_SECONDS": "0",  # it would be written to where the user stands
        }
        hub, hosts = self.around.hub, {name: self.around.host_of(name) for name in names}
        self._epmds = {hosts[name]: self._name_server(name, environment) for name in (names if hub else names[:1])}
        if hub is not None:
            environment = environment | {"RABBITMQ_USE_LONGNAME": "true"}
            self._use_addresses([*hosts.values()], ports)
        members: list[RabbitMqMember] = []
        for place, (name, port, asking_port) in enumerate(zip(names, ports, asking_ports, strict=True)):
            folder = (self.around.nodes_dir / name).absolute()
            own = {
                "RABBITMQ_NODENAME": erlang_name(name, hosts[name]),
                "ERL_EPMD_ADDRESS": hosts[name],
                "RABBITMQ_CONFIG_FILE": str(folder / CONFIGURATION),
                "RABBITMQ_CONFIG_FILES": str(folder / "conf.d" / "*.conf"),  # instead of those in /etc
                "RABBITMQ_CONF_ENV_FILE": "/dev/null",
                "RABBITMQ_ADVANCED_CONFIG_FILE": str(self._home.absolute() / ADVANCED),
                "RABBITMQ_ENABLED_PLUGINS_FILE": str(self._home.absolute() / PLUGINS),
                "RABBITMQ_MNESIA_BASE": str(folder / "data"),
                "RABBITMQ_LOG_BASE": str(folder / "logs"),
                "RABBITMQ_GENERATED_CONFIG_DIR": str(folder / "generated"),
                "RABBITMQ_PID_FILE": str(folder / "pid"),
                "RABBITMQ_DIST_PORT": str(peer_ports[place]),
                "RUNNING_UNDER_SYSTEMD": "true",  # without a shell above it
            }
            command = [program, "-eval", ANSWERING % (asking_port, hosts[name].replace(".", ", ")), *self._arguments]
            member = self._new_member(
                RabbitMqMember, place + 1, port, peer_ports[place], command, env=environment | own
            )
            member.host = hosts[name]
            member.probing = partial(hub.inside, hub.PROBES) if hub else nullcontext
            member.asking_port = asking_port
            member.leaderships = self._leaderships
            member.first = members[0] if members else None
            members.append(member)
        return members

    def _name_server(self, member: str, env: Mapping[str, str]) -> Node:
        """A server registers only with an epmd on its own host, so each namespace needs one."""
        command = [NAME_SERVER, "-port", str(self._epmd_port), "-address", self.around.host_of(member)]
        folder = self._home / member if self.around.hub else self._home
        return self.around.beside(member).node(NodeSpec(self._home.name, command, directory=folder, env=env))

    def _use_addresses(self, hosts: Sequence[str], ports: Sequence[int]) -> None:
        """Point the client links, or else the clients, at the nodes' namespaces."""
        if self._link_plans:
            pairs = zip(self._link_plans, hosts, strict=True)
            self._link_plans = [plan._replace(upstream_host=host) for plan, host in pairs]
        else:
            self.address = "amqp://" + ",".join(f"{host}:{port}" for host, port in zip(hosts, ports, strict=True))


def _is_taken(connection: NodeConnection, message: KvRequest) -> bool:
    try:
        return connection.call(message).result == OK
    except KvUnavailable:
        return False

"""Redis Sentinels. They are a separate target, so faults select them by name only and `majority` counts nodes."""

import contextlib
import functools
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from swarmproof.systems.redis.store import RedisStore
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, Context, Member, MemberRow, Target
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.store import Node

if TYPE_CHECKING:
    from swarmproof.systems.redis.target import RedisTarget

COUNT: Final = 3
QUORUM: Final = 2
# What the Sentinels call the master that they watch.
MASTER: Final = "mymaster"
# The defaults are 30 s and 3 minutes: too long for a run of a minute. After a failover a Sentinel may take a second to
# connect to the new master: with less than that it would take this one for dead, too, and replace it.
DOWN_AFTER_MS: Final = 2000
FAILOVER_TIMEOUT_MS: Final = 5000
ANSWER_WITHIN_S: Final = 1.0


class Companion(Member):
    """A Redis process beside the nodes, which holds none of the keys."""

    def __init__(self, name: str, port: int, around: Context, program: str, file: str, *arguments: str) -> None:
        self.name, self.port = name, port
        self.configuration = around.nodes_dir / name / file
        self.process = around.member_node(name, [program, str(self.configuration), *arguments])

    def configure(self, lines: Sequence[str]) -> None:
        self.process.directory.mkdir(parents=True, exist_ok=True)
        self.configuration.write_text("\n".join([*common_lines(self.port, self.process.directory), *lines]) + "\n")

    def start(self, timeout_s: float = READY_WITHIN_S) -> None:
        self.process.start()
        self.process.wait_until(self.answers, timeout_s, f"answer on port {self.port}")


class SentinelMember(Companion):
    def __init__(self, name: str, port: int, program: str, around: Context) -> None:
        super().__init__(name, port, around, program, "sentinel.conf", "--sentinel")

    def answers(self) -> bool:
        return self.view() is not None

    def view(self) -> dict[str, Any] | None:
        """What it knows of the master; None when it does not answer."""
        with contextlib.suppress(Exception):  # whatever the library says of a server that is not there
            connection = RedisStore().connect(Node(0, LOOPBACK, self.port, ANSWER_WITHIN_S))
            with contextlib.closing(connection):
                found: dict[str, Any] = connection.sentinel_master(MASTER)
                return found
        return None


class SentinelTarget(Target):
    """The Sentinels of `redis`."""

    members: Sequence[SentinelMember]
    kind = "sentinel"

    def __init__(self, redis: RedisTarget, around: Context, program: str) -> None:
        self.name = "sentinels" if redis.name == redis.kind else f"{redis.name}-sentinels"
        self._redis = redis
        ports = free_ports(COUNT)
        names = sentinel_names(redis.name, redis.kind)
        self._members = [SentinelMember(name, port, program, around) for name, port in zip(names, ports, strict=True)]
        self.address = "redis://" + ",".join(f"{LOOPBACK}:{port}" for port in ports)

    def start(self) -> None:
        """Until each of them knows all replicas and the other Sentinels: before that there would be no failover."""
        try:
            for member in self.members:
                member.configure(self._lines())
                member.process.start()
            for member in self.members:
                member.process.wait_until(
                    functools.partial(self._knows_all, member), READY_WITHIN_S, "find the replicas"
                )
        except BaseException:
            self.stop()
            raise

    def rows(self) -> list[MemberRow]:
        return [
            row._replace(address=f"redis://{LOOPBACK}:{member.port}")
            for row, member in zip(super().rows(), self.members, strict=True)
        ]

    def _knows_all(self, member: SentinelMember) -> bool:
        view = member.view()
        replicas = len(self._redis.members) - 1
        return view is not None and (view["num-slaves"], view["num-other-sentinels"]) == (replicas, COUNT - 1)

    def _lines(self) -> list[str]:
        return [
            f"sentinel monitor {MASTER} {LOOPBACK} {self._redis.members[0].announced_port} {QUORUM}",
            f"sentinel down-after-milliseconds {MASTER} {DOWN_AFTER_MS}",
            f"sentinel failover-timeout {MASTER} {FAILOVER_TIMEOUT_MS}",
            f"sentinel parallel-syncs {MASTER} {len(self._redis.members) - 1}",
        ]


def common_lines(port: int, directory: Path) -> list[str]:
    """Of every configuration file. Without a title of its own a process shows in `ps` to which run it belongs."""
    return [
        f"port {port}",
        f"bind {LOOPBACK}",
        "protected-mode no",
        f'dir "{directory.absolute()}"',
        "set-proc-title no",
    ]


def sentinel_names(cluster: str, kind: str) -> list[str]:
    """What they are called: sentinel1 ...; with the cluster's name in front when it has one of its own."""
    prefix = "" if cluster == kind else f"{cluster}-"
    return [f"{prefix}sentinel{number}" for number in range(1, COUNT + 1)]

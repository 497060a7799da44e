"""An etcd cluster as a target: the real store that our own is measured against, and that the judge must find valid.

The program comes with the distribution (package `etcd-server`). Versions that are known to lose or to diverge are
refused: a verdict about them would say nothing about the harness. Timeouts are those of our own cluster.
"""

import functools
import re
import secrets
from collections.abc import Mapping, Sequence
from pathlib import Path

from swarmproof.systems.etcd.connection import EtcdConnection
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.cluster import ClusterMember, ClusterTarget
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.runtime.versions import ask_version
from swarmproof.targets.store_cluster import require_program
from swarmproof.targets.stores.advice import STALE_READ, Advice

PROGRAM = "etcd"
PACKAGE = "etcd-server"
HEARTBEAT_MS = 50
# etcd draws from one to two times this, as our cluster does from 300-600 ms.
ELECTION_MS = 300
VERSION_LINE = re.compile(r"^etcd Version: (\d+)\.(\d+)\.(\d+)", re.MULTILINE)

OLDEST = (3, 4, 22)
WITHDRAWN = ((3, 5, 0), (3, 5, 5))  # first and last
# A read whose ReadIndex is asked for again can be answered with an old one. By release: the first patch without it.
STALE_AFTER_PAUSE_UNTIL = {(3, 4): 42, (3, 5): 28, (3, 6): 9}
STALE_AFTER_PAUSE_PAGE = "https://github.com/etcd-io/etcd/issues/20418"

Version = tuple[int, int, int]


def reason_against(version: Version) -> str | None:
    """Why this version is refused, as the end of a sentence; None when it may be used."""
    if version < OLDEST:
        return "etcd recommends no version below 3.4.22 for production; install 3.4.22 or newer"
    if WITHDRAWN[0] <= version <= WITHDRAWN[1]:
        return "3.5.0 to 3.5.5 can make members differ for good after a SIGKILL; install 3.5.6 or newer, or 3.4.22"
    return None


def fixed_for_pauses(version: Version) -> str | None:
    """The first version after this one that does not read stale when a process is paused; None when this does not."""
    release, patch = version[:2], STALE_AFTER_PAUSE_UNTIL.get(version[:2], 0)
    return ".".join(map(str, (*release, patch))) if version[2] < patch else None


def find_etcd() -> str:
    """The program's path. Errors: TargetNotStarted when it is missing, does not say its version, or is refused."""
    return installed()[0]


@functools.cache
def installed() -> tuple[str, Version]:
    """Path and version. Errors: as `find_etcd`."""
    path = require_program("etcd", PACKAGE, PROGRAM)
    found = ask_version("etcd", path, VERSION_LINE, "etcd")
    version = (int(found[1]), int(found[2]), int(found[3]))
    reason = reason_against(version)
    if reason is not None:
        raise TargetNotStarted(f"cannot start etcd: {path} is version {'.'.join(map(str, version))}, and {reason}")
    return path, version


class EtcdMember(ClusterMember):
    """One member."""

    connection_class = EtcdConnection
    logs = "member/wal/*.wal"


class EtcdTarget(ClusterTarget):
    """A cluster of etcd members. `arguments` go to each of them, last."""

    kind = "etcd"
    store_variables = r"ETCD_(?!UNSUPPORTED_ARCH).*"  # that one is no option, and lets 3.4 start on ARM

    def advised(self) -> Mapping[str, Advice]:
        fixed = fixed_for_pauses(installed()[1])
        return {STALE_READ: Advice(f"etcd {fixed}", STALE_AFTER_PAUSE_PAGE, known_bug_with=("pause",))} if fixed else {}

    def _make_members(self) -> Sequence[ClusterMember]:
        program = find_etcd()
        ports = self._node_ports()
        peer_ports = free_ports(self._count)
        names = self._node_names()
        urls = [f"http://{LOOPBACK}:{port}" for port in ports]
        client_ports = self._client_ports(names, ports)
        listen_urls = [f"http://{LOOPBACK}:{port}" for port in peer_ports]
        peer_urls = [f"http://{LOOPBACK}:{port}" for port in self._announced_ports(names, peer_ports)]
        cluster = ",".join(f"{name}={url}" for name, url in zip(names, peer_urls, strict=True))
        token = f"{self.name}-{secrets.token_hex(4)}"
        members = []
        for position, name in enumerate(names):
            command = [program, "--name", name, "--data-dir", str(self._data_dir(name))]
            command += ["--listen-client-urls", urls[position], "--advertise-client-urls", urls[position]]
            command += ["--listen-peer-urls", listen_urls[position]]
            command += ["--initial-advertise-peer-urls", peer_urls[position]]
            command += ["--initial-cluster", cluster, "--initial-cluster-token", token]
            command += ["--initial-cluster-state", "new"]
            command += ["--heartbeat-interval", str(HEARTBEAT_MS), "--election-timeout", str(ELECTION_MS)]
            command += ["--pre-vote=true", "--logger=zap", "--log-outputs=stderr", *self._arguments]
            members.append(self._new_member(EtcdMember, position + 1, ports[position], peer_ports[position], command))
        self._set_address("etcd://", client_ports)
        return members

    def _data_dir(self, name: str) -> Path:
        return self.around.nodes_dir / name / "data"

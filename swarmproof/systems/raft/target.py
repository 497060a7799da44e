"""A cluster of `python -m swarmproof.servers.raft` nodes. A restarted node recovers from `nodes/NAME/data`."""

import re
import secrets
from collections.abc import Collection, Sequence
from pathlib import Path

from swarmproof.faults.kinds.storage import DISK_FAULTS_NAME
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, room_for
from swarmproof.targets.cluster import ClusterMember, ClusterTarget
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.sockets.ports import free_ports

MODULE = "swarmproof.servers.raft"
STARTUP_LINE = re.compile(r"^raft listening on (\S+):(\d+)", re.MULTILINE)
SECRET_BYTES = 32


class RaftMember(ClusterMember):
    """One reference node. `node_id` is its number on the wire, too."""

    logs = "log-*[0-9]"

    def wait_ready(self, timeout_s: float = READY_WITHIN_S) -> None:
        """Wait until it says that it listens and answers `status`. Errors: TargetError."""
        self.process.wait_for_line(STARTUP_LINE, timeout_s)
        super().wait_ready(timeout_s)


class RaftTarget(ClusterTarget):
    """A cluster of reference nodes."""

    kind = "raft"

    @property
    def _secret_file(self) -> Path:
        return self.around.nodes_dir / f"{self.name}.secret"

    def prepare(self) -> None:
        """Write the secret, open the links."""
        super().prepare()
        self.around.guard.write_secret(self._secret_file, secrets.token_hex(SECRET_BYTES) + "\n")

    def stop(self) -> None:
        super().stop()
        self.around.guard.remove(self._secret_file)

    def _make_members(self) -> Sequence[ClusterMember]:
        names, ports = self._allocate("kv://", framed=True)
        peer_ports = free_ports(self._count)
        ids = range(1, self._count + 1)
        members = []
        cluster = ["--clients", _addresses(self._advertised), "--cluster-id", f"{self.name}-{secrets.token_hex(4)}"]
        ways = self._ways(names, peer_ports, framed=True)
        for name, node, port, peer_port in zip(names, ids, ports, peer_ports, strict=True):
            command = own_program(MODULE, "--id", str(node), "--host", LOOPBACK)
            command += ["--port", str(port), "--peer-port", str(peer_port)]
            command += ["--peers", _addresses(ways[node - 1].values()), *cluster]
            command += ["--data-dir", str(self.around.nodes_dir / name / "data")]
            command += ["--secret-file", str(self._secret_file)]
            command += ["--disk-faults", str(self.around.nodes_dir / name / DISK_FAULTS_NAME)]
            command += [*room_for(self.around.users, self._arguments, "--max-clients"), *self._arguments]
            members.append(self._new_member(RaftMember, node, port, peer_port, command, env=own_environment()))
        return members


def _addresses(ports: Collection[int]) -> str:
    """As --peers and --clients want them: `1=127.0.0.1:9101,2=127.0.0.1:9102`."""
    return ",".join(f"{node}={LOOPBACK}:{port}" for node, port in enumerate(ports, start=1))

"""A Raft cluster of reference nodes as a target: `python -m swarmproof.servers.raft`, three or five of them.

Each node keeps its data in `nodes/nX/data` of the run directory, so a killed node that starts again recovers from disk.
The cluster's shared secret is a file of mode 0600 that is removed with the cluster.
"""

import os
import re
import secrets
from collections.abc import Collection, Sequence

from swarmproof.faults.storage import DISK_FAULTS_NAME
from swarmproof.runtime.own_python import own_environment, own_program
from swarmproof.runtime.ports import free_ports
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, Context, room_for
from swarmproof.targets.cluster import ClusterMember, ClusterTarget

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

    def __init__(
        self,
        nodes: int,
        around: Context,
        *,
        name: str = "raft",
        ports: Sequence[int] | None = None,
        arguments: Sequence[str] = (),
        links: Collection[str] = (),
    ) -> None:
        self._secret_file = around.nodes_dir / f"{name}.secret"
        self._cluster_id = f"{name}-{secrets.token_hex(4)}"
        super().__init__(nodes, around, name=name, ports=ports, arguments=arguments, links=links)

    def prepare(self) -> None:
        """Write the secret, open the links."""
        super().prepare()
        path = self._secret_file
        path.parent.mkdir(parents=True, exist_ok=True)
        self._around.guard.protect(path)
        path.unlink(missing_ok=True)
        handle = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(handle, "w") as file:
            file.write(secrets.token_hex(SECRET_BYTES) + "\n")

    def stop(self) -> None:
        super().stop()
        self._around.guard.remove(self._secret_file)

    def _make_members(self) -> Sequence[ClusterMember]:
        ports = self._node_ports()
        peer_ports = free_ports(self._count)
        ids = range(1, self._count + 1)
        members = []
        names = self._node_names()
        client_ports = self._client_ports(names, ports, framed=True)
        clients = _addresses(ids, client_ports)
        ways = self._ways(names, peer_ports, framed=True)
        for name, node, port, peer_port in zip(names, ids, ports, peer_ports, strict=True):
            command = own_program("swarmproof.servers.raft", "--id", str(node), "--host", LOOPBACK)
            command += ["--port", str(port), "--peer-port", str(peer_port)]
            command += [
                "--peers",
                _addresses(ids, [ways[node - 1][other] for other in ids]),
                "--clients",
                clients,
                "--cluster-id",
                self._cluster_id,
            ]
            command += ["--data-dir", str(self._around.nodes_dir / name / "data")]
            command += ["--secret-file", str(self._secret_file)]
            command += ["--disk-faults", str(self._around.nodes_dir / name / DISK_FAULTS_NAME)]
            command += [*room_for(self._around.users, self._arguments, "--max-clients"), *self._arguments]
            members.append(self._new_member(RaftMember, node, port, peer_port, command, env=own_environment()))
        self._set_address("kv://", client_ports)
        return members


def _addresses(ids: Sequence[int], ports: Sequence[int]) -> str:
    """As --peers and --clients want them: `1=127.0.0.1:9101,2=127.0.0.1:9102`."""
    return ",".join(f"{node}={LOOPBACK}:{port}" for node, port in zip(ids, ports, strict=True))

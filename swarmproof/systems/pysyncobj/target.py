"""The positive control: PySyncObj acknowledges before fsync, and loses writes if killed during log compaction."""

from collections.abc import Sequence

from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.cluster import ClusterMember, ClusterTarget
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.store_cluster import require_library

MODULE = "swarmproof.servers.controls.pysyncobj_kv"


class PySyncObjTarget(ClusterTarget):
    """A cluster of PySyncObj nodes, on loopback only: PySyncObj unpickles what the network sends."""

    kind = "pysyncobj"

    def _make_members(self) -> Sequence[ClusterMember]:
        require_library("pysyncobj", self.kind, "controls")
        names, ports = self._allocate("kv://", framed=True)
        peer_ports = free_ports(self._count)
        members = []
        peers = ",".join(f"{LOOPBACK}:{port}" for port in self._announced_ports(names, peer_ports))
        for node, (name, port, peer_port) in enumerate(zip(names, ports, peer_ports, strict=True), start=1):
            command = own_program(MODULE, "--id", str(node), "--port", str(port))
            command += ["--peers", peers, "--peer-port", str(peer_port)]
            command += ["--data-dir", str(self.around.nodes_dir / name / "data")]
            command += self._arguments
            members.append(self._new_member(ClusterMember, node, port, peer_port, command, env=own_environment()))
        return members

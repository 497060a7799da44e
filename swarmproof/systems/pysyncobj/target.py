"""A store on PySyncObj as a target: the positive control. It acknowledges before any fsync and loses writes; a judge
that finds it valid after a kill during its log compaction is not worth its verdicts.
"""

import importlib.util
from collections.abc import Sequence

from swarmproof.runtime.errors import TargetNotStarted
from swarmproof.runtime.own_python import own_environment, own_program
from swarmproof.runtime.ports import free_ports
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.cluster import ClusterMember, ClusterTarget

MODULE = "swarmproof.servers.controls.pysyncobj_kv"


class PySyncObjTarget(ClusterTarget):
    """A cluster of PySyncObj nodes, on loopback only: PySyncObj unpickles what the network sends."""

    kind = "pysyncobj"

    def _make_members(self) -> Sequence[ClusterMember]:
        if importlib.util.find_spec("pysyncobj") is None:
            raise TargetNotStarted(
                "cannot start pysyncobj: the library is not installed; install the extra with "
                "pip install 'swarmproof[controls]'"
            )
        ports = self._node_ports()
        peer_ports = free_ports(self._count)
        members = []
        names = self._node_names()
        client_ports = self._client_ports(names, ports, framed=True)
        peers = ",".join(f"{LOOPBACK}:{port}" for port in self._announced_ports(names, peer_ports))
        for position, name in enumerate(names):
            command = own_program(MODULE, "--id", str(position + 1), "--port", str(ports[position]))
            command += ["--peers", peers, "--peer-port", str(peer_ports[position])]
            command += ["--data-dir", str(self._around.nodes_dir / name / "data")]
            command += self._arguments
            members.append(
                self._new_member(
                    ClusterMember, position + 1, ports[position], peer_ports[position], command, env=own_environment()
                )
            )
        self._set_address("kv://", client_ports)
        return members

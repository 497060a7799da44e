"""The list of all kinds of fault, and the words for whom they hit."""

from collections.abc import Mapping, Sequence
from typing import Final

from swarmproof.faults.clock import Clock
from swarmproof.faults.commands import UserCommand
from swarmproof.faults.damage import BitFlip, LogTruncate
from swarmproof.faults.fault import Fault
from swarmproof.faults.network import Disconnect, Partition, PartitionIn, PartitionOut, Toxics
from swarmproof.faults.power import Power
from swarmproof.faults.processes import Kill, KillCompacting, Pause, Term
from swarmproof.faults.sequences import KillDuringElection, RollingKill
from swarmproof.faults.storage import DiskFull, IoError, SlowFsync
from swarmproof.systems.reference.faults import F00dMode, RpcErrors

CATALOGUE: Final[Mapping[str, Fault]] = {
    fault.name: fault
    for fault in (
        Kill(),
        Term(),
        Pause(),
        KillCompacting(),
        RollingKill(),
        KillDuringElection(),
        Power(),
        Partition(),
        PartitionOut(),
        PartitionIn(),
        Toxics(),
        Disconnect(),
        DiskFull(),
        IoError(),
        SlowFsync(),
        LogTruncate(),
        BitFlip(),
        Clock(),
        F00dMode(),
        RpcErrors(),
        UserCommand(),
    )
}

# The words of a target that are not the name of a process.
SELECTORS: Final[Sequence[str]] = ("leader", "follower", "majority", "all")
TARGET_FORMS: Final = "leader, follower, node N, majority, all, or the name of a server"

"""The reference Raft store."""

from pathlib import Path

from swarmproof.targets.stores.systems import (
    COMPACTION,
    DISK_FAULT_FILE,
    FRAMES,
    IN_FLIGHT,
    PEER_FRAMES,
    REPLICATED,
    System,
)

RAFT = System(
    f"{__name__}.target:RaftTarget",
    f"{__name__}.config:RaftTable",
    limits_connections=True,
    is_standalone=True,
    capabilities=REPLICATED | {FRAMES, PEER_FRAMES, IN_FLIGHT, DISK_FAULT_FILE, COMPACTION},
    plans=Path(__file__).with_name("plans"),
    scenarios=("raft_kv", "store_kv", "mixed:kv-host"),
    rank=1,
    starts_by_default=True,
)

"""A store on PySyncObj, which is known to lose writes."""

from pathlib import Path

from swarmproof.targets.stores.systems import CLIENT_LINKS_FIRST, COMPACTION, FRAMES, REPLICATED, System

PYSYNCOBJ = System(
    f"{__name__}.target:PySyncObjTarget",
    "swarmproof.targets.tables:QuorumTable",
    capabilities=REPLICATED | {CLIENT_LINKS_FIRST, FRAMES, COMPACTION},
    plans=Path(__file__).with_name("plans"),
    scenarios=("raft_kv", "store_kv", "mixed:kv-host"),
    rank=3,
)

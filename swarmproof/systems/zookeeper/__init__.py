"""ZooKeeper."""

from pathlib import Path

from swarmproof.targets.stores.options import StoreOption
from swarmproof.targets.stores.systems import REPLICATED, Scheme, System

ZOOKEEPER = System(
    f"{__name__}.target:ZooKeeperTarget",
    "swarmproof.targets.tables:QuorumStoreTable",
    capabilities=REPLICATED,
    schemes=(
        Scheme(
            "zookeeper",
            f"{__name__}.store:ZooKeeperStore",
            2181,
            "kazoo",
            aliases="zk",
            tls_aliases="zookeeper[+]tls",
            tls_port=2281,
        ),
    ),
    plans=Path(__file__).with_name("plans"),
    options=(
        StoreOption("sync_reads", False, "ZooKeeper: before each read the server catches up with the leader (sync)"),
    ),
)

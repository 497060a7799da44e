"""etcd."""

from pathlib import Path

from swarmproof.targets.stores.systems import CLIENT_LINKS_FIRST, CLOCK, COMPACTION, REPLICATED, Scheme, System

ETCD = System(
    f"{__name__}.target:EtcdTarget",
    f"{__name__}.config:EtcdTable",
    capabilities=(REPLICATED - {CLOCK}) | {CLIENT_LINKS_FIRST, COMPACTION},
    schemes=(
        Scheme(
            "etcd",
            f"{__name__}.store:EtcdStore",
            2379,
            tls_aliases="etcds",
            client=f"{__name__}.client:EtcdKvClient",
            connection=f"{__name__}.connection:EtcdConnection",
        ),
    ),
    references={"url": "http://{host}:{port}"},
    plans=Path(__file__).with_name("plans"),
    scenarios=("raft_kv", "store_kv", "mixed:kv-host"),
    rank=2,
)

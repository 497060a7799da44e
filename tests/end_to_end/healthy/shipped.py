"""The healthy plans that come with swarmproof. They need their stores, and the machine to themselves."""

from tests.end_to_end.healthy.case import ShippedPlan
from tests.support.processes import ROOT

BUILT_IN = """
demo postgres-serializable redis-power-safe etcd-failover websocket-rpc postgres-sync redis-sentinel-wait f00d
raft-power postgres-power-safe galera-safe nats-always zookeeper-sync-reads rabbitmq-quorum patroni-sync
websocket-tools envelope
""".split()  # noqa: SIM905
SHOP = sorted((ROOT / "examples/shop/plans").glob("*-fixed.toml"))
SHIPPED = {path.stem: ShippedPlan(str(path)) for path in SHOP} | {name: ShippedPlan(name) for name in BUILT_IN}

"""What each claim forbids, what each workload must decide, and where each kind of target stands.

Written from the definitions in the manual, not from the product's tables. test_entries.py compares the names with the
product's registries.
"""

from typing import NamedTuple

from tests.support.truth.truth import DUPLICATED, LOST, OWN_WRITE_MISSED, STALE_READ, TOKEN_TWICE

NO_LOST_WRITES = "no lost writes"

_ALWAYS = frozenset({LOST, DUPLICATED, TOKEN_TWICE})
_SESSION = _ALWAYS | {OWN_WRITE_MISSED}
_REAL_TIME = _SESSION | {STALE_READ}

_OF_KEYS = {"linearizable": _REAL_TIME, "sequential": _SESSION, NO_LOST_WRITES: _ALWAYS}
#: A stale read is an anti-dependency, which no variant of read committed forbids.
_LEVELS = {
    "read uncommitted": _ALWAYS,
    "read committed": _ALWAYS,
    "session read committed": _ALWAYS,
    "strong read committed": _ALWAYS,
    "snapshot isolation": _ALWAYS,
    "serializable": _ALWAYS,
    "strong session snapshot isolation": _SESSION,
    "strong session serializable": _SESSION,
    "strong snapshot isolation": _REAL_TIME,
    "strict serializable": _REAL_TIME,
}
_OF_BANKS = {"no negative balances": _ALWAYS, "constant total": _ALWAYS}

#: Claim -> the anomalies that refute it.
CLAIMS = _OF_KEYS | _LEVELS | _OF_BANKS | {"no long fork": _ALWAYS}


class Workload(NamedTuple):
    #: What it is judged by when the plan states no claim.
    default: str
    #: Claims that must get a definite verdict.
    decides: tuple[str, ...]
    #: Claims that may be refused; a verdict on them must be true. Any other claim must never be confirmed.
    may_decide: tuple[str, ...] = ()
    permits: frozenset[str] = frozenset()
    #: Whether the answers identify each write, so that counts must be exact and not lower bounds.
    counts_exactly: bool = True
    steps_per_write: int = 1


WORKLOADS = {
    "keys": Workload("linearizable", (*_OF_KEYS,)),
    "list-append": Workload("serializable", (*_LEVELS, NO_LOST_WRITES), (*_OF_KEYS,)),
    "rw-register": Workload("serializable", (*_LEVELS, NO_LOST_WRITES), (*_OF_KEYS,)),
    "long-fork": Workload("no long fork", ("no long fork", NO_LOST_WRITES), (*_LEVELS,)),
    "bank": Workload(
        "no negative balances", (*_OF_BANKS, NO_LOST_WRITES), (*_LEVELS,), counts_exactly=False, steps_per_write=2
    ),
    # Delivery is at least once.
    "queue": Workload("sequential", (NO_LOST_WRITES,), (*_OF_KEYS,), permits=frozenset({DUPLICATED})),
    "set": Workload("linearizable", ("linearizable", NO_LOST_WRITES), ("sequential",)),
    "counter": Workload("linearizable", ("linearizable", NO_LOST_WRITES), ("sequential",)),
    "lock": Workload("linearizable", (), ("linearizable", "sequential")),
}

#: The test server is itself the target of kind "command". Every other kind of TARGET_KINDS is a service behind it.
COMMAND, SERVER, CLUSTER = "command", "server", "cluster"
COMPOSE, KUBERNETES = "compose", "kubernetes"
#: These kinds run the test server as several nodes; see clusters/.
OWN_NODES = (COMMAND, COMPOSE, KUBERNETES)
TARGET_KINDS = {
    "command": COMMAND,
    "envelope": SERVER,
    "f00d": SERVER,
    "structures": SERVER,
    "websocket_echo": SERVER,
    "websocket_load": SERVER,
    "websocket_performance": SERVER,
    "websocket_rpc": SERVER,
    "websocket_security": SERVER,
    "websocket_tools": SERVER,
    "raft": CLUSTER,
    "etcd": CLUSTER,
    "galera": CLUSTER,
    "nats": CLUSTER,
    "patroni": CLUSTER,
    "postgres": CLUSTER,
    "pysyncobj": CLUSTER,
    "rabbitmq": CLUSTER,
    "redis": CLUSTER,
    "redis-cluster": CLUSTER,
    "zookeeper": CLUSTER,
}

"""Redis in cluster mode: the other masters let a replica take over, and the old master comes back to follow it."""

import time

import pytest

from swarmproof.protocols.kv import GET, NOT_LEADER, OK, PUT, KvRequest
from swarmproof.supervisor.building import build_targets, table_for
from swarmproof.supervisor.services import start_all, stop_all
from swarmproof.systems.redis.cluster_store import SLOT, RedisClusterStore
from swarmproof.systems.redis.cluster_target import RedisClusterTarget
from swarmproof.targets.base import Context
from tests.support.components import require

DEADLINE_S = 30.0


def test_all_keys_are_in_the_slot() -> None:
    from redis.crc import key_slot

    assert {key_slot((RedisClusterStore.prefix + key).encode()) for key in ("", "a", "30edcb2b/r522")} == {SLOT}


@pytest.mark.stores
def test_a_replica_takes_over_and_the_old_master_follows_it(around: Context) -> None:
    require("redis-server")
    targets = build_targets([table_for("redis-cluster")], around)
    redis, others = targets
    assert isinstance(redis, RedisClusterTarget)
    try:
        start_all(targets, lambda text: None)
        assert [(row.name, row.role, row.term) for row in redis.rows()] == [
            ("n1", "leader", 1),
            ("n2", "follower", 1),
            ("n3", "follower", 1),
        ]
        assert [row.name for row in others.rows()] == ["master2", "master3"]
        old = redis.members[0]
        with old.connect() as connection:
            assert connection.call(KvRequest(PUT, "k", "v")).result == OK
        assert redis.wait_until_all_answer(DEADLINE_S) == []

        killed_ns = time.monotonic_ns()
        old.process.kill()
        assert redis.watch is not None
        second = redis.watch.wait_for_leader(DEADLINE_S, after_ns=killed_ns, min_term=2)
        assert second is not None
        assert (second.node != 1, second.term) == (True, 2)
        old.start()
        assert redis.wait_until_all_answer(DEADLINE_S) == []
        with old.connect() as connection:
            assert connection.call(KvRequest(GET, "k")).value == "v"
            refused = connection.call(KvRequest(PUT, "k", "x"))
            assert refused.result == NOT_LEADER, refused
    finally:
        assert stop_all(targets) == []

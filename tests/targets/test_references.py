"""Real client libraries accept the references of a cluster as they are."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack

import psycopg
import pytest
import redis

from swarmproof.supervisor.building import build_targets, table_for
from swarmproof.targets.base import Context
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.service_links import Rerouted
from tests.support.components import require, require_postgres

Start = Callable[[str], ClusterTarget]


@pytest.fixture
def start(around: Context) -> Iterator[Start]:
    def started(word: str) -> ClusterTarget:
        table = table_for(word)
        cluster, *companions = build_targets([table], around)
        for target in (cluster, *companions):
            stack.callback(target.stop)
            target.start()
        assert isinstance(cluster, ClusterTarget)
        assert set(cluster.references()) == set(table.reference_fields)
        return cluster

    with ExitStack() as stack:
        yield started


@pytest.mark.extended
@pytest.mark.parametrize("nodes", [1, pytest.param(3, marks=pytest.mark.extended)])
def test_the_postgres_url_leads_to_the_primary(nodes: int, start: Start) -> None:
    require_postgres()
    cluster = start(f"postgres:{nodes}")
    urls = [cluster.references()[field] for field in ("url", "query_url")]
    rerouted = Rerouted(cluster, {member.port: 7 for member in cluster.members}).references()["query_url"]
    assert psycopg.conninfo.conninfo_to_dict(rerouted)["port"].split(",") == ["7"] * nodes
    if nodes > 1:
        assert cluster.wait_until_all_answer(30) == []
        cluster.members[0].process.kill()
        assert cluster.start_watching().wait_for_leader(30, min_term=2)
        cluster.members[0].start()
    for url in urls:
        with psycopg.connect(url) as connection:
            connection.execute("create table orders (id int); drop table orders")
            assert (connection.info.port == cluster.members[0].port) == (nodes == 1)


@pytest.mark.extended
@pytest.mark.parametrize("nodes", [1, 3])
def test_the_redis_url_and_sentinels_lead_to_the_master(nodes: int, start: Start) -> None:
    require("redis-server")
    found = start(f"redis:{nodes}").references()
    with redis.Redis.from_url(found["url"]) as client:
        assert client.set("k", "v")
    for sentinel in found["sentinels"].split(",") if nodes > 1 else ():
        with redis.Redis.from_url(f"redis://{sentinel}") as client:
            assert client.sentinel_master(found["master_name"])["port"] == int(found["port"])


@pytest.mark.stores
@pytest.mark.parametrize("nodes", [1, 3])
def test_the_redis_cluster_url_covers_all_slots(nodes: int, start: Start) -> None:
    require("redis-server")
    with redis.RedisCluster.from_url(start(f"redis-cluster:{nodes}").references()["url"]) as client:
        assert client.set("k", "v")

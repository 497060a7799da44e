"""Real Redis servers that somebody else owns: TLS, ACL users, Sentinels and shards, and their data afterwards."""

from typing import Any

import pytest
import redis
from redis.crc import key_slot

from swarmproof.protocols.kv import ERROR, NOT_LEADER, OK, PUT, KvRequest
from swarmproof.systems.redis.sentinels import NoSentinel
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.answering import answer
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper
from tests.support.certificates import Certificates, make_certificates
from tests.support.components import require
from tests.support.processes import wait_until
from tests.systems.stores.redis_sites import MARK, OWNERS, Site, contents, site

__all__ = ["site"]  # a fixture


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    require("openssl")
    return make_certificates(tmp_path_factory.mktemp("tls"))


def _tls(files: Certificates, port: int) -> list[str]:
    return [
        f"tls-port {port}",
        f"tls-cert-file {files.server_cert}",
        f"tls-key-file {files.server_key}",
        f"tls-ca-cert-file {files.ca}",
    ]


def _write_everything(store: Any) -> None:
    for number in range(20):
        key = f"{MARK}/r{number}"
        store.put(key, "a")
        store.append(key, "b")
        assert store.cas(key, "ab", "c")
    store.add(f"{MARK}/s", 1)
    store.increment(f"{MARK}/c", 1)
    store.send(f"{MARK}/q", "m")
    store.lease_s = 600
    assert store.acquire(f"{MARK}/l")


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("rights", "query"),
    [
        ("+@all", "?protocol=3&decode_responses=true"),
        ("+@all -@dangerous +info", ""),
        ("+@all -@dangerous", "?fill_memory=true"),
    ],
)
def test_data_settings_and_replication_are_intact_after_a_run(site: Site, rights: str, query: str) -> None:
    user = f"user app on >pw ~swarmproof:* {rights}"
    master = site.start(user)
    replica = site.start(user, f"replicaof 127.0.0.1 {master.port}", "replica-read-only no")
    master.mset(OWNERS)
    wait_until(lambda: replica.info()["master_link_status"] == "up" and replica.dbsize(), "replication")
    settings = [master.config_get(), replica.config_get()]
    url = f"redis://app:pw@127.0.0.1:{replica.port},127.0.0.1:{master.port}{query}"
    keeper = Housekeeper.at(url, MARK)
    assert list(keeper.preflight().roles.values()) == ["replica", "master"]
    assert contents(master) == OWNERS
    assert not site.store(url).standing().leads
    keeper.register()
    _write_everything(site.store(f"redis://app:pw@127.0.0.1:{master.port}{query}"))
    assert list(Housekeeper.at(url).runs()) == [MARK]
    assert Housekeeper.at(url).marks()["0123abce"] is None
    assert (Housekeeper.at(url).remove(MARK), keeper.remove()) == (["25 keys"], [])
    master.set("later", "6")
    wait_until(lambda: replica.get("later"), "replication")
    assert contents(master) == contents(replica) == {**OWNERS, "later": "6"}
    assert [master.config_get(), replica.config_get()] == settings


def test_a_user_who_could_not_clean_up_is_refused(site: Site) -> None:
    server = site.start("user SCAN on >pw ~* +@all -scan", "user DEL on >pw ~* +@all -del", "user GET on >pw ~x* +@all")
    for missing in ("SCAN", "DEL", "GET"):
        with pytest.raises(ClusterError, match=rf"\+{missing.lower()}"):
            Housekeeper.at(f"redis://{missing}:pw@127.0.0.1:{server.port}", MARK).preflight()


def test_tls_is_verified_and_parameters_reach_the_server(site: Site, files: Certificates) -> None:
    (port,) = free_ports(1)
    server = site.start(*_tls(files, port))
    client = f"ssl_certfile={files.client_cert}&ssl_keyfile={files.client_key}"
    site.store(f"rediss://127.0.0.1:{port}?{files.query}&db=3&client_name=probe").put("k", "v")
    assert [one["db"] for one in server.client_list() if one["name"] == "probe"] == ["3"]
    for query in (f"{files.query}&ssl_check_hostname=false", f"{client}&ssl_cert_reqs=none"):
        assert site.store(f"rediss://localhost:{port}/3?{query}").get("k") == b"v"
    assert Housekeeper.at(f"redis://127.0.0.1:{port}?{client}", MARK, tls_ca=str(files.ca)).preflight().creates
    for host, query in (
        ("localhost", files.query),
        ("127.0.0.1", client),
        ("127.0.0.1", f"{client}&tls_ca={files.other_ca}"),
    ):
        with pytest.raises(ClusterError, match="CERTIFICATE_VERIFY_FAILED"):
            Housekeeper.at(f"rediss://{host}:{port}?{query}", MARK).preflight()
    with pytest.raises(redis.ConnectionError):
        site.store(f"rediss://127.0.0.1:{port}?tls_ca={files.ca}")


@pytest.mark.further
@pytest.mark.parametrize("policy", ["allkeys-random", "noeviction"])
def test_writes_stop_before_they_displace_existing_keys(site: Site, policy: str) -> None:
    server = site.start("maxmemory 6mb", f"maxmemory-policy {policy}")
    server.mset(OWNERS)
    url = f"redis://127.0.0.1:{server.port}"
    (warning,) = Housekeeper.at(url, MARK).preflight().warnings
    assert policy in warning
    writes = [KvRequest(PUT, f"{MARK}/{number}", "x" * 20_000) for number in range(400)]
    store = site.store(url)
    assert {answer(store, write).result for write in writes} == {OK, ERROR}
    assert server.set("later", "x" * 100_000)
    assert (server.info()["evicted_keys"], server.info("errorstats").get("errorstat_OOM")) == (0, None)
    with pytest.raises(ClusterError, match="fill_memory"):
        Housekeeper.at(url, MARK).preflight()
    unguarded = site.store(f"{url}?fill_memory=true")
    for write in writes:
        answer(unguarded, write)
    assert server.info()["evicted_keys"] or server.info("errorstats")["errorstat_OOM"]


@pytest.mark.parametrize(("password", "query"), [(None, ""), ("pw", ""), ("other", "?sentinel_password=other")])
def test_sentinels_get_their_login_and_decide_the_master(site: Site, password: str | None, query: str) -> None:
    old, new = site.start(password="pw"), site.start(password="pw")
    lines = (f"sentinel monitor m 127.0.0.1 {new.port} 1", "sentinel auth-pass m pw")
    address = f"127.0.0.1:{site.start(*lines, password=password, sentinel=True).port}"
    stores = [site.store(f"redis://:pw@localhost:{one.port}{query}", sentinels=address) for one in (old, new)]
    assert [store.standing().leads for store in stores] == [False, True]
    url = f"redis+sentinel://:pw@{address}/m/2{query}"
    assert str(new.port) in Housekeeper.at(url, MARK).preflight().roles[address]
    site.store(url).put(f"{MARK}/k", "v")
    assert (list(old.info("keyspace")), list(new.info("keyspace"))) == ([], ["db2"])
    assert Housekeeper.at(url).remove(MARK) == ["1 key"]
    with pytest.raises(ValueError, match="'typo'"):
        site.store(url.replace("/m/", "/typo/"))
    with pytest.raises(NoSentinel, match="sentinel_password"):
        site.store(f"redis://:pw@127.0.0.1:{old.port}?sentinel_password=wrong", sentinels=address).preflight()


@pytest.mark.stores
def test_one_seed_reaches_all_shards_also_during_a_migration_and_after_its_death(
    site: Site, files: Certificates
) -> None:
    ports, buses = free_ports(4), free_ports(4)
    common = ("cluster-enabled yes", "tls-cluster yes", "cluster-allow-replica-migration no")
    servers = [
        site.start(*common, *_tls(files, port), f"cluster-port {bus}") for port, bus in zip(ports, buses, strict=True)
    ]
    *shards, seed = servers
    for number, shard in enumerate(shards):
        shard.execute_command("CLUSTER", "ADDSLOTSRANGE", number * 5462, min(number * 5462 + 5461, 16383))
        shard.execute_command("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
        shard.execute_command("CLUSTER", "MEET", "127.0.0.1", ports[3], buses[3])
    wait_until(lambda: all(one.cluster("INFO")["cluster_state"] == "ok" for one in servers), "the cluster")
    for key, value in OWNERS.items():
        shards[key_slot(key.encode()) // 5462].set(key, value)
    before = [(contents(shard), shard.config_get()) for shard in shards]
    for scheme in ("rediss", "rediss+cluster"):
        url = f"{scheme}://127.0.0.1:{ports[3]}?{files.query}"
        keeper = Housekeeper.at(url, MARK)
        (role,) = keeper.preflight().roles.values()
        assert all(str(port) in role for port in ports[:3])
        keeper.register()
        _write_everything(site.store(url))
        assert all(shard.keys(f"swarmproof:{MARK}/*") for shard in shards)
        assert list(Housekeeper.at(url).runs()) == [MARK]
        assert Housekeeper.at(url).remove(MARK) == ["25 keys"]
        assert [(contents(shard), shard.config_get()) for shard in shards] == before

    store, slot = site.store(url), key_slot(b"swarmproof:moving")
    source, target = shards[slot // 5462], shards[slot // 5462 - 1]
    target.execute_command("CLUSTER", "SETSLOT", slot, "IMPORTING", source.cluster("MYID"))
    source.execute_command("CLUSTER", "SETSLOT", slot, "MIGRATING", target.cluster("MYID"))
    store.append("moving", "ask,")
    for shard in (target, source):
        shard.execute_command("CLUSTER", "SETSLOT", slot, "NODE", target.cluster("MYID"))
    store.append("moving", "moved,")
    assert target.get("swarmproof:moving") == "ask,moved,"
    seed.process.kill()
    seed.process.wait()
    assert [site.store(url).get("moving") for _ in servers] == [b"ask,moved,"] * 4
    target.process.kill()
    target.process.wait()
    assert answer(site.store(url), KvRequest(PUT, "moving", "never sent")).result == NOT_LEADER

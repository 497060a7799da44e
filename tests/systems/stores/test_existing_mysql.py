"""An owner's MariaDB pair: the replica is never written to, even by an administrator, and connection URLs."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from swarmproof.records.run.existing_clusters import read_clusters
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.stores.accounts import NotCommitted
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper
from tests.support.components import require_galera
from tests.support.processes import wait_until
from tests.systems.stores.sql_servers import WITHIN_S, Servers, connected, has_ipv6, mysql, run_store

pytestmark = pytest.mark.stores

MARK = "0123abcd"
FOLLOW = "change master to master_host='127.0.0.1', master_port={}, master_user='root'"
SHOP = """set sql_log_bin = 0; create database shop; use shop; create table orders (id serial);
create table swarmproof_accounts select 'a0' as name, 7 as balance; create user app, limited;
grant all on shop.* to app; grant create, select, insert, update on shop.* to limited;
grant all on shop.* to signed identified by 'pä€' require x509"""
POSITION = "select @@gtid_binlog_pos"


class Pair(NamedTuple):
    servers: Servers
    primary: int
    replica: int

    @property
    def url(self) -> str:
        return f"mysql://127.0.0.1:{self.replica},127.0.0.1:{self.primary}"

    def replicate(self) -> None:
        wanted = mysql(self.primary, POSITION)
        wait_until(lambda: mysql(self.replica, "select @@gtid_slave_pos") == wanted, "replication", 30)


@pytest.fixture(scope="module")
def started() -> Iterator[Pair]:
    """Only the primary has TLS. The replica has filters, which go by a statement's current database."""
    require_galera()
    with Servers() as servers:
        ca, cert, key, *_ = servers.certificates
        primary = servers.mariadb(f"--ssl-ca={ca}", f"--ssl-cert={cert}", f"--ssl-key={key}")
        replica = servers.mariadb("--read-only", "--skip-ssl", "--replicate-do-db=shop", "--replicate-do-db=swarmproof")
        mysql(replica, FOLLOW.format(primary) + "; start slave")
        for port in (primary, replica):
            mysql(port, SHOP)
        mysql(primary, "insert into shop.orders values ()")
        pair = Pair(servers, primary, replica)
        pair.replicate()
        yield pair


def contents(port: int) -> Any:
    tables = {name: mysql(port, f"select * from shop.{name}") for (name,) in mysql(port, "show tables in shop")}
    return mysql(port, "show databases"), tables


@pytest.fixture
def pair(started: Pair) -> Iterator[Pair]:
    """After each test the owner's data, settings and replication must be as they were."""

    def state() -> Any:
        settings = "show global variables where variable_name not like 'gtid%'"
        return contents(started.primary), [mysql(port, settings) for port in started[1:]]

    before = state()
    yield started
    assert state() == before
    mysql(started.primary, "insert into shop.orders values ()")
    started.replicate()
    assert contents(started.replica) == contents(started.primary)
    assert mysql(started.replica, POSITION) == [("",)], "the replica's own binary log is empty"


def assert_refuses_writes(store: Any) -> None:
    key = f"{MARK}/k"
    for method, *arguments in (
        (store.put, key, "v"),
        (store.append, key, "v"),
        (store.cas, f"{key}2", None, "v"),
        (store.delete, key),
        (store.transaction, [["w", key, "v"]]),
        (store.balances,),
        (store.remove_run, MARK),
    ):
        with pytest.raises(NotCommitted):
            method(*arguments)
    assert store.transaction([["r", key, None]]) == [["r", key, None]]


def test_a_run_as_administrator_leaves_nothing_behind(pair: Pair, tmp_path: Path) -> None:
    run = RunDirectory(run_store(pair.url.replace("mysql", "mariadb+pymysql") + "/shop?charset=utf8mb4", tmp_path))
    (cluster,) = read_clusters(run)
    assert list(cluster.roles.values()) == ["replica", "primary"]
    reads = run.read_json("run.json")["final_reads"]["store"]
    assert reads["nodes"] == {"n1": reads["keys"], "n2": reads["keys"]}


def test_without_a_claim_the_replica_is_read_only_at_the_end(pair: Pair, tmp_path: Path) -> None:
    reads = RunDirectory(run_store(f"{pair.url}/shop", tmp_path, claim="")).read_json("run.json")["final_reads"][
        "store"
    ]
    assert (reads["is_leader_only"], reads["nodes"]) == (True, {"n1": reads["keys"], "n2": reads["keys"]})


@pytest.mark.parametrize(("user", "read_only"), [("root", 1), ("root", 0), ("app", 0)])
def test_a_replica_is_not_written_to(pair: Pair, user: str, read_only: int) -> None:
    mysql(pair.replica, f"set global read_only = {read_only}")
    keeper = Housekeeper.at(f"{pair.url}/shop?user={user}", MARK)
    with connected(f"mysql://{user}@127.0.0.1:{pair.replica}/shop", MARK) as store:
        with pytest.raises(NotCommitted):
            store.prepare()
        keeper.register()
        pair.replicate()
        assert_refuses_writes(store)
    keeper.remove()
    mysql(pair.replica, "set global read_only = 1")


def test_open_connections_stop_writing_at_a_switchover(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    for module in ("roles", "transactions"):
        monkeypatch.setattr(f"swarmproof.systems.mysql.{module}.ROLE_VALID_S", 60)
    url = f"mysql://127.0.0.1:{pair.primary}/shop"
    keeper = Housekeeper.at(url, MARK)
    keeper.register()
    before = mysql(pair.primary, POSITION)
    with connected(url, MARK) as store, ThreadPoolExecutor() as pool:
        with connected(url) as owner:
            owner.connection.query("flush tables with read lock")
            waiting = pool.submit(store.put, f"{MARK}/k", "v")
            blocked = "select 1 from information_schema.processlist where state like 'Waiting for%lock'"
            wait_until(lambda: mysql(pair.primary, blocked), "a blocked write", WITHIN_S)
            owner.connection.query("set global read_only = 1")
        assert isinstance(waiting.exception(), NotCommitted)
        assert_refuses_writes(store)
    assert mysql(pair.primary, POSITION) == before
    mysql(pair.primary, "set global read_only = 0")
    keeper.remove()


def test_a_stopped_replica_is_a_replica_until_it_is_promoted(started: Pair) -> None:
    port = started.servers.mariadb()
    with connected(f"mysql://127.0.0.1:{port}") as store:
        assert store.standing().leads
        mysql(port, FOLLOW.format(started.primary))
        assert not store.standing().leads
        mysql(port, "set global read_only = 0")
        assert store.standing().leads


@pytest.mark.parametrize("owner", ["", "before", "meanwhile"])
def test_our_database_is_dropped_unless_the_owner_uses_it(pair: Pair, owner: str) -> None:
    if owner == "before":
        mysql(pair.primary, "create database swarmproof")
    balanced = f"mysql://127.0.0.1:{pair.servers.balancer(pair.replica, pair.primary)}"
    keeper, other = Housekeeper.at(balanced, MARK), Housekeeper.at(pair.url, "ffffffff")
    before = mysql(pair.primary, POSITION)
    assert keeper.preflight().creates
    assert mysql(pair.primary, POSITION) == before
    keeper.register()
    other.register()
    with connected(f"mysql://127.0.0.1:{pair.primary}", MARK) as store:
        swaps = [store.cas(f"{MARK}/k", expect, "v") for expect in (None, None, "x", "v")]
        assert swaps == [True, False, False, True]
        store.balances()
        store.transfer("a0", "a1", 1)
    if owner == "meanwhile":
        mysql(pair.primary, "use swarmproof; create procedure theirs() select 1")
    keeper.remove()
    assert list(other.runs()) == ["ffffffff"]
    other.remove()
    if owner:
        assert mysql(pair.primary, "show tables in swarmproof") == []
        mysql(pair.primary, "drop database swarmproof")


def test_a_missing_privilege_is_named(pair: Pair) -> None:
    with pytest.raises(ClusterError, match="DELETE"):
        Housekeeper.at(f"{pair.url}/shop?user=limited", MARK).preflight()


@pytest.mark.parametrize(
    ("place", "query", "expected"),
    [
        ("127.0.0.1:{p.primary}", "", True),
        ("127.0.0.1:{p.replica}", "", False),
        ("127.0.0.1:{p.primary}", "ssl-mode=DISABLED", False),
        ("127.0.0.1:{p.primary}", "ssl-mode=REQUIRED", True),
        ("[::1]:{p.primary}", "ssl-mode=VERIFY_IDENTITY&ssl-ca={c.ca}", True),
        ("localhost:{p.primary}", "ssl-mode=VERIFY_CA&ssl_ca={c.ca}", True),
        ("signed:pä€@127.0.0.1:{p.primary}", "{c.query}", True),
        ("signed:pä€@127.0.0.1:{p.primary}", "ssl_ca={c.ca}", "denied"),
        ("127.0.0.1:{p.replica}", "ssl-mode=REQUIRED", "SSL is required"),
        ("localhost:{p.primary}", "ssl_ca={c.ca}", "certificate"),
        ("127.0.0.1:{p.primary}", "ssl-mode=VERIFY_CA&ssl_ca={c.other_ca}", "certificate"),
    ],
)
def test_tls(started: Pair, place: str, query: str, expected: bool | str) -> None:
    if "::" in place and not has_ipv6():
        pytest.skip("no IPv6")
    url = f"mysql://{place}/shop?{query}".format(p=started, c=started.servers.certificates)
    if isinstance(expected, str):
        with pytest.raises(ClusterError, match=expected):
            Housekeeper.at(url).runs()
        return
    with connected(url) as store:
        cursor = store.connection.cursor()
        cursor.execute("show session status like 'Ssl_cipher'")
        assert bool(cursor.fetchone()[1]) == expected

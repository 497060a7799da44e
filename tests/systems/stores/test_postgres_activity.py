"""What a real PostgreSQL server reports about its clients, with planted locks."""

import time
from collections.abc import Callable, Iterator
from typing import Any

import psycopg
import pytest
from psycopg import sql

from swarmproof.protocols.kv import GET, KvRequest
from swarmproof.records.store_activity import DISK, LOCK, RUNNING, WAL, StoreActivity
from swarmproof.systems.postgres.target import PostgresTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from tests.support.components import require_postgres
from tests.support.processes import wait_until

pytestmark = pytest.mark.further

Connect = Callable[..., psycopg.Connection[Any]]
MAX_CONNECTIONS = 14
LONG_ROWS = "unnest(array_fill(repeat('x', 100000), array[300]))"
TABLES = (
    "create table items (id int primary key, stock int); insert into items values (1, 5);"
    "create table orders (id serial primary key, code text unique)"
)


@pytest.fixture(scope="module")
def target(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PostgresTarget]:
    require_postgres()
    with Guard() as guard:
        around = Context(guard, tmp_path_factory.mktemp("postgres"))
        target = PostgresTarget(1, around, settings={"fsync": False, "max_connections": MAX_CONNECTIONS})
        target.start()
        with psycopg.connect(target.references()["url"], autocommit=True) as connection:
            connection.execute(TABLES)
        yield target
        target.stop()


@pytest.fixture
def connect(target: PostgresTarget) -> Iterator[Connect]:
    connections = []

    def connected(statement: str = "", *, database: str = "postgres", waits: bool = False) -> psycopg.Connection[Any]:
        connection = psycopg.connect(target.references()["url"], dbname=database, autocommit=True)
        connections.append(connection)
        if waits:
            connection.pgconn.send_query(statement.encode())
        elif statement:
            connection.execute(statement)
        return connection

    yield connected
    for connection in connections:
        connection.close()
    expect(target, {}, {})


def expect(target: PostgresTarget, connections: dict[str, int], lock_waits: dict[str, int]) -> None:
    expected, deadline = StoreActivity(connections, lock_waits), time.monotonic() + 20
    while (found := target.activity()) != expected and time.monotonic() < deadline:
        pass
    assert found == expected


def test_only_the_clients_connections_are_counted(target: PostgresTarget, connect: Connect) -> None:
    connect(), connect(), connect("begin")
    with target.members[0].connect() as supervisor:
        supervisor.node_status()
        list(supervisor.call_many([KvRequest(GET, "k")]))
        expect(target, {"idle": 2, "idle in transaction": 1}, {})


@pytest.mark.parametrize(
    ("statement", "awaited"),
    [
        ("select count(*) from (select generate_series(1, 1e10)) as numbers", RUNNING),
        ("select pg_sleep(20)", "Timeout:PgSleep"),
        ("select pg_advisory_lock(1)", LOCK),
        # These two wait only for moments, so they repeat until a sample has caught one.
        ("do $$ begin loop insert into orders default values; commit; end loop; end $$", WAL),
        (f"set work_mem = 64; do $$ begin loop perform count(*) from {LONG_ROWS}; end loop; end $$", DISK),
    ],
)
def test_active_connections_have_what_they_wait_for(
    target: PostgresTarget, connect: Connect, statement: str, awaited: str
) -> None:
    holder, busy = connect("select pg_advisory_lock(1)"), connect(statement, waits=True)
    try:
        wait_until(lambda: (found := target.activity()) and found.active == {awaited: 1}, awaited, 20)
    finally:
        holder.execute("select pg_terminate_backend(%s)", [busy.info.backend_pid])


@pytest.mark.parametrize(
    ("held", "wanted", "table"),
    [
        ("lock items", "select from items", "items"),
        ("reindex index items_pkey", "select from items where id = 1", "items"),
        ("update items set stock = 4", "update items set stock = 3", "items"),
        (
            "insert into orders default values; select from items for update",
            "insert into orders default values; select from items for update",
            "items",
        ),
        ("insert into orders (code) values ('a')", "insert into orders (code) values ('a')", "orders"),
        (
            "insert into orders default values; insert into items values (2)",
            "insert into orders default values; insert into items values (2)",
            "",
        ),
        ("select pg_advisory_xact_lock(1)", "select pg_advisory_xact_lock(1)", ""),
    ],
    ids=["table", "index", "row", "row after another table", "duplicate key", "two possible tables", "advisory"],
)
def test_waits_have_their_table(target: PostgresTarget, connect: Connect, held: str, wanted: str, table: str) -> None:
    connect(f"begin; {held}")
    for _ in range(3):
        connect(f"begin; {wanted}", waits=True)
    expect(target, {"idle in transaction": 1, "active": 3}, {table: 3})


def test_another_database_is_read_safely_and_can_be_dropped(target: PostgresTarget, connect: Connect) -> None:
    database, owner = "host=/nowhere 'shop'", connect()
    name = sql.Identifier(database)
    owner.execute(sql.SQL("create database {}").format(name))
    holder = connect(f"create schema shop; set search_path = shop; {TABLES}", database=database)
    holder.execute("create view public.pg_class as select 1 / 0 as oid")
    for setting in ("search_path = public, pg_catalog", "statement_timeout = '1h'", "client_encoding = sql_ascii"):
        owner.execute(sql.SQL("alter database {} set " + setting).format(name))
    holder.execute("begin; update items set stock = 4")
    waiter = connect("update shop.items set stock = 3", database=database, waits=True)
    expect(target, {"idle": 1, "idle in transaction": 1, "active": 1}, {"shop.items": 1})
    holder.close()
    waiter.close()
    owner.execute(sql.SQL("create database copied template {}").format(name))
    owner.execute(sql.SQL("drop database {}").format(name))


def test_a_full_server_is_read_without_taking_a_slot(target: PostgresTarget, connect: Connect) -> None:
    connect("create table fresh ()").execute("begin; lock fresh")
    clients = MAX_CONNECTIONS - 3 - 1  # those reserved for the superuser, and the status poll
    for _ in range(clients - 1):
        target.activity()
        connect("select from fresh", waits=True)
    with pytest.raises(psycopg.OperationalError):
        connect()
    expect(target, {"idle in transaction": 1, "active": clients - 1}, {"fresh": clients - 1})


def test_a_locked_catalog_costs_only_the_names(target: PostgresTarget, connect: Connect) -> None:
    connect("create database locked")
    holder = connect("create table rare ()", database="locked")
    waiter = connect("select from rare", database="locked")
    holder.execute("begin; lock rare")
    login: dict[str, Any] = {"user": "postgres", "password": target.members[0].password, "dbname": "locked"}
    with psycopg.connect(target.references()["url"], **login) as superuser:
        superuser.execute("lock pg_class")
        waiter.pgconn.send_query(b"select from rare")
        expect(target, {"idle": 1, "idle in transaction": 1, "active": 1}, {"": 1})
    expect(target, {"idle": 1, "idle in transaction": 1, "active": 1}, {"rare": 1})


def test_a_paused_server_has_no_activity_until_it_resumes(target: PostgresTarget, connect: Connect) -> None:
    connect()
    process = target.members[0].process
    process.pause()
    try:
        wait_until(lambda: target.activity() is None, "no activity")
    finally:
        process.resume()
    expect(target, {"idle": 1}, {})


def test_a_cluster_counts_the_clients_of_replicas_but_not_replication(tmp_path_factory: pytest.TempPathFactory) -> None:
    require_postgres()
    with Guard() as guard:
        target = PostgresTarget(3, Context(guard, tmp_path_factory.mktemp("cluster")), settings={"fsync": False})
        target.start()
        try:
            with psycopg.connect(
                target.references()["url"], host="127.0.0.1", port=target.members[1].port, target_session_attrs="any"
            ):
                expect(target, {"idle": 1}, {})
                target.members[0].process.kill()
                target.wait_for_leader()
                expect(target, {"idle": 1}, {})
        finally:
            target.stop()


def test_names_are_printable_and_few() -> None:
    waits = {"a\x1b[2J\n": 100, "none": 0} | {f"t{number}": 1 for number in range(50)}
    bounded = StoreActivity({}, waits).bounded()
    assert (bounded.waiting_for_locks, bounded.lock_waits["a?[2J?"], len(bounded.lock_waits)) == (150, 100, 11)

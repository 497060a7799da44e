"""The adapter to PostgreSQL against a real server: what each operation does, and what each error means."""

import subprocess
import sys
import threading

import psycopg
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.protocols.kv import APPEND, CAS, CAS_FAILED, DELETE, GET, NOT_FOUND, NOT_LEADER, OK, PUT, UNKNOWN
from swarmproof.protocols.kv import KvRequest as Ask
from swarmproof.systems.postgres.node import PostgresMember
from swarmproof.systems.postgres.store import PostgresStore
from swarmproof.targets.stores.accounts import TABLE, TableTaken
from swarmproof.targets.stores.answering import answer
from swarmproof.targets.stores.store import NotDone
from tests.support.processes import wait_until
from tests.systems.stores.postgres_server import PREFIX, Connect, connect, server

__all__ = ["connect", "server"]  # fixtures

pytestmark = pytest.mark.further


def test_each_operation_does_what_its_name_says(connect: Connect) -> None:
    store = connect()
    steps = [
        (Ask(GET, "k"), NOT_FOUND, None),
        (Ask(PUT, "k", "a"), OK, None),
        (Ask(APPEND, "k", "b"), OK, None),
        (Ask(GET, "k"), OK, "ab"),
        (Ask(CAS, "k", "c", expect="a"), CAS_FAILED, None),
        (Ask(CAS, "k", "c", expect=None), CAS_FAILED, None),
        (Ask(CAS, "k", "c", expect="ab"), OK, None),
        (Ask(PUT, "k", "d"), OK, None),
        (Ask(GET, "k"), OK, "d"),
        (Ask(DELETE, "k"), OK, None),
        (Ask(DELETE, "k"), OK, None),
        (Ask(CAS, "k", "e", expect="d"), CAS_FAILED, None),
        (Ask(CAS, "k", "e", expect=None), OK, None),
        (Ask(GET, "k"), OK, "e"),
        (Ask(APPEND, "new", "x"), OK, None),
        (Ask(GET, "new"), OK, "x"),
    ]
    for request, result, value in steps:
        assert answer(store, request)[:2] == (result, value), request


def test_a_transaction_is_done_whole_or_not_at_all(connect: Connect) -> None:
    store = connect()
    done = store.transaction([["append", "t1", "1,"], ["r", "t1", None], ["w", "t2", "5"], ["r", "t3", None]])
    assert done == [["append", "t1", "1,"], ["r", "t1", "1,"], ["w", "t2", "5"], ["r", "t3", None]]
    with pytest.raises(psycopg.DataError) as refused:
        store.transaction([["append", "t1", "2,"], ["w", "t2", "\0"]])
    assert store.is_refusal(refused.value)
    assert connect().get("t1") == "1,"


def test_a_transaction_that_loses_against_another_did_nothing_and_can_be_tried_again(connect: Connect) -> None:
    first, second = connect(), connect()
    first.isolation = second.isolation = "serializable"
    second.connection.execute("begin isolation level serializable")
    assert second.get("x") is None  # each reads what the other writes
    second.put("y", "2")
    assert first.transaction([["r", "y", None], ["w", "x", "1"]])[0][2] is None
    with pytest.raises(psycopg.errors.SerializationFailure):
        second.connection.execute("commit")
    other = connect()
    other.connection.execute("begin")
    other.put("x", "3")
    sure = threading.Timer(0.3, lambda: other.connection.execute("commit"))
    sure.start()
    with pytest.raises(NotDone, match="could not serialize access"):
        first.transaction([["r", "x", None], ["append", "x", "4"]])
    sure.join()
    assert first.transaction([["r", "x", None]]) == [["r", "x", "3"]]


@pytest.mark.parametrize("isolation", ["", "repeatable read"])
def test_money_is_moved_as_the_level_allows(isolation: str, connect: Connect) -> None:
    """Two transfers from one account at once: the default loses an update, and a stronger level refuses one."""
    first, second = connect(), connect()
    first.isolation = isolation
    before = first.balances()
    first.transfer("a0", "a1", 5)
    assert first.balances() == {**before, "a0": before["a0"] - 5, "a1": before["a1"] + 5}
    with pytest.raises(NotDone, match="a0 has less than 1000"):
        first.transfer("a0", "a1", 1000)
    second.connection.execute("begin")
    second.connection.execute("update swarmproof_accounts set balance = balance - 1 where name = 'a0'")
    second.connection.execute("update swarmproof_accounts set balance = balance + 1 where name = 'a2'")
    ended = threading.Timer(0.3, lambda: second.connection.execute("commit"))
    ended.start()
    if isolation:
        with pytest.raises(NotDone, match="could not serialize access"):
            first.transfer("a0", "a1", 5)
    else:
        first.transfer("a0", "a1", 5)
    ended.join()
    lost = sum(first.balances().values()) != sum(before.values())
    assert lost != bool(isolation)


def test_text_comes_back_as_it_was_written(connect: Connect) -> None:
    store = connect()

    @settings(max_examples=50, deadline=None, derandomize=True)
    @given(st.text(st.characters(exclude_characters="\0", exclude_categories=["Cs"])))
    def holds(text: str) -> None:
        store.put("text", text)
        assert store.get("text") == text
        assert store.cas("text", text, "") is True

    holds()
    assert answer(store, Ask(PUT, "text", "a\0b")).result == NOT_LEADER, "it could not even be sent"


def test_appends_of_many_clients_are_all_there(connect: Connect) -> None:
    def add(store: PostgresStore, letter: str) -> None:
        for _ in range(20):
            store.append("shared", letter)

    threads = [threading.Thread(target=add, args=(connect(), letter)) for letter in "abcd"]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(connect().get("shared") or "") == sorted("abcd" * 20)


def test_an_error_of_the_server_is_a_refusal_and_a_lost_connection_is_not(
    connect: Connect, server: PostgresMember
) -> None:
    reader, cut = connect(), connect()
    reader.connection.execute("set default_transaction_read_only to on")
    reply = answer(reader, Ask(PUT, "refused", "x"))
    assert (reply.result, reply.error) == (NOT_LEADER, "cannot execute INSERT in a read-only transaction")
    assert server.ask(f"select pg_terminate_backend({cut.connection.info.backend_pid}, 5000)")
    assert answer(cut, Ask(PUT, "refused", "x")).result == UNKNOWN
    assert connect().get("refused") is None


def test_a_write_whose_wait_for_a_replica_is_cancelled_is_unknown(connect: Connect, server: PostgresMember) -> None:
    """It is committed here, and the server even calls it a success, with a warning."""
    store, hurried = connect(timeout_s=None), connect(timeout_s=0.3)
    waiting = "select max(pid) from pg_stat_activity where wait_event = 'SyncRep'"
    server.ask("alter system set synchronous_standby_names to 'nobody'")
    server.ask("select pg_reload_conf()")
    try:
        assert wait_until(lambda: server.ask("show synchronous_standby_names") == "nobody", "the new setting")
        replies = []
        thread = threading.Thread(target=lambda: replies.append(answer(store, Ask(PUT, "k1", "v"))))
        thread.start()
        backend = wait_until(lambda: server.ask(waiting), "a write that waits for a replica")
        assert server.ask(f"select pg_cancel_backend({backend})")
        thread.join()
        assert replies[0].result == UNKNOWN
        assert replies[0].error.startswith("canceling wait for synchronous replication")
        assert store.get("k1") == "v"

        late = answer(hurried, Ask(PUT, "k2", "v"))
        assert (late.result, late.error) == (UNKNOWN, "no answer within 0.3 s")
    finally:
        server.ask("alter system reset synchronous_standby_names")
        server.ask("select pg_reload_conf()")
    assert answer(store, Ask(PUT, "k1", "w")).result == OK, "once nobody is waited for"


def test_a_table_with_other_columns_is_refused_and_left_alone(connect: Connect, server: PostgresMember) -> None:
    server.ask("create database theirs owner swarmproof")
    owner = connect(database="theirs")
    owner.connection.execute(f"create table {TABLE} (id integer, note varchar(3))")
    owner.connection.execute(f"insert into {TABLE} values (1, 'yes')")
    with pytest.raises(TableTaken) as refusal:
        owner.prepare()
    assert str(refusal.value) == (
        f"the database theirs has a table {TABLE} with other columns (id integer, note character varying(3)); rename "
        "it, or name another database in the address"
    )
    assert owner.connection.execute(f"select * from {TABLE}").fetchall() == [(1, "yes")]


def test_the_table_is_created_durably_and_the_setting_stays(connect: Connect, server: PostgresMember) -> None:
    server.ask("create database lazy owner swarmproof")
    store = connect(database="lazy")
    store.connection.execute("set synchronous_commit = off")
    before = store._value("select pg_current_wal_insert_lsn()::text")
    store.prepare()
    assert store._value("select pg_current_wal_flush_lsn() > %s::pg_lsn", before)
    assert store._value("select current_setting('synchronous_commit')") == "off"


def test_many_clients_may_make_the_table_at_the_same_moment(connect: Connect, server: PostgresMember) -> None:
    server.ask("create database ours owner swarmproof")
    stores = [connect(database="ours") for _ in range(8)]
    errors = []
    together = threading.Barrier(len(stores))

    def prepare(store: PostgresStore) -> None:
        together.wait()
        try:
            store.prepare()
        except Exception as error:
            errors.append(error)

    threads = [threading.Thread(target=prepare, args=(store,)) for store in stores]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert errors == []
    stores[0].put("k", "v")
    stores[1].prepare()
    assert stores[1].get("k") == "v"


def test_the_target_gives_its_settings_to_the_server_as_they_are_written(server: PostgresMember) -> None:
    found = [server.ask(f"show {name}") for name in ("log_line_prefix", "fsync", "work_mem")]
    assert found == [PREFIX, "off", "1MB"]


def test_the_load_is_no_superuser(connect: Connect, server: PostgresMember) -> None:
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        connect().connection.execute(f"copy {TABLE} to program 'cat'")
    with pytest.raises(psycopg.OperationalError, match="no password supplied"):
        psycopg.connect(f"postgres://postgres@127.0.0.1:{server.port}/postgres")


PATCHED = """
from gevent import monkey; monkey.patch_all()
import sys, gevent
from swarmproof.systems.postgres.store import PostgresStore
from swarmproof.targets.stores.store import Node, NotDone

def sleep():
    store = PostgresStore()
    store.connection = store.connect(Node(1, "127.0.0.1", int(sys.argv[1]), None, "swarmproof"))
    store.connection.execute("select pg_sleep(0.3)")

sleeping = [gevent.spawn(sleep) for _ in range(5)]
turns = 0
while not all(one.ready() for one in sleeping):
    gevent.sleep(0.01)
    turns += 1
print(turns, *(one.exception for one in sleeping))
"""


def test_under_gevent_others_go_on_while_one_waits(server: PostgresMember) -> None:
    done = subprocess.run(
        [sys.executable, "-c", PATCHED, str(server.port)], capture_output=True, text=True, timeout=60, check=True
    )
    turns, *errors = done.stdout.split()
    assert int(turns) > 5
    assert set(errors) == {"None"}


@pytest.mark.parametrize(("code", "refused"), [("40003", False), ("08007", False), ("40001", True), ("23505", True)])
def test_an_error_with_an_unknown_outcome_is_no_refusal(connect: Connect, code: str, refused: bool) -> None:
    store = connect()
    with pytest.raises(psycopg.Error) as raised:
        store.connection.execute(f"do $$ begin raise sqlstate '{code}'; end $$")
    assert store.is_refusal(raised.value) is refused

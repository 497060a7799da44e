"""The adapter to MariaDB and MySQL against a real server: what each operation does, and what each error means."""

import contextlib
import getpass
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymysql
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.protocols.kv import APPEND, CAS, CAS_FAILED, DELETE, GET, NOT_FOUND, NOT_LEADER, OK, PUT, UNKNOWN
from swarmproof.protocols.kv import KvRequest as Ask
from swarmproof.systems.mysql.galera import GaleraTarget
from swarmproof.systems.mysql.galera_node import GaleraMember
from swarmproof.systems.mysql.store import MySqlStore
from swarmproof.systems.mysql.transactions import LOCKED, READ_WRITE
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.accounts import ACCOUNTS, BALANCE, TABLE, TableTaken
from swarmproof.targets.stores.answering import answer
from swarmproof.targets.stores.store import Node, NotDone
from tests.support.components import require_galera

pytestmark = pytest.mark.stores

Connect = Callable[..., MySqlStore]


@pytest.fixture(scope="module")
def server() -> Iterator[GaleraMember]:
    """With a certificate that nobody has signed, as MySQL makes for itself."""
    require_galera()
    with tempfile.TemporaryDirectory() as name, Guard() as guard:
        folder = Path(name)
        folder.chmod(0o755)  # the server has a user of its own
        certificate, key = folder / "certificate.pem", folder / "key.pem"
        command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=nobody", "-keyout", key]
        subprocess.run([*command, "-out", certificate], check=True, capture_output=True)
        key.chmod(0o644)
        settings = {"innodb_lock_wait_timeout": 1, "ssl_cert": str(certificate), "ssl_key": str(key)}
        target = GaleraTarget(1, Context(guard, folder / "nodes"), settings=settings)
        target.start()
        yield target.members[0]
        target.stop()


@pytest.fixture
def connect(server: GaleraMember) -> Iterator[Connect]:
    stores = []

    def connected(*, updates: str = "", timeout_s: float | None = 20.0, database: str = "") -> MySqlStore:
        store = MySqlStore()
        store.updates = updates
        store.connection = store.connect(Node(1, "127.0.0.1", server.port, timeout_s, "swarmproof", "", database))
        stores.append(store)
        return store

    yield connected
    for store in stores:
        if store.connection.open:
            store.disconnect()


def test_connections_are_encrypted_where_the_server_has_a_certificate(connect: Connect) -> None:
    cursor = connect().connection.cursor()
    cursor.execute("show session status like 'Ssl_cipher'")
    assert cursor.fetchone()[1].startswith("TLS_")


@pytest.mark.parametrize("updates", ["", READ_WRITE, LOCKED])
def test_each_operation_does_what_its_name_says(updates: str, connect: Connect) -> None:
    store = connect(updates=updates)
    key = f"k{updates} "  # the space at its end counts
    steps = [
        (Ask(GET, key), NOT_FOUND, None),
        (Ask(PUT, key, "a"), OK, None),
        (Ask(APPEND, key, "b"), OK, None),
        (Ask(GET, key), OK, "ab"),
        (Ask(GET, key.strip()), NOT_FOUND, None),
        (Ask(CAS, key, "c", expect="a"), CAS_FAILED, None),
        (Ask(CAS, key, "c", expect=None), CAS_FAILED, None),
        (Ask(CAS, key, "c", expect="AB"), CAS_FAILED, None),
        (Ask(CAS, key, "ab", expect="ab"), OK, None),
        (Ask(CAS, key, "c", expect="ab"), OK, None),
        (Ask(PUT, key, "d"), OK, None),
        (Ask(GET, key), OK, "d"),
        (Ask(DELETE, key), OK, None),
        (Ask(DELETE, key), OK, None),
        (Ask(CAS, key, "e", expect="d"), CAS_FAILED, None),
        (Ask(CAS, key, "e", expect=None), OK, None),
        (Ask(GET, key), OK, "e"),
        (Ask(APPEND, f"{key}new", "x"), OK, None),
        (Ask(GET, f"{key}new"), OK, "x"),
    ]
    for request, result, value in steps:
        assert answer(store, request)[:2] == (result, value), request


def test_text_comes_back_as_it_was_written(connect: Connect) -> None:
    store = connect()

    @settings(max_examples=50, deadline=None, derandomize=True)
    @given(st.text(st.characters(exclude_categories=["Cs"])))
    def holds(text: str) -> None:
        store.put("text", text)
        assert store.get("text") == text.encode()
        assert store.cas("text", text, "") is True

    holds()
    assert answer(store, Ask(PUT, "k" * 256, "a")).result == NOT_LEADER, "a key that no column holds is written nowhere"


@pytest.mark.parametrize("updates", ["", LOCKED])
def test_appends_of_many_clients_are_all_there(updates: str, connect: Connect) -> None:
    def add(store: MySqlStore, letter: str) -> None:
        for _ in range(20):
            store.append(f"shared{updates}", letter)

    connect().put(f"shared{updates}", "")
    threads = [threading.Thread(target=add, args=(connect(updates=updates), letter)) for letter in "abcd"]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(connect().get(f"shared{updates}") or b"") == sorted(b"abcd" * 20)


@pytest.mark.parametrize(("updates", "outcome"), [(READ_WRITE, OK), (LOCKED, NOT_LEADER)])
def test_who_reads_and_writes_undoes_what_came_between_unless_the_row_is_locked(
    updates: str, outcome: int, connect: Connect, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What the plan galera-updates shows, one step after the other."""
    slow, quick = connect(updates=updates), connect()
    quick.put("shared", "a")
    replies = []

    def read(key: str, lock: str = "") -> bytes | None:
        found = MySqlStore._read(slow, key, lock)
        replies.append(answer(quick, Ask(APPEND, key, "b")).result)
        return found

    monkeypatch.setattr(slow, "_read", read)
    slow.append("shared", "c")
    assert (replies, quick.get("shared")) == ([outcome], b"ac"), "b is acknowledged, or it is there"


def test_a_transaction_is_done_as_a_whole_or_refused_for_another(connect: Connect) -> None:
    store, other = connect(updates=READ_WRITE), connect(updates=READ_WRITE)
    store.isolation = other.isolation = "serializable"
    steps = [["append", "t1", "1,"], ["w", "t2", "x"], ["r", "t1", None], ["r", "t3", None]]
    assert store.transaction(steps) == [*steps[:2], ["r", "t1", b"1,"], ["r", "t3", None]]

    both = threading.Barrier(2)

    def cross(one: MySqlStore, first: str, second: str) -> bool:
        put = one.put

        def put_and_wait(key: str, value: str) -> None:
            put(key, value)
            if key == first:
                both.wait(10)

        one.put = put_and_wait  # type: ignore[method-assign]
        try:
            one.transaction([["w", first, first], ["w", second, first]])
        except NotDone:
            return False
        return True

    with ThreadPoolExecutor() as pool:  # a deadlock, of which the server ends one side
        done = list(pool.map(cross, (store, other), ("t1", "t2"), ("t2", "t1")))
    assert sorted(done) == [False, True]
    left = {store.get("t1"), store.get("t2")}
    assert left == ({b"t1"} if done[0] else {b"t2"}), "nothing of the other is there"


def test_money_moves_between_accounts_and_none_is_lent(connect: Connect) -> None:
    stores = [connect(), connect(), connect(updates=LOCKED), connect(updates=LOCKED)]

    def balances(store: MySqlStore) -> dict[str, int] | None:
        with contextlib.suppress(NotDone):
            return store.balances()
        return None

    with ThreadPoolExecutor() as pool:  # whoever is first makes them
        seen = list(pool.map(balances, stores))
    at_first = {f"a{number}": BALANCE for number in range(ACCOUNTS)}
    assert at_first in seen
    assert all(found in (None, at_first) for found in seen)
    stores[0].transfer("a1", "a0", 30)
    with pytest.raises(NotDone, match="a1 has less than 71"):
        stores[0].transfer("a1", "a0", 71)

    def move(store: MySqlStore) -> None:
        for _ in range(10):
            store.transfer("a0", "a1", 2)

    with ThreadPoolExecutor() as pool:
        list(pool.map(move, stores[2:]))
    assert stores[1].balances() == {**at_first, "a0": BALANCE - 10, "a1": BALANCE + 10}


def test_an_error_of_the_server_is_a_refusal_and_a_lost_connection_is_not(connect: Connect) -> None:
    owner, waiting, cut = connect(), connect(), connect(timeout_s=0.3)
    owner.put("held", "a")
    owner.connection.begin()
    owner.append("held", "b")
    late = answer(waiting, Ask(APPEND, "held", "c"))
    assert (late.result, late.error) == (NOT_LEADER, "Lock wait timeout exceeded; try restarting transaction")
    assert answer(cut, Ask(APPEND, "held", "d")).result == UNKNOWN, "no answer in time"
    owner.connection.rollback()
    ended = connect()
    owner.connection.cursor().execute(f"kill {ended.connection.thread_id()}")
    assert answer(ended, Ask(PUT, "held", "x")).result == UNKNOWN


def test_what_fails_before_the_commit_of_an_update_is_a_refusal(connect: Connect) -> None:
    owner, ended = connect(), connect(updates=READ_WRITE)
    owner.connection.cursor().execute(f"kill {ended.connection.thread_id()}")
    assert answer(ended, Ask(APPEND, "k", "x")).result == NOT_LEADER


def test_a_table_with_other_columns_is_refused_and_left_alone(connect: Connect, server: GaleraMember) -> None:
    store = connect()
    socket = str(server.data_dir / "mysqld.sock")
    cursor = pymysql.connect(unix_socket=socket, user=getpass.getuser(), database="swarmproof").cursor()
    cursor.execute(f"rename table {TABLE} to ours")
    cursor.execute(f"create table {TABLE} (id integer, note varchar(3))")
    try:
        with pytest.raises(TableTaken) as refusal:
            store.prepare()
        assert str(refusal.value) == (
            f"the database swarmproof has a table {TABLE} with other columns (id int(11), note varchar(3)); rename it, "
            "or name another database in the address"
        )
    finally:
        cursor.execute(f"drop table {TABLE}")
        cursor.execute(f"rename table ours to {TABLE}")
    store.prepare()
    with pytest.raises(pymysql.MySQLError):
        connect(database="theirs").prepare()

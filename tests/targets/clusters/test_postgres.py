"""Real PostgreSQL clusters: replaced primaries, refused settings, and what is left of them afterwards."""

import os
import signal
import tempfile
import threading
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import psutil
import psycopg
import pytest

from swarmproof.protocols.kv import APPEND, GET, OK, PUT, KvRequest
from swarmproof.systems.postgres import cluster as postgres_cluster
from swarmproof.systems.postgres import programs as postgres_programs
from swarmproof.systems.postgres.failover import RECEIVED, Failover
from swarmproof.systems.postgres.node import PostgresMember
from swarmproof.systems.postgres.programs import Programs, find_postgres
from swarmproof.systems.postgres.target import PostgresTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.accounts import TABLE
from tests.support.components import require_postgres
from tests.support.processes import wait_until
from tests.support.programs import Command

DEADLINE_S = 30.0
WRITTEN = "select (pg_current_wal_lsn() - '0/0')::bigint"
Make = Callable[..., PostgresTarget]


@pytest.fixture
def said() -> list[str]:
    return []


@pytest.fixture
def folder() -> Iterator[Path]:
    """A run directory that every user can enter; pytest's own are closed."""
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.fixture
def make(guard: Guard, folder: Path, said: list[str]) -> Iterator[Make]:
    made = []

    def target(nodes: int = 3, within: Path = folder, **settings: str | int | bool) -> PostgresTarget:
        require_postgres()
        around = Context(guard, within / "nodes", say=said.append)
        made.append(PostgresTarget(nodes, around, settings={"fsync": False, **settings}))  # it waits for no disk
        return made[-1]

    yield target
    for one in made:
        one.stop()


@pytest.mark.extended
def test_a_killed_primary_is_replaced_and_rejoins_behind_its_successor(
    make: Make, said: list[str], folder: Path
) -> None:
    target = make()
    target.start()
    assert [(row.role, row.term) for row in target.rows()] == [("leader", 1), ("follower", 1), ("follower", 1)]
    first, *others = target.members
    with first.connect() as connection:
        assert connection.call(KvRequest(APPEND, "k", "a")).result == OK
    assert target.wait_until_all_answer(DEADLINE_S) == []  # replication is asynchronous

    first.process.kill()
    found = target.start_watching().wait_for_leader(DEADLINE_S, min_term=2)
    assert found is not None
    successor = target.member_of(found.node)
    assert successor in others
    with successor.connect() as connection:
        assert connection.call(KvRequest(APPEND, "k", "b")).result == OK

    first.start()
    assert target.wait_until_all_answer(DEADLINE_S) == []
    assert sorted((row.role, row.term) for row in target.rows()) == [("follower", 2), ("follower", 2), ("leader", 2)]
    for member in target.members:
        with member.connect() as connection:
            assert connection.call(KvRequest(GET, "k")).value == "ab"
    (rest,) = (member for member in others if member is not successor)
    promoted, rejoined = said
    assert promoted.startswith("n1 did not answer for ")
    assert promoted.endswith(f"{successor.name} was promoted, by swarmproof's failover script; {rest.name} follows")
    assert rejoined.startswith(f"n1 rejoined as a replica of {successor.name} by pg_rewind in ")

    assert (folder / "nodes/n1/data/PG_VERSION").exists()
    target.stop()
    assert [path.name for path in (folder / "nodes/n1").iterdir()] == ["log"], "data goes, logs stay"


@pytest.mark.extended
def test_a_primary_that_wakes_up_beside_its_successor_is_stopped_and_rejoins(make: Make, said: list[str]) -> None:
    target = make()
    target.start()
    first = target.members[0]
    patient = first.connect(DEADLINE_S)
    assert patient.call(KvRequest(APPEND, "k", "a")).result == OK
    first.process.pause()
    found = target.start_watching().wait_for_leader(DEADLINE_S, min_term=2)
    assert found is not None
    first.process.resume()
    assert patient.call(KvRequest(APPEND, "k", "lost")).result == OK, "it does not know yet"

    assert target.wait_until_all_answer(DEADLINE_S) == []
    assert first.process.starts == 2
    for member in target.members:
        with member.connect() as connection:
            assert connection.call(KvRequest(GET, "k")).value == "a"
    assert said[1] == f"n1 returned after {target.member_of(found.node).name} was promoted: stopping it to rejoin"
    patient.close()


@pytest.mark.extended
def test_with_synchronous_replicas_nobody_is_promoted_who_may_lack_a_write(make: Make, said: list[str]) -> None:
    target = make(synchronous_standby_names="ANY 1 (n1,n2,n3)")
    target.start()
    first, second, third = target.members
    third.process.kill()
    first.process.kill()
    wait_until(lambda: said, "a word about it")
    assert said == [
        "n1 does not answer, and no replica is promoted: n3 may have acknowledged writes that n2 never got",
    ]
    assert second.ask("select pg_is_in_recovery()") is True
    third.start()
    found = target.start_watching().wait_for_leader(DEADLINE_S, min_term=2)
    assert found is not None


@pytest.mark.extended
def test_replicas_go_back_behind_a_primary_that_returns_before_anybody_is_promoted(
    make: Make, said: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    target = make()
    target.start()

    first, _, third = target.members

    def refuse(self: Failover, replica: PostgresMember) -> None:
        third.process.kill()
        raise TargetError(f"{replica.name} does not stop receiving")

    monkeypatch.setattr(Failover, "_await_detached", refuse)
    first.process.kill()
    wait_until(lambda: said, "a word about it")
    first.start()
    third.start()
    with first.connect() as connection:
        assert connection.call(KvRequest(APPEND, "k", "a")).result == OK
    assert target.wait_until_all_answer(DEADLINE_S) == []
    assert [(row.role, row.term) for row in target.rows()] == [("leader", 1), ("follower", 1), ("follower", 1)]
    assert said == ["n2 does not stop receiving"]


@pytest.mark.extended
def test_a_node_that_comes_back_while_the_next_primary_is_gone_too_waits_for_its_successor(make: Make) -> None:
    target = make()
    target.start()
    first = target.members[0]
    first.process.kill()
    found = target.start_watching().wait_for_leader(DEADLINE_S, min_term=2)
    assert found is not None
    target.member_of(found.node).process.kill()
    first.start()
    target.member_of(found.node).start()
    assert target.wait_until_all_answer(DEADLINE_S) == []
    assert sorted(row.role for row in target.rows()) == ["follower", "follower", "leader"]


@pytest.mark.extended
def test_a_replica_that_has_just_started_is_compared_by_all_that_it_has(make: Make) -> None:
    target = make(2)
    target.start()
    first, second = target.members
    failover = target._failover
    assert failover is not None
    failover.close()
    first.ask("create table public.rows as select repeat('x', 200) from generate_series(1, 400000)", DEADLINE_S)
    written = first.ask(WRITTEN)
    wait_until(lambda: second.ask(RECEIVED) >= written, "the replica to have it")
    first.process.kill()
    second.process.kill()
    second.start_as_it_was()
    failover._await_detached(second)
    assert second.ask(RECEIVED) >= written


@pytest.mark.extended
def test_what_fails_in_a_failover_is_done_again(make: Make, monkeypatch: pytest.MonkeyPatch) -> None:
    follow, run = PostgresMember.follow, Programs.run
    failed: list[str] = []

    def follow_later(self: PostgresMember, primary: PostgresMember | None) -> None:
        if primary is not None and "follow" not in failed:
            failed.append("follow")
            raise TargetError("it stood still")
        follow(self, primary)

    def run_later(self: Programs, directory: Path, command: Sequence[str | Path], within_s: float) -> str:
        if command[0] == "pg_rewind" and "pg_rewind" not in failed:
            failed.append("pg_rewind")
            raise TargetError("the primary went away")
        return run(self, directory, command, within_s)

    target = make()
    target.start()
    monkeypatch.setattr(PostgresMember, "follow", follow_later)
    monkeypatch.setattr(Programs, "run", run_later)
    first = target.members[0]
    first.process.pause()
    assert target.start_watching().wait_for_leader(DEADLINE_S, min_term=2) is not None
    first.process.resume()
    assert target.wait_until_all_answer(DEADLINE_S) == []
    assert failed == ["follow", "pg_rewind"]


@pytest.mark.extended
def test_a_node_that_is_rewound_when_all_are_stopped_is_not_started_again(
    make: Make, monkeypatch: pytest.MonkeyPatch
) -> None:
    target = make()
    target.start()
    first = target.members[0]
    first.process.kill()
    assert target.start_watching().wait_for_leader(DEADLINE_S, min_term=2) is not None
    run, began = Programs.run, threading.Event()

    def run_long(self: Programs, directory: Path, command: Sequence[str | Path], within_s: float) -> str:
        threading.Timer(0.3, began.set).start()
        return run(self, directory, ["sleep", "60"], within_s)

    monkeypatch.setattr(Programs, "run", run_long)
    refused = threading.Event()

    def start() -> None:
        with pytest.raises(TargetError):
            first.start()
        refused.set()

    threading.Thread(target=start, daemon=True).start()
    assert began.wait(DEADLINE_S)
    target.stop()
    assert refused.wait(5)
    assert first.process.starts == 1


@pytest.mark.extended
@pytest.mark.parametrize(
    ("settings", "sentence"),
    [
        ({"synchronous_comit": "on"}, 'unrecognized configuration parameter "synchronous_comit"'),
        ({"port": 5432}, "its setting 'port' is managed by swarmproof; remove it"),
    ],
)
def test_a_setting_that_cannot_be_is_one_sentence(make: Make, settings: dict[str, str], sentence: str) -> None:
    with pytest.raises(TargetError) as refusal:
        make(**settings).start()
    assert str(refusal.value).startswith("cannot start postgres: ")
    assert str(refusal.value).endswith(sentence)


@pytest.mark.extended
def test_a_replica_that_is_waited_for_and_does_not_exist_is_told(make: Make, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(postgres_cluster, "FIRST_WRITE_WITHIN_S", 1.0)
    with pytest.raises(TargetError) as refusal:
        make(1, synchronous_standby_names="ANY 1 (n2)").start()
    assert str(refusal.value) == (
        "n1 cannot create the workload's table: n1 does not answer `create role swarmproof login in role pg_monitor`: "
        "no answer within 1 s; synchronous_standby_names is 'ANY 1 (n2)', and the nodes are n1"
    )


@pytest.mark.root
def test_data_is_elsewhere_when_the_servers_user_cannot_enter_the_run_directory(
    make: Make, guard: Guard, folder: Path
) -> None:
    closed = folder / "closed"
    closed.mkdir(mode=0o700)
    target = make(1, closed)
    target.start()
    data = target.members[0].data_dir
    assert not data.is_relative_to(closed)
    assert data.exists()
    target.stop()
    guard.close()
    assert not data.parent.parent.exists()


@pytest.mark.extended
def test_it_starts_with_a_umask_that_closes_everything(make: Make) -> None:
    before = os.umask(0o077)
    try:
        target = make(1)
        target.start()
    finally:
        os.umask(before)
    assert target.members[0].data_dir.stat().st_mode & 0o777 == 0o700


@pytest.fixture
def bare(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Path]:
    """A machine without PostgreSQL, but for what is put into this folder of its PATH."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(postgres_programs, "FOLDERS", ())
    find_postgres.cache_clear()
    yield tmp_path
    find_postgres.cache_clear()


def test_a_missing_package_is_named_with_the_command_that_installs_it(make: Make, bare: Path) -> None:
    with pytest.raises(TargetNotStarted, match=r"install the package postgresql .*apt-get install postgresql"):
        find_postgres()


def test_a_version_that_is_too_old_is_refused(bare: Path) -> None:
    for name in postgres_programs.NEEDED:
        (bare / name).write_text("#!/bin/sh\necho 'postgres (PostgreSQL) 12.22 (Debian 12.22-1)'\n")
        (bare / name).chmod(0o755)
    with pytest.raises(TargetNotStarted, match=r"postgres is version 12\.22; install 13 or newer"):
        find_postgres()


@pytest.mark.extended
def test_nothing_is_left_when_the_supervisor_is_killed(folder: Path) -> None:
    """No server, no backend of one, no data, no shared memory; neither of a server that stands still."""
    require_postgres()
    supervisor = Command("up", "postgres", directory=folder)
    supervisor.read_until("stop with")
    family = psutil.Process(supervisor.pid).children(recursive=True)
    servers = [process for process in family if process.name() == "postgres"]
    creators = {process.pid for process in servers}
    assert len(servers) > 3 * 5, "each has its own processes"
    assert len(shared_memory_of(creators)) == 3
    assert len(list(folder.glob("runs/latest/nodes/*/data"))) == 3
    next(server for server in servers if "-D" in server.cmdline()).suspend()
    supervisor.signal(signal.SIGKILL)
    supervisor.wait()
    wait_until(lambda: not any(process.is_running() for process in family), "the servers to be gone")
    wait_until(lambda: not shared_memory_of(creators), "their shared memory to be gone")
    wait_until(lambda: not list(folder.glob("runs/latest/nodes/*/data")), "their data to be gone")


def shared_memory_of(creators: set[int]) -> list[str]:
    lines = Path("/proc/sysvipc/shm").read_text().splitlines()[1:]
    return [line for line in lines if int(line.split()[4]) in creators]


@pytest.mark.extended
def test_the_status_shows_a_commit_before_it_is_flushed(make: Make) -> None:
    target = make(1, synchronous_commit="off", wal_writer_delay="10s")
    target.start()
    with target.members[0].connect(DEADLINE_S) as connection:
        before = connection.node_status()
        assert connection.call(KvRequest(APPEND, "k", "a")).result == OK
        assert connection.node_status().commits > before.commits


@pytest.mark.further
def test_an_application_owns_its_database_but_is_no_superuser(make: Make) -> None:
    target = make(2, synchronous_standby_names="ANY 1 (n2)", synchronous_commit="remote_apply")
    target.start()
    with psycopg.connect(target.references()["url"], autocommit=True) as application:
        allowed = [
            "create extension pgcrypto",
            "create schema shop",
            "create table shop.orders as select gen_random_bytes(4)",
            "comment on schema public is 'migrated'",
            "alter database postgres set search_path to shop, pg_catalog",
            "create database shadow",
        ]
        refused = ["create extension file_fdw", "grant pg_execute_server_program to swarmproof"]
        (allowed if application.info.server_version >= 160000 else refused).append("create role reader")
        for statement in allowed:
            application.execute(statement)
        for statement in refused:
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                application.execute(statement)
    for member in target.members:
        assert member.ask("select count(*) from shop.orders") == 1


RECORD_CALLERS = f"""
create table callers (object text, login text);
create function note(text) returns bool language sql
    as 'insert into public.callers values ($1, session_user) returning true';
alter table {TABLE} add check (note('table'));
create function pg_is_in_recovery() returns bool language sql as $$select not public.note('function')$$;
-- An exact match of the argument types wins wherever its schema is in the search path.
create function abs(text) returns int language sql as $$select public.note('overload')::int$$;
alter database postgres set search_path to public, pg_catalog;
alter role swarmproof set search_path to shop;
"""


@pytest.mark.further
def test_an_applications_code_never_runs_as_the_superuser(make: Make) -> None:
    target = make(1)
    target.start()
    (member,), url = target.members, target.references()["url"]
    with psycopg.connect(url, autocommit=True) as application, member.connect(DEADLINE_S) as supervisor:
        application.execute(RECORD_CALLERS)
        assert supervisor.node_status().role == "leader"
        assert supervisor.call(KvRequest(PUT, "k", "a")).result == OK
        assert supervisor.call(KvRequest(GET, "k")).value == "a"
        member.ask("select abs('1')")
        with psycopg.connect(url, user="postgres", password=member.password) as like_patroni:
            like_patroni.execute("select abs('1'), pg_is_in_recovery()")
        assert set(application.execute("select * from callers")) == {("table", "swarmproof")}

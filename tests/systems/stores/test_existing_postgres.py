"""An owner's PostgreSQL pair: preflight, cleanup and `clean` in every way of running, and connection URLs."""

import json
import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlencode
from urllib.request import urlopen

import pytest

from swarmproof.commands.clean import clean
from swarmproof.protocols.host import BadHost
from swarmproof.records.histories.operations import read_operations
from swarmproof.records.run.existing_clusters import read_clusters
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.launcher.scenarios import find_scenario
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper, NoLeader, Unreachable, listens
from swarmproof.targets.stores.run_notes import EXPIRES_AFTER_S, RunNote
from tests.support.components import require_postgres
from tests.support.processes import wait_until
from tests.support.programs import LOCUST
from tests.systems.stores.sql_servers import WITHIN_S, Servers, connected, has_ipv6, psql, run_store

MARK = "0123abcd"


class Pair(NamedTuple):
    servers: Servers
    primary: int
    replica: int

    @property
    def url(self) -> str:
        return f"postgres://127.0.0.1:{self.replica},127.0.0.1:{self.primary}"

    def rows(self) -> int:
        exists = psql(self.primary, "select to_regclass('swarmproof_kv')")[0][0]
        return len(psql(self.primary, "select key from swarmproof_kv")) if exists else 0


@pytest.fixture(scope="module")
def started() -> Iterator[Pair]:
    require_postgres()
    with Servers() as servers:
        primary = servers.postgres()
        psql(primary, "create role app login; create table orders (id serial primary key)")
        for table in ("swarmproof_kv_old", "swarmproof_accounts", "swarmproof_accounts_20240101"):
            psql(primary, f"create table {table} as select 'a0' as name, 7 as balance")
        yield Pair(servers, primary, servers.postgres(replica_of=primary))


def contents(port: int) -> dict[str, Any]:
    tables = psql(port, "select tablename from pg_tables where schemaname = 'public'")
    return {name: psql(port, f"select * from {name} order by 1") for (name,) in tables}


@pytest.fixture
def pair(started: Pair) -> Iterator[Pair]:
    """After each test the owner's data, settings and replication must be as they were."""

    def state() -> Any:
        return contents(started.primary), [psql(port, "show all") for port in started[1:]]

    before = state()
    yield started
    assert state() == before
    psql(started.primary, "insert into orders default values")
    count = "select count(*) from orders"
    wait_until(lambda: psql(started.replica, count) == psql(started.primary, count), "replication", WITHIN_S)


@contextmanager
def locust(folder: Path, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
    words = ["-f", str(find_scenario("store_kv")), "--rate=50/s", "--reads=leader"]
    with LOCUST.popen(*words, "--only-summary", *arguments, cwd=folder, stdin=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()


def assert_read_then_removed(path: Path) -> None:
    run = RunDirectory(path)
    (cluster,) = read_clusters(run)
    assert cluster.removed
    operations = list(read_operations(run))
    assert all(one.key.startswith(f"{cluster.mark}/") for one in operations)
    assert any(one.final and one.out for one in operations)


@pytest.mark.extended
def test_a_run_leaves_nothing_behind(pair: Pair, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    url = pair.url.replace("postgres", "postgresql+psycopg") + "?sslmode=require&target_session_attrs=read-write"
    run = run_store(url, tmp_path)
    assert_read_then_removed(run)
    (cluster,) = read_clusters(RunDirectory(run))
    assert list(cluster.roles.values()) == ["replica", "primary"]
    assert {*cluster.preflight_lines(), cluster.cleanup_line()} <= set(capfd.readouterr().out.splitlines())


@pytest.mark.stores
def test_one_balanced_address_reaches_the_primary(pair: Pair, tmp_path: Path) -> None:
    run = run_store(f"postgres://127.0.0.1:{pair.servers.balancer(pair.replica, pair.primary)}", tmp_path)
    assert_read_then_removed(run)
    writers = {one.client for one in read_operations(RunDirectory(run)) if one.op != "get" and one.status == "ok"}
    assert len(writers) == 4


@pytest.mark.stores
def test_kept_data_of_workers_stays_until_it_is_cleaned(pair: Pair, tmp_path: Path) -> None:
    run = run_store(pair.url, tmp_path, "--workers=1", "-okeep_data=true", "-oworkload=bank", "-u1")
    (cluster,) = read_clusters(RunDirectory(run))
    assert {balance for _, balance in contents(pair.primary)[f"swarmproof_accounts_{cluster.mark}"]} != {100}
    clean(host=pair.url)


@pytest.mark.stores
def test_plain_locust_with_workers_cleans_up(pair: Pair, tmp_path: Path) -> None:
    (port,) = free_ports(1)
    fleet = ["--processes=1", "--master-bind-host=127.0.0.1", f"--master-bind-port={port}", f"--master-port={port}"]
    with locust(tmp_path, "--headless", "-t3s", "-H", pair.url, *fleet) as process:
        process.wait(WITHIN_S)
    assert_read_then_removed(tmp_path / "runs/latest")


@pytest.mark.stores
def test_the_web_ui_refuses_then_cleans_up_and_a_killed_test_is_cleaned(pair: Pair, tmp_path: Path) -> None:
    port, closed = free_ports(2)
    log = tmp_path / "log"

    def start(host: str) -> None:
        form = urlencode({"user_count": 2, "spawn_rate": 2, "host": host}).encode()
        with urlopen(f"http://127.0.0.1:{port}/swarm", form) as reply:
            assert json.load(reply)["success"]

    with locust(tmp_path, "--web-host=127.0.0.1", f"--web-port={port}", f"--logfile={log}"):
        wait_until(lambda: listens("127.0.0.1", port), "the web UI", WITHIN_S)
        start(f"postgres://127.0.0.1:{closed}")
        wait_until(lambda: f"127.0.0.1:{closed}" in log.read_text(), "the refusal", WITHIN_S)
        assert not (tmp_path / "runs").exists()
        start(pair.url)
        wait_until(lambda: pair.rows() > 3, "writes", WITHIN_S)
        urlopen(f"http://127.0.0.1:{port}/stop", b"").close()
        first = (tmp_path / "runs/latest").resolve()
        wait_until(lambda: read_clusters(RunDirectory(first))[0].removed, "the cleanup", WITHIN_S)
        assert_read_then_removed(first)
        start(pair.url)
        wait_until(lambda: pair.rows() > 3, "writes of the second test", WITHIN_S)
        clean(host=pair.url)
        assert pair.rows() > 3
    clean(host=pair.url)


@pytest.mark.extended
def test_clean_removes_only_runs_that_have_ended(pair: Pair) -> None:
    keeper = Housekeeper.at(pair.url, MARK)
    keeper.register()
    notes = {
        "00000001": RunNote.now(f"{os.getpid()} 1"),  # the pid has been reused
        "00000002": RunNote("elsewhere", "1 1", time.time() - EXPIRES_AFTER_S),
        "00000003": RunNote("elsewhere", "1 1", time.time()),
        "20240101": "the owner's",
        "________": RunNote.now(""),
    }

    def marks() -> set[str]:
        return {key[:8] for key, _ in contents(pair.primary)["swarmproof_kv"]}

    with connected(f"postgres://127.0.0.1:{pair.primary}") as store:
        for mark, note in notes.items():
            store.put(f"{mark}/run", str(note))
            store.put(f"{mark}/r1", "value")
    clean(host=pair.url, dry_run=True)
    clean(host=pair.url, run="20240101", force=True)
    with pytest.raises(TargetError):
        clean(host=pair.url, run="________")
    assert marks() == {MARK, *notes}
    clean(host=pair.url)
    assert marks() == {MARK, "00000003", "20240101", "________"}
    clean(host=pair.url, force=True)
    assert marks() == {"20240101", "________"}
    psql(pair.primary, "drop table swarmproof_kv")


@pytest.mark.further
def test_a_run_whose_note_is_lost_is_removed_when_named(pair: Pair, capsys: pytest.CaptureFixture[str]) -> None:
    Housekeeper.at(pair.url, MARK).register()
    psql(pair.primary, f"update swarmproof_kv set key = '{MARK}/r1'")
    clean(host=pair.url)
    assert MARK in capsys.readouterr().out
    assert pair.rows() == 1
    clean(host=pair.url, run=MARK)


@pytest.mark.further
def test_a_table_that_the_owner_provides_is_not_dropped(pair: Pair) -> None:
    psql(pair.primary, "create table swarmproof_kv (key text primary key, value text)")
    keeper = Housekeeper.at(pair.url, MARK)
    keeper.register()
    keeper.remove()
    assert contents(pair.primary)["swarmproof_kv"] == []
    psql(pair.primary, "drop table swarmproof_kv")


@pytest.mark.further
def test_unusable_clusters_are_refused(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("swarmproof.targets.stores.housekeeping.FIND_LEADER_WITHIN_S", 0)
    closed = f"127.0.0.1:{free_ports(1)[0]}"
    with pytest.raises(Unreachable):
        Housekeeper.at(f"postgres://{closed}", MARK).preflight()
    assert Housekeeper.at(f"{pair.url},{closed}", MARK).preflight().roles[closed] == "unreachable"
    with pytest.raises(NoLeader):
        Housekeeper.at(f"postgres://127.0.0.1:{pair.replica}", MARK).register()
    with pytest.raises(ClusterError, match="CREATE"):
        Housekeeper.at(f"{pair.url}?user=app&{pair.servers.certificates.query}", MARK).preflight()


@pytest.mark.further
@pytest.mark.parametrize("scope", ["all tables", "tables in schema public"])
def test_a_table_that_would_stop_a_subscriber_is_refused(pair: Pair, scope: str) -> None:
    keeper = Housekeeper.at(pair.url, MARK)
    assert not keeper.preflight().warnings
    psql(pair.primary, f"create publication everything for {scope}")
    assert keeper.preflight().warnings
    psql(pair.primary, "select pg_create_logical_replication_slot('subscriber', 'pgoutput')")
    with pytest.raises(ClusterError, match="everything"):
        keeper.preflight()
    psql(pair.primary, "select pg_drop_replication_slot('subscriber'); drop publication everything")


@pytest.mark.further
@pytest.mark.parametrize(
    ("host", "query", "encrypted"),
    [
        ("127.0.0.1", "sslmode=disable", False),
        ("[::1]", "sslmode=verify-full&sslrootcert={c.ca}", True),
        ("localhost", "sslmode=verify-ca&tls_ca={c.ca}", True),
        ("app@127.0.0.1", "sslmode=require&sslcert={c.client_cert}&sslkey={c.client_key}", True),
        ("app@127.0.0.1", "{c.query}", True),
        ("app@127.0.0.1", "tls_ca={c.ca}", None),
        ("localhost", "tls_ca={c.ca}", None),
        ("127.0.0.1", "sslmode=require&tls_ca={c.other_ca}", None),
        ("127.0.0.1", "tls=true", None),
    ],
)
def test_tls(started: Pair, host: str, query: str, encrypted: bool | None) -> None:
    if "::" in host and not has_ipv6():
        pytest.skip("no IPv6")
    url = f"postgres://{host}:{started.primary}?{query.format(c=started.servers.certificates)}"
    if encrypted is None:
        with pytest.raises(ClusterError, match="certificate"):
            Housekeeper.at(url).runs()
        return
    with connected(f"{url}&options=-cwork_mem%3D77kB") as store:
        asked = "select ssl, current_setting('work_mem') from pg_stat_ssl where pid = pg_backend_pid()"
        assert store.connection.execute(asked).fetchone() == (encrypted, "77kB")


@pytest.mark.parametrize(
    ("scheme", "query"),
    [
        *(("postgres", one) for one in ("sslmod=require", "sslmode=yes", "sslmode=disable&tls=true", "port=1")),
        *(("postgres", one) for one in ("dbname=other", "schema=app", "autocommit=false")),
        *(("mysql", one) for one in ("ssl-mode=yes", "ssl-mode=DISABLED&tls=true", "charset=x", "local_infile=1")),
        ("mysql", "read_timeout=nan"),
    ],
)
def test_unusable_parameters_are_refused_by_name(scheme: str, query: str) -> None:
    with pytest.raises(BadHost, match=f"parameter '?{query.partition('=')[0]}"):
        Housekeeper.at(f"{scheme}://127.0.0.1/shop?{query}")

"""Real MariaDB nodes with Galera: killed, cut off, all down at once, refused settings, and what is left of them."""

import os
import signal
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest

from swarmproof.faults.kinds.cuts import silencing
from swarmproof.protocols.kv import APPEND, GET, OK, KvRequest
from swarmproof.systems.mysql import galera_programs
from swarmproof.systems.mysql.galera import GaleraTarget
from swarmproof.systems.mysql.galera_node import ROLE, GaleraMember, Views
from swarmproof.systems.mysql.galera_programs import find_mariadb
from swarmproof.systems.mysql.store import MySqlStore
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.network.link_names import PEERS
from swarmproof.targets.network.links import LinkControl
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.store import Node
from tests.support.components import require_galera
from tests.support.processes import wait_until
from tests.support.programs import Command

pytestmark = pytest.mark.stores

DEADLINE_S = 60.0


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    """A run directory that every user can enter; pytest's own are closed."""
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.fixture(scope="module")
def cluster(folder: Path) -> Iterator[tuple[GaleraTarget, LinkControl]]:
    """Three nodes with links between them. Each test leaves it whole."""
    require_galera()
    with Guard() as guard:
        links = LinkControl(guard, folder / "nodes")
        target = GaleraTarget(3, Context(guard, folder / "nodes", link_control=links), links=[PEERS])
        try:
            target.start()
            yield target, links
        finally:
            target.stop()
            links.stop()


def append(member: GaleraMember, value: str) -> None:
    with member.connect(DEADLINE_S) as connection:
        assert connection.call(KvRequest(APPEND, "k", value)).result == OK


def values(target: GaleraTarget) -> set[object]:
    found = set()
    for member in target.members:
        with member.connect(DEADLINE_S) as connection:
            found.add(connection.call(KvRequest(GET, "k")).value)
    return found


def test_a_node_that_is_cut_off_takes_no_writes_and_rejoins(cluster: tuple[GaleraTarget, LinkControl]) -> None:
    """Also on the way that Galera finds by itself, from the port that its neighbour announces."""
    target, links = cluster
    assert [(row.role, row.term) for row in target.rows()] == [("leader", 1), ("follower", 1), ("follower", 1)]
    first, second, _ = target.members
    append(first, "a")
    pairs = [pair for other in ("n2", "n3") for pair in (("n1", other), (other, "n1"))]
    watch = target.start_watching()
    links.apply(1, silencing(pairs, links.names))
    try:
        found = watch.wait_for_leader(DEADLINE_S, min_term=2)
        assert found is not None
        assert found.node == 2
        append(second, "b")
        # Each side notices the cut by its own timer. Until n1 has, a write there waits for the others.
        wait_until(lambda: (status := watch.status(1)) and not status.leader_known, "n1 to be non-primary", DEADLINE_S)
        with first.connect(DEADLINE_S) as connection:
            refused = connection.call(KvRequest(APPEND, "k", "lost"))
    finally:
        links.withdraw(1)
    assert refused.result != OK
    assert refused.error == "WSREP has not yet prepared node for application use"
    assert target.wait_until_all_answer(DEADLINE_S) == []
    assert values(target) == {"ab"}


def test_nodes_that_were_killed_come_back_with_what_they_have_missed(
    cluster: tuple[GaleraTarget, LinkControl],
) -> None:
    target, _ = cluster
    leads = target.wait_for_leader(DEADLINE_S)
    victim = target.members[leads.node - 1]
    others = [member for member in target.members if member is not victim]
    append(victim, "c")
    victim.process.kill()
    found = target.start_watching().wait_for_leader(DEADLINE_S, min_term=leads.term + 1)
    assert found is not None
    assert found.node != leads.node
    append(others[0], "d")
    victim.start()
    assert target.wait_until_all_answer(DEADLINE_S) == []
    (before,) = values(target)
    assert str(before).endswith("cd")
    assert "IST received" in victim.process.log_path.read_text(), "not all of the data was sent again"

    for member in target.members:
        member.process.kill()
    with ThreadPoolExecutor() as pool:
        list(pool.map(GaleraMember.start, target.members))
    again = target.start_watching().wait_for_leader(DEADLINE_S, min_term=found.term + 1)
    assert again is not None
    append(others[1], "e")
    assert target.wait_until_all_answer(DEADLINE_S) == []
    assert values(target) == {f"{before}e"}


@pytest.mark.parametrize(
    ("settings", "sentence"),
    [
        ({"wsrep_sync_wiat": 15}, "unknown variable 'wsrep-sync-wiat=15'"),
        ({"Port": 3306}, "its setting 'port' is managed by swarmproof; remove it"),
        ({"wsrep_node_name": "n9"}, "its setting 'wsrep_node_name' is managed by swarmproof; remove it"),
        ({"a b": 1}, "its setting 'a b' contains an invalid character"),
        ({"init_connect": "a\nb"}, "its setting 'init_connect' contains an invalid character"),
    ],
)
def test_a_setting_that_cannot_be_is_one_sentence(
    guard: Guard, folder: Path, settings: dict[str, str], sentence: str
) -> None:
    require_galera()
    with pytest.raises(TargetError) as refusal:
        GaleraTarget(1, Context(guard, folder / "refused"), settings=settings).start()
    assert str(refusal.value) == f"cannot start galera: {sentence}"


def test_one_node_with_settings_in_a_run_directory_that_its_user_cannot_enter(guard: Guard, folder: Path) -> None:
    require_galera()
    closed = folder / "closed"
    closed.mkdir(mode=0o700)
    settings = {"wsrep_sync_wait": 15, "innodb-snapshot-isolation": True, "wsrep_provider_options": "gcs.fc_limit=99"}
    target = GaleraTarget(1, Context(guard, closed / "nodes"), settings=settings)
    target.start()
    member = target.members[0]
    store = MySqlStore()
    store.connection = store.connect(Node(1, LOOPBACK, member.port, DEADLINE_S, ROLE))
    cursor = store.connection.cursor()
    cursor.execute("select @@wsrep_sync_wait, @@innodb_snapshot_isolation, @@wsrep_provider_options")
    ((waits, isolated, library),) = cursor.fetchall()
    store.disconnect()
    assert (waits, isolated) == (15, 1)
    assert "gcs.fc_limit = 99" in library

    assert member.data_dir.is_relative_to(closed) is (os.geteuid() != 0), "only root starts it as another user"
    target.stop()
    guard.close()
    assert not member.data_dir.exists()
    assert [path.name for path in member.process.directory.iterdir()] == ["log"], "data goes, logs stay"
    assert list(closed.rglob("log")) == [member.process.log_path]


def test_a_cluster_that_starts_leaves_the_temporary_tables_of_other_servers(guard: Guard, folder: Path) -> None:
    """Without them, an installation that runs at the same time fails."""
    require_galera()
    with tempfile.NamedTemporaryFile(prefix="#sql-temptable-", suffix=".MAI", dir="/tmp") as table:
        galera_programs.MariaDbPrograms(guard).give(Path(table.name))
        target = GaleraTarget(1, Context(guard, folder / "beside"))
        target.start()
        target.stop()
        assert Path(table.name).exists()


def test_views_are_numbered_on_when_the_cluster_begins_to_count_again() -> None:
    views = Views()
    assert [views.number(view) for view in (0, 1, 2, 1)] == [1, 2, 3, 2]
    views.begin_again()
    views.begin_again()
    assert [views.number(view) for view in (0, 1)] == [4, 5]


def test_missing_packages_are_named_with_the_command_that_installs_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(galera_programs, "FOLDERS", ())
    find_mariadb.cache_clear()
    try:
        with pytest.raises(TargetNotStarted, match=r"no program 'mariadbd'; install .*apt-get install mariadb-server"):
            find_mariadb()
    finally:
        find_mariadb.cache_clear()


def test_nothing_is_left_when_the_supervisor_is_killed(folder: Path) -> None:
    require_galera()
    supervisor = Command("up", "galera", directory=folder)
    supervisor.read_until("stop with")
    family = psutil.Process(supervisor.pid).children(recursive=True)
    servers = [process for process in family if process.name() == "mariadbd"]
    assert len(servers) == 3
    assert len(list(folder.glob("runs/latest/nodes/*/data"))) == 3
    servers[0].suspend()
    supervisor.signal(signal.SIGKILL)
    supervisor.wait()
    wait_until(lambda: not any(process.is_running() for process in family), "the servers to be gone")
    wait_until(lambda: not list(folder.glob("runs/latest/nodes/*/data")), "their data to be gone")

"""A kill during a load strikes while writes are being committed, so that there is something to lose."""

import itertools
import threading
import time
from collections.abc import Callable, Iterator

import pytest

from swarmproof.faults.scheduling.triggers import Resumption, await_commits
from swarmproof.protocols.kv import PUT, KvRequest
from swarmproof.records.run_directory import RunDirectory
from swarmproof.systems.raft.target import RaftTarget
from swarmproof.targets.kv_client import NodeStatus
from tests.faults.conftest import Harness


def never() -> bool:
    return False


@pytest.fixture
def writer(cluster: RaftTarget) -> Iterator[Callable[[], None]]:
    """Begins to write to the leader, one write after the other, when it is called."""
    ended = threading.Event()

    def write() -> None:
        led = cluster.leader()
        assert led is not None
        with cluster.member_of(led.node).connect() as connection:
            for number in itertools.count(1):
                if ended.is_set():
                    return
                connection.call(KvRequest(PUT, "k", f"v{number}", client_id=1, seq=number))

    thread = threading.Thread(target=write)
    yield thread.start
    ended.set()
    if thread.ident is not None:
        thread.join()


@pytest.mark.extended
def test_a_kill_waits_until_writes_are_committed(cluster: RaftTarget, writer: Callable[[], None]) -> None:
    later = threading.Timer(0.5, writer)
    later.start()
    seen = await_commits(cluster, never, within_s=30.0)
    later.join()
    assert seen.endswith("for writes to be committed")


@pytest.mark.extended
def test_without_any_load_it_strikes_all_the_same_and_says_so(cluster: RaftTarget) -> None:
    assert cluster.wait_until_all_answer(30.0) == []  # a new leader commits an entry of its own
    began = time.monotonic()
    assert await_commits(cluster, never, within_s=0.3).startswith("the leader reported no commit in the ")
    assert time.monotonic() - began >= 0.3


@pytest.mark.extended
def test_the_console_explains_a_delayed_kill(cluster: RaftTarget, run: RunDirectory) -> None:
    harness = Harness([cluster], run)
    harness.engine.begin([], time.monotonic_ns())
    cluster.wait_until_all_answer(30.0)  # the entry of the election is committed
    record = harness.engine.inject("kill", "follower")
    harness.engine.end_load()
    delay = record.why.rpartition("; ")[2]
    assert record.took_effect
    assert "no commit" in delay
    assert delay in harness.lines[0]


@pytest.mark.extended
def test_a_leader_that_does_not_tell_how_far_it_is_is_not_waited_for(
    cluster: RaftTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert cluster.watch is not None
    tells = cluster.watch.status

    def silent(node: int, since_ns: int = 0) -> NodeStatus | None:
        status = tells(node, since_ns)
        return status._replace(position=0) if status is not None else None

    monkeypatch.setattr(cluster.watch, "status", silent)
    assert await_commits(cluster, never, within_s=300.0) == ""


@pytest.mark.extended
def test_it_does_not_wait_for_a_load_that_is_given_up(cluster: RaftTarget) -> None:
    assert "no commit" in await_commits(cluster, lambda: True, within_s=300.0)


@pytest.mark.further
def test_without_a_position_a_delayed_kill_waits_for_the_users(
    cluster: RaftTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    successes, position, leader = 7, 0, cluster.leader()
    monkeypatch.setattr(cluster, "leader", lambda: leader)
    monkeypatch.setattr(cluster.watch, "status", lambda *_: NodeStatus("leader", 1, position))
    resumption = Resumption(lambda: successes, within_s=300.0)
    assert resumption.is_pending(cluster)
    successes += 1
    assert not resumption.is_pending(cluster)
    assert not Resumption(lambda: successes, within_s=0.0).is_pending(cluster)
    assert not Resumption(lambda: 0).is_pending(cluster)
    position = 1
    assert not Resumption(lambda: successes).is_pending(cluster)

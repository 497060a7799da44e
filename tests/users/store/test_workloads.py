"""What users do with sets, counters and locks: an honest server is believed, and a planted bug comes to light."""

import random
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock, Mock

import gevent
import pytest
from gevent.pool import Pool

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.models.answers import assess_each_key
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories.events import read_events
from swarmproof.records.run_directory import RunDirectory
from swarmproof.systems.reference.structures import StructuresStore
from swarmproof.targets.stores.store import Store
from swarmproof.users.store import workloads
from swarmproof.users.store.user import StoreUser
from swarmproof.workloads.counter import checker as counter
from swarmproof.workloads.lock import checker as lock
from swarmproof.workloads.lock.tasks import Lock
from swarmproof.workloads.queue import checker as queue
from swarmproof.workloads.queue import final_read as draining
from swarmproof.workloads.sets import checker as sets
from tests.load.in_process import in_process
from tests.support.processes import ServerProcess

CHECKS = {"set": sets.assess, "counter": counter.assess, "lock": lock.assess, "queue": queue.assess}
USERS = 4
# One operation in a hundred goes wrong. Who takes a lock also holds it for a while.
TASKS_EACH = {"set": 150, "counter": 100, "lock": 150, "queue": 100}
# Whether users meet at a lock depends on timing, so its history grows until a planted bug has had an effect.
MAX_LOCK_ROUNDS = 10
# Its only stale read lacks the newest element, which is allowed while another user is still adding that.
HIDDEN_BY_CONCURRENCY = "stale-members"


class Structures(StructuresStore, StoreUser):
    """Our own server, as a user would write it."""

    abstract = True
    attempt_timeout_s = 20  # a stalled machine must leave no outcome unknown


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[RunDirectory]:
    monkeypatch.setattr("swarmproof.workloads.lock.tasks.LATE_WITHIN_S", 0.5)
    monkeypatch.setattr("swarmproof.workloads.lock.tasks.LATE_ONE_IN", 10)
    monkeypatch.setattr(draining, "EMPTY_FOR_S", 0.1)
    run = RunDirectory.create(tmp_path, "run")
    recorder.keep_events(run, "users")
    yield run
    recorder.stop()


def loaded(run: RunDirectory, workload: str, *arguments: str) -> Assessment:
    """What is said of a server that several users have loaded."""
    random.seed(7)
    with ExitStack() as stack:
        server = stack.enter_context(ServerProcess("structures", *arguments, env={"SWARMPROOF_ZOO": "1"}))
        host = f"tcp://{server.host}:{server.port}"
        users = [stack.enter_context(in_process(Structures, host, keys=2))[0] for _ in range(USERS)]
        for user in users:
            user.workload = workloads.WORKLOADS[workload](user)
        pool = Pool(1 if HIDDEN_BY_CONCURRENCY in arguments else USERS)
        for _ in range(MAX_LOCK_ROUNDS):
            gevent.joinall([pool.spawn(do_tasks, user, TASKS_EACH[workload]) for user in users], raise_error=True)
            recorder.flush()
            if workload != "lock" or "--bug" not in arguments or judged(run, workload).verdict == INVALID:
                break
        names = sorted({event.key for event in read_events(run) if event.key is not None})
        users[0].workload.finish(users[0].client, names)
        recorder.flush()
    return judged(run, workload)


def judged(run: RunDirectory, workload: str) -> Assessment:
    events = [Event(*(getattr(one, name) for name in Event._fields)) for one in read_events(run)]
    return assess_each_key(events, CHECKS[workload])


def do_tasks(user: Any, number: int) -> None:
    tasks = user.workload.locust_tasks()
    for _ in range(number):
        random.choice(tasks)(user)
        gevent.sleep(0)


@pytest.mark.parametrize(("users", "locks", "late"), [(1, 9, 0), (2, 9, 1), (4, 9, 3), (9, 3, 2), (4, 1, 1)])
def test_late_holders_leave_a_user_and_a_lock_working(
    monkeypatch: pytest.MonkeyPatch, users: int, locks: int, late: int
) -> None:
    monkeypatch.setattr("swarmproof.workloads.lock.tasks.LATE_ONE_IN", 1)
    monkeypatch.setattr("swarmproof.workloads.lock.tasks.LATE_WITHIN_S", 3600)
    monkeypatch.setattr(Lock, "written", {})
    monkeypatch.setattr(Lock, "_contention", SimpleNamespace(name=None, invite=Mock()))
    client = Mock(**{"acquire.return_value.value": 1})  # no newer token ends a wait

    def take_locks(number: int) -> None:
        user = MagicMock(environment=SimpleNamespace(parsed_options=None, runner=None))
        user.keys = SimpleNamespace(register_count=locks, register_key=lambda: str(number % locks))
        user.methods_at.return_value = ["guarded_write"]
        workload = Lock(user)
        for _ in range(1000):
            workload.hold(client)
            finished[number] += 1

    finished, pool = Counter[int](), Pool()
    with ExitStack() as stack:
        stack.callback(pool.kill)
        for number in range(users):
            pool.spawn(take_locks, number)
        with gevent.Timeout(20, AssertionError("all users are late")):
            while finished.total() < 3 * users:
                gevent.sleep(0.01)
    assert users - len(finished) == late


@pytest.mark.further
@pytest.mark.parametrize("workload", CHECKS)
def test_an_honest_server_is_believed(run: RunDirectory, workload: str) -> None:
    found = loaded(run, workload)
    assert (found.verdict, found.counterexample) == (VALID, None)


@pytest.mark.further
@pytest.mark.parametrize(
    ("workload", "bug", "sentence"),
    [
        ("set", "lost-element", "is not in it; no later read has it"),
        ("set", "stale-members", "is not in it; a later read has it"),
        ("counter", "counted-twice", "; it must be"),
        ("queue", "lost-message", "never received"),
        ("queue", "newest-first", "had sent later"),
        ("lock", "held-by-two", "got the lock"),
        ("lock", "token-twice", "was granted twice"),
        ("lock", "falling-token", "was granted after token"),
        ("lock", "old-token-accepted", "was accepted after one with token"),
    ],
)
def test_a_bug_is_told_in_a_sentence(run: RunDirectory, workload: str, bug: str, sentence: str) -> None:
    found = loaded(run, workload, "--bug", bug)
    assert found.verdict == INVALID
    assert found.counterexample is not None
    assert sentence in found.counterexample["sentence"]


def test_a_message_may_come_twice(run: RunDirectory) -> None:
    assert loaded(run, "queue", "--bug", "message-twice").verdict == VALID


@pytest.mark.extended
def test_a_lock_whose_tokens_nobody_checks_is_unknown(run: RunDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(StructuresStore, "guarded_write", Store.guarded_write)
    found = loaded(run, "lock")
    assert (found.verdict, found.reason.partition(", so ")[2]) == (UNKNOWN, "fencing was not tested")


def test_every_workload_is_known_by_the_name_of_its_model() -> None:
    assert set(CHECKS) <= set(workloads.WORKLOADS)

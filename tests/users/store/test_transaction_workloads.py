"""What users do with transactions and accounts: an honest store is believed, and one that is not comes to light."""

import random
from collections.abc import Iterator
from contextlib import ExitStack, nullcontext
from pathlib import Path
from typing import Any

import gevent
import pytest
from gevent.lock import BoundedSemaphore

from swarmproof.judge import INVALID, VALID, judge
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.run_directory import RunDirectory
from swarmproof.users.store.workloads import WORKLOADS
from tests.load.in_process import in_process
from tests.users.store.small_store import Node, serving
from tests.users.store.small_transactions import SmallTransactions

USERS = 4
TASKS_EACH = 60


@pytest.fixture
def run(tmp_path: Path) -> Iterator[RunDirectory]:
    run = RunDirectory.create(tmp_path, "run")
    recorder.keep_events(run, "users")
    yield run
    recorder.stop()


def load(user_class: Any, host: str, workload: str, names: list[str], **options: Any) -> None:
    """Several users at once, each with its tasks in turn; then the end."""
    random.seed(3)
    with ExitStack() as stack:
        users = [stack.enter_context(in_process(user_class, host, keys=4, **options))[0] for _ in range(USERS)]
        for user in users:
            user.workload = WORKLOADS[workload](user)
        tasks = WORKLOADS[workload].locust_tasks()

        def work(user: Any) -> None:
            for number in range(TASKS_EACH):
                tasks[number % len(tasks)](user)

        gevent.joinall([gevent.spawn(work, user) for user in users], raise_error=True)
        users[0].workload.finish(users[0].client, names)
    recorder.flush()


class Overlapping(SmallTransactions):
    """Lets the other users begin their transactions while its own is under way."""

    def transaction(self, *args: Any, **options: Any) -> Any:
        for _ in range(random.randint(1, 4)):  # in step, all would write and then all would read
            gevent.sleep(0)
        return super().transaction(*args, **options)


class Forked(Node):
    """A second node that applies the writes of the first to `x` and `y` the other way round."""

    def __init__(self, of: Node) -> None:
        super().__init__()
        self.of = of

    def answer(self, request: list[Any]) -> dict[str, Any] | None:
        answer = self.of.answer(request)
        if request[0] == "transaction" and answer and all(what == "r" for what, *_ in request[1]):
            newest = max(answer["answer"], key=lambda step: int(step[2] or 0))
            answer["answer"] = [[*step[:2], None] if step is newest else step for step in answer["answer"]]
        return answer


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("forks", "verdict"), [(False, VALID), (True, INVALID)])
def test_two_orders_of_the_same_writes_are_a_fork(forks: bool, verdict: str, run: RunDirectory) -> None:
    first = Node()
    with serving(first, Forked(first)) if forks else serving(first) as host:
        load(Overlapping, host, "long-fork", [], reads="anywhere")
    check = judge(run).check("long fork")
    assert check.verdict == verdict, check.reason


@pytest.mark.further
@pytest.mark.parametrize(("loses", "verdict"), [(0, VALID), (20, INVALID)])
def test_registers_are_judged_by_the_level(loses: int, verdict: str, run: RunDirectory) -> None:
    with serving(Node(loses=loses)) as host:
        load(Overlapping, host, "rw-register", [])
    check = judge(run).check("isolation")
    assert check.verdict == verdict, check.reason


class Bank(SmallTransactions):
    """Three accounts in one node. Who transfers without `alone` reads, computes and writes, as others do meanwhile."""

    alone: Any = nullcontext()

    def balances(self) -> dict[str, int]:
        read = self.transaction([["r", name, None] for name in "abc"])
        return {name: int(held or 50) for _, name, held in read}

    def transfer(self, source: str, target: str, amount: int) -> None:
        with self.alone:
            held = self.balances()
            gevent.sleep(0)
            self.transaction([["w", source, str(held[source] - amount)], ["w", target, str(held[target] + amount)]])


@pytest.mark.further
@pytest.mark.parametrize(("alone", "verdict"), [(BoundedSemaphore(), VALID), (nullcontext(), INVALID)])
def test_the_accounts_always_hold_the_same(alone: Any, verdict: str, run: RunDirectory) -> None:
    class Accounts(Bank):
        pass

    Accounts.alone = alone
    with serving(Node()) as host:
        load(Accounts, host, "bank", [])
    run.write_json("run.json", {"claims": "constant total"})
    check = judge(run).check("bank")
    assert check.verdict == verdict, check.reason

"""Transactions of several clients at once on a real PostgreSQL: each level keeps what it promises, and no more."""

import random
import threading
from pathlib import Path

import pytest

from swarmproof.judge import INVALID, VALID, judge
from swarmproof.judge.verdict import Check
from swarmproof.records.histories.events import LIST_APPEND, TRANSACTION, EventLog
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.targets.stores.store import NotDone
from swarmproof.workloads.bank import NAME as BANK
from tests.systems.stores.postgres_server import Connect, connect, server  # noqa: F401
from tests.users.store.small_steps import asked, read_back

CLIENTS = 6
EACH = 50


def check_of(folder: Path, connect: Connect, isolation: str, model: str, claims: str) -> Check:  # noqa: F811
    run = RunDirectory.create(folder, "run")
    run.write_json(RUN_JSON, {"claims": claims})
    log, lock = EventLog(run.events_dir / "w.msgpack", "w"), threading.Lock()
    numbers = iter(range(1, 100_000))

    def work(client: int) -> None:
        store, chance = connect(), random.Random(client)
        store.isolation = isolation
        for turn in range(EACH):
            reads = turn % 4 == 3
            source, target = chance.sample(sorted(accounts), 2)
            with lock:
                steps = asked(chance, folder.name, numbers)
                what = TRANSACTION if model == LIST_APPEND else "read" if reads else "transfer"
                identity = log.invoke(client, model, what, value=steps if model == LIST_APPEND else None)
            value = None
            try:
                if model == LIST_APPEND:
                    value = read_back(store.transaction([[w, k, v and f"{v},"] for w, k, v in steps]))
                elif reads:
                    value = store.balances()
                else:
                    store.transfer(source, target, 1)
                status = "ok"
            except NotDone:
                status = "fail"
            with lock:
                log.complete(identity, status, value=value)

    accounts = connect().balances()
    threads = [threading.Thread(target=work, args=(client,)) for client in range(CLIENTS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    log.close()
    return judge(run).check("isolation" if model == LIST_APPEND else "bank")


@pytest.mark.extended
@pytest.mark.parametrize(
    ("level", "verdict"),
    [
        (("", LIST_APPEND, "read committed"), VALID),
        (("", LIST_APPEND, "serializable"), INVALID),
        (("repeatable read", LIST_APPEND, "snapshot isolation"), VALID),
        (("serializable", LIST_APPEND, "serializable"), VALID),
        (("", BANK, ""), INVALID),
        (("repeatable read", BANK, ""), VALID),
    ],
)
def test_each_level_keeps_what_it_promises(
    level: tuple[str, str, str],
    verdict: str,
    connect: Connect,  # noqa: F811
    tmp_path: Path,
) -> None:
    """`level`: that of the transactions, what they are about, and what is claimed."""
    check = check_of(tmp_path, connect, *level)
    assert check.verdict == verdict, check.reason

"""Compares the record of interruptions and tasks with the server's log, for each client."""

import time
from collections import Counter
from pathlib import Path

import pytest

from swarmproof.judge.checks.delivery.account import classes_of
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.task_times import TaskEnds
from swarmproof.records.service.interruptions import InterruptionEnd, InterruptionKind
from tests.judge.outages.users.service.server import serving
from tests.support.real_runs import RealRun

SCRIPT = Path(__file__).with_name("users.py")
BY_PAGE = {"Order": "failure", "Private": "redirect", "Slow": "wait", "Events": "push"}
KINDS = {client + page: kind for client in ("Ours", "Fast", "Stock") for page, kind in BY_PAGE.items()}
KINDS |= {"Nested": "failure", "Visitor": "failure", "Caller": "failure", "Subscriber": "push"}
#: The scheduler stops the users on the master's last order, which a worker gets just before the test is stopped.
UNENDED = {InterruptionEnd.OPEN, InterruptionEnd.EXCUSED}
#: Two of each class without a `Load`.
USERS = 2 * (len(KINDS) + 1)


@pytest.mark.further
@pytest.mark.parametrize(("heals", "workers"), [(True, 0), (False, 2)])
def test_the_record_agrees_with_the_servers_log(tmp_path, heals, workers):
    with serving() as (server, env), RealRun(tmp_path, env=env) as run:

        def await_rounds():
            start = len(server.log)
            run.wait_for(lambda: Counter(entry[0] for entry in server.log[start:]) >= Counter(dict.fromkeys(KINDS, 40)))

        run.start(SCRIPT, command="locust", users=USERS, rate=None, workers=workers)
        await_rounds()
        server.is_broken = True
        await_rounds()
        broken_s = time.monotonic()
        if heals:
            server.is_broken = False
            await_rounds()
        result = run.stop()
    assert result.returncode == 1
    assert "Traceback" not in result.console
    latency = LatencyStore.load(result.directory)
    load, second = latency.evidence.load, int(broken_s) - 2

    for name, kind in KINDS.items():
        account, refused, victims = load.classes[name], server.times(name, False), 2 if name == "Visitor" else 1
        rows = [row for row in latency.evidence.interruptions.rows() if row.class_name == name and row.end_s >= second]
        rows = [row for row in rows if row.kind == kind and row.first_s < second - 1]
        assert sum(row.users for row in rows) == victims, name
        assert (account.unserved[second], account.active_users) == (victims, 2), name
        assert {row.ending for row in rows} <= ({InterruptionEnd.SERVED} if heals else UNENDED), name
        assert all(row.was_regular and row.served_s < row.noticed_s for row in rows), name
        assert min(row.noticed_s for row in rows) >= refused[0], name
        assert max(row.end_s for row in rows) >= broken_s, name
        assert load.is_attributed(name) or name.endswith("Events")  # these complete no task, like Threaded

        (ends,) = map(TaskEnds._make, account.task_ends.values())
        assert (sum(ends), ends.sent_nothing) == (account.tasks.total(), 0), name
        if kind in (InterruptionKind.FAILURE, InterruptionKind.REDIRECT):
            assert 0 <= len(refused) - sum(row.failures for row in rows) <= ends.cut_off, name
        if kind == InterruptionKind.FAILURE:
            assert 0 <= len(refused) - ends.failed <= ends.cut_off, name
            assert 0 <= len(server.times(name, True)) - ends.completed <= ends.cut_off, name
        elif kind == InterruptionKind.REDIRECT:
            assert latency.evidence.redirects.seconds[f"GET /private/{name}/#", "/signin"].total() == rows[0].failures

    assert latency.tasks.ends("events") == TaskEnds(cut_off=6)
    assert latency.tasks.ends("Idle.nothing") == TaskEnds(sent_nothing=load.classes["Idle"].tasks.total())
    assert latency.tasks.durations("Subscriber.listen").min_us >= 900_000
    assert not load.is_attributed("Threaded")
    for row in classes_of(latency):
        assert sum(succeeded for succeeded, _ in row.recorded.by_process.values()) == row.succeeded
    assert len({process for account in load.classes.values() for process in account.by_process}) == max(1, workers)

"""Random loads beside the server's log: totals, sessions, start times and numbers of users."""

import json
from collections import defaultdict
from itertools import accumulate

import pytest

from swarmproof.report.reading import read_contents
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.load.scheduling.random_loads import server
from tests.load.scheduling.random_loads.scripts import random_script
from tests.support.processes import wait_until
from tests.support.real_runs import LOOPBACK, RealRun

#: A timer may wake this much early.
TIMER_S = 0.005


def tasks_of_sessions(rows):
    """Check that each connection has one whole session with its cookie, and return the number of tasks in each."""
    sessions = defaultdict(list)
    for row in rows:
        sessions[row["connection"]].append(row)
    for login, *rest in sessions.values():
        assert [row["step"] for row in (login, *rest)] == ["login", *["first", "last"] * (len(rest) // 2), "logout"]
        assert (login["cookie"], {row["cookie"] for row in rest}) == (None, {login["number"]})
    return [len(session) // 2 - 1 for session in sessions.values()]


def check_class(one, rows, load):
    tasks, origin_s = tasks_of_sessions(rows), load.start_ns / 1e9 - TIMER_S
    outcome = load.outcomes[one.name]
    assert outcome.started == outcome.finished == sum(tasks) > 0
    assert outcome.asked == one.tasks
    assert one.tasks in (None, sum(tasks))
    assert rows[0]["at_s"] >= origin_s + one.load.get("start", 0)
    assert max(accumulate({"first": 1, "last": -1}.get(row["step"], 0) for row in rows)) <= one.most_users
    if one.load["fresh_session"]:
        assert set(tasks) == {1}
    elif each := one.load.get("iterations_per_user"):
        assert tasks == [each] * one.most_users
    if "rate" in one.load:
        for number, row in enumerate(row for row in rows if row["step"] == "first"):
            assert number <= one.integral(row["at_s"] - origin_s)


@pytest.mark.further
@pytest.mark.extended(keep=["0-0", "3-1"])
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("workers", [0, 3])
def test_totals_and_sessions_are_exact(tmp_path, workers, seed):
    source, classes = random_script(f"{workers} {seed}")
    (tmp_path / "script.py").write_text(source)
    (port,) = free_ports(1)
    with RealRun(tmp_path) as run:
        run.python(server.__file__, str(port), "log")
        wait_until(lambda: accepts(LOOPBACK, port), "the server")
        command = "locust" if seed % 3 == 1 else "run"
        run.start("script.py", f"--host=http://{LOOPBACK}:{port}", command=command, rate=None, workers=workers)
        result = run.finish()
    setup, *rows, clean_up = map(json.loads, (tmp_path / "log").read_text().splitlines())
    assert (setup["path"], clean_up["path"]) == ("/token", "/clean-up")
    assert {row["token"] for row in rows} == {str(setup["number"])}
    by_class = defaultdict(list)
    for row in rows:
        _, name, row["step"] = row["path"].split("/")
        by_class[name].append(row)
    contents = read_contents(result.directory)
    for one in classes:
        print(one.source)
        check_class(one, by_class[one.name], contents.info.load)
    assert (result.returncode, contents.latency.outcomes()[0]) == (0, len(rows))
    assert not contents.stored.check("liveness").facts.unplanned_outages

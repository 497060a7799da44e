"""Compares the users that did something, and the ends of their tasks, with the server's log."""

from pathlib import Path

import pytest

from swarmproof.judge import kinds
from swarmproof.records.run.load_kinds import EARLY_END
from tests.judge.checks.load.account.server import serving
from tests.support.real_runs import RealRun

SCRIPT = Path(__file__).with_name("idle_users.py")
IDLING = ["Guarded", "GoesHome", "Sleeps"]
MATRIX = [
    pytest.param("locust", 0, marks=pytest.mark.further),
    pytest.param("swarmproof", 2, marks=pytest.mark.extended),
]


def run_with(folder, client, workers, admitted):
    """Return the exit code, and what the account found."""
    (folder / "accounts.csv").write_text("name\n" + "ann\n" * admitted)
    with serving() as server, RealRun(folder, env={"CLIENT": client, "ADMITTED": str(admitted)}) as run:
        load = "-H", f"http://127.0.0.1:{server.server_port}", "-r", "28", "--stop-timeout", "3"
        load += "--threshold", "fail_ratio < 20%", "--exit-code-on-error=0"
        run.start(SCRIPT, *load, command="locust", users=28, rate=None, expect_workers=workers)
        for _ in range(workers):
            run.add_worker(SCRIPT)
        run.after(10 * admitted, lambda: server.seen["Guarded", "page"])
        result = run.stop()
    users = result.fields.users
    for name in [*IDLING, "NeedsRow"]:
        missing = (4 - admitted, 0) if name in IDLING else (0, 4 - admitted)
        assert (users[name].active, users[name].idle, users[name].without_row) == (admitted, *missing), name
        assert users[name].tasks_completed == server.seen[name, "page"]
    assert bool(users["Guarded"].tasks_sent_nothing) is (admitted < 4)
    assert (users["WorksOnce"].active, users["WorksOnce"].tasks_completed, users["WorksOnce"].tasks_failed) == (4, 2, 2)
    assert users["NeverEnds"].tasks_cut_off == server.seen["NeverEnds", "flaky"] == 4
    rows = result.verdict["observations"]
    return result.returncode, {(row["kind"], row["subject"]) for row in rows if row["check"] == "load"}


@pytest.mark.parametrize(("client", "workers"), MATRIX)
def test_users_that_do_nothing_are_missing(tmp_path, client, workers):
    expected = {(kinds.STOPPED_USERS, name) for name in [*IDLING, "NeedsRow"]}
    expected |= {(kinds.UNREACHED_PAGE, "GET /Redirected/private/#"), (EARLY_END, str(tmp_path / "accounts.csv"))}
    assert run_with(tmp_path, client, workers, admitted=1) == (2, expected)


@pytest.mark.parametrize(("client", "workers"), MATRIX)
def test_users_that_are_silent_by_design_pass(tmp_path, client, workers):
    assert run_with(tmp_path, client, workers, admitted=4) == (0, set())

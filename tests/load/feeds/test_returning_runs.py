"""Real runs with a returning feed. The server's log shows that no account is ever logged in twice."""

import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmproof.core.exit_codes import EXIT_UNKNOWN
from swarmproof.records.run.load_info import UsedUpFeed
from swarmproof.report.reading import read_contents
from tests.load.feeds.logins import ACCOUNTS, RETURNING, Logins, serving_logins, write_script
from tests.support.real_runs import RealRun, Result, real_run

ALONE_AND_WITH_WORKERS = pytest.mark.parametrize("workers", [0, pytest.param(2, marks=pytest.mark.extended)])
DIP = 'load = Load(users="6 for 2s, 1 for 2s, 6 for 2s")'
FROM_SETUP = """
from swarmproof import setup

@setup
def created():
    return [{"user": f"user{number}"} for number in range(6)]

accounts = Feed(created, returning=True, shuffle=True)
"""


@pytest.fixture
def server() -> Iterator[Logins]:
    with serving_logins() as logins:
        yield logins
        assert logins.overlaps == []


def used_up(result: Result) -> list[UsedUpFeed]:
    return list(read_contents(result.directory).info.load.used_up_feeds)


def assert_nobody_lacked_a_row(result: Result) -> None:
    assert (result.returncode, used_up(result)) == (0, []), result.console
    assert "Traceback" not in result.console


@pytest.mark.further
@ALONE_AND_WITH_WORKERS
def test_rows_are_used_again_after_a_dip(tmp_path: Path, server: Logins, workers: int) -> None:
    result = real_run(tmp_path, write_script(tmp_path, DIP), "-H", server.url, rate=None, workers=workers)
    assert_nobody_lacked_a_row(result)
    assert server.counts["login"] == server.counts["logout"] == 11


@pytest.mark.further
@ALONE_AND_WITH_WORKERS
def test_users_beyond_the_rows_are_missing_load(tmp_path: Path, server: Logins, workers: int) -> None:
    script = write_script(tmp_path, 'load = Load(users="8 for 3s")')
    result = real_run(tmp_path, script, "-H", server.url, rate=None, workers=workers)
    assert (result.returncode, server.counts["login"]) == (EXIT_UNKNOWN, ACCOUNTS), result.console
    assert result.check("load")["evidence"]["classes"][0]["without_row"] == 2
    assert [(feed.rows, feed.is_returning) for feed in used_up(result)] == [(ACCOUNTS, True)]


@pytest.mark.extended
@ALONE_AND_WITH_WORKERS
def test_a_new_user_waits_for_one_that_finishes_its_task(tmp_path: Path, server: Logins, workers: int) -> None:
    late = '\nclass Late(Base):\n    load = Load(users="6 for 4s", start="1s")\n'
    script = write_script(tmp_path, 'load = Load(users="6 for 1s")\ntask_s = 2.5', head=FROM_SETUP)
    with (tmp_path / script).open("a") as file:
        file.write(late)
    assert_nobody_lacked_a_row(real_run(tmp_path, script, "-H", server.url, rate=None, workers=workers))
    assert server.counts["login"] == 2 * ACCOUNTS


@pytest.mark.extended
@ALONE_AND_WITH_WORKERS
@pytest.mark.parametrize("users", [ACCOUNTS, ACCOUNTS + 2, 3 * ACCOUNTS])
def test_each_visit_has_an_account(tmp_path: Path, server: Logins, workers: int, users: int) -> None:
    body = f'load = Load(users="{users} for 4s", fresh_session=True)\nwait_time = constant(0)\nlogout_s = 0.02'
    result = real_run(tmp_path, write_script(tmp_path, body), "-H", server.url, rate=None, workers=workers)
    assert server.counts["login"] > 5 * ACCOUNTS
    if users == ACCOUNTS:
        assert_nobody_lacked_a_row(result)
    else:  # taking turns would hide that fewer users ran
        assert (result.returncode, len(used_up(result))) == (EXIT_UNKNOWN, 1), result.console


@pytest.mark.extended
@ALONE_AND_WITH_WORKERS
def test_a_spike_gives_its_rows_back(tmp_path: Path, server: Logins, workers: int) -> None:
    spikes = [f"--fault=spike load factor=3 @{at_s}s for 2s" for at_s in (3, 9)]
    options: dict[str, Any] = {"users": 2, "rate": None, "workers": workers}
    result = real_run(tmp_path, write_script(tmp_path), "-H", server.url, "-t", "16s", *spikes, **options)
    assert (server.counts["login"], used_up(result)) == (2 + 4 + 4, []), result.console


@pytest.mark.extended
@pytest.mark.parametrize("rate", [None, 10])
def test_users_keep_running_while_workers_join_and_leave(tmp_path: Path, server: Logins, rate: int | None) -> None:
    head = f"from swarmproof import Load  # so that a plain worker records\n{RETURNING}"
    script = write_script(tmp_path, "logout_s = 1.5\ntask_s = 0.3", head=head)
    with RealRun(tmp_path, cap_s=60) as run:
        arguments = "-H", server.url, "--stop-timeout=10"
        run.start(script, *arguments, users=ACCOUNTS, rate=rate, expect_workers=1, until_stopped=True)
        first = run.add_worker(script)
        run.wait_for(lambda: server.sessions_of(first.pid) == ACCOUNTS, "the logins")
        second = run.add_worker(script)
        run.wait_for(lambda: server.sessions_of(second.pid) == ACCOUNTS // 2, "the move")
        first.signal(signal.SIGTERM)
        run.wait_for(lambda: server.sessions_of(second.pid) == ACCOUNTS, "the departure")
        assert used_up(run.stop()) == []
    assert server.counts["login"] == 2 * ACCOUNTS


@pytest.mark.extended
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
def test_the_rows_of_a_silent_worker_stay_with_it(tmp_path: Path, server: Logins, number: int) -> None:
    script = write_script(tmp_path)
    with RealRun(tmp_path, cap_s=60) as run:
        run.start(script, "-H", server.url, command="locust", users=ACCOUNTS, rate=None, expect_workers=2, web=True)
        victim, other = run.add_worker(script), run.add_worker(script)
        run.swarm(ACCOUNTS)
        run.wait_for(lambda: len(server.sessions) == ACCOUNTS, "the logins")
        victim.signal(number)
        run.press("swarm", user_count=2 * ACCOUNTS, spawn_rate=100)
        run.main.wait_for_log("workers that do not answer")
        assert server.counts["login"] == ACCOUNTS
        if number == signal.SIGSTOP:
            victim.signal(signal.SIGCONT)
            victim.signal(signal.SIGTERM)
            run.wait_for(lambda: not server.sessions_of(victim.pid), "the logouts")
            run.press("swarm", user_count=3 * ACCOUNTS, spawn_rate=100)
            run.wait_for(lambda: server.sessions_of(other.pid) == ACCOUNTS, "the rows of the paused worker")


@pytest.mark.extended
@ALONE_AND_WITH_WORKERS
def test_plain_locust_serves_again_after_a_shortage_and_in_a_second_test(
    tmp_path: Path, server: Logins, workers: int
) -> None:
    with RealRun(tmp_path, cap_s=60) as run:
        run.start(write_script(tmp_path), "-H", server.url, command="locust", rate=None, workers=workers, web=True)
        for test in (1, 2):
            run.swarm(ACCOUNTS + 2)
            run.wait_for(lambda: run.main.log().count("are in use") == test, "the shortage")  # noqa: B023
            run.wait_for(lambda: run.request("stats/requests")["user_count"] == ACCOUNTS, "the stop of two users")
            for users in (2, ACCOUNTS):
                run.swarm(users)
                run.wait_for(lambda: len(server.sessions) == users, f"{users} sessions")  # noqa: B023
            run.press("stop")
            run.wait_for(lambda: not server.sessions, "the logouts")
        assert "Traceback" not in run.main.log()

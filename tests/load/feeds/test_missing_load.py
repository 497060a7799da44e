"""A feed that has run out is named as the reason for missing load, in place of advice to add users or workers."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_UNKNOWN
from swarmproof.judge.checks.delivery.empty_feeds import remedy_for_feeds
from swarmproof.report.reading import read_contents
from tests.load.feeds.logins import ACCOUNTS, RETURNING, Logins, serving_logins, write_script
from tests.support.real_runs import real_run

pytestmark = pytest.mark.extended

ONCE = 'accounts = Feed("accounts.csv")'
SPIKE = "-t", "10s", "--fault", "spike load factor=3 @3s for 2s"
#: The body of the class, and the arguments of the run.
LOADS = {
    "spike": ("pass", (f"--users={ACCOUNTS}", *SPIKE)),
    "spike of a rate": ('load = Load(rate="8 for 16s")\ntask_s = 0.5', SPIKE[2:]),
    "rate": ('load = Load(rate="30 for 4s")\ntask_s = 0.5', ()),
    "--rate": ("task_s = 0.5", ("--users=30", "--rate=30", "-t", "4s")),
    "stages": ('load = Load(users="3 for 2s, 12 for 3s")', ()),
    "iterations": ("load = Load(users=12, iterations_per_user=3)\ntask_s = 0.7", ()),
}


@pytest.fixture
def server() -> Iterator[Logins]:
    with serving_logins() as logins:
        yield logins


@pytest.mark.parametrize("head", [ONCE, RETURNING], ids=["once", "returning"])
@pytest.mark.parametrize("load", LOADS)
def test_the_feed_is_the_reason(tmp_path: Path, server: Logins, load: str, head: str) -> None:
    body, arguments = LOADS[load]
    result = real_run(tmp_path, write_script(tmp_path, body, head=head), "-H", server.url, *arguments, rate=None)
    assert (result.returncode, server.overlaps) == (EXIT_UNKNOWN, []), result.console
    verdict, _, rest = " ".join(result.stdout.partition("verdict UNKNOWN")[2].split()).partition(" clients ")
    assert "accounts.csv" in verdict, result.console
    assert rest.count(remedy_for_feeds(read_contents(result.directory).info.load)) == 1, result.console
    assert not any(advice in rest for advice in ("add workers", "more users", "add users", "use -u")), result.console


def test_a_long_wait_for_a_returning_row_is_missing_load(tmp_path: Path, server: Logins) -> None:
    script = write_script(tmp_path, 'load = Load(users="6 for 1s")\ntask_s = 6')
    with (tmp_path / script).open("a") as file:
        file.write('\nclass Late(Base):\n    load = Load(users="6 for 8s", start="1s")\n')
    result = real_run(tmp_path, script, "-H", server.url, rate=None)
    assert (result.returncode, server.counts["login"]) == (EXIT_UNKNOWN, 2 * ACCOUNTS), result.console
    assert "accounts.csv" in result.check("load")["reason"], result.console


@pytest.mark.parametrize("by", ["rate", "users"])
def test_capacity_does_not_take_the_feed_for_the_limit_of_the_server(tmp_path: Path, server: Logins, by: str) -> None:
    script = write_script(tmp_path, "task_s = 0.2")
    arguments = f"--by={by}", "--threshold=p95 < 500ms", "--for=40s", "--json"
    result = real_run(tmp_path, script, "-H", server.url, *arguments, command="capacity")
    steps = json.loads(result.stdout)["steps"]
    beyond = [step for step in steps if step["users"] > 2 * ACCOUNTS]
    assert beyond, result.console
    assert {step["outcome"] for step in beyond} == {"unknown"}, beyond
    runs = [step["run"] for step in steps]
    alone = [step for step in beyond if runs.count(step["run"]) == 1]
    assert all("accounts.csv" in step["reason"] for step in alone or beyond), beyond


@pytest.mark.parametrize("workers", [0, 2])
def test_workers_count_the_tasks_that_no_user_is_left_for(tmp_path: Path, server: Logins, workers: int) -> None:
    body = "def on_start(self): pass\ntasks = {lambda user: user.client.get(f'/use/{accounts.next()['user']}/0'): 1000}"
    script = write_script(tmp_path, body, head=ONCE)
    arguments = "-H", server.url, "--users=2", "--rate=10", "-t", "5s", f"--workers={workers}"
    result = real_run(tmp_path, script, *arguments, rate=None)
    load = read_contents(result.directory).info.load
    assert (result.returncode, server.counts["use"]) == (EXIT_UNKNOWN, ACCOUNTS), result.console
    assert (load.issued or 0) + (load.dropped or 0) + (load.unissued or 0) == 50
    assert remedy_for_feeds(load) in " ".join(result.stdout.split()), result.console

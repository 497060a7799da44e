"""The line `waiting` names the service of each bottleneck, and the logs confirm its figures."""

import sys
import tempfile
from itertools import chain
from pathlib import Path

import pytest

from swarmproof.records.hops import Hop
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.waiting import waiting_of
from tests.report.hops.stacks.cases import CASES
from tests.report.hops.stacks.deployment import BUSY_S, CALM_S, LIMIT_S
from tests.report.hops.stacks.running import LOCKED_S, logged_calls, logged_figures, run_case

pytestmark = [pytest.mark.extended, pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")]


@pytest.fixture
def folder():
    """Under root, the servers change to accounts that cannot enter `tmp_path`. A socket's path must be short too."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        yield Path(name)


@pytest.mark.parametrize("name", CASES)
def test_a_bottleneck_is_named_with_the_figures_of_the_logs(folder, name):
    case = CASES[name]
    result = run_case(case, folder)
    assert result.returncode
    assert result.fields.waiting.service == case.service
    waiting = waiting_of(read_contents(result.directory))
    assert waiting.place == (case.instance or case.service)
    assert [list(uneven.slow) for uneven in waiting.uneven] == [[case.instance]] * bool(case.instance)
    assert_figures_are_logged(case, waiting, folder)
    assert_clauses_are_true(case, waiting, folder)


def assert_figures_are_logged(case, waiting, folder):
    figures, workers = waiting.figures, case.stack.workers
    if case.service == "postgres":  # every worker waits for the lock
        assert workers / 2 <= figures.unanswered <= workers + 0.5
        assert LOCKED_S - 2.5 <= figures.oldest_s <= LOCKED_S + 1
        return
    instances = logged_calls(folder, case.service)
    slowest = max(instances, key=lambda calls: sum(call.end_s - call.begin_s for call in calls))
    logged = logged_figures(slowest if case.instance else list(chain(*instances)), waiting.rows)
    assert figures.unanswered == pytest.approx(logged.unanswered, abs=2 + 0.2 * logged.unanswered)
    assert logged.oldest_s - 1.3 <= figures.oldest_s <= logged.oldest_s + 0.3
    if case.stack.work_s:  # only a worker accepts a connection
        assert figures.unaccepted == pytest.approx(logged.unanswered - workers, abs=2 + 0.2 * logged.unanswered)


def assert_clauses_are_true(case, waiting, folder):
    onward, multiplied = waiting.onward, waiting.multiplied
    assert "redis" not in {hop.callee for hop in waiting.path} | {onward and onward.hop.callee}
    if case.pool_to:
        assert (onward.hop, onward.constant) == (Hop("app", case.pool_to), case.stack.workers)
    elif onward and onward.constant:  # one for each worker
        assert (onward.hop, onward.constant) == (Hop("app", case.service), case.stack.workers)
    assert bool(multiplied) == case.has_retries
    if multiplied:
        logged = logged_figures(list(chain(*logged_calls(folder, "app"))), waiting.rows)
        assert multiplied.hop == Hop("nginx", "app")
        assert multiplied.calls_per_s == pytest.approx(logged.calls_per_s, rel=0.2)
        assert multiplied.before_per_s == pytest.approx(case.stack.rates[0], rel=0.2)
        assert multiplied.load_factor == pytest.approx(1, abs=0.2)
    assert bool(waiting.cpu) == bool(case.stack.cpu_s)


@pytest.mark.parametrize("name", CASES)
def test_its_healthy_twin_passes_without_the_line(folder, name):
    twin = CASES[name].twin
    result = run_case(twin, folder)
    assert (result.returncode, result.fields.waiting) == (0, None)
    (calls,) = logged_calls(folder, "nginx")
    quick = sum(call.end_s - call.begin_s < LIMIT_S for call in calls)
    assert quick >= 0.9 * (twin.stack.rates[0] * CALM_S + twin.stack.rates[1] * BUSY_S)
    rows = read_contents(result.directory).hops.rows
    assert all(row.hops[hop].oldest_s < LIMIT_S for row in rows for hop in row.hops if hop.callee == "redis")

"""A request whose block ends by an exception counts by its status, unless the script rejects it or fails on it."""

from collections import Counter
from pathlib import Path

import pytest

from swarmproof.records.measurements import latency
from swarmproof.report.reading import read_contents
from tests.load.script.unfinished.server import FAILED, HUNG, OK, serving
from tests.support.real_runs import real_run

SCRIPT = Path(__file__).with_name("raising_users.py")
WAYS = {
    "stock": ("Requests", 0, ()),
    "stock-workers": ("Requests", 2, ()),
    "fast": ("Fast", 0, ()),
    "fast-requests-workers": ("Fast", 2, ("--fast-requests",)),
    "ours": ("Ours", 0, ()),
    "ours-workers": ("Ours", 2, ()),
}
pytestmark = [pytest.mark.parametrize("way", WAYS), pytest.mark.extended]


def run(folder, script, way):
    client, workers, options = WAYS[way]
    with serving() as server:
        options = "-H", server.url, "--iterations=20", "--threshold=fail_ratio < 1%", *options
        env = {"CLIENT": client, "SCRIPT": script}
        return server, real_run(folder, SCRIPT, *options, users=2, rate=None, workers=workers, env=env)


def recorded(result, outcome):
    store = read_contents(result.directory).latency
    return +Counter({name: store.outcomes(name)[outcome] for name in store.operations()})


def test_a_handled_exception_hides_no_failure(tmp_path, way):
    server, result = run(tmp_path, "handles", way)
    accepted = Counter({"GET /flaky/accepted": server.count(FAILED)["GET /flaky/accepted"]})
    assert len(server.count(FAILED)) == 5
    assert recorded(result, latency.FAILED) == server.count(FAILED) - accepted
    assert recorded(result, latency.OK) == server.count(OK) + accepted
    assert result.returncode == 4


def test_a_handled_exception_after_a_good_response_is_a_success(tmp_path, way):
    server, result = run(tmp_path, "is_healthy", way)
    assert (recorded(result, latency.OK), recorded(result, latency.FAILED)) == (server.count(OK), Counter())
    assert result.returncode == 0


def test_a_good_status_is_no_success_after_an_assert_an_unhandled_exception_or_a_stall(tmp_path, way):
    server, result = run(tmp_path, "rejects", way)
    whole = Counter({"GET /stalls": server.count(OK)["GET /stalls"]})
    assert recorded(result, latency.FAILED) == server.count(OK) - whole
    assert recorded(result, latency.UNKNOWN) == server.count(HUNG) != Counter()
    assert recorded(result, latency.OK) == whole

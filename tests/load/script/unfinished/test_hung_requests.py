"""Requests that the server never finishes meet no limit on failures. Long polls and flowing streams do."""

from pathlib import Path

import pytest

from tests.load.script.unfinished.server import HUNG, OK, POLL_S, serving
from tests.support.real_runs import RealRun

SCRIPT = Path(__file__).with_name("waiting_users.py")
FLAWED = ("/hangs", "/stalls", "/stalls/stream")
HEALTHY = ("/fine", "/polls", "/flows/stream")
pytestmark = [
    pytest.mark.parametrize("workers", [0, 2]),
    pytest.mark.parametrize("client", ["Requests", "Fast", "Ours"]),
    pytest.mark.extended,
]


def run_until(folder, client, workers, paths, is_ready, *, hold_s):
    """Return the server, the result, and whether the limit held: on all requests, and then on each path."""
    limits = [f"--threshold=fail_ratio{name} <= 0%" for name in ("", *(f"{{GET {path}}}" for path in paths))]
    with serving() as server, RealRun(folder, env={"CLIENT": client, "PATHS": " ".join(paths)}) as run:
        run.start(SCRIPT, "-H", server.url, *limits, users=len(paths), rate=None, workers=workers, until_stopped=True)
        run.wait_for(lambda: is_ready(server), "the requests")
        run.hold(hold_s)
        result = run.stop()
    return server, result, [row["holds"] for row in result.check("thresholds")["evidence"]["results"]]


def have_all_hung(server):
    return len(server.count(HUNG)) == len(FLAWED)


def test_a_reply_or_a_body_that_never_ends_leaves_the_limit_unknown(tmp_path, client, workers):
    server, result, holds = run_until(tmp_path, client, workers, (*FLAWED, "/fine"), have_all_hung, hold_s=2.5)
    assert server.count(HUNG) == {f"GET {path}": 1 for path in FLAWED}
    assert holds == [None, None, None, None, True]
    assert result.returncode


def test_an_open_long_poll_and_a_flowing_stream_meet_it(tmp_path, client, workers):
    def has_polled(server):
        return server.count(OK)["GET /polls"] >= 3

    server, result, holds = run_until(tmp_path, client, workers, HEALTHY, has_polled, hold_s=0.6 * POLL_S)
    assert (server.count(HUNG), holds, result.returncode) == ({}, [True] * 4, 0)

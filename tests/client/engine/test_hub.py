"""Under full load the hub has its turns: heartbeats, the web UI and stops do not wait for the engine."""

import re
from pathlib import Path

import pytest

from tests.locustfiles.runs import run_locust
from tests.users.dishonest.envelope_server import EnvelopeServer

SCENARIO = str(Path(__file__).with_name("hub_scenario.py"))
# A turn is 3 ms. Here the machine may be busy with anything else; a loop that starved the hub would be late by
# the length of the run.
WORST_MS = 1_000.0


@pytest.mark.extended
@pytest.mark.parametrize(
    "options", [("--depth", "64"), ("--payload-bytes", "100000", "--depth", "8"), ("--hub-readiness", "--depth", "4")]
)
def test_another_greenlet_is_woken_in_time_under_full_load(tmp_path: Path, options: tuple[str, ...]) -> None:
    with EnvelopeServer() as server:
        host = ("--host", f"tcp://127.0.0.1:{server.port}", "--engine")
        result = run_locust(SCENARIO, tmp_path, *host, *options, users=20, seconds=4)
    assert result.errors == {}
    assert result.requests("echo") > 100
    measured = re.search(r"WORST ([\d.]+) TURN ([\d.]+) LEFT (\d+)", result.log)
    assert measured is not None, result.log[-2000:]
    assert 0 < float(measured[1]) < WORST_MS
    assert float(measured[2]) < WORST_MS
    assert measured[3] == "0", "the engine kept connections of users that were stopped"

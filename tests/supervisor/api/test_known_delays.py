"""The figures of `run_plan`, against a server with known delays and a known outage.

One user sends one request at a time. A response time is therefore at least what the server spent on the request, and at
most the time from the previous reply to the next request. Both bounds hold however busy the machine is.
"""

import json
import math
import sys
from itertools import pairwise
from typing import NamedTuple

import pytest

from swarmproof import RunResult, run_plan
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import Process, wait_until
from tests.support.truth.delay_server import FAST_S, REFUSALS, SLOW_S
from tests.support.truth.expected import OUTAGE_ERROR_S

SCENARIO = """
import locust

class Client(locust.FastHttpUser):
    @locust.task
    def get(self):
        self.client.get("/")
"""
HISTOGRAM_ERROR = 0.01


class Served(NamedTuple):
    began_s: float
    ended_s: float
    status: int


@pytest.mark.extended
def test_the_result_agrees_with_the_servers_log(tmp_path) -> None:
    (port,) = free_ports(1)
    log, scenario = tmp_path / "log.jsonl", tmp_path / "scenario.py"
    scenario.write_text(SCENARIO)
    server = Process([sys.executable, "-m", "tests.support.truth.delay_server", str(port), str(tmp_path)])
    try:
        wait_until(log.exists, "the server")
        fault = {"kind": "command", "command": f"touch {tmp_path}/down", "heal": "true", "at": 3, "for": 1}
        load = {"locustfile": str(scenario), "host": f"http://127.0.0.1:{port}", "users": 1, "run_time": 14}
        result = run_plan({"load": load, "fault": [fault]}, out=tmp_path / "runs")
    finally:
        server.close()
    served = [Served(*json.loads(line)) for line in log.read_text().splitlines()]
    assert len(served) - 1 <= result.total.count <= len(served) + 1  # one was in flight at the end
    assert result.total.failed == REFUSALS
    assert_percentiles(result, served)

    (outage,) = result.outages
    assert (outage.kind, outage.failed, outage.not_recovered) == ("command", REFUSALS, 0)
    refused = [number for number, one in enumerate(served) if one.status != 200]
    injected_s = json.loads((result.directory / "faults.jsonl").read_text().splitlines()[-1])["requested_ns"] / 1e9
    # A last second with only a few failures may count as recovered.
    assert served[refused[-1]].began_s - 1 <= injected_s + outage.recovery_s
    assert injected_s + outage.recovery_s <= served[refused[-1] + 2].began_s + OUTAGE_ERROR_S
    gap_s = max(b - a for a, b in pairwise(one.ended_s for one in served if one.status == 200))
    assert outage.outage_s == pytest.approx(gap_s, abs=OUTAGE_ERROR_S)
    assert outage.worst_client_gap_s == pytest.approx(gap_s, abs=OUTAGE_ERROR_S)


def assert_percentiles(result: RunResult, served: list[Served]) -> None:
    at_least = sorted(one.ended_s - one.began_s for one in served)
    at_most = sorted(after.began_s - before.ended_s for before, after in zip(served, served[2:], strict=False))
    at_most += [math.inf] * 3  # the first, the last, and the one in flight
    found = result.percentiles
    for share, value_ms in ((0.5, found.p50_ms), (0.9, found.p90_ms), (0.95, found.p95_ms), (0.99, found.p99_ms)):
        rank = int(share * len(served))
        low, high = at_least[rank - 2] * (1 - HISTOGRAM_ERROR), at_most[rank + 1] * (1 + HISTOGRAM_ERROR)
        assert low <= value_ms / 1000 <= high, share
    assert found.p50_ms >= 1000 * FAST_S * (1 - HISTOGRAM_ERROR)
    assert found.max_ms >= 1000 * SLOW_S * (1 - HISTOGRAM_ERROR)
    assert [one.percentiles for one in result.requests.values()] == [found]

"""Workers are killed, restarted, cut off and added in a seeded order. The truth is the server's log.

`CHURN_SEED=7 pytest tests/load/fleet/churn` chooses other orders and victims.
"""

import os
import signal
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import judge
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from tests.load.fleet.churn.fleet import CUSTOMERS, HOSTS, RATE, Fleet
from tests.load.fleet.network import Network, require_namespaces

pytestmark = [pytest.mark.root, pytest.mark.extended]

SEED = int(os.environ.get("CHURN_SEED", "1"))
TOLERATE = ("--tolerate", "lost-workers")
IMPATIENT = "import locust.runners\nlocust.runners.MASTER_HEARTBEAT_TIMEOUT = 15\n"


@pytest.fixture
def network() -> Iterator[Network]:
    require_namespaces()
    with Network(*HOSTS) as made:
        yield made


def evidence(verdict: dict[str, Any], name: str) -> dict[str, Any]:
    return next(check["evidence"] for check in verdict["checks"] if check["name"] == name)


def assert_counts(fleet: Fleet, verdict: dict[str, Any]) -> None:
    """The records have each request that was served, or the verdict states the gap."""
    served, latency, load = fleet.served(), LatencyStore.load(fleet.run), read_run_info(fleet.run).load
    recorded = sum(latency.outcomes(name)[0] for name in latency.operations() if not name.startswith("kv "))
    assert len(load.lost_workers) == len(load.unsalvaged_workers) == fleet.killed
    assert evidence(verdict, "generator")["lost_workers"] == fleet.killed
    if fleet.killed:
        assert recorded <= len(served)
        assert any(not row["is_excess"] for row in evidence(verdict, "load")["deviations"])
    else:
        assert recorded == len(served)
    assert set(Counter(row.account for row in served if row.path == "/login").values()) == {1}
    for from_s, to_s in fleet.breaks:
        rows = fleet.served(from_s, to_s)
        if load.rate:
            assert len(rows) / (to_s - from_s) == pytest.approx(RATE, rel=0.15)
        else:
            assert len({row.account for row in rows}) == CUSTOMERS


@pytest.mark.parametrize(
    ("load", "is_lossy", "kills"),
    [
        pytest.param("ledger", False, False, id="ledger-healthy-all-return"),
        pytest.param("ledger", True, False, id="ledger-lossy-all-return"),
        pytest.param("ledger", True, True, id="ledger-lossy-killed"),
        pytest.param("raft", False, False, id="raft-healthy-all-return"),
        pytest.param("raft", False, True, id="raft-healthy-killed"),
        pytest.param("raft", True, False, id="raft-lossy-all-return"),
    ],
)
def test_the_verdict_is_true(network: Network, tmp_path: Path, load: str, is_lossy: bool, kills: bool) -> None:
    fleet = Fleet(network, tmp_path, load, 4 * SEED + 2 * is_lossy + kills, *TOLERATE * kills)
    steps = [fleet.restart, fleet.add, fleet.cut, fleet.kill if kills else fleet.cut_all]
    steps += [fleet.lose_writes] * is_lossy
    fleet.random.shuffle(steps)
    for step in steps:
        print(step.__name__)
        step()
        assert is_lossy or judge(fleet.run, write=False).verdict == "unknown", "in progress"
    fleet.master.signal(signal.SIGINT)
    code, verdict = fleet.result()
    assert_counts(fleet, verdict)
    if kills:
        assert code in ((1, 2) if is_lossy else (2,))
        assert verdict["answers"]["data"]["value"] != "yes"
    else:
        assert code == is_lossy
    if load == "ledger":
        found = sum(check["evidence"].get("lost") or 0 for check in verdict["checks"])
        lost = sum(row.is_lost for row in fleet.served())
        assert found <= lost if kills else found == lost


@pytest.mark.parametrize("load", ["plain", "rate"])
def test_the_load_is_constant_without_the_master(network: Network, tmp_path: Path, load: str) -> None:
    fleet = Fleet(network, tmp_path, load, SEED)
    fleet.stall()
    fleet.cut_and_add()
    with fleet.without_master(*fleet.workers):
        fleet.master.signal(signal.SIGINT)
        fleet.wait(lambda: read_run_info(fleet.run).load.end_ns, "the end of the load")
    _, verdict = fleet.result()
    assert_counts(fleet, verdict)
    assert len(read_run_info(fleet.run).load.returned_workers) == 3
    assert not verdict["harness_problems"]


@pytest.mark.parametrize("load", ["plain", "rate"])
def test_limits_are_judged_without_the_lost_workers(network: Network, tmp_path: Path, load: str) -> None:
    fleet = Fleet(network, tmp_path, load, SEED, *TOLERATE, prefix=IMPATIENT)
    fleet.kill_all()
    fleet.add()
    fleet.add()
    fleet.vanish()
    fleet.master.signal(signal.SIGINT)
    code, verdict = fleet.result()
    assert_counts(fleet, verdict)
    assert code == 0
    assert [row["holds"] for row in evidence(verdict, "thresholds")["results"]] == [True]


def test_a_run_without_any_worker_ends_and_fails(network: Network, tmp_path: Path) -> None:
    fleet = Fleet(network, tmp_path, "plain", SEED, *TOLERATE, prefix=IMPATIENT)
    fleet.kill_all()
    code, verdict = fleet.result()
    assert (code, verdict["findings"][0]["kind"]) == (3, "no worker left")

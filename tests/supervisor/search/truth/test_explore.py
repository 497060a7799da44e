"""Each figure of `explore`, compared with what a gateway acknowledged and refused, and with what its store kept."""

import re
from collections import Counter
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.supervisor.search.orders import code_of, command
from tests.supervisor.search.truth.runs import data_of, log_of, start_cases, write_plan
from tests.supervisor.search.truth.service import LOST, REPEATED

pytestmark = pytest.mark.extended

USERS = 4
LOCUSTFILE = """
from locust import between, task
from {module} import {user}
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/orders").json())

class Customer({user}):
    wait_time = between(0.05, 0.15)

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/orders", data=ref)
"""
#: The store's mode, the fault, the client, and the number of runs.
CASES = {
    "damaging": ("damaging", "kill", "locust.HttpUser", 2),
    "killed thrice": ("sound", "kill", "swarmproof.FastHttpUser", 4),
    "paused": ("damaging", "pause", "locust.FastHttpUser", 2),
}


class Truth(NamedTuple):
    lost: int
    duplicated: int
    refused: int
    #: The longest time without an acknowledgement.
    gap_s: float


def truth_of(run):
    writes = [one for one in log_of(run["directory"], "gateway") if one["method"] == "POST"]
    acknowledged = [one for one in writes if one["status"] == 200]
    kept = Counter((data_of(run["directory"], "store") / "orders").read_text().split())
    return Truth(
        sum(one["order"] not in kept for one in acknowledged),
        sum(times > 1 for times in kept.values()),
        len(writes) - len(acknowledged),
        max(later - earlier for earlier, later in pairwise(sorted(one["at_s"] for one in acknowledged))),
    )


def explore(folder, case):
    mode, kind, client, runs = CASES[case]
    module, user = client.split(".")
    services = {"store": f"store {mode}", "gateway": "gateway {store.port}"}
    plan = write_plan(folder, LOCUSTFILE.format(module=module, user=user), services, f"users = {USERS}\n")
    return command(folder, "explore", plan, "--service", "store", "--kind", kind, "--max-runs", str(runs))


@pytest.fixture(scope="module")
def results(request, tmp_path_factory):
    yield from start_cases(request, tmp_path_factory, explore)


@pytest.mark.parametrize("case", CASES)
def test_each_run_has_the_figures_of_the_logs(results, case):
    result = results[case].result()
    assert len(result["runs"]) == CASES[case][3] == len(list(Path(result["directory"]).glob("*/nodes/gateway")))
    for run in result["runs"]:
        truth, has_fault = truth_of(run), run["number"] > 1
        is_damaged = has_fault and case == "damaging"
        assert (truth.lost, truth.duplicated) == ((LOST, REPEATED) if is_damaged else (0, 0))
        assert bool(truth.refused) == (has_fault and case != "paused")
        assert (run["lost_writes"], run["duplicated_writes"], run["lost_at_least"]) == (*truth[:2], False)
        assert (run["failed_requests"], run["unknown_requests"]) == (truth.refused, 0)
        assert code_of(run) == is_damaged, run["reason"]
        assert (run["verdict"] == "invalid") == is_damaged
        if has_fault:  # the gap includes a user's pause, and the outage is rounded outwards to whole seconds
            assert truth.gap_s - 0.3 <= run["outage_s"] <= truth.gap_s + 2
        else:
            assert run["outage_s"] is None
    assert (result["exit_code"] == 1) == (case == "damaging")


@pytest.mark.parametrize("case", CASES)
def test_the_table_has_the_figures_of_the_logs(results, case):
    result = results[case].result()
    lines = Path(result["directory"], "summary.md").read_text().splitlines()
    head, _, *table = ([cell.strip() for cell in line.split("|")[1:-1]] for line in lines if line.startswith("|"))
    assert sorted(number for row in result["rows"] for number in row["runs"]) == [
        run["number"] for run in result["runs"]
    ]
    for cells, row in zip((dict(zip(head, one, strict=True)) for one in table), result["rows"], strict=True):
        truth, runs = truth_of(row), [result["runs"][number - 1] for number in row["runs"]]
        assert [int(cells[name]) for name in ("lost writes", "duplicated", "failed requests")] == list(truth[:3])
        assert (cells["verdict"] == "INVALID") == any(truth_of(run).lost for run in runs)
        assert cells["runs"] == f"{sum(run['headline'] == cells['verdict'] for run in runs)} of {len(runs)}"
        assert Path(row["directory"]).name in cells["run"]
        if row["fault"]:
            shown_s = float(re.fullmatch(r"up to ([\d.]+) s", cells["outage"])[1])
            assert truth.gap_s - 0.3 <= shown_s <= truth.gap_s + 2
            alike = [run for run in runs if run["headline"] == row["headline"]]
            assert max(truth_of(run).gap_s for run in alike) - 0.3 <= shown_s  # the row shows the worst run

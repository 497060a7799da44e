"""Too many names, and names that are formulas or escape codes, from every kind of client in a real fleet."""

import csv
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from locust.stats import RequestStats

from swarmproof.judge import judge
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.measurements.request_names import OTHER_NAMES
from swarmproof.report.published.error_kinds import OTHER_ERROR
from swarmproof.web.monitoring.metrics import RunCollector
from tests.load.script.pages import pages
from tests.locustfiles.runs import LocustRun, run_locust

pytestmark = pytest.mark.extended

WORKERS, EACH, LIMIT = 3, 15, 8
SCRIPT = f"""
import os
import gevent
import swarmproof.load.process.always_record
from locust import events, task
from locust.clients import HttpSession
from locust.runners import MasterRunner
from swarmproof import FastHttpUser

@events.init.add_listener
def quit_when_all_are_done(environment, **_):
    done = []
    def on_done(**_):
        done.append(1)
        if len(done) == {WORKERS}:
            gevent.spawn_later(1.5, environment.runner.quit)  # Locust writes its CSV files once a second
    if isinstance(environment.runner, MasterRunner):
        environment.runner.register_message("done", on_done)

class Shopper(FastHttpUser):
    @task
    def browse(self):
        event, stats = self.environment.events.request, self.environment.stats
        event.fire(request_type="=1+1", name="@\\x1b[2J", response_time=1, response_length=0, exception="+\\x00")
        stock = HttpSession(self.host, event, self)
        for number in range({EACH}):
            url = f"/items/{{os.getpid()}}{{number}}"
            self.client.get("/slow", name=url + "0")
            stock.get("/missing", name=url + "1")
            event.fire(request_type="GET", name=url + "2", response_time=1, response_length=0)
            stats.log_request("GET", url + "3", 1, 0)
        self.client.get("/slow", name="/items/7")
        gevent.sleep(1.5)
        self.environment.runner._send_stats()
        self.environment.runner.send_message("done")
        gevent.sleep(100)
"""


@pytest.fixture(scope="module")
def result(tmp_path_factory: pytest.TempPathFactory) -> LocustRun:
    folder = tmp_path_factory.mktemp("names")
    (folder / "shop.py").write_text(SCRIPT)
    options = ["--processes", str(WORKERS), "--max-names", str(LIMIT), "--threshold", "p99{GET /items/7}<60s"]
    options += ["--csv", str(folder / "locust"), "--csv-full-history"]
    with pages() as address:
        return run_locust(str(folder / "shop.py"), folder, "-H", address, *options, users=WORKERS, seconds=60)


def test_rows_are_limited_and_totals_exact(result: LocustRun) -> None:
    store = LatencyStore.load(result.run)
    assert len(store.operations()) == len(result.table) == 2 * LIMIT + 2, result.log
    assert store.summary().count == sum(row["num_requests"] for row in result.table) == WORKERS * (4 * EACH + 2)
    assert store.summary().failed == result.errors.total() == WORKERS * (EACH + 1)
    assert len(result.errors) <= LIMIT
    assert store.summary("GET /items/7").count == result.requests("/items/7") == WORKERS
    assert any(OTHER_NAMES in text and "name=" in text for text in judge(result.run).not_checked)


def test_text_stays_text_in_all_files(result: LocustRun) -> None:
    with_formula: set[Path] = set()
    for path in result.run.path.parent.rglob("*.csv"):
        cells = [cell for row in csv.reader(path.read_text().splitlines()) for cell in row]
        assert all(cell.isprintable() and not cell.startswith(tuple("=+@")) for cell in cells), path
        with_formula.update(path for cell in cells if cell.startswith("'=1+1"))
    assert len(with_formula) == 4  # requests.csv; Locust's statistics, their history, and failures
    assert "Tag==1+1_@\\x1b[2J," in result.run.file("latency.hlog").read_text()


def test_labels_of_metrics_have_no_control_characters_and_no_duplicates(result: LocustRun) -> None:
    stats = RequestStats()
    for method in ("GET", "POST"):
        stats.log_error(method, "/", "\x07")
    environment = SimpleNamespace(runner=SimpleNamespace(errors=stats.errors, user_count=0))
    run: Any = SimpleNamespace(environment=environment, run=result.run, store=LatencyStore.load(result.run))
    run.health, run.offered, run.lost_workers = GeneratorHealth(), Offered(), set()
    samples = [sample for family in RunCollector(run).collect() for sample in family.samples]
    values = {value for sample in samples for value in sample.labels.values()}
    assert any("[2J" in value for value in values), "the request whose name has an escape code"
    assert all(value.isprintable() for value in values)
    assert [sample.value for sample in samples if sample.labels.get("error") == OTHER_ERROR] == [2]

"""The figures by class and by stage in real runs, against the log of a server with a known knee."""

import csv
import json
import sys
from pathlib import Path
from statistics import median

import pytest

from swarmproof.report.reading import read_contents
from tests.support.real_runs import real_run

SERVER = Path(__file__).with_name("server.py")
#: Both classes use one name, so only the class can tell their requests apart.
CLASSES = """
from locust import HttpUser, constant, task
from swarmproof import Load

class Shopper(HttpUser):
    load = Load(rate="10 for 4s, 20 for 4s, 30 for 4s")

    @task
    def browse(self):
        self.client.get("/Shopper", name="page")

class Admin(HttpUser):
    load = Load(users="1 for 6s, 3 for 6s")
    wait_time = constant(0.2)

    @task
    def browse(self):
        self.client.get("/Admin", name="page")
"""
SHAPE = """
from locust import HttpUser, LoadTestShape, constant, task

class Member(HttpUser):
    wait_time = constant(0.2)

    @task
    def browse(self):
        self.client.get("/")

class Steps(LoadTestShape):
    def tick(self):
        return [(2, 10), (6, 2), (12, 50), None][min(int(self.get_run_time() // 6), 3)]
"""
RAMP = """
from locust import HttpUser, task
from swarmproof import Load

class Shopper(HttpUser):
    load = Load(rate="0..50 in 12.5s")

    @task
    def browse(self):
        self.client.get("/")
"""
#: What a busy machine adds between the server's clock reading and the client's.
DELAY_S = 0.15


def run_with_log(folder, script, workers):
    (folder / "steps.py").write_text(script)
    target = {"kind": "command", "name": "app", "command": [sys.executable, str(SERVER), "{port}", str(folder)]}
    plan = {"target": [target], "load": {"locustfile": "steps.py"}}
    result = real_run(folder, plan, "--tolerate", "lag", rate=None, workers=workers)
    start_s = read_contents(result.directory).info.load.start_ns / 1e9
    entries = map(json.loads, (folder / "log.jsonl").read_text().splitlines())
    return result, [(path[1:], began - start_s, ended - start_s, status) for path, began, ended, status in entries]


def assert_stages_match(stages, log):
    """Up to each boundary, the rows have the requests that the log has, to within the second of that boundary."""
    counted = 0
    for stage in stages[:-1]:
        counted += stage.requests.count
        least, most = (sum(ended_s < stage.end_s + gap_s for _, _, ended_s, _ in log) for gap_s in (-1.5, 1.5))
        assert least <= counted <= most
    for stage in stages[0], stages[-1]:
        took_s = [ended_s - began_s for _, began_s, ended_s, _ in log if stage.begin_s <= ended_s < stage.end_s]
        assert stage.requests.percentiles.p50_ms / 1000 == pytest.approx(median(took_s), abs=DELAY_S)
    assert stages[0].requests.failed == 0


@pytest.mark.further
@pytest.mark.parametrize("workers", [0, 3], ids=["alone", "workers"])
def test_the_stages_of_each_class_are_those_of_the_log(tmp_path, workers):
    result, log = run_with_log(tmp_path, CLASSES, workers)
    fields = result.fields
    for name, levels in (("Shopper", [10, 20, 30]), ("Admin", [1, 3])):
        logged = [entry for entry in log if entry[0] == name]
        stages = [stage for stage in fields.stages if stage.user_class == name]
        totals = len(logged), sum(status == 500 for *_, status in logged)
        assert (fields.classes[name].count, fields.classes[name].failed) == totals
        assert (sum(one.requests.count for one in stages), sum(one.requests.failed for one in stages)) == totals
        assert [stage.asked for stage in stages] == levels
        assert [stage.sent for stage in stages] == pytest.approx(levels, rel=0.25)
        assert_stages_match(stages, logged)
    with result.directory.file("stages.csv").open(encoding="utf-8") as file:
        exported = [(row["user_class"], int(row["count"]), float(row["p95_us"]) / 1000) for row in csv.DictReader(file)]
    assert exported == [(one.user_class, one.requests.count, one.requests.percentiles.p95_ms) for one in fields.stages]
    classes = json.loads(result.directory.file("classes.json").read_text())
    assert {row["user_class"]: row["count"] for row in classes} == {k: v.count for k, v in fields.classes.items()}


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_the_parts_of_a_single_ramp_are_those_of_the_log(tmp_path, workers):
    result, log = run_with_log(tmp_path, RAMP, workers)
    (stage,), parts = result.fields.stages, result.fields.ramp_parts
    assert [part.last for part in parts] == [10, 20, 30, 40, 50]
    assert sum(part.requests.count for part in parts) == stage.requests.count == len(log)
    assert sum(part.requests.failed for part in parts) == sum(status == 500 for *_, status in log)
    assert [part.requests.failed > 0 for part in parts] == [False, False, False, True, True]
    assert [part.sent for part in parts] == pytest.approx([part.asked for part in parts], rel=0.25)
    assert_stages_match(parts, log)


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_the_steps_of_a_shape_are_those_of_the_log(tmp_path, workers):
    result, log = run_with_log(tmp_path, SHAPE, workers)
    stages = result.fields.stages
    assert [(stage.unit, stage.first, stage.last) for stage in stages] == [("users", n, n) for n in (2, 6, 12)]
    assert [stage.sent for stage in stages] == pytest.approx([2, 6, 12], rel=0.25)
    assert sum(stage.requests.count for stage in stages) == result.fields.total.count
    assert_stages_match(stages, log)

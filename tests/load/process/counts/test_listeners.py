"""Limits on the requests of `test_start` and `test_stop`, compared with a server's log."""

import subprocess
import sys

import pytest

from swarmproof.judge.kinds import FAILED_REQUESTS
from swarmproof.report.reading import read_contents
from tests.load.process.counts.summary_figures import figures
from tests.load.process.measuring.period_runs import held, run

SCRIPT = """
def send(environment, path, name):
    HttpSession(environment.host, environment.events.request, None).get(path, name=name)

locust.events.test_start.add_listener(lambda environment, **_: send(environment, "/seed", "seed"))
locust.events.test_stop.add_listener(lambda environment, **_: send(environment, "/early", "audit"))

@locust.events.init.add_listener
def add_late(environment, **_):
    environment.events.test_stop.add_listener(lambda **_: send(environment, "{path}", "audit"))
"""
LOAD = ("-u2", "-r2", "-t2s", "--threshold=fail_ratio<0.1%")
LIMITS = ("count{seed}>0", "count{audit}>0", "fail_ratio{audit}<1%", "max{audit}<20s", "p95{seed}<20s")
further, extended = pytest.mark.further, pytest.mark.extended


@pytest.mark.parametrize(
    ("way", "workers", "path"),
    [
        pytest.param("run", 0, "/fine", marks=further),
        pytest.param("run", 1, "/broken", marks=further),
        pytest.param("locust", 0, "/broken", marks=extended),
        pytest.param("processes", 2, "/fine", marks=extended),
    ],
)
def test_a_named_limit_counts_those_of_every_process(tmp_path, way, workers, path):
    options = [*LOAD, *(f"--threshold={limit}" for limit in LIMITS)]
    options += [f"--workers={workers}"] if workers and way == "run" else []
    done, contents, _ = run(tmp_path, SCRIPT.format(path=path), *options, way=way)
    again = subprocess.run([sys.executable, "-m", "swarmproof", "check", contents.run.path], check=False, timeout=100)
    log, is_healthy = (tmp_path / "log").read_text(), path == "/fine"
    assert done.returncode == again.returncode == (0 if is_healthy else 4), done.stdout + done.stderr
    assert log.count(path) == 1 + workers
    audits = log.count("/early") + log.count(path)
    for found in (contents, read_contents(contents.run)):
        assert held(found) == [True, True, True, is_healthy, True, True]
        assert figures(found)[1:4] == [log.count("/seed"), audits, log.count("/broken") / audits]


@extended
def test_a_failure_that_no_limit_names_is_noted(tmp_path):
    done, contents, _ = run(tmp_path, SCRIPT.format(path="/broken"), *LOAD)
    assert done.returncode == 0
    assert FAILED_REQUESTS in [ruling.kind for ruling in contents.result.rulings]
    assert "fail_ratio{GET audit}" in " ".join(done.stdout.split())

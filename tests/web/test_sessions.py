"""Several tests in one web UI: edits, resets, and what one test leaves to the next."""

import csv
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import requests

from swarmproof.records.run.observations import read_observations
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun
from tests.web.page_actions import WITHIN_S

SCENARIO = str(Path(__file__).with_name("session_scenario.py"))
LIMIT = ("--threshold", "p50<1s")


class Session:
    def __init__(self, run: RealRun) -> None:
        self.run, self.folder, self.url = run, run.folder, run.web_url

    def get(self, path: str) -> requests.Response:
        return requests.get(self.url + path, timeout=WITHIN_S)

    def post(self, path: str, **form: Any) -> requests.Response:
        return requests.post(self.url + path, form, timeout=WITHIN_S)

    def swarm(self, **form: Any) -> bool:
        return bool(self.post("/swarm", **{"user_count": 2, "spawn_rate": 9} | form).json()["success"])

    def live(self) -> Any:
        return self.get("/swarmproof/live").json()

    def wait_for_requests(self) -> RunDirectory:
        wait_until(lambda: (now := self.live())["state"] == "running" and now["total"]["count"], "requests", WITHIN_S)
        return RunDirectory((self.folder / "runs/latest").resolve())

    def verdict(self) -> str:
        def final() -> str:
            now = self.get("/swarmproof/standing").json()
            assert now["verdict"] != "not judged"
            return str(now["verdict"]) if now["final"] else ""

        return wait_until(final, "the verdict", WITHIN_S, poll_s=0.1)

    def exit_code(self) -> int:
        self.run.main.signal(signal.SIGINT)
        return self.run.wait().returncode


@contextmanager
def session(folder: Path, command: str = "locust", workers: int = 0) -> Iterator[Session]:
    with RealRun(folder) as run:
        run.start(SCENARIO, *LIMIT, command=command, rate=None, web=True, expect_workers=workers)
        yield Session(run)


@pytest.mark.extended
def test_edits_take_effect_or_are_refused_and_a_reset_hides_no_request(tmp_path: Path) -> None:
    with session(tmp_path) as ui:
        assert ui.swarm(rate="10", run_time="1h")
        run = ui.wait_for_requests()
        for field in ("rate=20", "rate=", "threshold=", "host=http://127.0.0.2", "run_time=9s", "spawn_rate=0"):
            assert not ui.swarm(colour="refused", **dict([field.split("=")])), field
        assert ui.post("/stats/reset").ok
        assert ui.swarm(user_count=3, colour="blue", rate="10", threshold=LIMIT[1], run_time="60m")
        wait_until(lambda: "blue" in (tmp_path / "truth").read_text() and ui.live()["users"] == 3, "the edit", WITHIN_S)
        ui.post("/stop")
        assert ui.verdict() == "valid"
        rows = csv.DictReader(ui.get("/swarmproof/percentiles.csv").text.splitlines())
        counts = {row["Operation"]: int(row["# ended"]) for row in rows}
        truth = (tmp_path / "truth").read_text().split()
        assert set(truth) == {"red", "blue"}
        assert [counts.get(f"clock {name}") for name in ("red", "blue")] == [truth.count("red"), truth.count("blue")]
        assert [one.kind for one in read_observations(run)] == ["statistics reset"]
        assert not read_run_info(run).load.ended_by_script

        # The verdict does not stand for a test that is stopped before it begins.
        (tmp_path / "hold-start").touch()
        assert ui.swarm()
        wait_until((tmp_path / "hold-start.reached").exists, "the listener", WITHIN_S)
        ui.post("/stop")
        assert not ui.get("/swarmproof/standing").json()["final"]
        assert 'verdict="valid"} 1' not in ui.get("/metrics").text
        assert ui.exit_code() == 2


@pytest.mark.extended
@pytest.mark.parametrize("command", ["locust", "run"])
def test_a_start_waits_for_the_verdict_and_inherits_nothing(tmp_path: Path, command: str) -> None:
    with session(tmp_path, command) as ui, ThreadPoolExecutor() as pool:
        (hold := tmp_path / "hold-stop").touch()
        assert ui.swarm(run_time="4s", colour="failing")
        first = ui.wait_for_requests()
        assert ui.swarm(user_count=3)  # the run time continues
        wait_until((tmp_path / "hold-stop.reached").exists, "the end of the run time", WITHIN_S)
        assert ui.live()["standing"]["verdict"] == "being judged"
        start = pool.submit(ui.swarm, colour="red")
        hold.unlink()
        assert start.result()
        assert first.file("verdict.json").exists()
        second = ui.wait_for_requests()
        ui.post("/stop")
        assert (ui.verdict(), read_run_info(second).load.run_time_s) == ("valid", None)
        if command == "locust":
            codes = [read_run_info(run).to_json()["load"]["locust_exit"].get("code", 0) for run in (first, second)]
            assert (codes, ui.exit_code()) == ([7, 0], 7)


@pytest.mark.extended
def test_a_lost_worker_and_a_rate_belong_to_their_own_test(tmp_path: Path) -> None:
    with session(tmp_path, workers=1) as ui:
        assert not ui.swarm()
        ui.run.add_worker(SCENARIO)
        victim = ui.run.add_worker(SCENARIO)
        wait_until(lambda: 'workers{state="ready"} 2' in ui.get("/metrics").text, "the workers", WITHIN_S)
        assert ui.swarm(rate="10")
        first = ui.wait_for_requests()
        victim.kill()
        wait_until(lambda: "workers_lost_total 1" in ui.get("/metrics").text, "the loss", WITHIN_S)
        ui.post("/stop")
        assert ui.verdict() == "harness error"
        assert ui.swarm(rate="")
        second = ui.wait_for_requests()
        ui.post("/stop")
        assert ui.verdict() == "valid"
    assert [len(read_run_info(run).load.lost_workers) for run in (first, second)] == [1, 0]
    assert not read_run_info(second).load.due


@pytest.mark.extended
def test_a_test_outlives_the_restart_of_its_only_worker(tmp_path: Path) -> None:
    with session(tmp_path, workers=1) as ui:
        first = ui.run.add_worker(SCENARIO)
        wait_until(lambda: 'workers{state="ready"} 1' in ui.get("/metrics").text, "the worker", WITHIN_S)
        assert ui.swarm()
        run = ui.wait_for_requests()
        first.stop(WITHIN_S)
        second = ui.run.add_worker(SCENARIO)
        wait_until(lambda: list(run.latency_dir.glob(f"worker-*-{second.pid}.*")), "its successor", WITHIN_S)
        second.stop(WITHIN_S)
        ui.post("/stop")
        assert ui.verdict() in ("valid", "unknown")  # the gap may be over a tenth of the load
        wait_until(lambda: ui.get("/stats/requests").json()["state"] == "stopped", "the stop", WITHIN_S)
    load = read_run_info(run).load
    assert (len(load.worker_counts), list(load.lost_workers)) == (2, [])

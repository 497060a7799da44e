"""`locust` without `-f` in the checkout: headless, in the web UI and with workers, to a verdict."""

import ast
import csv
import inspect
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest
import requests

from swarmproof.commands import main_job
from swarmproof.load.fleet.distributed.loopback_targets import loopback_ports
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from tests.locustfiles.main_job_runs import WITHIN_S, assert_brief, assert_valid, wait_for_load
from tests.support.processes import ROOT, ServerProcess, wait_until
from tests.support.real_runs import RealRun, real_run

Locust = Callable[..., RealRun]
#: Enough for writes just before the kill. Without a rate, the job takes most of a core.
RATE = 200


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    return RunDirectory(tmp_path / "run")


@pytest.fixture
def locust(run: RunDirectory) -> Iterator[Locust]:
    with RealRun(ROOT, env={"SWARMPROOF_RUN_DIR": str(run.path)}) as live:

        def start(line: str = "", rate: int | None = RATE, **way: Any) -> RealRun:
            live.start(None, *line.split(), command="locust", rate=rate, **way)
            return live

        yield start


def assert_ended(processes: list[psutil.Process]) -> None:
    def runs(process: psutil.Process) -> bool:
        with suppress(psutil.NoSuchProcess):
            return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
        return False

    assert len(processes) >= 8  # seven servers and Locust
    wait_until(lambda: not any(map(runs, processes)), "every process to end", 30)


def test_loopback_ports_are_found_in_any_address() -> None:
    addresses = ["kv://127.0.0.1:1,db:2,localhost:3", "redis://a:b@[::1]:4/0", "http://shop:5", "", "6"]
    assert loopback_ports(addresses) == [1, 3, 4]


@pytest.mark.extended
def test_ctrl_c_during_the_failover_gives_a_verdict_and_leaves_nothing(locust: Locust, run: RunDirectory) -> None:
    live = locust("-u 20 -t 30s")
    wait_until(lambda: any(fault.took_effect for fault in read_faults(run)), "the kill", WITHIN_S)
    started = psutil.Process(live.main.pid).children(recursive=True)
    assert_valid(run, kills=1, exit_code=live.stop().returncode)
    assert max(line["users"] for line in ProgressReader(run).read_new()) == 20
    assert run.read_json(RUN_JSON)["locust_settings"] == {"applied": ["run-dir (SWARMPROOF_RUN_DIR)"], "ignored": []}
    assert_ended(started)


@pytest.mark.extended
def test_sigterm_gives_a_verdict_and_is_not_called_ctrl_c(locust: Locust, run: RunDirectory) -> None:
    live = locust("-u 20 -t 300s", rate=None)
    wait_for_load(run)
    assert_valid(run, kills=0, exit_code=live.stop(signal.SIGTERM).returncode)
    assert run.read_json(VERDICT_JSON)["not_checked"]
    assert "Ctrl-C" not in live.stdout()


@pytest.mark.extended
def test_a_host_that_no_user_speaks_to_is_refused(locust: Locust, run: RunDirectory) -> None:
    assert locust("-H http://127.0.0.1:1").finish().returncode == 3
    assert not run.path.exists()


@pytest.mark.extended
def test_the_users_own_locustfile_outranks_the_main_job(tmp_path: Path) -> None:
    for name in ("pyproject.toml", "locustfiles"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "locustfile.py").write_text("raise SystemExit(42)")
    assert real_run(tmp_path, None, "--list", command="locust", rate=None).returncode == 42


@pytest.mark.extended
def test_a_given_host_is_loaded_and_a_missed_threshold_is_the_exit_code(locust: Locust, run: RunDirectory) -> None:
    with ServerProcess("envelope") as server:
        options = f"--threshold p99<1us --csv {run.path.parent}/own"
        code = locust(f"-u 2 -t 2 -H tcp://127.0.0.1:{server.port} {options}").finish().returncode
    assert code == run.read_json(VERDICT_JSON)["exit_code"] == 4
    assert run.read_json(RUN_JSON)["targets"] == []
    assert (run.path.parent / "own_stats.csv").exists()


@pytest.mark.extended
def test_sigkill_leaves_nothing(locust: Locust, run: RunDirectory) -> None:
    live = locust("-u 20 --processes 2")
    wait_for_load(run)
    started = psutil.Process(live.main.pid).children(recursive=True)
    live.main.signal(signal.SIGKILL)
    assert_ended(started)


@pytest.mark.extended
@pytest.mark.usefixtures("without_details")
def test_master_and_workers(locust: Locust, run: RunDirectory) -> None:
    live = locust("-u 20 -t 10s", expect_workers=2)
    workers = [live.add_worker(None) for _ in range(2)]
    result = live.finish()
    assert_valid(run, kills=1, exit_code=result.returncode)
    assert [worker.wait(WITHIN_S) for worker in workers] == [0, 0]
    assert_brief(result)


@pytest.mark.extended
def test_reset_stats_leaves_the_same_ramp_out_of_every_table(locust: Locust, run: RunDirectory) -> None:
    own = run.path.parent / "own"
    locust(f"-u 6 -r 2 -t 6s --reset-stats --processes 2 --csv {own} MixedEnvelope", rate=None).finish()
    of_locust = csv.DictReader(Path(f"{own}_stats.csv").read_text().splitlines())
    ours = csv.DictReader(run.file("requests.csv").read_text().splitlines())
    counts = Counter({f"{row['Type']} {row['Name']}": int(row["Request Count"]) for row in of_locust if row["Type"]})
    assert Counter({row["operation"]: int(row["count"]) for row in ours}) == counts
    assert 0 < counts.total() < LatencyStore.load(run).summary().count


def judged(live: RealRun, before: str = "") -> dict[str, Any]:
    def page() -> Any:
        now = live.request("swarmproof/live")
        return now["report"] and now["run"] != before and now

    return live.wait_for(page, "a verdict")


@pytest.mark.extended
def test_two_tests_in_the_web_ui(locust: Locust, run: RunDirectory) -> None:
    live = locust("--processes 2", web=True)
    live.wait_for(lambda: len(live.request("stats/requests").get("workers", ())) == 2, "the workers")
    form = {"user_count": 20, "spawn_rate": 20, "host": "kv://127.0.0.1:1"}
    assert requests.post(f"{live.web_url}/swarm", form, timeout=60).status_code == 400
    form = {"user_count": 20, "spawn_rate": 20, "kv_host": "kv://127.0.0.1:1"}
    assert "--kv-host" in requests.post(f"{live.web_url}/swarm", form, timeout=60).json()["message"]
    live.swarm(20, run_time="10m")
    wait_for_load(run)
    live.press("stop")
    judged(live)
    assert_valid(run, kills=0)
    assert run.read_json(RUN_JSON)["interrupted"]

    live.swarm(20, run_time="9s", threshold="p99<1us")
    page = judged(live, before=run.path.name)
    second = RunDirectory(run.path.parent / page["run"])
    assert_valid(second, kills=1)
    assert not second.read_json(RUN_JSON)["interrupted"]
    assert second.read_json(RUN_JSON)["origin"] == run.read_json(RUN_JSON)["origin"]
    assert page["standing"]["class"] == "doubtful"
    codes = {one.read_json(VERDICT_JSON)["exit_code"] for one in (run, second)}
    assert live.main.stop(WITHIN_S) == (2 if 2 in codes else 4)


@pytest.mark.extended
def test_the_supervisor_does_not_import_locust() -> None:
    nodes = ast.walk(ast.parse(inspect.getsource(main_job).replace("lazy from", "from")))
    imports = [ast.unparse(node) for node in nodes if isinstance(node, ast.Import | ast.ImportFrom)]
    subprocess.run([sys.executable, "-c", "\n".join([*imports, "assert 'locust' not in sys.modules"])], check=True)


@pytest.mark.extended
def test_the_partition_button_cuts_the_leader_off(locust: Locust) -> None:
    """The nodes report their terms themselves. One message from the others would raise the old leader's."""
    ui = locust("MixedRaftKv", rate=None, web=True)
    ui.swarm(2, rate="20", run_time="1h")

    def live() -> Any:
        return ui.request("swarmproof/live")

    def act(**body: str) -> None:
        address = f"{ui.web_url}/swarmproof/act"
        requests.post(address, json=body, headers={"X-Swarmproof": "1"}, timeout=60).raise_for_status()

    def behind() -> list[str]:
        terms = {node["name"]: node["term"] for node in live()["nodes"]}
        return [name for name, term in terms.items() if not all(terms.values()) or term < max(terms.values())]

    wait_until(lambda: live()["phase"], "the load", WITHIN_S, poll_s=0.3)
    act(action="partition", target="leader")
    victim = live()["faults"][0]["target"]
    wait_until(lambda: behind() == [victim], "an election without the old leader", WITHIN_S, poll_s=0.3)
    count = live()["total"]["count"]
    wait_until(lambda: live()["total"]["count"] > count + 20, "requests to the majority", WITHIN_S, poll_s=0.3)
    assert victim in behind()
    act(action="heal")
    wait_until(lambda: not behind(), "the old leader to learn the term", WITHIN_S, poll_s=0.3)


@pytest.mark.extended
@pytest.mark.parametrize(("picked", "verdict"), [("MixedEnvelope", "unknown"), ("MixedRaftKv", "valid")])
def test_the_kill_counts_only_if_a_picked_class_loads_the_cluster(locust: Locust, picked: str, verdict: str) -> None:
    live = locust("--class-picker", rate=40, web=True)
    live.swarm(4, user_classes=picked)
    live.wait_for_heals()
    live.after(40, live.requests)
    assert live.stop().check("targets")["verdict"] == verdict

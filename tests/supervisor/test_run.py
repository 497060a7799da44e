"""`swarmproof run`: from a plan to a verdict, and every way in which a run can end."""

import csv
import json
import os
import re
import signal
import urllib.request
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from swarmproof.faults.scheduling.probe import PROBE_KEY
from swarmproof.records.histories.operations import read_operations
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RUN_JSON
from swarmproof.supervisor.plan.built_in import plan_files
from tests.supervisor.latest_runs import latest
from tests.support.console import assert_exit
from tests.support.programs import swarmproof
from tests.support.real_runs import RealRun, Result, real_run

FILES = ("run.json", "verdict.json", "report.html", "junit.xml", "latency.hlog", "requests.csv", "progress.jsonl")


@pytest.fixture
def live(tmp_path: Path) -> Iterator[RealRun]:
    with RealRun(tmp_path) as run:
        yield run


def start(live: RealRun, *arguments: Any, requests: int = 100, **options: Any) -> None:
    live.start(*arguments, until_stopped=True, **options)
    live.after(requests, live.requests)


def child_with(live: RealRun, words: str) -> psutil.Process:
    children = psutil.Process(live.main.pid).children(recursive=True)
    return next(child for child in children if words in " ".join(child.cmdline()))


@pytest.mark.extended
def test_a_cluster_that_loses_its_leader_twice_is_judged_valid(tmp_path: Path) -> None:
    faults = [f"--fault=kill leader after {count} operations restart 1s" for count in (600, 1800)]
    plan = plan_files()["raft-failover"].read_text().partition("[[fault]]")[0].replace('run_time = "60s"', "")
    (tmp_path / "mine.toml").write_text(f"{plan}[evidence]\nrecovery_within_s = 4\n")
    done = real_run(tmp_path, "mine.toml", *faults, users=6, rate=300)
    assert_exit(done, 0)
    verdict = "verdict UNKNOWN" if done.returncode else "verdict VALID"
    assert verdict in done.stdout
    assert (
        len(
            re.findall(
                r"leads term \d+ after [\d.]+ s; (?:first acknowledged write|probe write acknowledged) after",
                done.stdout,
            )
        )
        == 4
    )
    run = latest(tmp_path)
    assert all(run.file(name).stat().st_size for name in FILES)
    records = read_faults(run)
    assert [record.took_effect for record in records] == [True, True]
    operations = list(read_operations(run))
    final = [operation for operation in operations if operation.final]
    keys = {operation.key for operation in operations}
    keys.remove(PROBE_KEY)  # written, and never read back
    assert {(o.key, o.node) for o in final if o.status == "ok"} == {(key, node) for key in keys for node in (1, 2, 3)}
    facts = run.read_json(RUN_JSON)
    assert facts["final_reads"]["raft"] == {"keys": len(keys), "nodes": dict.fromkeys(("n1", "n2", "n3"), len(keys))}
    assert facts["plan"]["load"]["users"] == 6
    assert (facts["planned_faults"], facts["exit"]) == (2, done.returncode)
    assert not list(run.nodes_dir.glob("*.secret"))

    checked = swarmproof("check", "runs/latest", directory=tmp_path)
    assert checked.returncode == done.returncode
    exported = swarmproof("export", "runs/latest", "-o", "-", directory=tmp_path)
    assert len(exported.stdout.splitlines()[1:]) == sum(not one.key.startswith(PROBE_KEY) for one in operations)
    history = tmp_path / "history.jsonl"
    history.write_text(exported.stdout)
    assert swarmproof("check", "history.jsonl", directory=tmp_path).returncode == 0
    run.file("report.html").unlink()
    assert verdict in swarmproof("report", "runs/latest", directory=tmp_path).stdout
    assert run.file("report.html").stat().st_size


@pytest.mark.extended
def test_a_fault_that_is_never_due_makes_the_verdict_unknown(tmp_path: Path) -> None:
    done = real_run(tmp_path, "envelope", "-t", "3s", "--fault", "kill envelope @60s")
    assert done.returncode == 2, done.stdout + done.stderr
    assert "the load ended before it was due at 1 min" in done.stdout
    assert "verdict UNKNOWN" in done.stdout


@pytest.mark.extended
def test_a_threshold_that_aborts_ends_the_run_early_with_exit_code_4(tmp_path: Path) -> None:
    limit = "rate over 2s > 9999999 abort"
    done = real_run(tmp_path, "envelope", "-t", "300s", "-u", "2", "--threshold", limit)
    assert_exit(done, 4)
    run = latest(tmp_path)
    assert "rate over 2s is" in run.read_json(RUN_JSON)["load"]["aborted"]
    assert "the run was aborted because rate over 2s is" in done.stdout
    assert f'name="threshold {limit.replace("over 2s > ", "over 2s &gt; ")}"' in run.file("junit.xml").read_text()


def assert_open_load_is_issued(tmp_path: Path, *more: str) -> None:
    options = ("-t", "5s", "--rate", "0..200 in 2s then 200", "--arrivals", "poisson")
    done = real_run(tmp_path, "envelope", *options, *more)
    assert_exit(done, 0)
    load = latest(tmp_path).read_json(RUN_JSON)["load"]
    assert load["rate"] == "0..200 for 2s then 200"
    assert load["issued"] > 0
    assert load["dropped"] == 0


@pytest.mark.extended
def test_an_open_load_says_what_became_of_its_arrivals(tmp_path: Path) -> None:
    assert_open_load_is_issued(tmp_path)


@pytest.mark.extended
def test_quiet_prints_the_result_only(tmp_path: Path) -> None:
    done = real_run(tmp_path, "envelope", "-t", "3s", "--quiet", users=2)
    assert_exit(done, 0)
    assert done.stderr == ""
    assert done.stdout.startswith("operation ")
    assert "ready at" not in done.stdout


@pytest.mark.extended
def test_workers_share_the_load(tmp_path: Path) -> None:
    assert_open_load_is_issued(tmp_path, "--workers", "2")
    assert len(list(latest(tmp_path).latency_dir.glob("worker-*"))) == 2


@pytest.mark.extended
def test_ctrl_c_ends_the_load_early_and_still_gives_a_verdict(tmp_path: Path, live: RealRun) -> None:
    start(live, "raft-failover", "--fault", "pause follower after 100 operations", rate=100)
    live.wait_for(lambda: "SIGSTOP" in live.stdout(), "the fault")
    done = live.stop()
    text = done.stdout
    assert "report.html" in text
    assert "Ctrl-C: ending the load early" in text
    assert "final read of" in text
    assert done.returncode in (0, 2)  # the load may have been too short to show a recovery
    verdict = latest(tmp_path).read_json("verdict.json")
    assert "early end" in {finding["kind"] for finding in verdict["findings"]}
    assert latest(tmp_path).read_json(RUN_JSON)["interrupted"] is True


PACED_ECHO = """
from locust import constant
from swarmproof.locustfiles.envelope import Echo

Echo.wait_time = constant(0.05)
"""
ENDLESS_SHAPE = """
from locust import LoadTestShape, User, constant, task

class Endless(LoadTestShape):
    def tick(self):
        return 2, 2

class Visitor(User):
    wait_time = constant(0.1)

    @task
    def look(self):
        self.environment.events.request.fire(request_type="X", name="look", response_time=1, response_length=0)
"""


@pytest.mark.extended
@pytest.mark.parametrize("workers", ["0", "2"])
def test_ctrl_c_during_a_load_shape_gives_a_verdict(workers: str, tmp_path: Path, live: RealRun) -> None:
    (tmp_path / "shape.py").write_text(ENDLESS_SHAPE)
    live.start("shape.py", "--workers", workers, rate=None)
    live.after(1, live.requests)
    done = live.stop()
    assert (done.returncode, "report.html" in done.stdout) == (0, True)
    assert latest(tmp_path).read_json(RUN_JSON)["interrupted"] is True


@pytest.mark.extended
def test_down_ends_a_run_like_ctrl_c(tmp_path: Path, live: RealRun) -> None:
    start(live, "envelope")
    assert swarmproof("down", directory=tmp_path).returncode == 0
    assert live.finish().returncode == 0


@pytest.mark.extended
@pytest.mark.parametrize(("number", "code"), [(signal.SIGTERM, 143), (signal.SIGKILL, -signal.SIGKILL)])
def test_a_run_that_is_terminated_or_killed_leaves_nothing(number: signal.Signals, code: int, live: RealRun) -> None:
    start(live, "raft-failover", workers=2, requests=10)
    live.fault("pause leader")
    assert live.stop(number).returncode == code


@pytest.mark.extended
def test_a_single_server_that_dies_by_itself_ends_the_run_with_a_sentence(tmp_path: Path, live: RealRun) -> None:
    start(live, "envelope")
    facts = latest(tmp_path).read_json(RUN_JSON)
    os.kill(facts["targets"][0]["members"][0]["pid"], signal.SIGKILL)
    done = live.finish()
    assert "envelope died: it was killed by SIGKILL" in done.stdout
    assert done.returncode in (1, 3)
    facts = latest(tmp_path).read_json(RUN_JSON)
    assert (facts["ending"]["cause"], len(facts["unexpected_deaths"])) == ("aborted", 1)


@pytest.mark.extended
def test_a_worker_that_is_lost_is_a_failure_of_the_harness(live: RealRun) -> None:
    start(live, "envelope", workers=2, requests=10)
    child_with(live, "--worker ").kill()
    progress = ProgressReader(live.directory)
    live.wait_for(lambda: any(line["lost_workers"] for line in progress.read_new()), "the loss")
    done = live.stop()
    assert done.returncode == 3
    assert "died during the run, and its unreported results are lost" in done.stderr


@pytest.mark.extended
def test_a_locustfile_that_cannot_be_imported_is_one_sentence(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text("import no_such_module\n")
    (tmp_path / "mine.toml").write_text(
        '[[target]]\nkind = "envelope"\n[load]\nlocustfile = "mine.py"\nrun_time = "3s"\n'
    )
    done = real_run(tmp_path, "mine.toml")
    assert done.returncode == 3
    assert done.stderr.startswith("error: line 1 of mine.py imports 'no_such_module', which is not installed")
    assert done.stderr.count("\n") == 1


@pytest.mark.extended
@pytest.mark.parametrize(
    ("load", "sentence"),
    [
        ('locustfile = "mixed"', "the scenario mixed needs a [[target]] of each kind; missing: f00d, websocket_echo"),
        ('locustfile = "raft_kv"', "the scenario raft_kv has no target; add a [[target]] of kind raft"),
        ('locustfile = "nothing"', "there is no scenario 'nothing'; the built-in ones are: envelope, f00d"),
    ],
)
def test_a_plan_that_cannot_be_run_is_one_sentence(load: str, sentence: str, tmp_path: Path) -> None:
    plan = f'[[target]]\nkind = "envelope"\n[load]\n{load}\nrun_time = "3s"\n'
    (tmp_path / "mine.toml").write_text(plan)
    done = real_run(tmp_path, "mine.toml")
    assert done.returncode == 3
    assert done.stderr.startswith(f"error: {sentence}"), done.stderr


@pytest.mark.extended
def test_a_plan_without_a_run_time_asks_for_one(tmp_path: Path) -> None:
    (tmp_path / "mine.toml").write_text('[[target]]\nkind = "envelope"\n[load]\nlocustfile = "envelope"\n')
    done = real_run(tmp_path, "mine.toml")
    assert done.returncode == 3
    assert "the plan has no run_time" in done.stderr


@pytest.mark.extended
def test_the_web_ui_is_served_and_the_run_ends_with_ctrl_c(live: RealRun) -> None:
    live.start("envelope", "-t", "300s", "--web")  # the run chooses the port
    address = live.wait_for(lambda: re.search(r"web UI at (http://\S+);", live.stdout()), "the address")[1]

    def answers() -> bool:
        with suppress(OSError), urllib.request.urlopen(address, timeout=5) as reply:
            return bool(reply.status == 200)
        return False

    live.wait_for(answers, "the web UI")
    assert live.stop().returncode in (2, 3)  # no load, no verdict


@pytest.mark.extended
def test_faults_can_be_struck_by_hand_during_a_run(tmp_path: Path, live: RealRun) -> None:
    (tmp_path / "paced.py").write_text(PACED_ECHO)  # under a rate, the users would make up for the pause
    plan = {"target": [{"kind": "envelope"}], "load": {"locustfile": "paced.py"}}
    start(live, plan, users=10, rate=None, requests=700)
    struck = swarmproof("fault", "pause", "envelope", "--for", "2500ms", directory=tmp_path)
    assert struck.returncode == 0, struck
    assert "load: " in swarmproof("status", directory=tmp_path).stdout
    live.wait_for_heals()
    live.after(800, live.requests)
    done = live.stop()
    assert_exit(done, 0)
    (record,) = read_faults(latest(tmp_path))
    assert (record.kind, record.chosen, record.took_effect) == ("pause", "envelope", True)
    with latest(tmp_path).file("outages.csv").open() as file:
        (row,) = csv.DictReader(file)
    assert (row["failed"], row["unknown"], row["source"]) == ("0", "0", "seconds"), row
    assert int(row["delayed"]) > 0, "every user waited out the pause"
    assert int(row["lost_operations"]) > 100
    assert float(row["worst_client_gap_s"]) >= 1, "a whole second of the two and a half"
    assert 0 < float(row["detection_s"]) <= 3
    assert "delayed" in latest(tmp_path).file("report.html").read_text()
    assert f"outages first error or silence within {float(row['detection_s']):.2f} s" in done.stdout


def until_healed(folder: Path, plan: str, faults: int) -> Result:
    with RealRun(folder) as run:
        run.start(plan, rate=100, until_stopped=True)
        run.wait_for_heals(faults)
        return run.stop()


@pytest.mark.further
def test_a_link_that_repeats_replies_is_convicted_and_errors_on_request_are_seen(tmp_path: Path) -> None:
    load = '[load]\nlocustfile = "{}"\nusers = 4\nspawn_rate = 4\n'
    (tmp_path / "doubled.toml").write_text(
        '[[target]]\nkind = "envelope"\n'
        + load.format("envelope")
        + '[[fault]]\nkind = "link"\ntarget = "envelope"\ntoxics = ["duplicate=50%"]\n'
        + 'after_operations = 20\nfor = "3s"\n'
    )
    done = until_healed(tmp_path, "doubled.toml", 1)
    assert done.returncode == 1, done
    assert "duplicate reply" in done.stdout
    (record,) = read_faults(latest(tmp_path))
    assert record.took_effect
    assert "operations were done (20 required)" in record.why

    (tmp_path / "errors.toml").write_text(
        '[[target]]\nkind = "websocket_rpc"\n'
        + load.format("websocket_rpc")
        + '[[fault]]\nkind = "rpc-errors"\ntarget = "websocket_rpc"\nshare = "50%"\n'
        + 'after_operations = 100\nfor = "1s"\n'
        + '[[fault]]\nkind = "disconnect"\ntarget = "websocket_rpc"\nafter_operations = 300\n'
    )
    (tmp_path / "runs/latest").unlink()
    until_healed(tmp_path, "errors.toml", 2)
    cut, burst = sorted(read_faults(latest(tmp_path)), key=lambda fault: fault.kind)
    assert burst.took_effect, burst
    assert "answers 50% of the calls with an error" in burst.observed
    assert cut.observed == "4 connections were reset"


@pytest.mark.extended
def test_a_node_that_dies_by_itself_is_an_effect_without_a_fault(tmp_path: Path, live: RealRun) -> None:
    start(live, "raft-failover", users=4, requests=40)
    child_with(live, "swarmproof.servers.raft --id 2 ").send_signal(signal.SIGSEGV)
    live.wait_for(lambda: "n2 died: it was killed by SIGSEGV" in live.stdout(), "the death")
    live.after(100, live.requests)
    assert live.stop().returncode == 2
    verdict = json.loads(latest(tmp_path).file("verdict.json").read_text())
    assert verdict["verdict"] == "unknown"
    (check,) = [check for check in verdict["checks"] if check["name"] == "services"]
    assert "n2 died: it was killed by SIGSEGV" in check["reason"]

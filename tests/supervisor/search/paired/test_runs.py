"""`swarmproof compare` with two real builds. The truth is in the servers' logs."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.judge.kinds import DIFFERENT_LOAD, OUTAGE, SILENCE
from swarmproof.records.run.load_kinds import EARLY_END
from swarmproof.records.run.phases import COMPARED
from swarmproof.records.run.run_info import RunInfo, read_run_info
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until
from tests.support.real_runs import LOOPBACK, RealRun, count_in

SERVER = str(Path(__file__).with_name("server.py"))
SIDES = ("base", "new")
SCRIPT = """
from locust import FastHttpUser, between, task

class Visitor(FastHttpUser):
    wait_time = between(0.1, 0.3)

    @task
    def a(self):
        self.client.get("/a")

    @task
    def b(self):
        self.client.get("/b")
"""
#: Far from the 0% of an unchanged name and the many times of a changed one, even on a busy machine.
GATE = ("--fail-if", "p50{*} > +100%")


@pytest.fixture
def run(tmp_path):
    (tmp_path / "script.py").write_text(SCRIPT)
    with RealRun(tmp_path) as real:
        yield real


def serve(run: RealRun, *delays_s: float, busy_s: float = 0, prefix=()) -> list[str]:
    """Start the two builds, and return the options that name them."""
    ports = free_ports(2)
    for side, port, delay_s in zip(SIDES, ports, delays_s, strict=True):
        run.python(SERVER, str(port), str(run.folder / f"{side}.log"), str(delay_s), str(busy_s), prefix=prefix)
        wait_until(lambda port=port: accepts(LOOPBACK, port), "the server")
    return [f"--base=http://{LOOPBACK}:{ports[0]}", f"--host=http://{LOOPBACK}:{ports[1]}"]


def write_plans(run: RealRun, *delays_s: float, waits_s: tuple[float, float] = (0, 0)) -> None:
    for side, delay_s, wait_s in zip(SIDES, delays_s, waits_s, strict=True):
        command = [sys.executable, SERVER, "{port}", str(run.folder / f"{side}.log"), str(delay_s)]
        target = {"kind": "command", "command": command, "before": f"sleep {wait_s}"}
        load = {"locustfile": "script.py", "users": 8}
        (run.folder / f"{side}.toml").write_text(dump_toml({"target": [target], "load": load}))


def served(run: RealRun, side: str) -> list[float]:
    return [float(line.split()[0]) for line in (run.folder / f"{side}.log").read_text().splitlines()]


def stored(run: RealRun, side: str) -> RunDirectory:
    return RunDirectory(run.directory.path.with_name(side))


def info_of(run: RealRun, side: str) -> RunInfo:
    return read_run_info(stored(run, side))


def assert_ordinary(run: RealRun, side: str) -> None:
    """The run passed, has the server's requests, and has no remark on its end or its pauses."""
    assert info_of(run, side).to_json()["exit"] == 0
    verdict = stored(run, side).read_json(VERDICT_JSON)
    assert not {EARLY_END, SILENCE, OUTAGE, DIFFERENT_LOAD} & {one["kind"] for one in verdict["observations"]}
    summary = read_contents(stored(run, side)).latency.summary()
    assert summary.count <= len(served(run, side)) <= summary.count + 8  # some were cut off at the end


def assert_turns(run: RealRun) -> None:
    """Nearly all requests arrived in their own side's turns."""
    for side, other in (SIDES, SIDES[::-1]):
        own, foreign = (
            sum(begin <= at_s * 1e9 < end for at_s in served(run, side) for begin, end in info.pairing.turns_ns)
            for info in (info_of(run, side), info_of(run, other))
        )
        assert own > 20
        assert foreign < own / 5


@pytest.mark.further
def test_healthy_builds_start_together(run):
    """No limit can be decided in so short a time, so the result does not depend on the machine's noise."""
    write_plans(run, 0.02, 0.02, waits_s=(0, 1))
    run.start("base.toml", "new.toml", *GATE, "-t", "4s", "--json", command="compare")
    result = run.wait()
    assert result.returncode == 2
    assert [(one["limit"], one["outcome"]) for one in json.loads(result.stdout)["fail_if"]] == [(GATE[1], "unknown")]
    for side in SIDES:
        assert_ordinary(run, side)
    assert served(run, "base")[0] > info_of(run, "new").start_ns / 1e9  # it has waited for the other's server
    assert info_of(run, "base").pairing.id == info_of(run, "new").pairing.id != ""


@pytest.mark.extended
def test_a_bug_during_the_load_is_no_pass_and_leaves_both_verdicts(run):
    program = (
        "from swarmproof.report.comparison.sequential import SequentialGate; SequentialGate.look = None\n"
        "from swarmproof.commands.cli import main; main()"
    )
    words = "compare", "script.py", *serve(run, 0.02, 0.02), "-t", "5m", "--out", "runs"
    result = subprocess.run(
        [sys.executable, "-c", program, *words],
        cwd=run.folder,
        capture_output=True,
        encoding="utf-8",
        timeout=120,
        check=False,
    )
    assert (result.returncode, "TypeError" in result.stderr, "PASSED" in result.stdout) == (3, True, False)
    assert len(list(run.folder.glob(f"runs/*-compare-*/*/{VERDICT_JSON}"))) == result.stdout.count("the run is in") == 2


@pytest.mark.extended
def test_a_faster_build_passes_as_soon_as_that_is_known(run):
    run.start("script.py", *serve(run, 0.1, 0.02), *GATE, "-t", "1h", command="compare", users=8)
    assert run.wait().returncode == 0
    for side in SIDES:
        assert_ordinary(run, side)
        assert info_of(run, side).ending.cause == COMPARED


@pytest.mark.extended
def test_a_script_that_ignores_its_host_is_objected_to(run):
    base, host = serve(run, 0.02, 0.02)
    (run.folder / "script.py").write_text(SCRIPT.replace('"/', f'"{base.partition("=")[2]}/').replace("Fast", ""))
    run.start("script.py", base, host, "-t3s", "--json", command="compare", users=2)
    assert [one["limit"] for one in json.loads(run.wait().stdout)["fail_if"]][1:] == ["new host"]


@pytest.mark.further
def test_a_slower_build_fails_and_is_named(run):
    base, host = serve(run, 0.02, 0.5)
    base = base.replace("://", "://tester:hunter2hunter2@")
    run.start("script.py", base, host, *GATE, "-t1h", "--json", "--markdown=summary.md", command="compare", users=8)
    result = run.wait()
    assert result.returncode == 4
    (limit,) = json.loads(result.stdout)["fail_if"]
    assert [one["name"] for one in limit["names"] if one["outcome"] == "FAILED"] == ["GET /b"]
    assert all(option.rpartition(LOOPBACK)[2] in result.stderr for option in (base, host))
    assert "hunter2" not in result.console + (run.folder / "summary.md").read_text()
    for side in SIDES:
        assert_ordinary(run, side)
        assert info_of(run, side).ending.cause == COMPARED


@pytest.mark.extended
@pytest.mark.parametrize("load", [(), ("--rate=40",), ("--workers=2",), ("--rate=40", "--workers=2")], ids=str)
def test_turns_are_neither_an_outage_nor_missing_load(run, load):
    hosts = serve(run, 0.02, 0.02)
    limit = "rate > 25/s"  # 8 users send 36 a second in their turns, and half as many over the whole time
    run.start("script.py", *hosts, *GATE, *load, "--in-turns", "--threshold", limit, command="compare", users=8)
    assert run.wait().returncode == 0
    assert_turns(run)
    for side in SIDES:
        assert_ordinary(run, side)


@pytest.mark.extended
def test_builds_that_fill_their_core_take_turns(run):
    hosts = serve(run, 0.02, 0.02, busy_s=0.02, prefix=("taskset", "-c", str(min(os.sched_getaffinity(0)))))
    run.start("script.py", *hosts, *GATE, "-t", "30s", command="compare", users=8)
    assert run.wait().returncode in (0, 2)
    start_s = info_of(run, "new").load.start_ns / 1e9
    if 0.02 * sum(start_s + 1 < at_s < start_s + 7 for side in SIDES for at_s in served(run, side)) < 0.8 * 6:
        pytest.skip("other programs took the core")
    assert info_of(run, "new").pairing.in_turns
    assert_turns(run)


@pytest.mark.extended
@pytest.mark.parametrize(("delays_s", "code"), [((0.02, 0.2), 4), ((0.2, 0.02), 2)], ids=["new", "base"])
def test_a_side_that_misses_a_threshold_never_lets_it_pass(run, delays_s, code):
    limits = ("--fail-if", "p50{GET /a} > +100%", "--threshold", "p50{GET /b} < 150ms")
    run.start("script.py", *serve(run, *delays_s), *limits, command="compare", users=8)
    assert run.wait().returncode == code


@pytest.mark.extended
def test_the_load_goes_on_for_a_total_that_a_threshold_needs(run):
    run.start("script.py", *serve(run, 0.02, 0.02), *GATE, "--threshold", "count > 900", command="compare", users=8)
    assert run.wait().returncode == 0
    assert min(len(served(run, side)) for side in SIDES) > 900


@pytest.mark.extended
def test_no_load_begins_if_one_build_does_not_start(run):
    write_plans(run, 0.02, 0.02)
    plan = run.folder / "new.toml"
    plan.write_text(plan.read_text().replace("sleep 0", "false"))
    run.start("base.toml", "new.toml", command="compare")
    assert run.wait().returncode == 3
    assert not count_in(run.folder / "base.log")()


@pytest.mark.extended
@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_a_signal_leaves_no_process(run, number, code):
    write_plans(run, 0.02, 0.02)
    run.start("base.toml", "new.toml", command="compare")
    run.after(40, count_in(run.folder / "new.log"))
    assert run.stop(number).returncode == code

"""Real runs whose load processes are stopped by signals, computing or blocking calls."""

import os
import random
import signal
import sys
import time
from pathlib import Path

import pytest

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.pages.run_timeline import run_timeline
from swarmproof.report.reading import read_contents
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun, count_in

USERS = 6
SCRIPT = """
import os, pathlib, time
import gevent.monkey
from locust import between, task
from swarmproof import Ledger
from {module} import {client} as Base

orders = Ledger("orders", read=lambda client: client.get("/").json())
block, began = gevent.monkey.get_original("time", "sleep"), []

class Customer(Base):
    wait_time = between(0.05, 0.15)
    network_timeout = {timeout_s}

    def on_start(self):
        pathlib.Path(f"{{os.getpid()}}.pid").touch()

    @task
    def buy(self):
        with orders.write() as ref:
            reply = self.client.post("/", data=ref{options})
        began.append(ref)
        {then}
"""
PLAN = """
[[target]]
kind = "command"
name = "app"
command = ["{python}", "{server}", "{{port}}", "{folder}", "{mode}"]

[load]
locustfile = "customers.py"
users = {users}
spawn_rate = {users}
"""
CLIENTS = [("locust", "HttpUser"), ("swarmproof", "FastHttpUser"), ("locust", "FastHttpUser")]


def lines(path):
    return path.read_text().split() if path.exists() else []


def run(folder, *arguments, mode="healthy", client=0, timeout_s=30, then="", meanwhile=lambda: None, orders=0):
    """The load ends after so many further `orders`, or else by itself."""
    module, name = CLIENTS[client]
    options = f", timeout={timeout_s}" * (name == "HttpUser")
    (folder / "customers.py").write_text(
        SCRIPT.format(module=module, client=name, options=options, timeout_s=timeout_s, then=then)
    )
    server = Path(__file__).with_name("server.py")
    plan = PLAN.format(python=sys.executable, server=server, folder=folder, mode=mode, users=USERS)
    (folder / "plan.toml").write_text(plan)
    accepted = count_in(folder / "accepted")
    with RealRun(folder) as live:
        live.start("plan.toml", *arguments, rate=None, until_stopped=bool(orders))
        live.after(2 * USERS + 1, accepted)
        meanwhile()
        live.after(orders, accepted)
        result = live.stop() if orders else live.finish()
    return result.returncode, result.verdict, read_contents(result.directory)


def pause(folder, length_s, most=None):
    """Stop the processes that run users, and return the middle of the pause."""
    pids = [int(path.stem) for path in folder.glob("*.pid")][:most]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        middle_s = time.monotonic() + length_s / 2
        time.sleep(length_s)
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)
    return middle_s


def held(verdict):
    (check,) = (check for check in verdict["checks"] if check["name"] == "thresholds")
    return [row["holds"] for row in check["evidence"]["results"]]


@pytest.mark.further
@pytest.mark.extended(keep=["healthy-0", "lossy-0"])
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("mode", ["healthy", "lossy", "slow"])
def test_pauses_change_no_verdict(tmp_path, mode, seed):
    rng, middles_s = random.Random(f"{mode} {seed}"), []
    when = f"after {50 if mode == 'slow' or seed > 1 else 130} operations"
    fault = rng.choice([f"kill app {when} restart 1s", f"pause app {when} for 2s"])
    arguments = ["--fault", fault, *["--workers=2"] * (seed % 2), *["--rate=12"] * (seed > 1)]
    arguments += ["--threshold=p50<250ms", "--threshold=recovery<10s", "--threshold=fail_ratio before faults<1%"]

    def meanwhile():
        if seed == 0 or rng.random() < 0.5:
            middles_s.append(pause(tmp_path, 1))
        (directory,) = {path.resolve() for path in tmp_path.glob("runs/*/")}
        wait_until(lambda: read_faults(RunDirectory(directory)), "the fault", 60)
        time.sleep(rng.uniform(0, 1.8))
        middles_s.append(pause(tmp_path, rng.uniform(0.5, 1), most=rng.choice((1, 2))))

    code, verdict, contents = run(tmp_path, *arguments, mode=mode, client=seed % 3, meanwhile=meanwhile)
    assert (code, held(verdict)) == ({"healthy": 0, "lossy": 1, "slow": 4}[mode], [mode != "slow", True, True])
    lost = len({*lines(tmp_path / "accepted")} - {*lines(tmp_path / "kept")})
    # The fault and the end of the load each cut off the replies to some of those.
    assert lost - 2 * USERS <= contents.stored.ledgers["orders"].lost <= lost
    assert not contents.stored.check("liveness").facts.unplanned_outages
    drawn = run_timeline(contents)["stalls"]
    for at_s in middles_s:
        assert any(begin_s < contents.elapsed_s(int(at_s * 1e9)) < end_s for begin_s, end_s in drawn)


@pytest.mark.extended
@pytest.mark.parametrize("client", [0, 1])
def test_what_a_pause_could_explain_is_undecided(tmp_path, client):
    limits = ["--threshold=max<900ms", "--threshold=fail_ratio<=0", "--threshold=p50<600ms"]
    code, verdict, contents = run(
        tmp_path,
        *limits,
        *["--rate=12"] * client,  # without one, the times of swarmproof's users leave the pause out
        orders=90,
        mode="slow",
        client=client,
        timeout_s=0.8,
        then="assert reply.status_code == 200",
        meanwhile=lambda: pause(tmp_path, 1),
    )
    total = contents.latency.summary()
    assert (code, held(verdict)) == (2, [None, None if total.failed else True, True])
    assert (total.max_us > 900_000, run_timeline(contents)["outages"]) == (True, [])
    assert verdict["answers"]["data"]["value"] == "yes"


@pytest.mark.extended
@pytest.mark.parametrize("is_tolerated", [False, True])
@pytest.mark.parametrize("cause", ["overload", "blocking"])
def test_overload_and_blocking_clients_need_the_tolerance(tmp_path, cause, is_tolerated):
    compute = "end = time.monotonic() + 0.4\n        while time.monotonic() < end: pass"
    then = compute if cause == "overload" else "block(len(began) == 20)"
    orders = USERS if cause == "overload" else 180
    code, verdict, contents = run(tmp_path, *["--tolerate=lag"] * is_tolerated, then=then, orders=orders)
    assert code == (0 if is_tolerated else 2)
    assert [verdict["answers"][question]["value"] for question in ("replies", "data")] == ["yes", "yes"]
    assert ("customers.py" in contents.info.load.stalls.blocking_call) == (cause == "blocking")

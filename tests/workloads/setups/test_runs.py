"""Setups in each way of running, compared with the server's log."""

import signal
import sys
from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from tests.support.processes import ROOT

SCRIPT = Path(__file__).with_name("tenants.py")
#: The requests of a test whose second setup does not return.
WITHOUT_LOAD = ["open", "enrol", "close"]
PLAIN = """
from locust import FastHttpUser, LoadTestShape, constant, task
from swarmproof import setup

@setup
def tenant(client):
    return client.post("/open", expect=200).json()["id"], 7

class Customer(FastHttpUser):
    wait_time = constant(0.1)

    @task
    def order(self):
        self.client.post("/order", json=isinstance(tenant(), list), headers={"X-Tenant": tenant()[0]})
"""
SHAPE = """
class Brief(LoadTestShape):
    def tick(self):
        return (len(tenant()), 10) if self.get_run_time() < 3 else None
"""
#: Outlasts shortened limits of Locust and of the run time, first waiting and then blocking the event loop.
SLOW = """
import time, gevent.monkey, locust.runners
from swarmproof.load.locust_adapter import run_time

run_time.SETUP_WITHIN_S = locust.runners.MASTER_HEARTBEAT_TIMEOUT = 8

@setup
def slow():
    time.sleep(2)
    gevent.monkey.get_original("time", "sleep")(SECONDS)
"""


def write(run, text, name="script.py"):
    (run.folder / name).write_text(text)
    return name


def assert_enclosed(server, tests=1):
    """Each test has one tenant, whose setups precede all other requests and whose clean-ups follow the reads."""
    tokens = {entry["token"] for entry in server.requests("order")}
    assert len(tokens) == tests
    for token in tokens:
        names = server.names(token)
        assert (names[:2], names[-3:]) == (["open", "enrol"], ["orders", "expel", "close"])
        assert set(names[2:-3]) <= {"login", "order", "orders"}
        rows = [entry["body"] for entry in server.requests("login") if entry["token"] == token]
        assert len({row["number"] for row in rows}) == len(rows)
        assert {row["tenant"] for row in rows} == {token}


def assert_hidden(run, server, *texts):
    files = {path: path.read_bytes() for path in run.folder.glob("runs/*/**/*") if path.is_file()}
    for token in (entry["token"] for entry in server.requests("open")):
        assert not [text for text in texts if token in text]
        assert not [path for path, data in files.items() if token.encode() in data]


@pytest.mark.further
def test_a_plan_with_workers_and_a_fault(run, server):
    plan = f"""
        target = [{{kind = "command", name = "app", command = "{sys.executable} {server.program} {{port}}"}}]
        load = {{locustfile = "{SCRIPT}"}}
        fault = [{{kind = "kill", target = "app", at = "5s", restart_after = "200ms"}}]
    """
    run.start(write(run, plan, "plan.toml"), users=4, rate=None, workers=2)
    result = run.finish()
    assert result.returncode == 0
    assert_enclosed(server)
    assert len(server.requests("open")) == 1
    assert len({entry["body"]["pid"] for entry in server.requests("login")}) == 2
    assert run.read_json("run.json")["load"]["start_ns"] > server.requests("enrol")[0]["at_ns"]
    assert 0 < run.read_json("traffic.json")["setup_ns"] < server.requests()[0]["at_ns"]
    assert set(LatencyStore.load(result.directory).operations()) == {"POST /login", "POST /order/***"}
    assert_hidden(run, server, result.console)


@pytest.mark.further
@pytest.mark.extended(keep=["run-0"])
@pytest.mark.parametrize(("command", "workers"), [("run", 0), ("run", 1), ("locust", 0), ("locust", 1), ("try", 0)])
def test_a_failure_is_shown_and_starts_no_load(run, server, command, workers):
    write(run, "", "fail-enrol")
    run.start(SCRIPT, "--host", server.start(), *["-t", "1h"] * (command != "try"), command=command, workers=workers)
    result = run.wait()
    assert result.returncode == (1 if command == "try" else 3)
    assert server.names() == WITHOUT_LOAD
    for evidence in ("POST /enrol", '"gold"', "422", "quota exceeded for ***", "tenants.py:13"):
        assert evidence in result.console
    assert "Traceback" not in result.console
    assert "the tenant is" not in result.console
    assert_hidden(run, server, result.console)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("command", "workers", "number", "code"),
    [("run", 0, signal.SIGINT, 130), ("run", 1, signal.SIGTERM, 143), ("locust", 0, signal.SIGINT, 2)],
)
def test_a_signal_interrupts_a_setup_and_cleans_up(run, server, *, command, workers, number, code):
    write(run, "", "hold-enrol")
    run.start(SCRIPT, "--host", server.start(), "-t", "1h", command=command, workers=workers)
    run.wait_for(lambda: server.requests("enrol"))
    run.main.signal(number)
    assert run.wait().returncode == code
    assert server.names() == WITHOUT_LOAD


@pytest.mark.extended
def test_a_terminated_run_cleans_up(run, server):
    run.start(SCRIPT, "--host", server.start(), "-t", "1h", users=2, rate=None)
    run.after(10, server.orders)
    run.main.signal(signal.SIGTERM)
    assert run.wait().returncode == 143
    assert server.names()[-2:] == ["expel", "close"]


@pytest.mark.extended
@pytest.mark.parametrize("command", ["run", "locust"])
def test_a_failed_clean_up_does_not_pass_or_stop_the_others(run, server, command):
    write(run, "", "fail-expel")
    run.start(SCRIPT, "--host", server.start(), "-t", "4s", command=command, users=4, rate=None)
    result = run.wait()
    assert result.returncode == 2
    assert result.check("user code")["verdict"].lower() == "unknown"
    assert "quota exceeded" in result.console
    assert_enclosed(server)


@pytest.mark.extended
def test_a_late_worker_gets_the_values(run, server):
    run.start(SCRIPT, "--host", server.start(), command="locust", users=4, rate=None, expect_workers=1)
    run.add_worker(SCRIPT)
    run.after(5, server.orders)
    late = run.add_worker(SCRIPT)
    run.wait_for(lambda: late.popen.pid in {entry["body"]["pid"] for entry in server.requests("login")})
    run.after(50, server.orders)
    result = run.stop()
    assert result.returncode == 0
    assert_enclosed(server)
    assert_hidden(run, server, result.console, run.stdout(late), late.log())


@pytest.mark.extended
@pytest.mark.parametrize(("command", "workers", "code"), [("run", 0, 0), ("locust", 1, 2)])
def test_each_test_of_the_web_ui_is_set_up(run, server, command, workers, code):
    """Under plain Locust, a test that never began counts as unknown."""

    def is_idle():
        return server.names()[-1] == "close" and not run.request("swarmproof/live")["is_starting"]

    run.start(SCRIPT, "--host", server.start(), command=command, rate=None, workers=workers, web=True)
    for trouble in ("fail-enrol", None, "hold-enrol", None):
        before = len(server.names())
        if trouble:
            write(run, "", trouble)
        run.swarm(4)
        run.wait_for(lambda before=before: "enrol" in server.names()[before:])
        run.after(0 if trouble else 100, server.orders)
        if trouble != "fail-enrol":
            run.press("stop")
        run.wait_for(is_idle)
        assert ("quota exceeded" in run.request("swarmproof/live")["problem"]) == (trouble == "fail-enrol")
        if trouble:
            assert server.names()[before:] == WITHOUT_LOAD
            (run.folder / trouble).unlink()
    pages = [str(run.request(route)) for route in ("swarmproof/form", "swarmproof/live", "stats/requests", "logs")]
    result = run.finish()
    assert result.returncode == code
    assert_enclosed(server, tests=2)
    assert_hidden(run, server, result.console, *pages)


@pytest.mark.extended
def test_try_runs_the_setups_and_a_dry_run_does_not(run, server):
    url = server.start()
    run.start(SCRIPT, "--host", url, "-t", "1s", "--dry-run")
    assert (run.wait().returncode, server.names()) == (0, [])
    run.start(SCRIPT, "--host", url, "-v", command="try")
    result = run.wait()
    assert result.returncode == 0
    assert_enclosed(server)
    assert_hidden(run, server, result.console)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("command", "workers", "ending", "seconds"),
    [("locust", 0, "shape", 3), ("locust", 2, "time", 11), ("run", 0, "time", 91)],
)
def test_a_slow_setup_takes_nothing_from_the_load(run, server, *, command, workers, ending, seconds):
    """91 s exceed the supervisor's wait for the first load."""
    script = write(run, PLAIN + SLOW.replace("SECONDS", str(seconds)) + SHAPE * (ending == "shape"))
    options = ["-t", "3s"] * (ending == "time")
    run.start(script, "--host", server.start(), *options, command=command, users=2, rate=None, workers=workers)
    assert run.wait().returncode == 0
    opened, *orders = server.requests()
    assert {(entry["name"], entry["token"], entry["body"]) for entry in orders} == {("order", opened["token"], True)}
    assert orders[0]["at_ns"] > opened["at_ns"] + seconds * 1e9
    assert len(orders) > 2
    assert (run.folder / "runs").exists() == (command == "run")


@pytest.mark.extended
def test_a_worker_quits_if_its_master_dies_in_a_setup(run, server):
    script = write(run, PLAIN + SLOW.replace("SECONDS", "300"))
    run.start(script, "--host", server.start(), command="locust", rate=None, expect_workers=1)
    worker = run.add_worker(script)
    run.wait_for(server.names)
    run.main.signal(signal.SIGKILL)
    worker.wait(60)
    assert server.names() == ["open"]


@pytest.mark.extended
@pytest.mark.parametrize(("method", "code"), [("seats.book", 0), ("seats.bok", 3)])
def test_rpc_users_give_the_setup_their_client(run, method, code):
    script = f"""
from locust import task
from swarmproof import JsonRpcUser, setup

@setup
def seat(client):
    yield client.call("{method}", ["front"])
    assert "front" in str(client.call("seats.list"))

class Guest(JsonRpcUser):
    def on_connect(self):
        self.client.call("login", ["guest"])

    @task
    def look(self):
        self.client.call("seats.list", expect=lambda seats: seat()["ref"] in str(seats))
"""
    plan = f"""
        load = {{locustfile = "{write(run, script)}", run_time = "3s"}}
        [[target]]
        kind = "command"
        command = "{sys.executable} {ROOT / "examples/seats/server.py"} {{port}} {{data}}"
        host = "ws://127.0.0.1:{{port}}"
    """
    run.start(write(run, plan, "plan.toml"), users=2)
    result = run.wait()
    assert result.returncode == code
    assert ("seats.bok" in result.console) == bool(code)

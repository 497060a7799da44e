"""Whole runs with `swarmproof worker`. The truth is the log of the server."""

import secrets
import signal
import sys

import psutil
import pytest

from swarmproof.records.run.load_kinds import DIFFERENT_SCRIPT, MISSING_VARIABLE
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.sockets.ports import is_free
from tests.load.fleet.joining.machines import KEY, WITHIN_S
from tests.support.processes import wait_until

SERVER = """
import http.server, os, sys
print(os.environ, file=open("environment", "w"), flush=True)
log = open("served", "w", buffering=1)

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        log.write(self.path + "\\n")
        self.send_response(204)
        self.end_headers()

http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
PLAN = f"""
[[target]]
kind = "command"
name = "app"
command = "{sys.executable} server.py {{port}}"

[load]
locustfile = "locustfile.py"
host = "http://127.0.0.1:{{app.port}}"
users = 2
run_time = "2s"
env = {{ SHELF = "top-shelf" }}
options = {{ stop_timeout = 30 }}
"""
SCRIPT = """
import os, locust

class Reader(locust.HttpUser):
    wait_time = locust.constant(0.1)

    @locust.task
    def read(self):
        assert "SWARMPROOF_FLEET_KEY" not in os.environ
        self.client.get(PATH)
"""
EXTENSION = "from swarmproof.fleet import extension\n"


def start_run(machines, path, key=None, options="--expect-workers 1", *, head="", plan=""):
    script = head + SCRIPT.replace("PATH", path)
    machines.write("master", {"locustfile.py": script, "server.py": SERVER, "plan.toml": PLAN + plan})
    return machines.start("master", f"swarmproof run plan.toml --master-bind-port {machines.port} {options}", key)


def finish(machines, master, path, *, code=0, workers=1):
    exit_code = master.wait(WITHIN_S)
    run = RunDirectory.open(machines.folder / "master/runs/latest")
    verdict, served = run.read_json("verdict.json"), (machines.folder / "master/served").read_text().split()
    (account,) = [check["evidence"]["workers"] for check in verdict["checks"] if check["name"] == "load"]
    assert (exit_code, len(account)) == (code, workers)
    assert sum(worker["held"] for worker in account) == served.count(path) > 0
    return run


@pytest.mark.further
def test_a_worker_with_the_key_needs_only_the_address(machines):
    port, streams = machines.relay()
    worker = machines.start("worker", f"swarmproof worker 127.0.0.1:{port}", KEY + "\n")
    worker.wait_for_log("waiting", WITHIN_S)
    helper = "def item(): return open('data/item.txt').read(9) + open('.listed').read()"
    data = "marmalade" + secrets.token_hex(600_000)  # several pieces
    machines.write("master", {"shop/names.py": helper, "data/item.txt": data, ".listed": "-jar"})
    path = "f'/{os.environ[\"SHELF\"]}/{item()}'"
    master = start_run(machines, path, KEY, head="from shop.names import item", plan='files = [".listed"]')
    finish(machines, master, "/top-shelf/marmalade-jar")
    assert (worker.wait(WITHIN_S), machines.left_on("worker")) == (0, [])
    assert f"swarmproof worker {machines.address}" in master.log()
    words = b"marmalade", b"top-shelf", b"names.py", b"heartbeat", b"swarmproof", KEY.encode()
    assert sum(map(len, streams)) > 600_000
    assert not [word for word in words for stream in streams if word in stream]
    assert KEY not in master.log() + worker.log()
    assert not [file for file in machines.folder.rglob("*") if file.is_file() and KEY.encode() in file.read_bytes()]


@pytest.mark.extended
def test_workers_stay_for_the_next_script_and_join_local_ones(machines):
    host = "::1" if is_free(machines.port, "::1") else "127.0.0.1"
    address = f"[::1]:{machines.port}" if host == "::1" else machines.address
    worker = machines.start("worker", f"swarmproof worker {address} --stay --processes 2", KEY)
    options = f"--expect-workers 2 --master-bind-host {host}"
    finish(machines, start_run(machines, "'/first'", KEY, f"{options} --workers 1 -u 3"), "/first", workers=3)
    machines.write("master", {"unsent": ""})
    master = start_run(machines, "'/next' + 'x' * os.path.exists('UNSENT'.lower())", KEY, options)
    run = finish(machines, master, "/next", code=2, workers=2)
    assert run.read_json("run.json")["load"]["unsent_files"] == ["unsent"]
    assert (worker.stop(WITHIN_S), machines.left_on("worker")) == (143, [])


@pytest.mark.extended
def test_without_a_key_plain_and_stale_workers_are_refused_before_the_load(machines):
    machines.write("master", {"helper.py": "PAGE = '/new'"})
    master = start_run(machines, "helper.PAGE", head="import helper")
    machines.write("worker", {"helper.py": "PAGE = '/new'", "locustfile.py": SCRIPT.replace("PATH", "'/old'")})
    command = f"swarmproof worker {machines.address}"
    plain = machines.start("worker", f"locust -f - --worker --master-port {machines.port}")
    plain.wait(WITHIN_S)
    assert command in plain.log()
    assert command in master.wait_for_log("refused", WITHIN_S)
    stale = machines.start("worker", f"{command} -f locustfile.py")
    assert (stale.wait(WITHIN_S), "locustfile.py differs" in stale.log()) == (3, True)
    master.wait_for_log("locustfile.py differs", WITHIN_S)
    worker = machines.start("worker", f"{command} -- --loglevel WARNING")
    finish(machines, master, "/new")
    assert worker.wait(WITHIN_S) == 0


@pytest.mark.extended
@pytest.mark.parametrize(("options", "code"), [("", 2), ("--tolerate scripts", 0)])
def test_a_stale_script_under_plain_locust_runs_and_is_in_the_verdict(machines, options, code):
    machines.write("worker", {"locustfile.py": SCRIPT.replace("PATH", "'/old'") + EXTENSION})
    worker = machines.start("worker", f"locust --worker --master-port {machines.port}")
    run = finish(machines, start_run(machines, "'/new'", None, f"--expect-workers 1 {options}"), "/old", code=code)
    assert DIFFERENT_SCRIPT in {found["kind"] for found in run.read_json("verdict.json")["observations"]}
    assert "locustfile.py differs" in worker.log()


@pytest.mark.extended
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_a_signal_leaves_no_process_or_file(machines, number):
    machines.write("master", {"locustfile.py": SCRIPT + EXTENSION})
    master = machines.plain_master("--expect-workers 2", KEY)
    worker = machines.start("worker", f"swarmproof worker {machines.address}", KEY)
    master.wait_for_log("reported as ready", WITHIN_S)
    children = psutil.Process(worker.pid).children(recursive=True)
    assert machines.left_on("worker")
    assert not any(KEY in word for child in children for word in child.cmdline())
    worker.signal(number)
    wait_until(lambda: not machines.left_on("worker"), "the removal of the folder", WITHIN_S)
    wait_until(lambda: not any(map(is_alive, children)), "the end of all processes", WITHIN_S)


def is_alive(process):
    try:
        return process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.extended
def test_a_master_without_swarmproof_is_named_on_both_sides(machines):
    machines.write("master", {"locustfile.py": SCRIPT})
    master = machines.plain_master("")
    assert machines.start("worker", f"swarmproof worker {machines.address}").wait(WITHIN_S) == 3
    master.wait_for_log("swarmproof run", WITHIN_S)


@pytest.mark.extended
def test_a_short_key_is_refused_before_anything_starts(machines):
    assert start_run(machines, "'/'", "short").wait(WITHIN_S) == 3
    assert not (machines.folder / "master/runs").exists()


@pytest.mark.extended
def test_a_feed_stays_with_the_master(machines):
    machines.write("master", {"rows.csv": "page\n/fed\n"})
    head = "import functools, swarmproof\nrow = functools.cache(swarmproof.Feed('rows.csv', circle=True).next)"
    machines.start("worker", f"swarmproof worker {machines.address}", KEY)
    master = start_run(machines, "row()['page']", KEY, head=head)
    finish(machines, master, "/fed")
    assert "rows.csv" not in master.wait_for_log("locustfile.py")


@pytest.mark.extended
@pytest.mark.parametrize("key", [KEY, None], ids=["key", "none"])
def test_a_built_in_scenario_runs_from_the_installation_of_the_worker(machines, key):
    worker = machines.start("worker", f"swarmproof worker {machines.address}", key)
    command = f"swarmproof run envelope -u 2 -t 2s --rate 20 --expect-workers 1 --master-bind-port {machines.port}"
    code = machines.start("master", command, key).wait(WITHIN_S)
    assert (code, worker.wait(WITHIN_S)) == (0, 0)
    assert "joins, but" not in worker.log()


@pytest.mark.extended
def test_without_a_key_a_variable_of_the_plan_is_missing(machines):
    machines.start("worker", f"swarmproof worker {machines.address}")
    run = finish(machines, start_run(machines, "'/' + os.getenv('SHELF', 'floor')"), "/floor", code=2)
    observed = {(found["kind"], found["subject"]) for found in run.read_json("verdict.json")["observations"]}
    assert (MISSING_VARIABLE, "SHELF") in observed

"""A run's processes import what its test needs, and no more. A load process does so before the load."""

import json
import os

import pytest

from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT, wait_until
from tests.support.programs import SWARMPROOF_CLI
from tests.support.real_runs import RealRun, count_in

SERVER = """
import json, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

orders, log = [], open("access.log", "a", buffering=1)

class Shop(BaseHTTPRequestHandler):
    def do_GET(self):
        data = json.dumps(orders).encode()
        self.send_response({"/broken": 500, "/moved": 302}.get(self.path, 200))
        self.send_header("Location", "/orders")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_POST(self):
        orders.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["ref"])
        self.do_GET()

    def log_message(self, *_):
        print(self.path, file=log)

ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Shop).serve_forever()
"""
# The load of a process lasts from its first report of running users to the end of the test.
WATCH = """
import json, os, sys, traceback
from locust import HttpUser, FastHttpUser, events, task

seen = {"in_tasks": []}

def note_import(event, arguments):
    if event == "import" and any(frame.f_code.co_name == "execute_task" for frame, _ in traceback.walk_stack(None)):
        seen["in_tasks"].append(arguments[0])

sys.addaudithook(note_import)

def begin(**_):
    seen.setdefault("before", sorted(sys.modules))

events.request.add_listener(begin)
events.spawning_complete.add_listener(begin)

@events.test_stopping.add_listener
def end(**_):
    if "before" in seen and "during" not in seen:
        seen["during"] = sorted(set(sys.modules) - set(seen["before"]))
        with open(f"imports-{os.getpid()}.json", "w") as file:
            json.dump(seen, file)
"""
PLAIN = """
class Reader(HttpUser):
    @task
    def read(self):
        self.client.get("/orders")
"""
VARIED = """
from swarmproof import Feed, Ledger, Metric, group

orders = Ledger("orders", read=lambda client: client.get("/orders").json())
sizes = Metric("size")

class Customer(FastHttpUser):
    rows = Feed("items.csv", shuffle=True, circle=True)

    @task
    def buy(self):
        with group("purchase"), orders.write() as ref:
            self.client.post("/orders", json={"ref": ref, **self.rows.next()})
        sizes.add(len(self.client.get("/moved").text))
        self.client.get("/broken")
"""
#: Locust and its clients import small modules of the standard library at their first use, also without swarmproof.
LARGE = ("swarmproof", "users", "numpy", "prometheus_client", "hpack", "asyncio", "jinja2", "plotly", "rich")
#: As `sitecustomize`, it notes the modules that each process looks for. A fork lists only those that it adds.
NOTE_IMPORTS = """
import os, sys

class Finder:
    def find_spec(name, *_):
        with open(os.path.join(os.path.dirname(__file__), f"{os.getpid()}.modules"), "a") as file:
            print(name, file=file)

sys.meta_path.insert(0, Finder)
"""
ONE_REQUEST = """
from locust import User, events, task

class Idle(User):
    @task
    def fire(self):
        events.request.fire(request_type="x", name="x", response_time=1, response_length=0)
"""
#: Stores, faults, platforms and protocols, and the checks and parts of the report that only they need.
UNUSED_BY_SUPERVISOR = (
    *("faults.kinds", "faults.fault", "faults.scheduling.active", "users", "client", "servers", "web", "load.fleet"),
    *("targets.own_cluster", "targets.rollouts", "targets.runtime.agent", "supervisor.launcher.pods"),
    *("supervisor.search", "supervisor.watch.hops.counting", "judge.order.sequential", "judge.counterexamples.losses"),
    *("judge.checks.availability.recovery_evidence", "report.comparison", "report.pages.key_history"),
)
UNUSED_BY_LOAD = (
    *("faults", "users", "client", "servers", "web", "supervisor", "report", "judge.judging"),
    "load.process.processes.worker",
)
LIVE_ROUTES = ("stats/requests", "swarmproof/live", "swarmproof/examples", "swarmproof/hops")


def imports_of(folder, script, *arguments, requests=20, **options):
    (folder / "script.py").write_text(WATCH + script)
    (folder / "items.csv").write_text("item\nbook\npen\nlamp\n")
    (port,) = free_ports(1)
    with RealRun(folder) as run:
        run.python("-c", SERVER, str(port))
        wait_until(lambda: accepts("127.0.0.1", port), "the server", 60)
        run.start("script.py", f"--host=http://localhost:{port}", *arguments, users=2, until_stopped=True, **options)
        if run.web_url:
            run.swarm(2)
        for _ in range(2):
            run.after(requests // 2, count_in(folder / "access.log"))
            for route in LIVE_ROUTES * bool(run.web_url):
                run.request(route)
        run.stop()
    return [json.loads(path.read_text()) for path in folder.glob("imports-*.json")]


def ours_among(modules, packages):
    prefixes = tuple(f"swarmproof.{package}." for package in packages)
    return {module for module in modules if f"{module}.".startswith(prefixes)}


@pytest.mark.further
@pytest.mark.skipif(len(getattr(os, "sched_getaffinity", lambda _: ())(0)) < 2, reason="a spare needs a second core")
def test_a_run_of_one_request_imports_locust_once_and_no_store_fault_or_protocol(tmp_path):
    (tmp_path / "sitecustomize.py").write_text(NOTE_IMPORTS)
    (tmp_path / "one.py").write_text(ONE_REQUEST)
    env = os.environ | {"PYTHONPATH": os.pathsep.join(map(str, (tmp_path, ROOT)))}
    done = SWARMPROOF_CLI.run("run", "one.py", "-u", "1", "--iterations", "1", cwd=tmp_path, env=env, timeout=240)
    assert (tmp_path / "runs" / "latest" / "report.html").exists(), done.stdout + done.stderr
    processes = [set(path.read_text().split()) for path in tmp_path.glob("*.modules")]
    (supervisor,) = [modules for modules in processes if "swarmproof.supervisor.run" in modules]
    (load,) = [modules for modules in processes if "locust" in modules]
    assert ours_among(supervisor, UNUSED_BY_SUPERVISOR) | (supervisor & {"gevent", "prometheus_client"}) == set()
    assert ours_among(load, UNUSED_BY_LOAD) | (load & {"pydantic", "rich", "plotly", "numpy.random"}) == set()
    # The descriptors of the systems are light, and none of their other modules is needed.
    assert {module for module in ours_among(supervisor | load, ["systems"]) if module.count(".") > 2} == set()


@pytest.mark.further
def test_a_plain_test_needs_no_check_no_page_and_no_protocol_of_ours(tmp_path):
    (process,) = imports_of(tmp_path, PLAIN)
    unneeded = (
        *("swarmproof.judge.case", "swarmproof.judge.verdict", "swarmproof.report.result", "prometheus_client"),
        *("swarmproof.client.connections.base", "hpack", "pydantic", "numpy.random"),
    )
    assert "swarmproof.load.process.attachment" in process["before"]
    assert set(unneeded) & {*process["before"], *process["during"]} == set()
    assert process["in_tasks"] == []


@pytest.mark.further
@pytest.mark.extended(keep=["run"])
@pytest.mark.parametrize(
    ("options", "processes"),
    [
        pytest.param({}, 1, id="run"),
        pytest.param({"command": "locust", "workers": 2}, 3, id="workers"),
        pytest.param({"command": "locust", "web": True}, 1, id="web"),
    ],
)
def test_nothing_is_imported_during_the_load(tmp_path, options, processes):
    arguments = ("--arrivals=poisson", "--threshold=p50 over 1s < 1m abort")
    found = imports_of(tmp_path, VARIED, *arguments, requests=600, **options)
    late = {name for process in found for name in process["during"] if name.partition(".")[0] in LARGE}
    assert (len(found), late) == (processes, set())
    assert [name for process in found for name in process["in_tasks"]] == []

"""A load process imports what its test needs before the load, and leaves out the rest."""

import json

import pytest

from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until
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

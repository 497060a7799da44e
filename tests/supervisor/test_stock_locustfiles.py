"""Projects that have never heard of swarmproof get everything that it has to give."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmproof.load.startup.plan_options import why_unrecognized
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import JUNIT_XML, REPORT_HTML, RUN_JSON
from swarmproof.supervisor.launcher.last_words import last_words
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.supervisor.latest_runs import latest
from tests.support.console import assert_exit
from tests.support.processes import Process
from tests.support.programs import swarmproof

FILES = {
    "server.py": """
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Shop(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self):
        self.send_response(404 if self.path.endswith("/gone") else 200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"ok")

    def log_message(self, *arguments):
        pass


server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Shop)
print("shop listening on", sys.argv[1], flush=True)
server.serve_forever()
""",
    "locustfile.py": """
from common import PAGE
from locust import HttpUser, SequentialTaskSet, between, events, tag, task
from protocols import words
from users.reader import Reader


@events.test_start.add_listener
def note(environment, **kwargs):
    words.append("begun")


class Buyer(HttpUser):
    host = "http://127.0.0.1:PORT/api"
    wait_time = between(0.02, 0.04)

    def on_start(self):
        self.client.get("/login", name="log in")

    @tag("buy")
    @task
    class Buying(SequentialTaskSet):
        @task
        def look(self):
            self.client.get(PAGE + "?item=3", name=PAGE)

        @task
        def pay(self):
            with self.client.get("/gone", catch_response=True) as response:
                if response.status_code == 404 and words:
                    response.success()
""",
    "common.py": 'PAGE = "/page"\n',
    "records.py": 'raise SystemExit("nobody asked for this one")\n',
    "protocols/__init__.py": "words = []\n",
    "users/__init__.py": "",
    "users/pace.py": "from locust import constant_pacing\n\npace = constant_pacing(0.05)\n",
    "users/reader.py": """
from locust import FastHttpUser, tag, task

from .pace import pace


class Reader(FastHttpUser):
    host = "http://127.0.0.1:PORT"
    wait_time = pace

    @tag("read")
    @task
    def read(self):
        self.client.get("/")

    @tag("own")
    @task
    def by_hand(self):
        self.environment.events.request.fire(
            request_type="own", name="thing", response_time=1.25, response_length=0, exception=None, context={}
        )
""",
}
SHAPE = """
from locust import LoadTestShape


class Short(LoadTestShape):
    def tick(self):
        return (4, 4) if self.get_run_time() < 2 else None
"""
RATE_SHAPE = """
from swarmproof import RateShape


class Steps(RateShape):
    stages = "10 for 1s then 20 for 9s"
    users = 4
"""
ALL = {"GET log in", "GET /page", "GET /api/gone", "GET /", "own thing"}


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (port,) = free_ports(1)
    for name, text in FILES.items():
        path = tmp_path / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text.replace("PORT", str(port)))
    (tmp_path / "port").write_text(str(port))
    return tmp_path


@pytest.fixture
def server(project: Path) -> Iterator[None]:
    process = Process([sys.executable, str(project / "server.py"), (project / "port").read_text()])
    try:
        assert "listening" in process.read_line()
        yield
    finally:
        process.close()


@pytest.mark.extended
def test_a_kill_of_its_server_is_an_outage_with_an_end(project: Path) -> None:
    (project / "plan.toml").write_text(
        f"""
[[target]]
kind = "command"
name = "shop"
command = ["{sys.executable}", "server.py", "{(project / "port").read_text()}"]
ready = "http://127.0.0.1:{(project / "port").read_text()}/"

[load]
locustfile = "locustfile.py"
users = 6
run_time = "8s"

[[fault]]
kind = "kill"
target = "shop"
at = "2s"
restart_after = "500ms"

[thresholds]
"fail_ratio before faults" = "< 1%"
"fail_ratio{{GET /}}" = "< 0.1%"
"""
    )
    done = swarmproof("run", "plan.toml", "--workers", "2", directory=project)
    assert_exit(done, 4)  # the second limit: a dead server answers nobody
    run = latest(project)
    store = LatencyStore.load(run)
    assert set(store.operations()) == ALL
    assert store.outcomes("GET /")[1] > 0 == store.outcomes("own thing")[1]
    facts = run.read_json(RUN_JSON)
    assert 0 < facts["recovery"]["detection_s"]["max"] < 4
    assert "1 of 1 faults took effect" in done.stdout
    assert "passed  fail_ratio before faults" in done.stdout
    assert "MISSED  fail_ratio{GET /}" in done.stdout
    assert "GET /page" in run.file(REPORT_HTML).read_text()
    assert run.file(JUNIT_XML).exists()


@pytest.mark.extended
def test_a_locustfile_in_place_of_a_plan_runs_until_its_shape_ends(project: Path, server: None) -> None:
    with (project / "locustfile.py").open("a") as file:
        file.write(SHAPE)
    done = swarmproof("run", "locustfile.py", "-o", "tags=buy own", directory=project)
    assert_exit(done, 0)
    store = LatencyStore.load(latest(project))
    assert set(store.operations()) == ALL - {"GET /"}
    assert store.outcomes("GET /api/gone")[1] == 0  # the script took it for good


@pytest.mark.extended
@pytest.mark.parametrize(
    ("shape", "is_cut"),
    [
        (SHAPE.replace("< 2", "< 600"), True),
        (SHAPE, False),
        (RATE_SHAPE, True),
        (RATE_SHAPE.replace("9s", "1s"), False),
    ],
    ids=["longer", "as long", "longer stages", "stages as long"],
)
def test_a_run_time_that_cuts_a_shape_short_is_noted(project: Path, server: None, shape: str, is_cut: bool) -> None:
    with (project / "locustfile.py").open("a") as file:
        file.write(shape)
    done = swarmproof("run", "locustfile.py", "-t", "2s", directory=project)
    assert_exit(done, 0)
    assert LatencyStore.load(latest(project)).summary().count
    assert ("the run time of 2 s" in done.stdout) == is_cut, done.stdout


@pytest.mark.extended
def test_who_got_no_row_of_a_file_is_told(project: Path, server: None) -> None:
    (project / "accounts.csv").write_text("user\nann\n")
    (project / "shop.py").write_text(
        """
from locust import FastHttpUser, constant, task
from swarmproof import Feed


class Customer(FastHttpUser):
    wait_time = constant(0.1)
    accounts = Feed("accounts.csv")

    def on_start(self):
        self.name = self.accounts.next()["user"]

    @task
    def visit(self):
        self.client.get("/" + self.name)
"""
    )
    host = f"http://127.0.0.1:{(project / 'port').read_text()}"
    done = swarmproof("run", "shop.py", "-t", "1s", "-u", "2", "--host", host, directory=project)
    assert_exit(done, 2)
    assert "1 of 2 Customer users got no row of accounts.csv" in done.stdout


def test_the_end_of_locusts_log_is_told_without_its_tables() -> None:
    log = """\
[x] vm/INFO/locust.main: Shutting down (exit code 0)
Type     Name      # reqs      # fails |    Avg     Min     Max    Med |   req/s  failures/s
--------|---------|-------|-------------|-------|-------|-------|-------|--------|-----------
         Aggregated     0     0(0.00%) |      0       0       0      0 |    0.00        0.00

Response time percentiles (approximated)
"""
    assert last_words(log.splitlines()) == "[x] vm/INFO/locust.main: Shutting down (exit code 0)"
    assert last_words([]) == "nothing"


@pytest.mark.extended
def test_the_host_of_the_command_line_is_for_all_classes(project: Path, server: None) -> None:
    host = f"http://127.0.0.1:{(project / 'port').read_text()}/gone?"
    options = ("-t", "1s", "-u", "2", "--host", host, "--markdown", "summary.md")
    done = swarmproof("run", "locustfile.py", *options, directory=project)
    assert_exit(done, 0)
    assert (project / "summary.md").read_text().startswith("### <code>locustfile&#46;py</code>: <code>")
    assert latest(project).read_json(RUN_JSON)["load"]["host"] == host


@pytest.mark.extended
@pytest.mark.parametrize(
    ("options", "says"),
    [
        ((), "the plan has no run_time"),
        pytest.param(
            ("-t", "1s", "-o", "engine=true", "--workers", "1"),
            "error: --engine is for swarmproof's own users",
            marks=pytest.mark.extended,
        ),
    ],
)
def test_what_a_stock_file_cannot_do_is_refused_by_name(project: Path, options: tuple[str, ...], says: str) -> None:
    done = swarmproof("run", "locustfile.py", *options, directory=project)
    assert done.returncode == 3
    assert says in done.stderr
    assert "verdict" not in done.stdout


@pytest.mark.extended
def test_a_fault_without_a_server_leads_to_a_plan(project: Path) -> None:
    done = swarmproof("run", "locustfile.py", "-t", "1s", "--fault", "kill shop @10s", directory=project)
    assert done.returncode == 3
    assert "`swarmproof new plan`" in done.stderr
    missing = swarmproof("run", "locustfiel.py", "-t", "1s", directory=project)
    assert missing.stderr == "error: there is no locustfile locustfiel.py\n"


@pytest.mark.parametrize(
    ("message", "says"),
    [
        ("unrecognized arguments: --depth 100 --timeout 1", "--depth is for swarmproof's own users"),
        ("unrecognized arguments: --tls-ca=ca.pem", "--tls-ca is for swarmproof's own users"),
        ("unrecognized arguments: --keep-data", "--keep-data is for a store's users"),
        ("unrecognized arguments: --colour=red", "this locustfile has no option --colour"),
        ("argument -u: invalid int value", None),
    ],
)
def test_an_option_that_a_file_lacks_is_named(message: str, says: str | None) -> None:
    found = why_unrecognized(message)
    assert found is None if says is None else found is not None and found.startswith(says)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("text", "options", "says"),
    [
        ("", ("-t", "1s"), "error: no host for Page: set one with --host, in [load] or in the class"),
        ("    host = 'http://127.0.0.1:1'  # no shape\n", (), "such as -t 60s"),
    ],
)
def test_what_is_missing_is_named(tmp_path: Path, text: str, options: tuple[str, ...], says: str) -> None:
    (tmp_path / "page.py").write_text(
        f"from locust import HttpUser\n\n\nclass Page(HttpUser):\n{text}    tasks = [print]\n"
    )
    done = swarmproof("run", "page.py", *options, directory=tmp_path)
    assert done.returncode == 3
    assert says in done.stderr

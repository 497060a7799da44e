"""Every way of running gives the same result for the same server, and all outputs of one run agree."""

import contextlib
import json
import re
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

import pytest
import requests

from swarmproof import run_plan
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.end_to_end.conclusions.servers import serve
from tests.support.processes import wait_until

SCENARIOS = Path(__file__).with_name("conclusions")
HEADLINES = {0: "VALID", 1: "INVALID", 2: "UNKNOWN", 3: "HARNESS ERROR", 4: "THRESHOLD MISSED"}
THRESHOLD = "p90<500ms"
LOAD = ("-u", "2", "-r", "2", "-t", "4s")
LOCUST = (sys.executable, "-m", "locust")
SWARMPROOF = (sys.executable, "-m", "swarmproof")
JUNIT = ("--junit-xml", "asked.xml")
DEADLINE_S = 120


@dataclass
class Ran:
    exit_code: int
    console: str
    #: The headlines that only this way of running shows.
    headlines: tuple = ()


def scenario(kind):
    """The locustfile of a kind; a path stands for itself."""
    return str(kind if isinstance(kind, Path) else SCENARIOS / f"{kind}_scenario.py")


def arguments(kind, url):
    return ("-f", scenario(kind), "-H", url, *(("--threshold", THRESHOLD) if kind == "threshold" else ()))


@contextlib.contextmanager
def started(folder, *command):
    process = subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    try:
        yield process
    finally:
        if process.poll() is None:
            process.kill()
        process.communicate()


def finished(process):
    console, _ = process.communicate(timeout=DEADLINE_S)
    return Ran(process.returncode, console)


def run(folder, *command):
    with started(folder, *command) as process:
        return finished(process)


def under_locust(folder, kind, url, *more):
    return run(folder, *LOCUST, *arguments(kind, url), "--headless", *LOAD, *more)


def with_workers(folder, kind, url, *more):
    port = str(free_ports(1)[0])
    worker = (*LOCUST, "-f", scenario(kind), "--worker", "--master-port", port)
    master = ("--master", "--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--expect-workers", "2")
    with started(folder, *worker), started(folder, *worker):
        return under_locust(folder, kind, url, *master, *more)


class WebUi:
    def __init__(self):
        self.port = free_ports(1)[0]
        self.options = ("--web-host", "127.0.0.1", "--web-port", str(self.port))

    def get(self, path):
        with contextlib.suppress(requests.ConnectionError):
            return requests.get(f"http://127.0.0.1:{self.port}{path}", timeout=30).json()
        return None

    def start(self, **form):
        wait_until(lambda: self.get("/stats/requests"), "the web UI", DEADLINE_S)
        form |= {"user_count": 2, "spawn_rate": 2, "run_time": "4s"}
        assert requests.post(f"http://127.0.0.1:{self.port}/swarm", form, timeout=DEADLINE_S).json()["success"]

    def test(self, **form):
        """Run one test, and return the headline on the live page."""
        wait_until(lambda: self.get("/stats/requests"), "the web UI", DEADLINE_S)
        earlier = self.get("/swarmproof/live")["run"]
        self.start(**form)

        def headline():
            page = self.get("/swarmproof/live")
            word = page["standing"]["verdict"].upper()
            return word if page["run"] != earlier and word in HEADLINES.values() else None

        return wait_until(headline, "the result on the live page", DEADLINE_S, poll_s=0.2)


def in_web_ui(folder, kind, url, *more):
    ui = WebUi()
    with started(folder, *LOCUST, "-f", scenario(kind), "-H", url, *ui.options, *more) as process:
        headline = ui.test(**({"threshold": THRESHOLD} if kind == "threshold" else {}))
        process.send_signal(signal.SIGINT)
        ran = finished(process)
    return Ran(ran.exit_code, ran.console, (headline,))


def under_swarmproof_run(folder, kind, url, *more):
    ran = run(folder, *SWARMPROOF, "run", *arguments(kind, url), *LOAD, "--markdown", "summary.md", *more)
    return Ran(ran.exit_code, ran.console, re.findall(r"^### .*<code>(.*)</code>$", read(folder / "summary.md"), re.M))


def through_run_plan(folder, kind, url, *_):
    limits = [THRESHOLD] if kind == "threshold" else []
    result = run_plan(scenario(kind), host=url, users=2, run_time="4s", thresholds=limits, out=folder / "runs")
    assert result.ok == (result.exit_code == 0)
    return Ran(result.exit_code, result.output, (result.headline,))


def read(path):
    return path.read_text("utf-8")


def is_green(junit):
    return not any(case.tag in ("failure", "error") for case in ElementTree.parse(junit).iter())


#: Every pair of kind and outcome. The cases of `make test` have each way, kind and outcome.
CELLS = [
    (under_locust, "ledger", "invalid"),
    (with_workers, "store", "unknown"),
    (in_web_ui, "protocol", "valid"),
    (under_swarmproof_run, "threshold", "invalid"),
    (through_run_plan, "ledger", "unknown"),
    pytest.param(under_locust, "store", "valid", marks=pytest.mark.extended),
    pytest.param(with_workers, "protocol", "invalid", marks=pytest.mark.extended),
    pytest.param(with_workers, "threshold", "valid", marks=pytest.mark.extended),
    pytest.param(in_web_ui, "store", "invalid", marks=pytest.mark.extended),
    pytest.param(in_web_ui, "threshold", "unknown", marks=pytest.mark.extended),
    pytest.param(under_swarmproof_run, "protocol", "unknown", marks=pytest.mark.extended),
    pytest.param(through_run_plan, "ledger", "valid", marks=pytest.mark.extended),
]


@pytest.mark.parametrize(("way", "kind", "outcome"), CELLS)
def test_every_output_shows_what_the_server_did(tmp_path, way, kind, outcome):
    expected = {"valid": 0, "invalid": 4 if kind == "threshold" else 1, "unknown": 2}[outcome]
    with serve(kind, outcome) as server:
        ran = way(tmp_path, kind, server.url, *JUNIT)
    assert ran.exit_code == expected, ran.console
    latest = tmp_path / "runs" / "latest"
    headlines = [
        *ran.headlines,
        re.findall(r"^verdict ([A-Z]+(?: [A-Z]+)?)", ran.console, re.MULTILINE)[-1],
        re.search(r"<h1[^>]*>(.*?)</h1>", read(latest / "report.html"))[1],
    ]
    assert set(headlines) == {HEADLINES[expected]}
    assert json.loads(read(latest / "verdict.json"))["exit_code"] == expected
    assert is_green(latest / "junit.xml") == (expected == 0)
    if way is not through_run_plan:
        assert read(tmp_path / "asked.xml") == read(latest / "junit.xml")


@pytest.mark.extended
@pytest.mark.parametrize("kind", ["store", "protocol"])
def test_a_verdict_needs_no_option(tmp_path, kind):
    with serve(kind, "unknown") as server:
        assert under_locust(tmp_path, kind, server.url).exit_code == 2


@pytest.mark.extended
@pytest.mark.parametrize("way", [under_locust, with_workers], ids=lambda way: way.__name__)
def test_a_plain_load_test_keeps_its_options_and_files(tmp_path, way):
    script = tmp_path / "script" / "locustfile.py"
    script.parent.mkdir()
    script.write_text(
        read(Path(scenario("threshold")))
        + "from locust import events\n"
        + "events.init_command_line_parser.add_listener(lambda parser: parser.add_argument('--threshold', type=int))\n"
        + "events.quit.add_listener(lambda **_: print('mine is', OPTIONS[0].threshold))\n"
        + "OPTIONS = []\n"
        + "events.init.add_listener(lambda environment, **_: OPTIONS.append(environment.parsed_options))\n"
    )
    folder = tmp_path / "empty"
    folder.mkdir()
    with serve("threshold", "unknown") as server:
        ran = way(folder, script, server.url, "--threshold", "7", "--json-file", "stats")
    assert ran.exit_code == 0, ran.console
    assert "mine is 7" in ran.console
    assert not re.search("^verdict|Traceback", ran.console, re.MULTILINE)
    assert [path.name for path in folder.iterdir()] == ["stats.json"]
    assert json.loads(read(folder / "stats.json"))[0]["num_requests"] > 0


@pytest.mark.extended
@pytest.mark.parametrize(
    ("kind", "options", "expected"),
    [
        ("load", (), 1),
        ("load", ("--exit-code-on-error", "0"), 0),
        ("protocol", (), 1),
        ("protocol", ("--exit-code-on-error", "0"), 2),
        ("threshold", (), 2),
    ],
)
def test_exit_codes_when_every_request_fails(tmp_path, kind, options, expected):
    url = f"{'tcp' if kind == 'protocol' else 'http'}://127.0.0.1:{free_ports(1)[0]}"
    script = Path(scenario("threshold")) if kind == "load" else kind
    assert under_locust(tmp_path, script, url, *options).exit_code == expected


@pytest.mark.extended
def test_failed_requests_fail_a_valid_run_in_junit_as_in_the_exit_code(tmp_path):
    script = tmp_path / "locustfile.py"
    script.write_text(read(Path(scenario("ledger"))) + "        self.client.delete('/not-implemented')\n")
    with serve("ledger", "valid") as server:
        ran = under_locust(tmp_path, script, server.url, *JUNIT, "--tolerate", "failures")
    assert ran.exit_code == 1, ran.console
    assert json.loads(read(tmp_path / "runs" / "latest" / "verdict.json"))["verdict"] == "valid"
    assert [case.get("name") for case in ElementTree.parse(tmp_path / "asked.xml").iterfind(".//failure/..")] == [
        "requests"
    ]


@pytest.mark.further
@pytest.mark.extended_except("locust")
@pytest.mark.parametrize("command", [LOCUST, (*SWARMPROOF, "run", "--web")], ids=["locust", "swarmproof"])
def test_a_later_test_in_the_web_ui_does_not_hide_an_invalid_one(tmp_path, command):
    ui = WebUi()
    with (
        serve("protocol", "invalid") as server,
        started(tmp_path, *command, *arguments("protocol", server.url), *ui.options, *JUNIT) as process,
    ):
        assert ui.test() == "INVALID"
        server.outcome = "valid"
        assert ui.test() == "VALID"
        process.send_signal(signal.SIGINT)
        ran = finished(process)
    assert ran.exit_code == 1, ran.console
    assert not is_green(tmp_path / "asked.xml")


@pytest.mark.extended
def test_a_load_test_in_the_web_ui_is_recorded_once_it_has_a_threshold(tmp_path):
    ui = WebUi()
    with (
        serve("threshold", "invalid") as server,
        started(tmp_path, *LOCUST, "-f", scenario("threshold"), "-H", server.url, *ui.options) as process,
    ):
        ui.start()
        wait_until(lambda: ui.get("/stats/requests")["state"] == "stopped", "the end of the load test", DEADLINE_S)
        assert list(tmp_path.iterdir()) == []
        assert ui.test(threshold=THRESHOLD) == "THRESHOLD MISSED"
        process.send_signal(signal.SIGINT)
        assert finished(process).exit_code == 4


@pytest.mark.extended
def test_a_killed_run_does_not_leave_the_junit_file_of_an_earlier_one(tmp_path):
    (tmp_path / "asked.xml").write_text("<testsuites/>")
    with (
        serve("ledger", "valid") as server,
        started(tmp_path, *LOCUST, *arguments("ledger", server.url), "--headless", *JUNIT),
    ):
        wait_until(lambda: server.orders, "the first order", DEADLINE_S)
    assert not is_green(tmp_path / "asked.xml")


@pytest.mark.extended
def test_a_run_that_is_interrupted_before_its_check_does_not_pass(tmp_path):
    script = tmp_path / "locustfile.py"
    invariant = "@swarmproof.invariant\ndef slow(client):\n    open('reading', 'w').close()\n    time.sleep(600)\n"
    script.write_text(f"import time, swarmproof\n{read(Path(scenario('ledger')))}\n{invariant}")
    with (
        serve("ledger", "valid") as server,
        started(tmp_path, *LOCUST, *arguments(script, server.url), "--headless", *LOAD, *JUNIT) as process,
    ):
        wait_until((tmp_path / "reading").exists, "the final reads", DEADLINE_S)
        process.send_signal(signal.SIGINT)
        assert finished(process).exit_code == 2
    assert not is_green(tmp_path / "asked.xml")


@pytest.mark.extended
def test_the_junit_file_of_a_series_is_not_that_of_its_last_run(tmp_path):
    with serve("ledger", "invalid") as server:
        command = (*SWARMPROOF, "run", *arguments("ledger", server.url), *LOAD, "--repeat", "2", *JUNIT)
        with started(tmp_path, *command) as process:
            wait_until(lambda: list(tmp_path.glob("runs/*/001-*/verdict.json")), "the first verdict", DEADLINE_S)
            server.outcome = "valid"
            ran = finished(process)
    (last,) = tmp_path.glob("runs/*repeat*/002-*/junit.xml")
    assert (ran.exit_code, is_green(last), is_green(tmp_path / "asked.xml")) == (1, True, False), ran.console


@pytest.mark.extended
def test_checking_a_run_again_updates_its_reports(tmp_path):
    with serve("ledger", "valid") as server:
        assert under_locust(tmp_path, "ledger", server.url).exit_code == 0
    latest = tmp_path / "runs" / "latest"
    RunDirectory(latest).update_json("run.json", {"thresholds": {"rate": "> 1000000"}})
    assert run(tmp_path, *SWARMPROOF, "check", str(latest)).exit_code == 4
    assert not is_green(latest / "junit.xml")
    assert ">THRESHOLD MISSED</h1>" in read(latest / "report.html")


@pytest.mark.extended
@pytest.mark.parametrize(
    ("command", "expected"), [(LOCUST, 7), ((*SWARMPROOF, "run"), 4)], ids=["locust", "swarmproof"]
)
def test_an_exit_code_that_a_task_sets_in_a_worker_fails_the_run(tmp_path, command, expected):
    script = tmp_path / "locustfile.py"
    script.write_text(read(Path(scenario("protocol"))) + "        self.environment.process_exit_code = 7\n")
    with serve("protocol", "valid") as server:
        if command is LOCUST:
            ran = with_workers(tmp_path, script, server.url, *JUNIT)
        else:
            ran = run(tmp_path, *command, *arguments(script, server.url), *LOAD, "--workers", "2", *JUNIT)
    assert (ran.exit_code, is_green(tmp_path / "asked.xml")) == (expected, False), ran.console


@pytest.mark.extended
@pytest.mark.parametrize(("line", "expected"), [("assert int(value) % 7", 1), ("int(value) % 7 or self.typo", 2)])
def test_an_error_of_the_script_in_a_store_method_is_not_taken_for_the_stores(tmp_path, line, expected):
    script = tmp_path / "locustfile.py"
    put = "    def put(self, key, value):\n"
    script.write_text(read(Path(scenario("store"))).replace(put, f"{put}        {line}\n"))
    with serve("store", "valid") as server:
        ran = under_locust(tmp_path, script, server.url, "--exit-code-on-error", "0")
    assert ran.exit_code == expected, ran.console

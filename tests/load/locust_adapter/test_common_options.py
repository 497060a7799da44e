"""Locust's common options, under `swarmproof run` and plain `locust`, against the counts of a server.

.ci/fresh-install also runs these with the built wheel and the newest Locust.
"""

import csv
import json
import os
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

import swarmproof
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT
from tests.support.programs import installed

SCENARIO = str(Path(__file__).with_name("options_scenario.py"))
WITHIN_S = 120
#: With a stop timeout no request is in flight at the end, so the counts are exact.
LOAD = ("-u", "2", "-r", "10", "-t", "3s", "--stop-timeout", "10")
NAMES = {"/good": "=good", "/missing": "/missing"}


@dataclass
class Runner:
    """Runs the scenario in `folder`. `received` has the paths that the server was asked for."""

    folder: Path
    is_plain: bool
    host: str
    received: list[str]

    def start(self, *arguments: str) -> AbstractContextManager[subprocess.Popen[str]]:
        name, first = ("locust", "-f") if self.is_plain else ("swarmproof", "run")
        return installed(name).running(
            *(first, SCENARIO, *arguments),
            cwd=self.folder,
            env=os.environ | {"EXTENSION": "1" if self.is_plain else ""},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def run(self, *arguments: str, code: int = 0) -> tuple[str, str]:
        """Standard output and standard error."""
        with self.start("-H", self.host, *arguments) as process:
            out, err = process.communicate(timeout=WITHIN_S)
        assert process.returncode == code, out + err
        assert "Traceback" not in out + err
        return out, err

    def rows(self, name: str) -> list[dict[str, str]]:
        with (self.folder / name).open(newline="") as file:
            return list(csv.DictReader(file))

    def counts(self, prefix: str) -> dict[str, int]:
        """The requests by name in Locust's statistics file, without the escape of a formula."""
        rows = self.rows(f"{prefix}_stats.csv")[:-1]
        return {row["Name"].lstrip("'"): int(row["Request Count"]) for row in rows}

    def truth(self) -> dict[str, int]:
        assert self.received
        return Counter(NAMES.get(path, path) for path in self.received)

    def recorded(self) -> dict[str, int]:
        """The requests by name in the run directory."""
        rows = json.loads((self.folder / "runs/latest/requests.json").read_text())
        ours = [row for row in rows if row["time"] == "response" and row["operation"].startswith("GET ")]
        return {row["operation"].removeprefix("GET "): row["count"] for row in ours}


@pytest.fixture(params=["swarmproof", pytest.param("locust", marks=pytest.mark.extended)])
def runner(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Runner]:
    received: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            received.append(self.path)
            self.send_response(404 if self.path == "/missing" else 200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
        thread.start()
        try:
            yield Runner(tmp_path, request.param == "locust", f"http://127.0.0.1:{server.server_port}", received)
        finally:
            server.shutdown()
            thread.join()


def by_name(entries: list[dict[str, Any]]) -> dict[str, int]:
    return {entry["name"]: entry["num_requests"] for entry in entries if entry["name"] != "Aggregated"}


@pytest.mark.skipif(not os.environ.get("INSTALLED_WHEEL"), reason="for .ci/fresh-install")
def test_the_tests_and_their_children_import_the_installed_wheel() -> None:
    program = [sys.executable, "-c", "import swarmproof; print(swarmproof.__file__)"]
    in_child = subprocess.check_output(program, cwd=ROOT, env=os.environ | {"PYTHONPATH": str(ROOT)}, text=True)
    assert in_child.strip() == swarmproof.__file__
    assert Path(swarmproof.__file__).is_relative_to(sys.prefix)


@pytest.mark.extended
def test_csv_html_and_log_files_hold_the_whole_run(runner: Runner) -> None:
    files = ("--csv", "out/x", "--csv-full-history", "--html", "out/x.html", "--logfile", "x.log", "-L", "DEBUG")
    runner.run("Visitor", "--headless", *LOAD, *files, code=1 if runner.is_plain else 2)  # /missing never works
    truth = runner.truth()
    assert runner.counts("out/x") == runner.recorded() == truth
    (failure,) = runner.rows("out/x_failures.csv")
    assert (failure["Name"], int(failure["Occurrences"])) == ("/missing", truth["/missing"])
    assert runner.rows("out/x_exceptions.csv") == []
    history = runner.rows("out/x_stats_history.csv")
    assert {row["Name"] for row in history} == {"'=good", "/missing", "Aggregated"}
    totals = [int(row["Total Request Count"]) for row in history if row["Name"] == "Aggregated"]
    assert totals == sorted(totals)
    assert 0 < totals[-1] <= len(runner.received)
    page = (runner.folder / "out/x.html").read_text()
    shown = json.JSONDecoder().raw_decode(page.rpartition("window.templateArgs = ")[2])[0]
    assert by_name(shown["requests_statistics"]) == truth
    assert "GET =good" in page.partition('<div id="root"></div>')[2], "our percentiles"
    assert "/DEBUG/locust" in (runner.folder / "x.log").read_text()


@pytest.mark.extended
def test_json_and_tags(runner: Runner) -> None:
    if runner.is_plain:
        out, _ = runner.run("Visitor", "--headless", *LOAD, "--tags", "good", "--json")
        assert by_name(json.loads(out)) == runner.truth()
        assert runner.truth().keys() == {"=good"}
    else:
        assert "--json-file" in "".join(runner.run("Visitor", *LOAD, "--json", code=3))
        assert runner.received == []


@pytest.mark.extended
@pytest.mark.parametrize("runner", ["swarmproof"], indirect=True)
def test_json_file_excluded_tags_and_only_summary(runner: Runner) -> None:
    options = ("--json-file", "x", "--exclude-tags", "missing", "--only-summary")
    out, err = runner.run("Visitor", "--headless", *LOAD, *options)
    assert by_name(json.loads((runner.folder / "x.json").read_text())) == runner.recorded() == runner.truth()
    assert runner.truth().keys() == {"=good"}
    assert (out + err).count("# fails") <= 1


@pytest.mark.extended
@pytest.mark.parametrize(
    ("runner", "timeout"), [("swarmproof", "0"), ("swarmproof", "10"), ("locust", "10")], indirect=["runner"]
)
def test_stop_timeout_lets_a_task_finish(runner: Runner, timeout: str) -> None:
    runner.run("Finisher", "--headless", "-u", "1", "-t", "2s", "--stop-timeout", timeout)
    assert runner.truth()["/first"] == 1
    assert runner.recorded().get("/last", 0) == runner.truth()["/last"] == (timeout != "0")


@pytest.mark.extended
def test_processes(runner: Runner) -> None:
    address = ("--master-bind-host", "127.0.0.1", "--master-bind-port", str(port := free_ports(1)[0]))
    plain = (*address, "--master-port", str(port)) if runner.is_plain else ()
    runner.run("Visitor", "--headless", *LOAD, "--processes", "2", *plain, "--tags", "good", "--csv", "x")
    assert runner.counts("x") == runner.recorded() == runner.truth()
    assert len(list(runner.folder.glob("runs/latest/latency/worker*"))) == 2


@pytest.mark.extended
@pytest.mark.parametrize("runner", ["swarmproof"], indirect=True)
def test_a_master_and_a_worker(runner: Runner) -> None:
    port = str(free_ports(1)[0])
    worker = Runner(runner.folder, True, "", [])
    master = ("--master", "--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--expect-workers", "1")
    with worker.start("--worker", "--master-host", "127.0.0.1", "--master-port", port) as process:
        runner.run("Visitor", "--headless", *LOAD, *master, "--tags", "good", "--csv", "x")
        assert process.wait(WITHIN_S) == 0
    assert runner.counts("x") == runner.recorded() == runner.truth()


@pytest.mark.extended
def test_autostart_and_autoquit(runner: Runner) -> None:
    web = ("--autostart", "--autoquit", "1", "--web-host", "127.0.0.1", "--web-port", str(free_ports(1)[0]))
    runner.run("Visitor", *LOAD, *web, "--tags", "good", "--csv", "x")
    assert runner.counts("x") == runner.recorded() == runner.truth()


@pytest.mark.extended
def test_reset_stats_leaves_out_the_ramp_up(runner: Runner) -> None:
    ramp = ("-u", "2", "-r", "1", "-t", "4s", "--stop-timeout", "10")
    runner.run("Visitor", "--headless", *ramp, "--reset-stats", "--tags", "good", "--csv", "x")
    for counts in (runner.counts("x"), runner.recorded()):
        assert 0 < counts["=good"] < runner.truth()["=good"]


@pytest.mark.extended
@pytest.mark.parametrize("runner", ["swarmproof"], indirect=True)
def test_a_configuration_file(runner: Runner) -> None:
    settings = "headless = true\nusers = 2\nrun-time = 3s\nstop-timeout = 10\ntags = [good]\ncsv = x\n"
    (runner.folder / "load.conf").write_text(settings)
    runner.run("Visitor", "--config", "load.conf")
    assert runner.counts("x") == runner.recorded() == runner.truth()
    assert runner.truth().keys() == {"=good"}
    assert max(int(row["User Count"]) for row in runner.rows("x_stats_history.csv")) == 2

"""A scraper gets the final counts, the result and the labels of a run before `--metrics-port` closes."""

import signal
import threading
import time
import urllib.request
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from swarmproof.load.options.timeouts import METRICS_WAIT_S
from swarmproof.records.scrapers import Scrapers
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.supervisor.prometheus.programs import prometheus, query
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

SCRIPT = """\
from locust import HttpUser, constant, task
from swarmproof.load.process import always_record
class Reader(HttpUser):
    wait_time = constant(0.05)
    @task
    def read(self):
        self.client.get("/list")
"""
TASKS = 120
REGULAR = {"X-Prometheus-Scrape-Timeout-Seconds": "10"}


class Site(ThreadingHTTPServer):
    """Logs the requests that it has answered."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.log: list[str] = []


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        self.server.log.append(self.path)


@pytest.fixture
def site() -> Iterator[Site]:
    with Site() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def start(run: RealRun, site: Site, port: int, command: str, *arguments: str, workers: int = 0) -> None:
    (run.folder / "reader.py").write_text(SCRIPT)
    common = [f"--host=http://127.0.0.1:{site.server_port}", f"--metrics-port={port}", f"--iterations={TASKS}"]
    run.start("reader.py", *common, *arguments, command=command, users=2, rate=None, workers=workers)


@pytest.mark.parametrize(
    ("command", "workers", "limit", "result"),
    [
        pytest.param("run", 0, "p50<5s", "passed", marks=pytest.mark.further),
        pytest.param("run", 2, "p50<1us", "threshold_missed", marks=pytest.mark.extended),
        pytest.param("locust", 0, "p50<1us", "threshold_missed", marks=pytest.mark.further),
        pytest.param("locust", 2, "", "passed", marks=pytest.mark.extended),
    ],
)
def test_prometheus_gets_the_servers_count_and_the_result(
    tmp_path: Path, site: Site, *, command: str, workers: int, limit: str, result: str
) -> None:
    (port,) = free_ports(1)
    with prometheus(tmp_path, {"load": ("127.0.0.1", port)}) as address, RealRun(tmp_path) as run:
        wait_until(lambda: query(address, "up") == 0, "Prometheus to begin scraping", 60)
        limits = [f"--threshold={limit}", "--tolerate=overload"] if limit else []
        start(run, site, port, command, "--label=build=123", '--label=note=a "b"', *limits, workers=workers)
        done = run.wait()
        assert done.returncode == (0 if result == "passed" else 4)
        labels = r'build="123",note="a \"b\""'
        final = f'last_over_time(swarmproof_result{{result="{result}",{labels}}}[5m])'
        wait_until(lambda: query(address, final) == 1, "the result")
        assert query(address, f"sum(last_over_time(swarmproof_requests_total{{{labels}}}[5m]))") == len(site.log)
    assert len(site.log) == TASKS
    assert done.fields.labels == {"build": "123", "note": 'a "b"'}
    assert "build=123" in done.directory.file("latency.hlog").read_text("utf-8")
    assert not list(done.directory.nodes_dir.glob(".metrics*"))


def scrape_once(run: RealRun, site: Site, port: int, headers: dict[str, str]) -> None:
    run.wait_for(lambda: site.log)
    with urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{port}/metrics", headers=headers)) as reply:
        reply.read()


@pytest.mark.extended
@pytest.mark.parametrize("command", ["run", "locust"])
@pytest.mark.parametrize("end", ["ctrl-c", "limit", "by hand"])
def test_a_scraper_that_stays_away_does_not_hold_the_run(tmp_path: Path, site: Site, command: str, end: str) -> None:
    (port,) = free_ports(1)
    with RealRun(tmp_path) as run:
        wait = f"--metrics-wait={'10s' if end == 'limit' else '1h'}"
        start(run, site, port, command, wait, "--threshold=p50<1us", "--tolerate=overload")
        scrape_once(run, site, port, {} if end == "by hand" else REGULAR)
        if end == "ctrl-c":
            run.wait_for(lambda: "last scrape" in run.stdout() + run.main.log())
            run.main.signal(signal.SIGINT)
        done = run.wait()
    assert done.returncode == 4
    assert "KeyboardInterrupt" not in done.stderr


def test_a_scraper_whose_turn_comes_after_the_limit_is_not_awaited() -> None:
    scrapers, said, warned = Scrapers(METRICS_WAIT_S), [], []
    scrapers.note({}, has_result=False)
    (scraper,) = scrapers.known.values()
    scraper.last_s -= 2 * METRICS_WAIT_S
    scrapers.note({}, has_result=False)
    began_s = time.monotonic()
    scrapers.wait(said.append, warned.append)
    assert (len(said), len(warned)) == (0, 1)
    assert time.monotonic() - began_s < METRICS_WAIT_S / 2


def test_one_scraper_with_the_result_does_not_end_the_wait_for_another() -> None:
    scrapers = Scrapers(METRICS_WAIT_S)
    for address, has_result in (("a", False), ("b", False), ("a", True)):
        scrapers.note({"REMOTE_ADDR": address, "HTTP_X_PROMETHEUS_SCRAPE_TIMEOUT_SECONDS": "1"}, has_result=has_result)
    assert len(scrapers.awaited()) == 1

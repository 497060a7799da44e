"""The HTTP benchmark runs against a real nginx, and gives no figure for a run that did not do its work."""

import json
import os
import re
import ssl
import subprocess
import sys
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path

import pytest

from benchmarks.http_traffic.many_users import read_log
from benchmarks.http_traffic.measure import Cost, check_counts, cost
from benchmarks.http_traffic.nginx import Counters, serving
from benchmarks.http_traffic.tables import costs_table
from benchmarks.http_traffic.tools import HERE, Tool
from benchmarks.http_traffic.traffic import ROWS, VISIT, InvalidRun
from tests.support.components import require

#: The benchmark against an nginx whose bodies end with a second, wrong id.
WRONG_IDS = """
from benchmarks.http_traffic import __main__, nginx
nginx.details = lambda: '''* '"id":-1';'''
__main__.main()
"""
HELLO_BYTES = """
import ssl
sent = ssl.MemoryBIO()
try:
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), sent, server_hostname="shop").do_handshake()
except ssl.SSLWantReadError:
    print(sent.pending)
"""


def benchmark(output: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    require("nginx")
    command = [sys.executable, *arguments, "--tools", "swarmproof", "--rounds", "1", "--json", str(output)]
    return subprocess.run(
        command, cwd=Path(__file__).parents[2], capture_output=True, text=True, timeout=240, check=False
    )


@pytest.mark.extended
def test_a_row_is_measured(tmp_path: Path) -> None:
    done = benchmark(tmp_path / "runs.json", "-m", "benchmarks.http_traffic", "--rows", "post", "--seconds", "0.3")
    assert done.returncode == 0, done.stderr
    (run,) = json.loads((tmp_path / "runs.json").read_text())
    assert (run["row"], run["tool"]) == ("post", "swarmproof")
    assert 0 < run["cpu_us"] * run["per_second"] < 1.1e6  # one core


@pytest.mark.extended
def test_redirects_large_bodies_and_http2_are_measured(tmp_path: Path) -> None:
    rows = ["redirect", "large", "http2", "http2post"]
    arguments = "-m", "benchmarks.http_traffic", "--rows", ",".join(rows), "--seconds", "0.2"
    done = benchmark(tmp_path / "runs.json", *arguments)
    assert done.returncode == 0, done.stderr
    assert [run["row"] for run in json.loads((tmp_path / "runs.json").read_text())] == rows


@pytest.mark.extended
@pytest.mark.parametrize("row", ["think", "rate"])
def test_the_floor_does_the_work_of_a_row_and_is_no_faster_than_its_pace(row: str) -> None:
    require("nginx")
    assert 0 < cost(Tool("floor"), ROWS[row], 1).per_second < 2 * ROWS[row].intended_rate


def test_openssl_sends_no_post_quantum_key() -> None:
    """An ML-KEM key alone has 1,184 bytes."""
    variables = os.environ | {"OPENSSL_CONF": str(HERE / "openssl.cnf")}
    assert 0 < int(subprocess.check_output([sys.executable, "-c", HELLO_BYTES], env=variables, timeout=60)) < 1_184


def test_the_http2_listener_refuses_http1() -> None:
    require("nginx")
    with serving(ROWS["http2"]) as server:
        for listener, status in (("tls", 200), ("http2", 505)):
            address = server.url(listener).removeprefix("https://")
            with closing(HTTPSConnection(address, timeout=30, context=ssl._create_unverified_context())) as client:
                client.request("GET", "/health")
                assert client.getresponse().status == status


@pytest.mark.extended
def test_wrong_responses_give_no_figure(tmp_path: Path) -> None:
    done = benchmark(tmp_path / "runs.json", "-c", WRONG_IDS, "--rows", "get", "--seconds", "0.1")
    assert (done.returncode, done.stdout) == (2, "")
    assert re.search(r"[1-9]\d* failures", done.stderr)
    assert not (tmp_path / "runs.json").exists()


@pytest.mark.extended
def test_many_users_are_measured(tmp_path: Path) -> None:
    done = benchmark(tmp_path / "runs.json", "-m", "benchmarks.http_traffic", "--many-users", "200", "--seconds", "5")
    assert done.returncode == 0, done.stderr
    (run,) = json.loads((tmp_path / "runs.json").read_text())
    assert run["per_second"] == pytest.approx(200 / 5, rel=0.3)
    assert 0 < run["kib_per_user"] * 200 < run["peak_mib"] * 1024
    assert 0 < run["reported_p50_ms"] <= run["reported_p99_ms"]


def test_each_user_may_have_a_request_in_flight_at_the_end() -> None:
    check_counts(ROWS["get"], 980, 0, Counters(connections=20, requests=1_000))
    check_counts(VISIT, 980, 0, Counters(connections=180, requests=1_000))


@pytest.mark.parametrize(
    ("row", "requests", "failures", "connections"),
    [("get", 979, 0, 20), ("get", 1_001, 0, 20), ("get", 1_000, 1, 20), ("get", 1_000, 0, 99), ("visit", 990, 0, 20)],
)
def test_other_counts_are_refused(row: str, requests: int, failures: int, connections: int) -> None:
    with pytest.raises(InvalidRun):
        check_counts(
            (ROWS | {"visit": VISIT})[row], requests, failures, Counters(connections=connections, requests=1_000)
        )


def test_ratios_are_taken_within_rounds_and_a_missed_rate_is_shown() -> None:
    ours, k6 = [Cost(us, 2_000) for us in (100, 200, 300)], [Cost(us, 900) for us in (400, 200, 500)]
    line = costs_table({"rate": {"swarmproof": ours, "k6": k6}}).splitlines()[-1]
    assert line.endswith("| 200 | 400 (only 900/s) | 0.60 (0.25 to 1.00) |")


def test_the_log_gives_the_end_of_the_ramp_up_and_the_delays_within_the_window() -> None:
    log = ["7 1 10.0 no", "8 1 13.0 no", "7 2 15.5 no", "7 3 20.6 no", "8 2 22.0 yes", "7 4 25.603 yes"]
    assert read_log(log, think_s=5) == (13.0, [pytest.approx(3)])

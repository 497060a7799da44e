"""`Metric` and `group` in real runs, compared with the values that the script logs itself."""

import json
import math
import os
import signal
import statistics
import subprocess
import urllib.request
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import expect
from prometheus_client.parser import text_string_to_metric_families

from swarmproof import run_plan
from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance.thresholds import evaluate
from swarmproof.records.measurements.metric_store import MetricStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.pages.html import write_html
from swarmproof.report.reading import read_contents
from tests.load.process.clockwork_runs import free_port
from tests.load.script.pages import pages
from tests.support.browser import chromium, keep, nameless, too_faint
from tests.support.processes import wait_until
from tests.support.programs import LOCUST

SCENARIO = Path(__file__).with_name("metrics_scenario.py")
MARKUP = '<b id=markup>"a\\b"|</b>'
extended = pytest.mark.extended


@pytest.fixture(scope="module")
def host() -> Iterator[str]:
    with pages() as address:
        yield address


def locust(folder: Path, *arguments: str, script: Path = SCENARIO, **env: str) -> tuple[int, str]:
    words = ["--only-summary", "-f", str(script), "--headless", *arguments]
    done = LOCUST.run(*words, cwd=folder, env=os.environ | env, timeout=120)
    return done.returncode, done.stdout + done.stderr


def latest(folder: Path) -> RunDirectory:
    return RunDirectory.open(folder / "runs" / "latest")


def truth(folder: Path, from_ns: int = 0) -> dict[str, list[float]]:
    found = defaultdict(list)
    for path in folder.glob("truth-*.jsonl"):
        for name, value, at_ns in map(json.loads, path.read_text().splitlines()):
            if at_ns >= from_ns:
                found[name].append(value)
    return found


def percentile(values: list[float], percent: int) -> float:
    return sorted(values)[math.ceil(percent * len(values) / 100) - 1]


def assert_agree(metrics: MetricStore, logged: dict[str, list[float]]) -> None:
    found = {info.name: info.values() for info in metrics.all()}
    for name, scale in (("tokens per second", 1), ("balance", 1), ("queue wait", 1000)):
        values, wanted = found[name].complete, logged[name]
        assert values.count == len(wanted) > 20
        exact = [figure * scale for figure in (values.minimum, values.mean, values.maximum)]
        assert exact == pytest.approx([min(wanted), statistics.fmean(wanted), max(wanted)], rel=1e-9)
        for percent in (1, 5, 50, 95, 99):
            assert values.percentile(percent) * scale == pytest.approx(percentile(wanted, percent), rel=5e-4, abs=0)
    checkout, search = found["checkout"], found["search"]
    assert (checkout.complete.count, checkout.failed) == (len(logged["checkout"]), 0)
    assert checkout.complete.percentile(50) == pytest.approx(percentile(logged["checkout"], 50), rel=0.05)
    assert (search.complete.count, search.failed) == (len(logged["search"]), len(logged["search failed"]))
    assert found["visit"].failed == search.failed > 0


def assert_totals_agree(case: Case, logged: dict[str, list[float]]) -> None:
    """A limit just beside the logged total holds on one side, and is missed on the other."""
    for left, total, unit in (
        ("count{balance}", len(logged["balance"]), ""),
        ("count{search}", len(logged["search"]), ""),
        ("count{GET /missing}", len(logged["search failed"]), ""),
        ("sum{tokens per second}", sum(logged["tokens per second"]), ""),
        ("sum{queue wait}", sum(logged["queue wait"]), "ms"),
    ):
        bounds = [f"{sign} {total + offset}{unit}" for sign in "<>" for offset in (0.5, -0.5)]
        assert [evaluate(case, left, bound)[1] for bound in bounds] == [True, False, False, True], left


def outcomes(run: RunDirectory) -> dict[str, bool | None]:
    (check,) = (one for one in read_contents(run).checks if one["name"] == "thresholds")
    return {one["limit"]: one["holds"] for one in check["evidence"]["results"]}


@pytest.mark.further
@pytest.mark.parametrize(
    ("client", "workers"),
    [("HttpUser", 2), pytest.param("FastHttpUser", 0, marks=extended), pytest.param("swarmproof", 2, marks=extended)],
)
def test_figures_and_thresholds_agree_with_the_script(tmp_path: Path, host: str, client: str, workers: int) -> None:
    wanted = {
        "mean{tokens per second} > 20": True,
        "p5{tokens per second} > 1000": False,
        "min{balance} >= -1e12": True,
        "max{queue wait} < 20ms": True,
        "p50{search} < 50ms": False,  # half of its blocks fail within a few milliseconds
        "fail_ratio{search} < 1%": False,
        "p50{checkout} < 2s": True,
        "p50{checkout} < 2": None,
        "count{checkout} > 5": True,
        "sum{queue wait} < 20ms": False,
        "mean{chekout} < 2s": False,
    }
    processes = ("--processes", str(workers)) if workers else ()
    load = ("-H", host, "-u", "6", "-r", "6", "-t", "3s", "--threshold", ";".join(wanted), *processes)
    code, output = locust(tmp_path, *load, CLIENT=client)
    assert code not in (0, 3), output
    assert len(list(tmp_path.glob("truth-*"))) == max(1, workers)
    run = latest(tmp_path)
    store = read_contents(run).latency
    assert_agree(store.metrics, truth(tmp_path))
    assert outcomes(run) == wanted
    assert_totals_agree(Case.of_run(run), truth(tmp_path))
    assert store.operations() == ["GET /expected", "GET /missing", "GET /slow"]
    assert "balance (EUR)" in output


@extended
def test_run_plan_returns_the_metrics(tmp_path: Path, host: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    markdown = tmp_path / "summary.md"
    result = run_plan(
        str(SCENARIO), host=host, users=6, run_time=3, workers=2, out=tmp_path / "runs", markdown=markdown
    )
    logged = truth(tmp_path)
    assert_agree(read_contents(RunDirectory(result.directory)).latency.metrics, logged)
    wait = result.metrics["queue wait"]
    assert (wait.unit, wait.count) == ("ms", len(logged["queue wait"]))
    assert wait.p95 == pytest.approx(percentile(logged["queue wait"], 95))
    assert result.metrics["search"].failed == len(logged["search failed"])
    assert f"| <code>queue wait</code> | {wait.count} |" in markdown.read_text()


@extended
def test_reset_stats_leaves_out_the_warm_up_of_a_test_without_thresholds(tmp_path: Path, host: str) -> None:
    _, output = locust(tmp_path, "-H", host, "-u", "6", "-r", "2", "-t", "5s", "--reset-stats")
    store = read_contents(latest(tmp_path)).latency
    info = store.metrics.get("balance")
    assert info is not None
    assert store.start_ns
    count = info.values().complete.count
    assert count == len(truth(tmp_path, store.start_ns)["balance"]) < len(truth(tmp_path)["balance"])
    assert ["balance", "(EUR)", str(count)] in [line.split()[:3] for line in output.splitlines()]


HANGS = """
import gevent, locust
from swarmproof import Metric, group

@group("background")
def background():
    gevent.sleep(100)

class Worker(locust.User):
    @locust.task
    def work(self):
        gevent.spawn(background)
        for number in range(200):
            Metric("depth").add(number)
            with group("job"):
                gevent.sleep(0.001)
        try:
            with group("raises"):
                raise KeyError
        except KeyError:
            pass
        with group("job"):
            gevent.sleep(100)
"""


@extended
def test_a_block_that_hangs_or_raises_passes_no_limit(tmp_path: Path) -> None:
    (script := tmp_path / "hangs.py").write_text(HANGS)
    wanted = {"p95{job} < 1s": None, "max{job} < 1s": False, "p95{raises} < 1s": False, "max{background} < 9s": False}
    wanted |= {"fail_ratio{job} < 0.1%": None, "fail_ratio{job} < 1%": True, "fail_ratio{raises} < 1%": False}
    code, output = locust(tmp_path, "-u", "1", "-t", "4s", "--threshold", ";".join(wanted), script=script)
    assert code != 0, output
    assert outcomes(latest(tmp_path)) == wanted
    counts = {info.name: info.counts for info in read_contents(latest(tmp_path)).latency.metrics.all()}
    assert counts == {"job": [200, 0, 1], "raises": [0, 1, 0], "background": [0, 0, 1], "depth": [200, 0, 0]}


@extended
def test_a_limit_on_a_metric_aborts_the_run(tmp_path: Path, host: str) -> None:
    limit = "mean{tokens per second} over 2s > 1000 abort"
    code, output = locust(tmp_path, "-H", host, "-u", "2", "-r", "2", "-t", "100s", "--threshold", limit)
    assert code != 0, output
    assert read_contents(latest(tmp_path)).info.load.aborted


def fetch(url: str) -> str:
    try:
        with urllib.request.urlopen(url, timeout=10) as response:
            return str(response.read().decode())
    except OSError:
        return ""


@extended
def test_the_live_page_prometheus_and_the_report_show_metrics(tmp_path: Path, host: str) -> None:
    port = free_port()
    web = ("--web-host", "127.0.0.1", "--web-port", str(port), "--autostart", "--threshold", "p95{checkout}<2s")
    arguments = ["--only-summary", "-f", str(SCENARIO), "-H", host, "-u", "6", "-r", "6", "-t", "120s", *web]
    process = LOCUST.popen(*arguments, cwd=tmp_path, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    address = f"http://127.0.0.1:{port}"
    try:
        wait_until(lambda: "swarmproof_metric" in fetch(f"{address}/metrics"), "a metric", 60)
        with chromium(tmp_path / "profile") as browser:
            page = browser.page()
            page.goto(f"{address}/swarmproof")
            expect(page.locator("#metrics")).to_contain_text(MARKUP)
            expect(page.locator("#checks")).to_contain_text("p95{checkout} is")
            wait_until(lambda: len(truth(tmp_path).get("search failed", ())) > 40, "some seconds of load", 60)
            urllib.request.urlopen(f"{address}/stop", b"", timeout=60).close()
            wait_until(lambda: latest(tmp_path).file("verdict.json").exists(), "the verdict", 60)
            keep(page, "metrics-live")
            assert not page.locator("#markup").count()
            assert not too_faint(page)
            families = text_string_to_metric_families(fetch(f"{address}/metrics"))
            samples = {(one.name, *sorted(one.labels.values())): one.value for all_ in families for one in all_.samples}

            page.goto(write_html(latest(tmp_path)).as_uri())
            expect(page.locator("#metrics table")).to_contain_text(MARKUP)
            for name in ("tokens per second", "checkout"):
                page.select_option("#metric", label=name)
                expect(page.locator("#metric-chart .scatterlayer .trace").nth(2)).to_be_attached()
                keep(page, f"metrics-report-{name.split()[0]}")
            assert not page.locator("#markup").count()
            assert not nameless(page)
            assert browser.complaints == []
    finally:
        process.send_signal(signal.SIGTERM)
        process.wait(60)
    logged = truth(tmp_path)
    assert samples["swarmproof_metric_count", "", MARKUP] == len(logged[MARKUP])
    assert samples["swarmproof_metric_sum", "queue wait", "seconds"] == pytest.approx(sum(logged["queue wait"]) / 1000)
    assert samples["swarmproof_group_blocks_total", "failed", "search"] == len(logged["search failed"])


LISTENERS = """
import gevent, locust
from swarmproof import Metric

@locust.events.test_start.add_listener
def start(environment, **_):
    Metric("start").add(999)
    environment.events.test_stop.add_listener(lambda **_: Metric("stop").add(999))
    if not isinstance(environment.runner, locust.runners.WorkerRunner):
        gevent.spawn_later(0.2, Metric("depth").add, 999)

class Visitor(locust.HttpUser):
    wait_time = locust.constant(0.2)

    @locust.task
    def visit(self):
        self.client.get("/slow")
        Metric("depth").add(1)
"""


@extended
@pytest.mark.parametrize("workers", [0, 2])
def test_values_of_the_master_and_of_listeners_count(tmp_path: Path, host: str, workers: int) -> None:
    (script := tmp_path / "listeners.py").write_text(LISTENERS)
    processes = ("--processes", str(workers)) if workers else ()
    load = ("-H", host, "-u", "2", "-r", "2", "-t", "2s", "--threshold", "max{depth} < 10", *processes)
    _, output = locust(tmp_path, *load, script=script)
    assert outcomes(latest(tmp_path)) == {"max{depth} < 10": False}, output
    counts = {info.name: info.counts[0] for info in read_contents(latest(tmp_path)).latency.metrics.all()}
    assert (counts["start"], counts["stop"]) == (workers + 1, workers + 1)


PACED = """
import gevent, locust
from swarmproof import FastHttpUser, group

class Visitor(FastHttpUser):
    @locust.task
    def visit(self):
        with group("visit"):
            self.client.get("/slow")
            self.client.get("/slow")
            gevent.joinall([gevent.spawn(self.client.get, "/slow") for _ in range(2)])
"""


@extended
@pytest.mark.parametrize(("rate", "holds"), [("2", True), ("2000", False)])
def test_a_group_has_the_lateness_of_requests_but_not_the_waits_for_them(
    tmp_path: Path, host: str, rate: str, holds: bool
) -> None:
    (script := tmp_path / "paced.py").write_text(PACED)
    limit = "max{visit} < 700ms"
    _, output = locust(tmp_path, "-H", host, "-u", "1", "-t", "4s", "--rate", rate, "--threshold", limit, script=script)
    assert outcomes(latest(tmp_path)) == {limit: holds}, output


SHARED_EXECUTOR = """
from concurrent.futures import ThreadPoolExecutor
import gevent, locust
from swarmproof import group

EXECUTOR = ThreadPoolExecutor(1)

class Good(locust.HttpUser):
    @locust.task
    def visit(self):
        with group("good"):
            EXECUTOR.submit(self.client.get, "/slow").result()
            gevent.sleep(0.2)

class Bad(locust.HttpUser):
    @locust.task
    def visit(self):
        gevent.sleep(0.1)  # the other user starts the thread
        with group("bad"):
            EXECUTOR.submit(self.client.get, "/missing").result()
"""


@pytest.mark.extended
def test_a_shared_executor_works_for_the_group_that_submitted_the_job(tmp_path: Path, host: str) -> None:
    """In Locust, unlike in this process, an executor's threads are greenlets."""
    (script := tmp_path / "executor.py").write_text(SHARED_EXECUTOR)
    wanted = {"fail_ratio{good} < 1%": True, "fail_ratio{bad} < 99%": False}
    load = ("-H", host, "-u", "2", "-r", "2", "-t", "2s", "--threshold", ";".join(wanted))
    _, output = locust(tmp_path, *load, script=script)
    assert outcomes(latest(tmp_path)) == wanted, output

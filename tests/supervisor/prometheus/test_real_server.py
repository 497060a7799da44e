"""Runs that ask a real Prometheus. The truth is what the test's exporters were told to export."""

import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from swarmproof.records.run.faults import read_faults
from tests.supervisor.prometheus.servers import SCRIPT, TOKEN, Instance, gateway, monitored, serving
from tests.support.browser import chromium
from tests.support.certificates import make_certificates
from tests.support.real_runs import RealRun, Result, real_run

WAITING = "sum by (job) (pool_waiting)"


def plan_for(folder: Path, host: str, prometheus: dict[str, Any], *limits: str) -> dict[str, Any]:
    (folder / "script.py").write_text(SCRIPT)
    load = {"locustfile": "script.py", "host": host, "users": 2, "run_time": "8s"}
    return {"load": load, "prometheus": prometheus, "thresholds": list(limits)}


def outcomes(result: Result) -> list[tuple[float | None, bool | None]]:
    return [(row["measured"], row["holds"]) for row in result.check("thresholds")["evidence"]["results"]]


@pytest.mark.further
def test_one_bad_instance_misses_a_limit_over_tls(tmp_path: Path) -> None:
    a, b, tls = Instance(), Instance(8), make_certificates(tmp_path / "tls")
    with monitored(tmp_path, a=a, b=b) as direct, serving(gateway(direct), tls) as url:
        queries = {"pool waiting": WAITING, "requests": "sum(rate(requests_total[3s]))"}
        login = {"headers": {"Authorization": "Bearer {env.METRICS_LOGIN}"}, "ca_file": "tls/ca.pem"}
        limits = "p50{pool waiting} < 1", "max{pool waiting} <= 8", "max{requests} > 10"
        plan = plan_for(tmp_path, b.url, {"url": url, "queries": queries} | login, *limits)
        result = real_run(tmp_path, plan, "--markdown=summary.md", env={"METRICS_LOGIN": TOKEN}, workers=1)
    assert result.returncode == 4
    assert outcomes(result)[:2] == [(8, False), (8, True)]
    assert outcomes(result)[2][1] is True
    series = {one.labels["job"]: one for one in result.fields.prometheus["pool waiting"].series}
    assert {value for _, value in series["a"].points + series["b"].before} == {0}
    assert series["b"].points[-1][1] == 8
    assert "rose from 0 to" in (tmp_path / "summary.md").read_text()
    files = [path for path in result.directory.path.rglob("*") if path.is_file()]
    assert not [path for path in files if TOKEN.encode() in path.read_bytes()]
    assert TOKEN not in result.console
    again = [sys.executable, "-m", "swarmproof", "check", str(result.directory.path)]
    assert subprocess.run(again, capture_output=True, check=False, timeout=120).returncode == 4


@pytest.mark.extended
@pytest.mark.parametrize("how", ["dies", "freezes"])
def test_a_dead_exporter_passes_no_limit_although_the_sum_goes_on(tmp_path: Path, how: str) -> None:
    a, b = Instance(), Instance()
    with monitored(tmp_path, a=a, b=b) as url, RealRun(tmp_path) as run:
        queries = {"all": "sum(pool_waiting)", "of a": 'pool_waiting{job="a"}'}
        plan = plan_for(
            tmp_path, a.url, {"url": url, "queries": queries, "wait": "1s"}, "max{all} < 1", "max{of a} < 1"
        )
        run.start(plan, "-t", "12s")
        run.after(100, lambda: a.requests)
        if how == "dies":
            b.is_dead = True
        else:
            b.freeze()
        result = run.finish()
    assert (result.returncode, outcomes(result)) == (2, [(0, None), (0, True)])


@pytest.mark.extended
@pytest.mark.parametrize(("limits", "code"), [([], 0), (["--threshold=mean{waiting} < 1"], 2)])
def test_an_unreachable_server_affects_only_its_limits(tmp_path: Path, limits: list[str], code: int) -> None:
    (tmp_path / "script.py").write_text(SCRIPT)
    with serving(Instance().answer) as host:
        with serving(Instance().answer) as closed:
            options = ["--prometheus", closed, "--prometheus-query", f"waiting={WAITING}", "--threshold=p50 < 5s"]
        options += ["--prometheus-header", f"X-Key: {TOKEN}"]
        result = real_run(tmp_path, "script.py", "-H", host, "-t", "3s", *options, *limits, users=2)
    assert result.returncode == code
    assert [holds for _, holds in outcomes(result)] == [True, *[None] * len(limits)]
    assert result.fields.prometheus["waiting"].problem
    assert TOKEN not in result.console + result.directory.file("run.json").read_text()


@pytest.mark.extended
def test_try_checks_the_queries(tmp_path: Path) -> None:
    a = Instance()
    with monitored(tmp_path, a=a) as url:
        plan = plan_for(tmp_path, a.url, {"url": url, "queries": {"waiting": WAITING, "idle": "absent_yet"}})
        healthy = real_run(tmp_path, plan, command="try")
        wrong = real_run(tmp_path, plan, "--prometheus-query", "broken=sum(pool_waiting", command="try")
        plan["thresholds"] = ["max{idle} < 1"]
        empty = real_run(tmp_path, plan, command="try")
    assert (healthy.returncode, wrong.returncode, empty.returncode) == (0, 1, 1)
    assert "query waiting: 1 series" in healthy.console
    assert "bad_data" in wrong.console


@pytest.mark.extended
def test_phases_have_their_own_scrapes_and_the_page_draws_them_on_the_timeline(tmp_path: Path) -> None:
    a, name = Instance(), "<b>pool</b>"
    with monitored(tmp_path, a=a) as url, RealRun(tmp_path) as run:
        queries = {"up": "up", "nan": "pool_waiting * 0 / 0", "served": "rate(requests_total[3s])", name: WAITING}
        limits = [f"max{{{name}}} {phase} faults < 1" for phase in ("before", "during")]
        plan = plan_for(tmp_path, a.url, {"url": url, "queries": queries}, *limits, "max{nan} < 1")
        run.start(
            plan | {"fault": [{"kind": "command", "command": "true", "heal": "true", "at": "6s", "for": "6s"}]},
            "-t",
            "16s",
        )
        run.wait_for(lambda: any(fault.effect_ns for fault in read_faults(run.directory)), "the fault")
        a.under_load = 5
        result = run.finish()
    assert outcomes(result) == [(0, True), (5, False), (None, None)]
    with chromium(tmp_path / "profile") as browser:
        page = browser.context.new_page()
        page.goto(result.directory.file("report.html").as_uri())
        assert page.inner_text("#queries .major td") == name
        page.evaluate("zoom([2, 9])")
        axes = (
            "[timeline, document.getElementById('query-chart')].map(({layout}) => [layout.width, layout.xaxis.range])"
        )
        of_timeline, of_queries = page.evaluate(axes)
        assert of_queries == of_timeline

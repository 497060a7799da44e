"""Looking at a real test does not change it."""

import json
import re
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, Route, expect

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.browser import chromium, keep
from tests.support.processes import wait_until
from tests.support.programs import LOCUST
from tests.web.guarded_ui import guarded_ui
from tests.web.page_actions import answers, live

WITHIN_S = 180
#: Its test starts once the file `go` exists. The default of its option counts the parsers, and every failure is new.
SCRIPT = """
import itertools, os, time
import locust, swarmproof.fleet.extension

parsers, orders = itertools.count(), itertools.count()

@locust.events.init_command_line_parser.add_listener
def _(parser):
    parser.add_argument("--parsers", type=int, default=next(parsers))

@locust.events.test_start.add_listener
def _(**_):
    while not os.path.exists("go"):
        time.sleep(0.05)

class Buyer(locust.User):
    wait_time = locust.constant(0.01)

    @locust.task
    def order(self):
        error = f"order {'x' * next(orders)} failed at /pay?access_token=Canary7token "
        locust.events.request.fire(request_type="GET", name="/", response_time=1, response_length=0, exception=error)
"""


@pytest.fixture
def ui(tmp_path: Path) -> Any:
    (tmp_path / "script.py").write_text(SCRIPT)
    with guarded_ui(tmp_path, "locust", "-f", "script.py", "--threshold", "p99<1s") as running:
        yield running


@pytest.mark.further
def test_pages_show_a_slow_start_and_build_no_parser_during_the_test(ui: Any, tmp_path: Path) -> None:
    def page() -> Any:
        return json.loads(re.findall(r"templateArgs = (.*)", ui.send("GET", "/").text)[0])

    def parsers() -> int:
        return page()["extra_options"]["parsers"]["default_value"]

    assert page()["state"] == "ready"
    assert parsers() < (before := parsers())
    assert ui.send("POST", "/swarm", data={"user_count": 1, "spawn_rate": 1}).ok
    assert page()["state"] == ui.send("GET", "/stats/requests").json()["state"] == "spawning"
    (tmp_path / "go").touch()
    wait_until(lambda: len(ui.send("GET", "/stats/requests").json()["errors"]) > 50, "failures", WITHIN_S)
    for path in ("/stats/requests", "/stats/failures/csv", "/stats/report", "/swarmproof/live"):
        assert set(re.findall(r"access_token=(\*\*\*|Canary)", ui.send("GET", path).text)) == {"***"}, path
    metrics = ui.send("GET", "/metrics").text
    assert ("swarmproof_errors_total{" in metrics, "access_token" in metrics) == (True, False)
    assert ui.send("GET", "/swarmproof/form").ok
    assert ui.send("POST", "/swarm", data={"user_count": 2, "spawn_rate": 9, "parsers": before}).ok
    assert parsers() == before


@pytest.mark.extended
def test_statistics_from_before_the_start_do_not_bring_the_form_back(ui: Any, tmp_path: Path) -> None:
    (tmp_path / "go").touch()
    stale = ui.send("GET", "/stats/requests")
    with chromium(tmp_path / "profile") as browser:
        page, held = browser.page(), list[Route]()
        page.route("**/stats/requests", lambda route: route.continue_() if held else held.append(route))
        page.goto(stale.url.removesuffix("stats/requests"))
        page.get_by_role("button", name="Start").click()
        expect(page.get_by_role("button", name="Edit")).to_be_visible()
        held[0].fulfill(json=stale.json())
        expect(page.get_by_role("cell", name="GET", exact=True)).to_be_visible()


@pytest.mark.extended
def test_statistics_of_a_stopping_test_do_not_freeze_the_page(ui: Any, tmp_path: Path) -> None:
    statistics, states = ui.send("GET", "/stats/requests"), ["stopped", "stopping", "cleanup"]
    with chromium(tmp_path / "profile") as browser:
        page = browser.page()
        page.route("**/stats/requests", lambda route: route.fulfill(json=statistics.json() | {"state": states.pop()}))
        page.goto(ui.origin)
        expect(page.get_by_role("button", name="New")).to_be_visible()
        assert states == []


def open_tabs_and_edit(page: Page) -> None:
    expect(page.get_by_role("cell", name="Aggregated")).to_be_visible()
    tabs = page.get_by_role("tab")
    assert {"Charts", "Percentiles", "Faults", "Verdict"} <= set(tabs.all_text_contents())
    for tab in tabs.all():
        tab.click()
        expect(tab).to_have_attribute("aria-selected", "true")
    with page.expect_response("**/swarmproof/form"):
        page.get_by_role("button", name="Edit").click()
    keep(page, "looking-edit", whole=False)
    with page.expect_response("**/swarm") as reply:
        page.get_by_role("button", name="Update").click()
    assert reply.value.json()["success"]
    page.get_by_role("button", name="About").click()
    page.reload()


def download_everything(page: Page) -> None:
    page.get_by_role("tab", name="Download Data").click()
    tables = page.get_by_role("link", name="CSV")
    expect(tables).to_have_count(4)
    for link in tables.all():
        with page.expect_download() as download:
            link.click()
        assert "," in download.value.path().read_text()
    with page.expect_popup() as report:
        page.get_by_role("link", name="Download Report").click()
    expect(report.value.locator(".swarmproof")).to_contain_text("kv append")
    report.value.close()


def open_the_live_page(page: Page) -> None:
    page.get_by_role("link", name="Live page").click()
    page.locator("#response path.p50").wait_for(state="attached")
    page.get_by_role("button", name="More faults").click()
    for action in ("kill", "pause", "partition"):
        page.locator(f"[data-action={action}]").click()
        page.get_by_role("button", name="Cancel").click()
    expect(page.locator("#faults")).to_contain_text("kill")
    page.locator("details").evaluate_all("folds => folds.forEach((fold) => { fold.open = true; })")


@pytest.mark.extended
@pytest.mark.timeout(900)  # beside busy loops, Chromium takes minutes
def test_the_main_job_is_valid_while_every_tab_and_dialog_is_opened(tmp_path: Path) -> None:
    run, port = RunDirectory(tmp_path / "run"), free_ports(1)[0]
    address = f"http://127.0.0.1:{port}"

    def has_recovered() -> bool:
        now = live(address)
        return any(fault["until"] and now["now"] > fault["until"] + 10 for fault in now["faults"])

    with (
        closing(LOCUST.start("--web-port", str(port), env={"SWARMPROOF_RUN_DIR": str(run.path)})) as locust,
        chromium(tmp_path / "profile") as browser,
    ):
        wait_until(lambda: answers(address), "the web UI", WITHIN_S)
        page = browser.page()
        page.goto(address)
        for run_time, due in (("50s", "at 20 s"), ("", "at 10 s")):
            page.get_by_label("Run time").fill(run_time)
            expect(page.get_by_role("note")).to_contain_text(f"kill leader {due}")
        page.get_by_text("More options").click()
        page.get_by_role("button", name="Start").click()
        open_tabs_and_edit(page)
        download_everything(page)
        assert page.request.get(f"{address}/metrics").ok
        open_the_live_page(page)
        wait_until(has_recovered, "ten seconds after the leader's restart", WITHIN_S, poll_s=1)
        page.get_by_role("button", name="Stop").click()
        expect(page.get_by_role("link", name="Report")).to_be_visible(timeout=WITHIN_S * 1000)
        keep(page, "looking-verdict")
        page.goto(f"{address}/?tab=charts")
        expect(page.locator(".chart-faults")).to_contain_text(f"kill {read_faults(run)[0].victims} at ")
        assert browser.complaints == []
        page.close()
        verdict = run.read_json(VERDICT_JSON)
        assert (verdict["verdict"], locust.stop(WITHIN_S)) == ("valid", 0), verdict["summary"]
    assert [fault.took_effect for fault in read_faults(run)] == [True]

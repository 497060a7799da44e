"""Our tabs in Locust's page, and the same tables in its HTML report."""

from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.pages.locust_sections import tables_html
from swarmproof.report.topics.table import names_with_total, percentile_table
from swarmproof.web.live_run import LiveRun
from swarmproof.web.panels import MAX_CHART_FAULTS, PANELS, chart_faults, faults_panel, percentiles_panel
from swarmproof.web.tabs import fault_rows
from tests.support.browser import chromium, keep
from tests.support.real_runs import RealRun
from tests.web.extensions import SECOND, extension_of

#: Neither the names nor the texts of the times are in the order of the values. `rare` has too few for a median.
SCRIPT = """
import locust, swarmproof.fleet.extension

class Timed(locust.User):
    wait_time = locust.constant(0.05)

    def fire(self, name, time_ms):
        locust.events.request.fire(request_type="GET", name=name, response_time=time_ms, response_length=0)

    def on_start(self):
        self.fire("rare", 50)

    @locust.task
    def each(self):
        for name, time_ms in (("<b>a", 12), ("b", 1200), ("c", 0.9)):
            self.fire(name, time_ms)
"""


def live_with(times_ms: dict[str, list[tuple[float, float]]]) -> LiveRun:
    """Each request is given by its wait before it was sent, and its service time."""
    recorder, store, end_ns = LatencyRecorder(), LatencyStore(), 100 * SECOND
    for name, requests in times_ms.items():
        for wait_ms, service_ms in requests:
            sent_ns = end_ns - round(service_ms * 1e6)
            recorder.record(name, sent_ns - round(wait_ms * 1e6), sent_ns, end_ns)
    store.add(recorder.take())
    return LiveRun(extension_of(None, "running", store=store))


def test_before_the_first_test_every_tab_says_why_it_is_empty() -> None:
    for panel in PANELS.values():
        first, *_ = panel(LiveRun(extension_of(None, "ready")))
        assert first.note or first.rows


def test_percentiles_have_the_rows_and_texts_of_the_report() -> None:
    live = live_with({"get": [(0, number / 7) for number in range(1, 1500)], "put": [(3, 1200)] * 12})
    response, _ = percentiles_panel(live)
    _, rows = percentile_table(live.store, names_with_total(live.store))
    assert [[cell.text for cell in row] for row in response.rows] == rows
    assert [row[0] for row in rows] == ["get", "put", "all"]


def test_the_total_says_that_it_leaves_out_connection_attempts() -> None:
    live = live_with({"kv get": [(0, 1)] * 3, "kv connect": [(0, 1)]})
    live.store.evidence.note_role("kv connect", Role.CONNECT)
    response, _ = percentiles_panel(live)
    assert (response.rows[-1][1].value, "kv connect" in response.note) == (3, True)


@pytest.mark.parametrize(
    ("requests", "is_open"),
    [
        ([(0, 5)] * 200, False),
        ([(30, 2000)] * 200, False),
        ([(0, 1)] * 190 + [(3, 1)] * 10, False),
        ([(3, 1)] * 200, True),
        ([(0, 5)] * 190 + [(400, 5)] * 10, True),
    ],
    ids=["on time", "late by a small part", "jitter", "always late", "a stall"],
)
def test_service_times_unfold_if_the_wait_is_a_large_part(requests: list[tuple[float, float]], is_open: bool) -> None:
    tables = percentiles_panel(live_with({"get": requests, "put": [(0, 5)] * 200}))
    assert ("open><summary>" in tables_html(tables)) == is_open
    assert tables[1].note.endswith(" of get.") == is_open


def test_faults_come_first_and_the_newest_leads(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "made-up")
    for number in range(1, 11):
        at_ns = (100 + number) * SECOND
        append_fault(
            run, FaultRecord(number, "kill", "leader", "n1", requested_ns=at_ns, effect_ns=at_ns, took_effect=True)
        )
    append_fault(run, FaultRecord(11, "pause", "n9", requested_ns=120 * SECOND, error="there is no n9"))
    append_fault(run, FaultRecord(12, "pause", "n2", requested_ns=130 * SECOND))
    live = LiveRun(extension_of(run, "running", start_ns=100 * SECOND))
    faults, _ = faults_panel(live)
    assert [row[0].value for row in faults.rows] == [30, 20, *range(10, 0, -1)]
    assert [row[3].text for row in faults.rows[:2]] == ["in progress", "did not take effect: there is no n9"]
    assert fault_rows(live)[0]["what"] == "pause"
    listed = chart_faults(live)
    assert [fault["what"] for fault in listed["faults"]] == ["kill n1"] * MAX_CHART_FAULTS
    assert listed["earlier"] == 10 - MAX_CHART_FAULTS


def medians(table: Locator) -> Locator:
    return table.locator("tbody td:nth-child(6)")


def sort_by_the_median(page: Page) -> Locator:
    table = page.get_by_role("table", name="Response times")
    expect(medians(table)).to_have_text(["12.0 ms", "1.20 s", "900 us", "–"])
    for order in (["900 us", "12.0 ms", "1.20 s"], ["1.20 s", "12.0 ms", "900 us"]):
        table.get_by_role("columnheader", name="p50").click()
        expect(medians(table)).to_have_text([*order, "–"])
        expect(table.get_by_role("row").last).to_contain_text("all")
    expect(table.get_by_role("cell", name="GET <b>a")).to_be_visible()
    expect(page.get_by_role("table", name="Service times")).to_be_hidden()
    page.get_by_role("heading", name="Service times").click()
    expect(page.get_by_role("table", name="Service times")).to_be_visible()
    return table


@pytest.mark.extended
def test_percentiles_sort_by_value_in_the_tab_and_in_locusts_report(tmp_path: Path) -> None:
    (tmp_path / "script.py").write_text(SCRIPT)
    with RealRun(tmp_path) as run, chromium(tmp_path / "profile") as browser:
        run.start("script.py", "--threshold", "p99<9s", "--tolerate", "lag", command="locust", rate=None, web=True)
        page = browser.page()
        page.goto(run.web_url)
        page.get_by_role("button", name="Start").click()
        page.get_by_role("tab", name="Percentiles").click()
        table = sort_by_the_median(page)

        # An update keeps the order, the open fold and the focus.
        table.get_by_role("button", name="p50").focus()
        expect(total := table.locator("tfoot")).not_to_have_text(total.text_content() or "")
        expect(medians(table)).to_have_text(["1.20 s", "12.0 ms", "900 us", "–"])
        expect(page.get_by_role("table", name="Service times")).to_be_visible()
        keep(page, "tab-sorted")
        page.keyboard.press("Enter")
        expect(medians(table)).to_have_text(["12.0 ms", "1.20 s", "900 us", "–"])

        released = page.request.get(f"{run.web_url}/stats/requests").json()["extended_stats"][0]["data"]
        times = {row["time"]: row["mid"] for row in released if row["operation"] == "GET c"}
        assert times == pytest.approx({"response": 900, "service": 900}, rel=0.01)

        page.get_by_role("tab", name="Verdict").click()
        page.get_by_role("button", name="Stop").click()
        expect(page.get_by_role("cell", name="VALID", exact=True)).to_be_visible()
        verdict = page.get_by_role("table", name="Verdict").inner_text()
        page.get_by_role("tab", name="Statistics").click()
        expect(page.locator("#swarmproof-panel")).to_be_empty()

        page.goto(f"{run.web_url}/stats/report")
        sort_by_the_median(page)
        assert page.get_by_role("table", name="Verdict").inner_text() == verdict
        assert browser.complaints == []

"""Locust's page, the live page, the CSV files and the result count what the server has logged."""

import csv
import re
import signal
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.observations import read_observations
from swarmproof.records.run.run_info import read_run_info
from swarmproof.report.numbers import count
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.browser import Chromium, chromium, keep
from tests.support.real_runs import LOOPBACK, RealRun

SCENARIO = str(Path(__file__).with_name("counts_scenario.py"))
USERS = 4
#: With a stop timeout, the end of the load cancels no request that the server has logged.
OPTIONS = ("--threshold", "fail_ratio<1%", "--tolerate", "lag", "--stop-timeout", "30")
SERVER = """
import http.server, sys
log = open("log", "ab", buffering=0)

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        log.write(f"{self.path}\\n".encode())
        self.send_response_only(500 if self.path == "/bad" else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


class Ui:
    """A server, a web UI, and a browser with Locust's page and the live page."""

    def __init__(self, run: RealRun, browser: Chromium) -> None:
        self.run, self.browser = run, browser
        self.locust, self.live = self.tab(), self.tab("swarmproof")

    def tab(self, path: str = "") -> Page:
        page = self.browser.page()
        page.goto(f"{self.run.web_url}/{path}")
        return page

    def logged(self) -> Counter[str]:
        return Counter((self.run.folder / "log").read_text().split())

    def start(self, run_time: str = "") -> None:
        self.locust.get_by_label("Run time").fill(run_time)
        self.locust.get_by_role("button", name="Start").click()

    def hold_after(self, requests: int) -> Counter[str]:
        """Let the users go on for so many requests, and return the log once none is in flight."""
        for path in self.run.folder.glob("h[eo]ld*"):
            path.unlink()
        self.run.after(requests, lambda: self.logged().total())
        (self.run.folder / "hold").touch()
        self.run.wait_for(lambda: len(list(self.run.folder.glob("held-*"))) == USERS, "the held users")
        return self.logged()

    def wait_for_the_end(self) -> None:
        expect(self.locust.get_by_role("button", name="New")).to_be_visible()
        self.run.wait_for(lambda: self.run.request("swarmproof/live")["report"], "the report")

    def stop(self) -> None:
        self.locust.get_by_role("button", name="Stop").click()
        self.wait_for_the_end()

    def download(self, route: str) -> list[str]:
        return self.locust.request.get(f"{self.run.web_url}/{route}").text().splitlines()

    def assert_locust_has(self, logged: Counter[str], *other_tabs: Page) -> None:
        for page in (self.locust, *other_tabs):
            cells = page.get_by_role("row", name="Aggregated").get_by_role("cell")
            expect(cells.nth(2)).to_have_text(str(logged.total()))
            expect(cells.nth(3)).to_have_text(str(logged["/bad"]))
        assert counts_in(self.download("stats/requests/csv"), "Name", "Request Count") == logged

    def assert_we_have(self, logged: Counter[str]) -> None:
        expect(self.live.locator("#setting")).to_contain_text(re.compile(f"^{count(logged.total())} requests since"))
        expect(self.live.locator("#tiles div", has_text="Failed")).to_have_text(f"Failed{logged['/bad']}")
        rows = self.run.request("swarmproof/live")["failures"]
        assert sum(number for number, *_ in rows) == logged["/bad"]
        assert sum(row.count for row in read_run_info(self.run.directory).load.errors) == logged["/bad"]
        assert counts_in(self.download("swarmproof/percentiles.csv"), "Operation", "# ended") == logged
        exported = self.run.directory.file("requests.csv").read_text().splitlines()
        assert counts_in(exported, "operation", "count") == logged


def counts_in(lines: Iterable[str], name: str, number: str) -> Counter[str]:
    rows = (row for row in csv.DictReader(lines) if "/" in row[name])
    return Counter({row[name].removeprefix("GET "): int(row[number]) for row in rows})


@contextmanager
def web_ui(folder: Path, *options: str, workers: int = 0, expect_workers: int = 0) -> Iterator[Ui]:
    with RealRun(folder) as run, chromium(folder / "profile") as browser:
        (port,) = free_ports(1)
        run.python("-c", SERVER, str(port))
        way = {"command": "locust", "users": USERS, "workers": workers, "expect_workers": expect_workers}
        run.start(SCENARIO, "-H", f"http://{LOOPBACK}:{port}", *options, rate=None, web=True, **way)
        run.wait_for(lambda: accepts(LOOPBACK, port), "the server")
        run.wait_for(lambda: len(run.request("stats/requests").get("workers", ())) == workers, "the workers")
        yield Ui(run, browser)
        assert browser.complaints == []


@pytest.mark.parametrize(
    "workers", [pytest.param(0, marks=pytest.mark.further), pytest.param(2, marks=pytest.mark.extended)]
)
def test_a_timed_test_ends_with_the_counts_of_the_server(tmp_path: Path, workers: int) -> None:
    with web_ui(tmp_path, *OPTIONS, workers=workers) as ui:
        ui.start("3s")
        # Another reader fills Locust's cache just before the end.
        ui.run.wait_for(lambda: ui.run.request("stats/requests")["state"] == "stopped", "the end")
        ui.wait_for_the_end()
        logged = ui.logged()
        assert logged["/bad"]
        ui.assert_locust_has(logged)
        ui.assert_we_have(logged)
        expect(ui.locust.locator("#swarmproof-notes")).to_be_empty()


@pytest.mark.extended
def test_a_test_that_is_not_recorded_ends_with_the_last_reports(tmp_path: Path) -> None:
    with web_ui(tmp_path, "--stop-timeout", "30", workers=2) as ui:
        ui.start("4s")
        expect(ui.locust.get_by_role("button", name="New")).to_be_visible()
        ui.assert_locust_has(ui.logged())


@pytest.mark.extended
def test_a_second_tab_follows_the_tests_of_the_first(tmp_path: Path) -> None:
    with web_ui(tmp_path, *OPTIONS) as ui:
        second = ui.tab()
        ui.locust.evaluate("window.isSamePage = true")
        ui.start("2s")
        ui.wait_for_the_end()
        ui.assert_locust_has(first := ui.logged(), second)

        ui.locust.get_by_role("button", name="New").click()
        ui.start("4s")
        expect(ui.locust.get_by_role("button", name="Stop")).to_be_visible()
        ui.wait_for_the_end()
        ui.assert_locust_has(ui.logged() - first, second)
        ui.assert_we_have(ui.logged() - first)

        ui.locust.get_by_role("button", name="Reset").click()
        ui.assert_locust_has(Counter(), second)
        assert ui.locust.evaluate("window.isSamePage")
        ui.browser.context.close()
        ui.run.main.signal(signal.SIGINT)
        errors = read_run_info(ui.run.wait().directory).load.errors
        assert sum(row.count for row in errors) == (ui.logged() - first)["/bad"]


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_a_reset_says_what_it_omits_and_keeps_the_evidence(tmp_path: Path, workers: int) -> None:
    with web_ui(tmp_path, *OPTIONS, workers=workers) as ui:
        ui.start()
        before = ui.hold_after(100)
        ui.locust.get_by_role("button", name="Reset").click()
        for note in (ui.locust.locator("#swarmproof-notes"), ui.live.locator("#reset-note")):
            expect(note).to_contain_text(f"omit {count(before.total())} earlier requests")
        (tmp_path / "healed").touch()
        logged = ui.hold_after(50)
        ui.stop()
        ui.assert_locust_has(logged - before)
        ui.assert_we_have(logged)
        keep(ui.locust, "counts-reset-locust", whole=False)
        keep(ui.live, "counts-reset-live")
        assert ui.run.read_json("verdict.json")["exit_code"] == 4
        (noted,) = (one for one in read_observations(ui.run.directory) if one.kind == "statistics reset")
        assert f" {before.total()} " in noted.text


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_every_table_leaves_out_the_same_ramp(tmp_path: Path, workers: int) -> None:
    with web_ui(tmp_path, *OPTIONS, "--reset-stats", "--spawn-rate=2", workers=workers) as ui:
        ui.start()
        expect(ui.locust.locator("#swarmproof-notes .warm-up")).to_be_visible()
        logged = ui.hold_after(100)
        ui.stop()
        measured = counts_in(ui.download("swarmproof/percentiles.csv"), "Operation", "# ended")
        assert 0 < measured.total() < logged.total()
        ui.assert_locust_has(measured)
        ui.assert_we_have(measured)
        assert "statistics reset" not in [one.kind for one in read_observations(ui.run.directory)]


@pytest.mark.extended
@pytest.mark.parametrize("survivors", [0, 1])
def test_a_lost_worker_is_shown_and_its_requests_are_counted(tmp_path: Path, survivors: int) -> None:
    with web_ui(tmp_path, *OPTIONS, expect_workers=1 + survivors) as ui:
        victim = ui.run.add_worker(SCENARIO, env={"VICTIM": "1"})
        for _ in range(survivors):
            ui.run.add_worker(SCENARIO)
        ui.run.wait_for(lambda: len(ui.run.request("stats/requests")["workers"]) == 1 + survivors, "the workers")
        ui.start()
        logged = ui.hold_after(100)
        ui.run.wait_for(lambda: LatencyStore.load(ui.run.directory).summary().count == logged.total(), "the records")
        assert ui.run.request("swarmproof/live")["total"]["count"] < logged.total()
        victim.kill()

        ui.locust.get_by_role("tab", name="Workers").click()
        expect(ui.locust.get_by_role("cell", name="missing")).to_have_count(1)
        for note in (ui.locust.locator("#swarmproof-notes .workers"), ui.live.locator("#workers-note")):
            expect(note).to_contain_text("stopped responding")
        assert ui.run.request("stats/requests")["worker_count"] == survivors
        keep(ui.locust, f"counts-lost-locust-{survivors}", whole=False)
        keep(ui.live, f"counts-lost-live-{survivors}", whole=False)

        ui.locust.get_by_role("tab", name="Statistics").click()
        ui.stop()
        ui.assert_locust_has(logged)
        ui.assert_we_have(logged)
        load = read_run_info(ui.run.directory).load
        assert (len(load.lost_workers), load.unreported_requests) == (1, 0)
        expect(ui.live.locator("#workers-note")).to_contain_text(f"{load.lost_workers[0]} was lost")


@pytest.mark.extended
def test_a_worker_that_returns_is_not_lost_and_counts_once(tmp_path: Path) -> None:
    with web_ui(tmp_path, *OPTIONS, expect_workers=1) as ui:
        worker = ui.run.add_worker(SCENARIO)
        ui.run.wait_for(lambda: ui.run.request("stats/requests")["workers"], "the worker")
        ui.start()
        ui.hold_after(50)
        worker.signal(signal.SIGSTOP)
        expect(ui.live.locator("#workers-note")).to_be_visible()
        worker.signal(signal.SIGCONT)
        expect(ui.live.locator("#workers-note")).to_be_hidden()
        logged = ui.hold_after(50)
        ui.stop()
        ui.assert_locust_has(logged)
        ui.assert_we_have(logged)
        assert not read_run_info(ui.run.directory).load.lost_workers

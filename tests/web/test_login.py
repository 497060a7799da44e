"""Plain Locust with the extension: under a base path, behind a login, without a supervisor."""

import json
import re
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.load.process.clockwork_runs import free_port, locust
from tests.support.browser import chromium, keep, nameless, too_faint
from tests.support.processes import wait_until

PASSWORD = "tell nobody"
BASE = "/load/tests"
WITHIN_MS = 45_000


@contextmanager
def web_ui(folder: Path, *arguments: str, **environment: str) -> Iterator[str]:
    """A Locust with its web UI; gives its address with the base path."""
    port = free_port()
    options = ("--web-host", "127.0.0.1", "--web-port", str(port), "--web-base-path", BASE, *arguments)
    with locust(folder, *options, **environment):
        address = f"http://127.0.0.1:{port}{BASE}"
        wait_until(lambda: status_of(f"{address}/swarmproof") != 0, "the web UI", 60.0)
        yield address


class _StayHere(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_: object) -> None:
        return None


def status_of(address: str, data: bytes | None = None, **headers: str) -> int:
    """The HTTP status, redirects not followed; 0 when nobody answers."""
    try:
        opener = urllib.request.build_opener(_StayHere)
        with opener.open(urllib.request.Request(address, data, headers), timeout=10) as reply:
            return int(reply.status)
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return 0


@pytest.mark.extended
def test_login_base_path_and_a_run_without_a_supervisor(tmp_path: Path) -> None:
    login = {"SWARMPROOF_WEB_PASSWORD": PASSWORD, "SWARMPROOF_WEB_USER": "ann"}
    with (
        chromium(tmp_path / "profile", color_scheme="dark") as browser,
        web_ui(tmp_path, "--web-login", "-u", "2", "-r", "2", "--run-dir", "mine", **login) as address,
    ):
        for path in (
            *("", "/live", "/form", "/report", "/percentiles.csv", "/standing", "/logs/1", "/asset/page.js"),
            *("/tabs/swarmproof-faults", "/planned-faults", "/chart-faults", "/lost-writes.csv"),
        ):
            assert status_of(f"{address}/swarmproof{path}") == 302, path
        assert status_of(f"{address}/swarmproof/act", b"{}", **{"X-Swarmproof": "1"}) == 302
        assert status_of(address.removesuffix(BASE) + "/swarmproof") == 404

        page = browser.page()
        page.goto(f"{address}/swarmproof")
        expect(page).to_have_url(re.compile(f"{BASE}/login"))
        page.get_by_label("Username").fill("ann")
        page.get_by_label("Password").first.fill("guessed")
        page.get_by_role("button", name="Login").click()
        expect(page.get_by_text("Wrong user name or password")).to_be_visible()
        keep(page, "login")
        page.get_by_label("Username").fill("ann")
        page.get_by_label("Password").first.fill(PASSWORD)
        page.get_by_role("button", name="Login").click()

        page.get_by_label("Threshold").fill("p99{clock tick}<5s; p980<5ms")
        page.get_by_role("button", name="Start").click()
        expect(page.get_by_text("'p980<5ms': there is no metric p980")).to_be_visible()  # and nothing has begun
        keep(page, "threshold-mistyped")
        assert not (tmp_path / "mine").exists()
        page.get_by_label("Threshold").fill("p99{clock tick}<5s; rate>1000000")
        page.get_by_role("button", name="Start").click()
        page.get_by_role("tab", name="Faults").click()
        expect(page.get_by_text("No fault has been injected")).to_be_visible()
        page.get_by_role("link", name="Live page").click()
        page.locator("#response path.p50").wait_for(state="attached")
        assert page.get_by_role("button", name="Kill").is_hidden()
        assert "swarmproof run PLAN --web" in page.locator("#why-not").inner_text()
        assert (too_faint(page), nameless(page)) == ([], [])
        keep(page, "live-without-supervisor")
        assert page.request.get(f"{address}/swarmproof/percentiles.csv").text().startswith("Operation,Time")
        assert page.request.get(f"{address}/swarmproof/report").status == 202
        assert (tmp_path / "mine" / "progress.jsonl").exists()

        page.request.post(f"{address}/stop")
        stored = tmp_path / "mine" / "run.json"
        wait_until(lambda: "threshold_results" in stored.read_text(), "the result of the test", 60.0)
        facts = json.loads(stored.read_text())
        assert facts["thresholds"] == {"p99{clock tick}": "< 5s", "rate": "> 1000000"}
        assert [result["holds"] for result in facts["threshold_results"]["evidence"]["results"]] == [True, False]
        form = {"user_count": "2", "spawn_rate": "2", "threshold": "rate>1"}
        page.request.post(f"{address}/swarm", form=form)
        expect(page.locator("#tiles")).to_contain_text("running")
        page.request.post(f"{address}/stop")
        (again,) = tmp_path.glob("2*-clockwork")  # a directory of its own, beside the first
        assert json.loads((again / "run.json").read_text())["thresholds"]["rate"] == "> 1"
        assert browser.complaints == []

        page.context.clear_cookies()
        expect(page.get_by_role("alert")).to_contain_text("You are signed out", timeout=WITHIN_MS)


@pytest.mark.extended
def test_the_page_says_why_a_test_cannot_begin(tmp_path: Path) -> None:
    earlier = tmp_path / "used" / "latency" / "x.msgpack"
    earlier.parent.mkdir(parents=True)
    earlier.write_bytes(b"")
    with chromium(tmp_path / "profile") as browser, web_ui(tmp_path, "--run-dir", "used") as address:
        page = browser.page()
        page.goto(f"{address}/swarmproof")
        page.request.post(f"{address}/swarm", form={"user_count": "2", "spawn_rate": "2"})
        expect(page.locator("#summary")).to_contain_text("already contains a run")
    assert list(earlier.parent.iterdir()) == [earlier]

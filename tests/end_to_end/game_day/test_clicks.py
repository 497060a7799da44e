"""A test in which every button is double-clicked, a fault cannot work and a mark is wrong, is still VALID."""

import re
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from swarmproof.records.marks import marks_ever_made
from swarmproof.records.run.faults import read_faults
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.end_to_end.game_day import server
from tests.end_to_end.game_day.failover import SCRIPT, game_day, swarmproof
from tests.support.browser import chromium, keep, nameless, too_faint
from tests.support.real_runs import LOOPBACK, RealRun
from tests.web.page_actions import live

PLAN = {
    "load": {"locustfile": "shop.py", "host": "{app.url}", "users": 4},
    "target": [{"kind": "command", "name": "app", "command": [sys.executable, server.__file__, "{port}", "healthy"]}],
    "evidence": {"recovery_within_s": 3},
}


def confirm(page, button):
    """The second click of the first pair lands on the dialog's backdrop, and that of the other on the page."""
    button.dblclick()
    page.locator("#confirm-yes").dblclick()
    expect(page.get_by_role("dialog")).to_be_hidden()


@pytest.mark.extended
def test_no_ordinary_click_spoils_a_test(tmp_path):
    (tmp_path / "shop.py").write_text(SCRIPT)
    with chromium(tmp_path / "profile") as browser, RealRun(tmp_path) as run:
        run.start(PLAN, rate=None, web=True)
        page, report, posts = browser.page(), browser.page(), []
        page.on("request", lambda sent: sent.method == "POST" and posts.append(urlsplit(sent.url).path))
        page.goto(run.web_url)
        page.get_by_role("button", name="Start").dblclick()
        run.wait_for(lambda: run.requests() > 60)
        assert report.goto(f"{run.web_url}/swarmproof/report").status == 202
        assert too_faint(report) == []
        keep(report, "report-not-yet")
        report.close()

        page.get_by_role("link", name="Live page").click()
        said = page.get_by_role("status")
        page.get_by_role("button", name="More faults").dblclick()
        page.get_by_label("Other fault").select_option("kill-child")
        confirm(page, page.get_by_role("button", name="Inject"))
        expect(said).to_contain_text("has no child process")
        refused = swarmproof(run, "fault", "kill-child", "app")
        assert (refused.returncode, "has no child process" in refused.stderr) == (3, True)

        page.get_by_role("button", name="Mark now").dblclick()
        expect(page.get_by_label("Marks").get_by_role("option")).to_have_count(1)
        assert posts == ["/swarm", "/swarmproof/act", "/swarmproof/act"]
        # The page does not drop a second key, so both of these requests arrive.
        page.get_by_label("Somebody else's fault").fill("deploy")
        page.evaluate("for (const _ of [1, 2]) document.getElementById('marking').requestSubmit()")
        expect(page.get_by_label("Marks").get_by_role("option")).to_have_count(2)
        assert (posts.count("/swarmproof/act"), too_faint(page), nameless(page)) == (4, [], [])
        expect(page.locator("#faults")).not_to_contain_text(re.compile("not yet"))
        keep(page, "marks")
        page.get_by_role("button", name="Take back").dblclick()
        expect(page.get_by_label("Marks").get_by_role("option")).to_have_text([re.compile("^failover")])
        assert swarmproof(run, "mark", "failover", "--take-back").returncode == 0
        expect(page.get_by_role("button", name="Take back")).to_be_hidden()

        page.get_by_label("Duration").select_option("")
        confirm(page, page.get_by_role("button", name="Pause"))
        expect(said).to_contain_text("is paused")
        confirm(page, page.get_by_role("button", name="Heal all"))
        expect(said).to_have_text("healed: app")
        expect(page.locator("#summary")).to_contain_text("press Stop", timeout=120_000)
        page.get_by_role("button", name="Stop").dblclick()
        page.get_by_role("link", name="Locust").click()
        page.get_by_role("tab", name="Verdict").click()
        with page.expect_popup() as opened:
            page.get_by_role("link", name="Open the run report").click()
        expect(opened.value.get_by_text("was taken back").first).to_be_attached(timeout=120_000)
        expect(page.get_by_role("cell", name="VALID", exact=True)).to_be_visible()
        keep(page, "verdict-with-link")
        page.get_by_role("button", name="New").dblclick()
        expect(page.get_by_role("button", name="Start")).to_be_visible()
        assert (posts.count("/swarm"), posts.count("/stop"), live(run.web_url)["state"]) == (1, 1, "stopped")
        assert [complaint for complaint in browser.complaints if "409" not in complaint] == []

        result = run.finish()
        assert result.returncode == 0
        assert [(fault.kind, fault.took_effect) for fault in read_faults(result.directory)] == [("pause", True)]
        marks = [(mark.target, mark.is_withdrawn) for mark in marks_ever_made(result.directory)]
        assert marks == [("failover", True), ("deploy", True)]


@pytest.mark.extended
def test_two_starts_and_two_stops_that_all_arrive_are_one_test(tmp_path):
    with game_day(tmp_path, "healthy") as (run, url), ThreadPoolExecutor() as pool:
        run.start_printed(f"swarmproof run shop.py -H {url} --web --web-port {free_ports(1)[0]}")
        run.web_url = run.wait_for(lambda: re.search(r"web UI at (\S+);", run.stdout()), "the address")[1]
        assert accepts(LOOPBACK, urlsplit(run.web_url).port)

        def twice(route, body):
            return list(pool.map(lambda _: run.request(route, body, as_page=True), range(2)))

        # Taken for an edit, the second would get a reply without the run time.
        assert [reply.get("run_time") for reply in twice("swarm", b"user_count=4&spawn_rate=4&run_time=1h")] == [
            3600
        ] * 2
        run.wait_for(lambda: run.requests() > 30)
        assert [reply["success"] for reply in twice("stop", b"")] == [True, True]
        run.wait_for(lambda: "web UI still at" in run.stdout(), "the verdict")
        run.main.signal(signal.SIGINT)
        result = run.wait()
    assert (result.returncode, len({path.resolve() for path in (tmp_path / "runs").glob("*/")})) == (0, 1)
    assert "Ctrl-C" not in result.directory.file("report.html").read_text()

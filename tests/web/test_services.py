"""A service's usage and logs, from a real run to the API, the live page and the report."""

import re
import signal
import sys
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from swarmproof import run_plan
from tests.support.browser import chromium, keep, nameless, too_faint
from tests.support.processes import wait_until
from tests.support.programs import Command
from tests.web.page_actions import answers, live

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")

SECRET = "k7Qw2zR9vTx4"
MARKUP = "</pre></script><b id=markup>bold</b>"
#: Holds so many MiB, and uses a fifth of a core.
SERVICE = f"""
import os, socket, sys, time
held = b"x" * (int(sys.argv[2]) << 20)
print("connecting with", os.environ.get("DB_PASSWORD"), "{MARKUP}", flush=True)
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    until = time.process_time() + 0.02
    while time.process_time() < until: pass
    time.sleep(0.08)
"""
USERS = """
from locust import User, constant, task
class Visitor(User):
    wait_time = constant(0.1)
    @task
    def visit(self):
        self.environment.events.request.fire(request_type="job", name="queued", response_time=None, response_length=0)
"""
PLAN = f"""
[[target]]
kind = "command"
name = "app"
command = ["{sys.executable}", "-IS", "service.py", "{{port}}", "50"]
env = {{ DB_PASSWORD = "{SECRET}" }}
ready = "tcp"
[[target]]
kind = "command"
name = "cache"
command = ["{sys.executable}", "-IS", "service.py", "{{port}}", "10"]
ready = "tcp"
[load]
locustfile = "visitors.py"
host = "{{app.url}}"
users = 1
run_time = "6s"
[[fault]]
kind = "kill"
target = "app"
at = "2s"
for = "1s"
"""


@pytest.fixture
def plan(tmp_path: Path) -> Path:
    for name, text in {"service.py": SERVICE, "visitors.py": USERS, "plan.toml": PLAN}.items():
        (tmp_path / name).write_text(text)
    return tmp_path / "plan.toml"


@pytest.mark.extended
def test_the_result_has_the_usage_of_each_service(plan: Path) -> None:
    result = run_plan(plan, out=plan.parent / "runs")
    app, cache = result.services["app"], result.services["cache"]
    assert (app.restarts, cache.restarts) == (1, 0)
    assert 10 < cache.peak_memory_mib < 30
    assert 1 < cache.mean_cpu_percent < 26  # less than 20 on a busy machine
    assert result.report is not None
    report = result.report.read_text()
    assert "connecting with ***" in report
    assert SECRET not in report
    assert MARKUP not in report


def check_logs(page: Page, logs: Locator, name: str) -> None:
    expect(logs.locator("pre:visible").nth(1)).to_contain_text(f"connecting with *** {MARKUP}")
    expect(page.locator("#markup")).to_have_count(0)
    page.emulate_media(color_scheme="dark")
    keep(page, f"services-{name}-dark")
    page.emulate_media(color_scheme="light")
    keep(page, f"services-{name}-light")


@pytest.mark.extended
def test_each_test_of_a_web_session_has_its_own_charts_and_logs(plan: Path) -> None:
    with chromium(plan.parent / "profile") as browser:
        command = Command("run", plan.name, "--web", directory=plan.parent)
        try:
            address = re.findall(r"http://\S+(?=;)", command.read_until("web UI at "))[0]
            wait_until(lambda: answers(address), "the web UI", 60.0)
            page = browser.page()
            page.goto(f"{address}/swarmproof")
            runs: list[str] = []
            for _ in range(2):
                page.request.post(f"{address}/swarm", form={"user_count": 1, "spawn_rate": 1, "run_time": "6s"})
                wait_until(lambda: (now := live(address))["report"] and now["run"] not in runs, "the report", 90.0)
                shown = live(address)
                runs.append(shown["run"])
                assert {one["name"]: len(one["restarts"]) for one in shown["services"]} == {"app": 1, "cache": 0}
                expect(page.locator("#cpu .restart")).to_have_count(1)
                expect(page.locator("#logs pre")).to_have_count(0)
                page.locator("#cpu .label").dispatch_event("pointerup")
                check_logs(page, page.locator("#logs"), "live")
            assert (too_faint(page), nameless(page)) == ([], [])
            assert page.request.get(f"{address}/swarmproof/logs/99").status == 404
            page.goto(f"{address}/swarmproof/report")
            page.locator("#timeline .annotation-text-g", has_text="kill app").click()
            check_logs(page, page.locator("#services"), "report")
            assert browser.complaints == []
            command.signal(signal.SIGINT)
            command.wait(60)
        finally:
            command.close()

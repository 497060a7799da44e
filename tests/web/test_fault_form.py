"""Faults on an application's services, injected from the live page and with `swarmproof fault`."""

import re
from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from tests.support.browser import WITHIN_MS, chromium, keep
from tests.support.components import require
from tests.support.processes import wait_until
from tests.support.programs import Command
from tests.web.page_actions import answers

PLAN = """
load = {locustfile = "envelope", host = "{envelope.url}", users = 1, rate = "10/s"}
[[target]]
kind = "envelope"
[[target]]
kind = "redis"
nodes = 1
links = true
[[target]]
kind = "command"
name = "poller"
instances = 2
command = "redis-cli -p {redis.port} -r 1000 -i 0.2 ping"
"""


@pytest.mark.extended
def test_the_form_injects_faults_on_services(tmp_path: Path) -> None:
    require("redis-server")
    (tmp_path / "web.toml").write_text(PLAN)
    with (
        chromium(tmp_path / "profile") as browser,
        closing(Command("run", "web.toml", "--web", directory=tmp_path)) as run,
    ):
        address = re.findall(r"http://\S+(?=;)", run.read_until("web UI at "))[0]
        wait_until(lambda: answers(address), "the web UI", 60.0)
        page = browser.page()
        page.goto(address)
        page.get_by_role("button", name="Start").click()
        page.get_by_role("link", name="Live page").click()
        page.get_by_role("button", name="More faults").click()
        for kind, target, source in (("link", "all of redis", "poller2"), ("rolling-restart", "poller", "")):
            page.locator("#target").select_option(target)
            page.locator("#other-fault").select_option(kind)
            if source:
                page.locator("#fault-from").select_option(source)
            page.locator("[data-action=other]").click()
            page.locator("#confirm-yes").click()
            expect(page.locator("#said")).to_contain_text(re.compile(f"^{kind} .*: "), timeout=WITHIN_MS)
        keep(page, "fault-form")
        with closing(Command("fault", "signal", "envelope", "signal=TERM", directory=tmp_path)) as command:
            assert command.wait(60) == 0
        faults = read_faults(RunDirectory.open(tmp_path / "runs" / "latest"))
        assert [(fault.chosen, fault.how, fault.took_effect) for fault in faults] == [
            ("n1", "latency=300ms from=poller2", True),
            ("poller1, poller2", "", True),
            ("envelope", "signal=TERM", True),
        ]
        assert browser.complaints == []

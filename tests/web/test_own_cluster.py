"""The live page of a command with `nodes`."""

import re
import tomllib
from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

from swarmproof.supervisor.plan.toml import dump_toml
from tests.support.browser import WITHIN_MS, chromium, keep
from tests.support.processes import wait_until
from tests.support.programs import Command
from tests.targets.lock_cluster import LOCUSTFILE, plan
from tests.web.page_actions import answers


@pytest.mark.extended
def test_the_button_kills_the_leader(tmp_path: Path) -> None:
    (tmp_path / "lines.py").write_text(LOCUSTFILE)
    tables = tomllib.loads(plan(leader="log:leads"))
    del tables["fault"]  # it would compete with the button
    tables["load"]["run_time"] = "120s"
    (tmp_path / "web.toml").write_text(dump_toml(tables))
    with (
        chromium(tmp_path / "profile") as browser,
        closing(Command("run", "web.toml", "--web", directory=tmp_path)) as run,
    ):
        address = re.findall(r"http://\S+(?=;)", run.read_until("web UI at "))[0]
        wait_until(lambda: answers(address), "the web UI", 60.0)
        page, leader = browser.page(), (tmp_path / "leader").read_text()
        page.goto(address)
        page.get_by_role("button", name="Start").click()
        page.get_by_role("link", name="Live page").click()
        page.locator("#target").select_option("leader")
        page.locator("[data-action=kill]").click()
        page.locator("#confirm-yes").click()
        expect(page.locator("#said")).to_contain_text(leader, timeout=WITHIN_MS)
        expect(page.locator("body")).to_contain_text("term 2", timeout=WITHIN_MS)
        keep(page, "own-cluster")
        assert (tmp_path / "leader").read_text() != leader
        assert browser.complaints == []

"""The live page's button for marks, in a test without targets."""

import pytest
from playwright.sync_api import expect

from swarmproof.records.run.faults import read_faults
from tests.end_to_end.game_day.failover import game_day
from tests.support.browser import WITHIN_MS, chromium, keep
from tests.web.page_actions import act

NAME = "<i>failover</i>"


@pytest.mark.extended
@pytest.mark.parametrize("command", ["run", "locust"])
def test_the_button_marks_the_present_moment(tmp_path, command):
    with chromium(tmp_path / "profile") as browser, game_day(tmp_path, "healthy") as (run, url):
        run.start("shop.py", "-H", url, command=command, rate=None, web=True)
        body = {"action": "mark", "name": "other"}
        assert act(run.web_url, body)[0] == 409  # no load yet
        run.swarm(4)
        page = browser.page()
        page.goto(f"{run.web_url}/swarmproof")
        run.wait_for(lambda: run.requests() > 60)
        assert act(run.web_url, body, Origin="http://elsewhere.example")[0] == 403
        for wrong in ({"name": ""}, {"name": ["a"]}, {"for": "soon"}):
            assert act(run.web_url, body | wrong)[0] == 400

        page.get_by_label("Somebody else's fault").fill(NAME)
        page.get_by_label("Lasts").fill("2s")
        page.get_by_role("button", name="Mark now").click()
        expect(page.locator("#said")).to_contain_text(NAME, timeout=WITHIN_MS)
        expect(page.get_by_role("cell", name=NAME, exact=True)).to_be_visible(timeout=WITHIN_MS)
        run.hold(3)
        keep(page, f"mark-{command}")
        [mark] = read_faults(run.stop().directory)
        assert (mark.is_mark, mark.target, mark.healed_ns - mark.requested_ns) == (True, NAME, 2e9)
        assert not [complaint for complaint in browser.complaints if "ERR_CONNECTION" not in complaint]

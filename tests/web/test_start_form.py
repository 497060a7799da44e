"""The start form: its order and labels, and the values that it keeps for the next test."""

import json
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.browser import chromium, keep
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun
from tests.web.guarded_ui import guarded_ui
from tests.web.page_actions import WITHIN_S

SCENARIO = str(Path(__file__).with_name("form_scenario.py"))
SECRETS = {"pin": "Canary7pin", "api_token": "Canary7token", "mirror": "http://ann:Canary7url@127.0.0.1/a"}


def next_request(folder: Path) -> Any:
    (truth := folder / "truth").write_text("")
    return json.loads(wait_until(truth.read_text, "a request", WITHIN_S).splitlines()[0])


def test_the_form_keeps_accepted_values_and_hides_secrets(tmp_path: Path) -> None:
    with guarded_ui(tmp_path, "locust", "-f", SCENARIO) as ui:

        def swarm(**fields: Any) -> int:
            return ui.send("POST", "/swarm", data={"user_count": 1, "spawn_rate": 9} | fields).status_code

        assert swarm(swarmproof_rate="20", run_time="90m", gift="true", regions=["us", "asia"], **SECRETS) == 200
        before = next_request(tmp_path)[1]
        assert SECRETS.items() <= before.items()
        form = ui.send("GET", "/swarmproof/form").json()
        assert [field["name"] for field in form["first"]] == ["swarmproof_rate", "threshold", "shop"]
        values = {field["name"]: field["value"] for field in form["first"] + form["script"]}
        assert [values[name] for name in ("swarmproof_rate", "gift", "regions")] == [["20"], True, ["us", "asia"]]
        assert form["load"] == {"user_count": ["1"], "spawn_rate": ["9"], "run_time": ["1h30m"]}
        for path in ("/", "/swarmproof/form", "/swarmproof/live"):
            assert "Canary7" not in ui.send("GET", path).text

        assert swarm(**values | {"gift": "true", "items": 2}) == 200
        assert next_request(tmp_path)[1] == before | {"items": 2}
        ui.send("POST", "/stop")
        form = ui.send("GET", "/swarmproof/form").json()
        invalid = {"items": "x", "swarmproof_rate": "fast", "arrivals": "x", "mirror": values["mirror"][0] + "b"}
        assert [swarm(shop="refused", **{name: text}) for name, text in invalid.items()] == [400] * len(invalid)
        refusal = ui.send("POST", "/swarm", data={"user_count": 1, "spawn_rate": 9, "threshold": "p95{class:Gest}<1s"})
        assert (refusal.status_code, "Gest" in refusal.json()["message"]) == (400, True)
        assert ui.send("GET", "/swarmproof/form").json() == form


def fill_in(page: Page) -> None:
    page.get_by_label("Rate (per second)").fill("20")
    page.get_by_label("Thresholds").fill("rate > 1000")
    page.get_by_label("Shop").fill("corner")
    page.get_by_label("Run time").fill("10m")
    page.get_by_label("Number of users").fill("2")
    for name in ("Buyer", "Robot"):
        page.get_by_role("row", name=name).get_by_role("checkbox").click()
    expect(page.get_by_label("Gift")).to_be_hidden()
    page.get_by_text("Locustfile options").click()
    page.get_by_label("Gift").check()
    page.get_by_label("Pin", exact=True).fill(SECRETS["pin"])
    page.get_by_label("Regions").select_option(["us", "asia"])
    page.get_by_label("S3 v10 bucket").fill("new")


def stop_and_compare_answers(page: Page, folder: Path) -> None:
    expect(page.locator("#answers .badge")).to_have_text(["pending"] * 5)
    page.locator("#rate rect.ok").nth(2).wait_for(state="attached")
    page.get_by_role("button", name="Stop").click()
    expect(page.get_by_role("link", name="Report")).to_be_visible()
    contents = read_contents(RunDirectory.open(folder / "runs/latest"))
    summary, load = summary_of(contents), contents.info.load
    assert (load.users, load.run_time_s, list(contents.info.thresholds)) == (2, 600, ["rate"])
    expect(page.locator("#summary")).to_have_text(summary.reason)
    expect(page.locator("#answers .badge")).to_have_text([row.shown_value for row in summary.rows])
    for text in (*(row.text.removesuffix("(--details)") for row in summary.rows), *summary.next_steps):
        expect(page.locator("#answers")).to_contain_text(text)


@pytest.mark.extended
@pytest.mark.parametrize("way", ["master", "run"])
def test_three_tests_in_a_browser_have_the_same_settings(tmp_path: Path, way: str) -> None:
    port = str(free_ports(1)[0])
    command = {
        "master": ("locust", "-f", SCENARIO, "--master", "--master-bind-host", "127.0.0.1", "--master-bind-port", port),
        "run": ("swarmproof", "run", SCENARIO, "--web"),
    }[way]
    with ExitStack() as stack:
        ui = stack.enter_context(guarded_ui(tmp_path, *command, "--class-picker"))
        if way == "master":
            stack.enter_context(RealRun(tmp_path)).add_worker(SCENARIO, "--master-port", port)
        browser = stack.enter_context(chromium(tmp_path / "profile", color_scheme="dark"))
        page = browser.page()
        page.goto(ui.origin)
        fill_in(page)
        keep(page, "form-of-a-script")
        page.get_by_role("button", name="Start").click()
        name, options = first = next_request(tmp_path)
        typed = {"swarmproof_rate": "20", "gift": True, "regions": ["us", "asia"], "s3_v10_bucket": "new"}
        assert (name, options) == ("Guest", options | typed | {"pin": SECRETS["pin"], "rate": "standard"})
        page.get_by_role("link", name="Live page").click()
        stop_and_compare_answers(page, tmp_path)
        keep(page, "answers-of-a-script")

        page.get_by_role("link", name="New test").click()
        expect(page.get_by_label("Run time")).to_have_value("10m")
        expect(page.get_by_role("row", name="Robot").get_by_role("checkbox")).not_to_be_checked()
        assert "Canary7" not in page.content()
        page.get_by_role("button", name="Start").click()
        assert next_request(tmp_path) == first
        stop_and_compare_answers(page, tmp_path)

        page.get_by_role("button", name="Run again").click()
        assert next_request(tmp_path) == first
        stop_and_compare_answers(page, tmp_path)
        assert browser.complaints == []

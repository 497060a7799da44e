"""Ordinary clicks: a double click whose requests both arrive, the link to the report, and what a fault leaves."""

import time
from types import SimpleNamespace

import gevent
import pytest
from flask import Flask

from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run_directory import REPORT_HTML, RunDirectory
from swarmproof.web import double_clicks
from swarmproof.web.double_clicks import DoubleClicks
from swarmproof.web.form_values import StartForm
from swarmproof.web.live_run import LiveRun
from swarmproof.web.panels import faults_panel
from swarmproof.web.report_page import report_link, report_response
from swarmproof.web.tabs import FAULTS, VERDICT, fault_rows
from tests.web.extensions import SECOND, extension_of


class Buttons:
    """A web UI whose views return the number of their call."""

    def __init__(self):
        self.calls, self.takes_s, self.fails = 0, 0.0, False
        self.refusal = None
        self.live = SimpleNamespace(is_starting=False, is_loading=False)
        self.app = Flask(__name__)
        for endpoint in ("locust.swarm", "locust.stop", "swarmproof.act"):
            path = "/" + endpoint.partition(".")[2]
            self.app.add_url_rule(path, endpoint, lambda path=path: self._view(path), methods=["POST"])
        DoubleClicks(self.live).install(SimpleNamespace(app=self.app, web_login=False))

    def _view(self, path):
        self.calls = number = self.calls + 1
        gevent.sleep(self.takes_s)
        if self.fails and number == 1:
            raise KeyError("a bug")
        if self.refusal and number == 1:
            return self.refusal
        self.live.is_loading = path != "/stop"
        return {"call": number, "success": True}

    def press(self, path, *, is_page=True, headers=(), **request):
        headers = dict(headers) | ({"Origin": "http://localhost"} if is_page else {})
        return (self.app.test_client(use_cookies=False).post(path, headers=headers, **request).json or {}).get("call")


@pytest.fixture
def buttons(monkeypatch):
    monkeypatch.setattr(double_clicks, "WITHIN_S", 3600.0)
    return Buttons()


@pytest.mark.parametrize(
    ("path", "sent"), [("/swarm", {"data": {"user_count": 2}}), ("/stop", {}), ("/act", {"json": {"action": "mark"}})]
)
def test_the_second_request_gets_the_reply_of_the_first(buttons, monkeypatch, path, sent):
    assert [buttons.press(path, **sent) for _ in range(2)] == [1, 1]
    monkeypatch.setattr(double_clicks, "WITHIN_S", 0.0)
    assert buttons.press(path, **sent) == 2


@pytest.mark.parametrize(("fails", "replies", "calls"), [(False, [1, 1], 1), (True, [None, 2], 2)])
def test_it_waits_for_a_first_that_is_still_being_handled(buttons, fails, replies, calls):
    buttons.takes_s, buttons.fails = 0.02, fails
    presses = [gevent.spawn(buttons.press, "/swarm") for _ in range(2)]
    assert ([press.get(timeout=30) for press in presses], buttons.calls) == (replies, calls)


def test_a_scripts_repeats_are_all_carried_out(buttons):
    assert [buttons.press("/act", is_page=is_page) for is_page in (True, False, False, True)] == [1, 2, 3, 4]


@pytest.mark.parametrize("refusal", [({"error": "not yet"}, 409), {"success": False}])
def test_a_refused_request_can_be_repeated(buttons, refusal):
    buttons.refusal = refusal
    assert [buttons.press("/act") for _ in range(3)] == [None, 2, 2]


def test_a_double_start_keeps_the_secret_of_the_form(buttons):
    shown = {"host": "http://ann:opensesame@shop", "extra_options": {}, "users": None}
    environment = SimpleNamespace(parsed_options=None, host=shown["host"])
    web_ui = SimpleNamespace(
        app=buttons.app, environment=environment, template_args=shown, update_template_args=lambda: None
    )
    form = StartForm(web_ui)
    web_ui.update_template_args()
    assert "opensesame" not in shown["host"]
    assert [buttons.press("/swarm", data={"host": shown["host"]}) for _ in range(2)] == [1, 1]
    assert (form.posted, form.changed()) == ({"host": [environment.host]}, {})


def test_requests_that_differ_or_are_apart_are_all_carried_out(buttons):
    kill, heal = {"json": {"action": "kill"}}, {"json": {"action": "heal"}}
    of_another = kill | {"headers": {"Authorization": "Basic b3RoZXI6"}}
    assert [buttons.press("/act", **sent) for sent in (kill, heal, kill, of_another)] == [1, 2, 3, 4]
    assert [buttons.press("/swarm", data={"user_count": users}) for users in (1, 2)] == [5, 6]


@pytest.mark.parametrize("path", ["/swarm", "/stop"])
def test_a_test_that_has_ended_or_begun_meanwhile_is_started_or_stopped_again(buttons, path):
    buttons.press(path)
    buttons.live.is_loading = not buttons.live.is_loading
    assert buttons.press(path) == 2


def test_the_report_has_a_page_before_it_is_written(tmp_path):
    run = RunDirectory.create(tmp_path, "made-up")
    stages = [LiveRun(extension_of(*stage)) for stage in ((None, "ready"), (run, "running"), (run, "stopped"))]
    for response in map(report_response, stages):
        assert (response.status_code, response.mimetype, "Refresh" in response.headers) == (202, "text/html", True)
    assert [bool(report_link(live, VERDICT)) for live in stages] == [False, True, True]
    assert not report_link(stages[-1], FAULTS)
    run.file(REPORT_HTML).write_text("the report")
    assert (report_response(stages[-1]).status_code, report_response(stages[-1]).data) == (200, b"the report")


@pytest.mark.parametrize(
    ("took_effect", "lasted_s", "shown"),
    [(True, 0, ""), (True, 0.004, ""), (False, 3, ""), (True, 3, "3.00 s"), (True, None, "not yet")],
)
def test_only_a_fault_that_lasted_has_a_time_of_healing(tmp_path, took_effect, lasted_s, shown):
    run, at_ns = RunDirectory.create(tmp_path, "made-up"), time.monotonic_ns()
    healed_ns = None if lasted_s is None else at_ns + int(lasted_s * SECOND)
    append_fault(run, FaultRecord(1, "pause", "app", requested_ns=at_ns, took_effect=took_effect, healed_ns=healed_ns))
    live = LiveRun(extension_of(run, "running", start_ns=at_ns))
    table = faults_panel(live)[0]
    cells = dict(zip(table.columns, (cell.text for cell in table.rows[0]), strict=True))
    assert cells.get("Healed after", "") == fault_rows(live)[0]["healed"].replace("\u00a0", " ") == shown

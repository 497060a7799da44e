"""The generated plan fits the application, and its run does not conceal failed updates."""

import itertools
import re
import threading
import time
import tomllib

import pytest

from swarmproof.commands.new.api.pacing import Measured, pace_for
from tests.commands.new.api.application import Handler, description
from tests.commands.new.api.test_command import FOLDERS, declared, new_api, run_briefly


@pytest.mark.further
@pytest.mark.parametrize(("refuses", "users"), [(True, 1), (False, 10)])
def test_an_application_that_refuses_overlapping_writes_gets_one_user(app, tmp_path, refuses, users) -> None:
    writing = threading.Lock()

    class OneWriter(Handler):
        def do_POST(self):
            if not writing.acquire(blocking=not refuses):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.send_error(503)
                return
            time.sleep(0.2)  # the time of a write
            writing.release()
            self.respond()

    app.description, app.RequestHandlerClass = description(FOLDERS), OneWriter
    new_api(app, tmp_path)
    plan = tomllib.loads((tmp_path / "plan.toml").read_text())
    assert (plan["load"]["users"], "tolerate" in plan, app.objects) == (users, False, {})


@pytest.mark.parametrize("request_s", [0.002, 0.3])
@pytest.mark.parametrize("failure", ["", "503"])
def test_the_fault_follows_the_proofs_and_needs_no_run_time(request_s, failure) -> None:
    pace = pace_for(Measured(14, request_s, 200, 1.0, failure), has_fault=True)
    assert pace.run_time_s is None
    assert pace.fault_at_s > 200 * request_s


@pytest.mark.further
@pytest.mark.parametrize(("status", "fields"), [(500, "['body', 'title']"), (422, None)])
def test_updates_that_get_server_errors_stay_in_the_load(app, tmp_path, status, fields) -> None:
    app.description, app.intercept = description(FOLDERS), lambda method, *_: method == "PATCH" and (status, {})
    new_api(app, tmp_path)
    assert declared(tmp_path)["folders"].get("fields") == fields


@pytest.mark.extended
def test_a_run_whose_updates_get_server_errors_is_no_pass(app, tmp_path) -> None:
    app.description, app.intercept = description(FOLDERS), lambda method, *_: method == "PATCH" and (500, {})
    new_api(app, tmp_path)
    done = run_briefly(tmp_path, "-t", "3s")
    assert done.returncode in (1, 2), done.stdout + done.stderr


def test_the_plan_has_a_ramp_and_a_warm_up_but_no_limit(app, tmp_path) -> None:
    app.description = description(FOLDERS)
    new_api(app, tmp_path)
    plan = tomllib.loads((tmp_path / "plan.toml").read_text())
    assert ({"spawn_rate", "warm_up"} <= plan["load"].keys(), plan["thresholds"]) == (True, {})


@pytest.mark.extended
@pytest.mark.parametrize(("method", "every"), [("POST", 1), ("GET", 1), ("PATCH", 1), ("DELETE", 1), ("PATCH", 10)])
def test_proved_requests_that_fail_in_the_run_do_not_pass_silently(app, tmp_path, method, every) -> None:
    app.description, count = description(FOLDERS), itertools.count()
    new_api(app, tmp_path)
    app.intercept = lambda sent, *_: sent == method and next(count) % every == 0 and (500, {})
    done = run_briefly(tmp_path, "-t", "3s")
    assert done.returncode in (1, 2) if every == 1 else re.search(r"VALID +but .*(failed|500)", done.stdout), (
        done.stdout
    )

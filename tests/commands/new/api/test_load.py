"""The generated plan fits the application, and its run does not conceal failed updates."""

import itertools
import shlex
import sys
import threading
import time
import tomllib

import pytest

from swarmproof.commands.new.api.pacing import Measured, pace_for
from swarmproof.records.histories.events import read_events
from swarmproof.records.histories.ledgers import PROOF
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from tests.commands.new.api import application
from tests.commands.new.api.application import Handler, description
from tests.commands.new.api.generated import FOLDERS, declared, has_served, new_api, run_briefly
from tests.commands.new.api.lost_edits import verdict_in


@pytest.mark.extended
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


@pytest.mark.extended
@pytest.mark.parametrize(("status", "fields"), [(500, "['body', 'title']"), (422, None)])
def test_updates_that_get_server_errors_stay_in_the_load(app, tmp_path, status, fields) -> None:
    app.description, app.intercept = description(FOLDERS), lambda method, *_: method == "PATCH" and (status, {})
    new_api(app, tmp_path)
    assert declared(tmp_path)["folders"].get("fields") == fields


@pytest.mark.extended
def test_a_run_whose_updates_get_server_errors_is_no_pass(app, tmp_path) -> None:
    app.description, app.intercept = description(FOLDERS), lambda method, *_: method == "PATCH" and (500, {})
    new_api(app, tmp_path)
    done = run_briefly(tmp_path, until=has_served(app))
    assert done.returncode in (1, 2), done.stdout + done.stderr


def test_the_plan_has_a_ramp_and_a_warm_up_but_no_limit(app, tmp_path) -> None:
    app.description = description(FOLDERS)
    new_api(app, tmp_path)
    plan = tomllib.loads((tmp_path / "plan.toml").read_text())
    assert ({"spawn_rate", "warm_up", "login_wait"} <= plan["load"].keys(), plan["thresholds"]) == (True, {})


@pytest.mark.extended
@pytest.mark.parametrize(("method", "every"), [("POST", 1), ("GET", 1), ("PATCH", 1), ("DELETE", 1), ("PATCH", 10)])
def test_proved_requests_that_fail_in_the_run_do_not_pass_silently(app, tmp_path, method, every) -> None:
    app.description, count = description(FOLDERS), itertools.count()
    new_api(app, tmp_path)
    app.intercept = lambda sent, *_: sent == method and next(count) % every == 0 and (500, {})
    done = run_briefly(tmp_path, until=has_served(app))
    assert done.returncode in ((1, 2) if every == 1 else (0, 4)), done.stdout  # a short run may have one failure
    if every > 1:
        noted = [one for one in verdict_in(tmp_path)["findings"] if one["effect"] == "noted"]
        assert any("-> 500" in one["sentence"] for one in noted), done.stdout


@pytest.mark.extended
def test_a_kill_waits_for_the_proofs_and_a_loss_is_no_failed_recovery(tmp_path, monkeypatch) -> None:
    """The application keeps nothing, so it also loses the folder that all notes and pins need."""
    monkeypatch.chdir(tmp_path)
    new_api("/openapi.json", tmp_path, command=f"{shlex.join([sys.executable, application.__file__])} {{port}}")
    plan, script = tmp_path / "plan.toml", tmp_path / "locustfile.py"
    plan.write_text(plan.read_text().replace('"15s"', '"4s"'))
    slow_example = 'example=lambda: time.sleep(4) or {"title": TEXT}, create="POST /folders/",'
    script.write_text("import time\n" + script.read_text().replace('create="POST /folders/",', slow_example))
    done = run_briefly(tmp_path)
    checks = {check["name"]: check["verdict"] for check in verdict_in(tmp_path)["checks"]}
    failed = {name for name, verdict in checks.items() if verdict == "invalid"}
    assert checks["liveness"] == "valid", done.stdout
    assert (done.returncode, failed - {"ledger notes"}) == (1, {"ledger folders", "ledger pins"}), done.stdout
    # A new folder gets the lost one's id. If the script deletes it, that could also explain the absent notes.
    assert checks["ledger notes"] in ("invalid", "unknown"), done.stdout
    (faults,) = tmp_path.rglob("faults.jsonl")
    run = RunDirectory(faults.parent)
    proofs_ns = [event.call_ns for event in read_events(run) if event.what == PROOF]
    assert len(proofs_ns) >= 3
    assert sorted(proofs_ns)[2] < read_faults(run)[0].requested_ns

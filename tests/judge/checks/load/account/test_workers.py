"""One of two workers lacks the master's variables, and so asks for a page that always fails."""

import pytest

from swarmproof.judge.kinds import FAILED_WORKER
from swarmproof.records.run.load_kinds import MISSING_VARIABLE
from tests.judge.checks.load.account.server import serving
from tests.support.real_runs import RealRun

SCRIPT = """
import os
from locust import HttpUser, constant, task
from swarmproof import setup
from swarmproof.fleet import extension

def setting(name, default):
    return os.environ.get(name, default)

os.environ.setdefault("SET_BY_SCRIPT", "1")
ACTION, UNSET = setting("ACTION", "broken"), setting("SET_NOWHERE", "")

@setup
def prepare(client):
    return len(os.environ["ONLY_FOR_SETUP"])

class Reader(HttpUser):
    wait_time = constant(0.2)

    @task
    def read(self):
        self.client.get(f"/Reader/{ACTION}/0", name="/page", headers={"X-Shelf": os.getenv("SHELF", "low")})
"""
VARIABLES = {"ACTION": "page", "SHELF": "marmalade", "ONLY_FOR_SETUP": "1"}


def run_without(folder, names, *options):
    (folder / "reader.py").write_text(SCRIPT)
    with serving() as server, RealRun(folder, env=VARIABLES) as run:
        load = "-H", f"http://127.0.0.1:{server.server_port}", "--stop-timeout", "20", "--exit-code-on-error=0"
        load += "-r", "4", "--threshold", "max < 60s", *options
        run.start("reader.py", *load, command="locust", users=4, rate=None, expect_workers=2)
        run.add_worker("reader.py")
        run.add_worker("reader.py", prefix=["env", *(f"-u{name}" for name in ("ONLY_FOR_SETUP", *names))])
        run.after(60, lambda: len(server.log))
        result = run.stop()
    rows = result.verdict["observations"]
    return result, server.seen, {(row["kind"], row["subject"]) for row in rows if row["effect"] == "unknown"}


@pytest.mark.further
def test_workers_with_the_variables_that_they_read_pass(tmp_path):
    result, seen, unknown = run_without(tmp_path, [])
    assert (result.returncode, unknown, seen["Reader", "broken"]) == (0, set(), 0)


@pytest.mark.further
def test_a_worker_without_them_is_named(tmp_path):
    result, seen, unknown = run_without(tmp_path, ["ACTION", "SHELF"])
    failing, working = sorted(result.check("load")["evidence"]["workers"], key=lambda row: row["succeeded"])
    assert (failing["succeeded"], failing["failed"]) == (0, seen["Reader", "broken"])
    assert (working["succeeded"], working["failed"]) == (seen["Reader", "page"], 0)
    variables = {(MISSING_VARIABLE, "ACTION"), (MISSING_VARIABLE, "SHELF")}
    assert (result.returncode, unknown) == (2, {*variables, (FAILED_WORKER, failing["name"])})
    assert "marmalade" not in str(result.verdict)


@pytest.mark.extended
def test_tolerances_accept_such_a_worker(tmp_path):
    result, _, _ = run_without(tmp_path, ["ACTION"], "--tolerate", "variables{ACTION}", "--tolerate", "failing-workers")
    assert result.returncode == 0

"""A service logs its configuration, and every shareable output is searched."""

import sys

import pytest

from swarmproof import run_plan
from swarmproof.core.redaction.logs import redact_lines
from swarmproof.supervisor.api.errors import RunError
from tests.core.redaction.outputs import files_in, output_of, showing
from tests.support.programs import swarmproof

SERVER = """
import http.server, os, sys
for line in (open(sys.argv[2]).read() + os.environ["CONFIG"]).splitlines():
    print("using", line.split()[-1], flush=True)
print("an ordinary line", flush=True)
if len(sys.argv) > 3:
    sys.exit(1)
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), http.server.SimpleHTTPRequestHandler).serve_forever()
"""
SCRIPT = """
import os, locust, swarmproof

@swarmproof.invariant("fails")
def fails():
    assert False, os.environ["PHRASE_SECRET"] + " Canary7yaml"

class User(locust.HttpUser):
    wait_time = locust.constant(0.1)

    @locust.task
    def visit(self):
        self.client.get("/")
"""
PLAN = """
[[target]]
kind = "command"
name = "app"
files = ["app.conf"]
command = "{env.PYTHON} server.py {port} {files}/app.conf"
env = { CONFIG = "db.password = Canary7properties" }
#before = [["{env.PYTHON}", "server.py", "0", "{files}/app.conf", "fail"]]
[load]
locustfile = "script.py"
env = { PHRASE_SECRET = "Canary7  Canary7" }
run_time = "3s"
[[fault]]
kind = "kill"
target = "app"
at = "300ms"
restart_after = "100ms"
"""


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHON", sys.executable)
    files = {"server.py": SERVER, "script.py": SCRIPT, "app.conf": "smtp_password: Canary7yaml\nrequirepass Canary7a\n"}
    for name, text in (files | {"plan.toml": PLAN, "before.toml": PLAN.replace("#before", "before")}).items():
        (tmp_path / name).write_text(text)
    return tmp_path


def shared_output(folder, code, *arguments):
    """The console and the files outside nodes/."""
    done = swarmproof(*arguments, "--out", "runs", "--markdown", "summary.md", directory=folder, timeout_s=200)
    assert done.returncode == code, done.stdout + done.stderr
    outputs = {"console": done.stdout + done.stderr}
    if (folder / "summary.md").exists():
        outputs["summary.md"] = (folder / "summary.md").read_text()
    if (folder / "runs/latest/verdict.json").exists():
        outputs |= output_of("report", folder / "runs/latest") | output_of("check", folder / "runs/latest")
    return outputs | {path: text for path, text in files_in(folder / "runs").items() if "/nodes/" not in path}


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize(("plan", "code", "place"), [("plan.toml", 1, "report.html"), ("before.toml", 3, "console")])
def test_logs_are_shown_without_the_secrets_of_the_configuration(folder, plan, code, place):
    outputs = shared_output(folder, code, "run", plan)
    assert place in showing(outputs, "an ordinary line")
    assert not showing(outputs, "Canary7")


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        ("run plan.toml --private-logs", 1),
        ("run private.toml", 3),
        pytest.param("run dies.toml --private-logs", 1, marks=pytest.mark.extended),
        pytest.param("run before.toml --repeat 2 --private-logs", 3, marks=pytest.mark.extended),
        pytest.param("explore plan.toml --max-runs 1 --private-logs", 1, marks=pytest.mark.extended),
    ],
)
def test_private_logs_stay_in_nodes(folder, arguments, code):
    (folder / "private.toml").write_text("private_logs = true" + (folder / "before.toml").read_text())
    command = "echo an ordinary $(echo line); kill $(cat pid); false"
    dies = PLAN.replace('kind = "kill"', f'kind = "command"\ncommand = "{command}"').replace("restart_after", "for")
    (folder / "dies.toml").write_text(dies)
    (folder / "server.py").write_text('import os; open("pid", "w").write(str(os.getpid()))' + SERVER)
    assert not showing(shared_output(folder, code, *arguments.split()), "an ordinary line")
    assert showing(files_in(folder / "runs"), "an ordinary line") == {"log"}


@pytest.mark.further
@pytest.mark.slow
def test_run_plan_keeps_logs_private(folder):
    with pytest.raises(RunError) as raised:
        run_plan(folder / "before.toml", out=folder / "runs", private_logs=True)
    assert "an ordinary line" not in str(raised.value)
    assert showing(files_in(folder / "runs"), "an ordinary line") == {"log"}


@pytest.mark.parametrize(
    "line", ['command "password §"', '"AUTH" "§"', "< PASS §", "bad token § from x", r"\"password §\""]
)
def test_the_argument_of_a_logged_login_is_hidden(line):
    assert redact_lines(line.replace("§", "hunter2")) == line.replace("§", "***")


@pytest.mark.parametrize(
    "line",
    ["password authentication failed", "token expired.", "POST /token HTTP/1.1", "auth user=bob7", "token (attempt 2)"],
)
def test_a_sentence_about_a_login_stays(line):
    assert redact_lines(line) == line

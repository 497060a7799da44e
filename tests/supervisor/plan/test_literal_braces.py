"""Braces that belong to a program reach it unchanged; those that look like a mistake get a warning or an error."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.graph import DependencyGraph
from swarmproof.supervisor.plan.routes import routes_of
from swarmproof.supervisor.plan.schema import Plan, parse_plan
from swarmproof.targets.command_lines import split_words
from swarmproof.targets.references import Fields, expand
from tests.support.programs import swarmproof

TARGETS = {"web": Fields({"port": "80"}), "redis": Fields({"port": "6379"})}


def plan(more: str = "", command: str | list[str] = "serve {port}", load: str = "") -> Plan:
    """`load` is on line 3, `command` on line 9 and `more` on line 10."""
    targets = '[[target]]\nkind = "redis"\n[[target]]\nkind = "command"\nname = "web"\n'
    return parse_plan(f'[load]\nlocustfile = "x.py"\n{load}\n{targets}command = {json.dumps(command)}\n{more}', "p")


def arguments(checked: Plan) -> list[str]:
    return [expand(word, TARGETS, {"port": "80", "data": "/d"}) for word in split_words(checked.target[1].command)]


@pytest.fixture(autouse=True)
def without_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("PORT", "X", "DB_PASSWORD"):
        monkeypatch.delenv(name, raising=False)


@pytest.mark.parametrize(
    ("text", "warns"),
    [
        ("{time} {level.name} {request.url} {request.host}", False),
        ("to {upstream.host}:{upstream.port} as {auth.user}", False),
        ("{{.Name}} {{ .Config.host }} {{json .State}} {{ env.X }}", False),
        ("{http.request.host} ${env.X}", False),
        ("print(f\"{env.get('HOME')}\")", False),
        (":{env.PORT}", True),
        ("http://localhost:{env.PORT}/", True),
        ("{env.a-b}", True),
        ("at {rediss.url}", True),
        ("at {Redis.nodes}", True),
        ("at {redis.prot}", True),
        ("at {web.name}", True),
        ("{cache.url}", True),
        ("postgres://{db.host}/x", True),
    ],
)
def test_a_programs_braces_are_passed_on(text: str, warns: bool) -> None:
    checked = plan(f"env = {{ FORMAT = {json.dumps(text)} }}", ["serve", "{port}", text])
    assert arguments(checked)[2] == expand(checked.target[1].env["FORMAT"], TARGETS) == text
    assert {warning.partition(":")[0] for warning in checked.warnings} == (
        {"p, line 9", "p, line 10"} if warns else set()
    )
    assert not any(DependencyGraph(checked.target).dependencies.values())
    assert routes_of(checked.target) == {}


@pytest.mark.parametrize(
    "parts",
    [
        {"load": 'host = "http://{wbe.host}"'},
        {"load": 'host = "{env.X}"'},
        {"load": 'users = "{env.X}"'},
        {"load": 'env = { A = "{env.X}" }'},
        {"load": 'options = { store_password = "{env.X}" }'},
        {"more": 'host = "http://{request.host}"'},
        {"more": 'ready = "tcp:{env.PORT}"'},
        {"more": 'cwd = "{env.X}"'},
        {"more": 'env = { DB_PASSWORD = "{env.X}" }'},
        {"more": 'env = { DB_PASSWORD = "{env.DB_PASSWORD}" }'},
        {"more": 'env = { DB_PASSWORD = "{env.X:-default}" }'},
        {"more": 'env = { DB = "redis://:{env.X}@db" }'},
        {"more": 'env = { DB = "redis://{env.X}:6379" }'},
        {"more": 'env = { DATABASE_URL = "{env.X}" }'},
        {"more": 'env = { DB = "{env.DATABASE_URL_OF_A_TEST}" }'},
        {"command": "serve --password {env.X}"},
        {"command": "serve {env.DB_PASSWORD}"},
        {"command": ["serve", "--db-host", "{env.X}"]},
        {"command": "work {web.nodes}"},
        {"more": '[[fault]]\nkind = "command"\nat = 1\ncommand = "redis-cli -a {env.X} shutdown"'},
    ],
)
def test_braces_that_would_become_an_address_or_a_password_are_refused(parts: dict[str, str]) -> None:
    with pytest.raises(PlanError, match=r"^p, line \d+: .*(env|reference)"):
        plan(**parts)


def test_a_variable_of_the_targets_env_is_left_to_its_program(monkeypatch: pytest.MonkeyPatch) -> None:
    parts = 'env = { X = "inner" }', "caddy --to http://{env.X}"
    left = plan(*parts)
    monkeypatch.setenv("X", "outer")
    replaced = plan(*parts)
    assert (arguments(left)[2], arguments(replaced)[2]) == ("http://{env.X}", "http://outer")
    assert len(left.warnings) == len(replaced.warnings) == 1


def test_a_faults_shell_gets_literal_braces() -> None:
    command = "printf '%s\\n' '{{.Id}}' {request.url} {data} \"{env.X}\" {env.PORT}"
    checked = plan(f'[[fault]]\nkind = "command"\nat = 1\ncommand = {json.dumps(command)}')
    printed = subprocess.check_output(["sh", "-c", checked.fault[0].command], text=True)
    assert printed.split() == ["{{.Id}}", "{request.url}", "{data}", "{env.X}", "{env.PORT}"]
    assert len(checked.warnings) == 3


@pytest.mark.parametrize(
    ("script", "printed"),
    [
        ("data = 7; print('é', f'got {data} on {port}')", "é got 7 on 80"),
        ("def show(data):\n    print(f'''a\n{data}''', f'{{{data}}}')\nshow(7)", "a\n7 {7}"),
        ("for data in [7]: print(f'{data}', '{data}/db')", "7 /d/db"),
        ("print('got {data}'.format(data=7))", "got 7"),
        ("print('{data}/db', f'{data}/log')", "/d/db /d/log"),
        ("data = f'{data}/db'; print(data)", "/d/db"),
        ("def show(data): pass\nprint(f'{data}')", "/d"),
        ("data = 7; print(f'{{data}}')", "7"),
    ],
)
def test_data_is_the_folder_unless_the_script_defines_it(script: str, printed: str) -> None:
    words = arguments(plan(command=[sys.executable, "-Sc", script]))
    assert subprocess.check_output(words, text=True).strip() == printed


def test_javascript_keeps_its_data_and_a_log_format_gets_a_warning() -> None:
    script = "const {data} = await get(); save('{data}/db', data)"
    assert arguments(plan(command=["node", "-e", script]))[2] == "const {data} = await get(); save('/d/db', data)"
    assert len(plan('env = { FORMAT = "{time} {data}" }').warnings) == 1
    assert not plan(command="serve --dir={data}/db {port}").warnings


SERVER = """
import http.server, os, sys
data = sys.argv[1] + os.environ["FORMAT"]
open("received", "w").write(f"{data}")
http.server.HTTPServer(("127.0.0.1", {port}), http.server.SimpleHTTPRequestHandler).serve_forever()
"""
VISITOR = """
from locust import HttpUser, constant, task
class Visitor(HttpUser):
    wait_time = constant(0.05)
    @task
    def visit(self):
        self.client.get("/received")
"""


@pytest.mark.extended
@pytest.mark.slow
def test_a_run_passes_the_braces_on_and_prints_the_warning(tmp_path: Path) -> None:
    assert "PORT" not in os.environ
    (tmp_path / "visitor.py").write_text(VISITOR)
    command = json.dumps([sys.executable, "-c", SERVER, ":{env.PORT}"])
    (tmp_path / "plan.toml").write_text(
        f'[[target]]\nkind = "command"\nname = "web"\ncommand = {command}\n'
        'env = { FORMAT = " {request.url} {web.name}" }\n[load]\nlocustfile = "visitor.py"\nusers = 1\nrun_time = 1\n'
    )
    done = swarmproof("run", "plan.toml", directory=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    assert (tmp_path / "received").read_text() == ":{env.PORT} {request.url} {web.name}"
    assert done.stderr.count("warning: plan.toml, line ") == 2
    assert "ended_by_script" not in (tmp_path / "runs/latest/run.json").read_text()


@pytest.mark.parametrize("more", ["", "instances = 2"])
@pytest.mark.parametrize("host", ["ws://{nodes}", "{nodes:ws://{host}:{port}}"])
def test_only_the_host_of_a_cluster_can_list_nodes(host: str, more: str) -> None:
    with pytest.raises(PlanError, match="`nodes`"):
        plan(f'host = "{host}"\n{more}')
    assert plan(f'host = "{host}"\nnodes = 2').target[1].cluster_size == 2
    assert plan(f'host = "ws://127.0.0.1:{{port}}"\n{more}').target[1].cluster_size is None

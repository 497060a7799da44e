"""The keys of application plans: what is accepted, and where errors point."""

import os
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.supervisor.plan.early_environment import early_environment
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.graph import DependencyGraph
from swarmproof.supervisor.plan.schema import Plan, parse_plan
from swarmproof.systems.command.files import MAX_FILE_BYTES
from swarmproof.targets.references import Fields, expand

APP = '[[target]]\nkind = "command"\nname = "app"\ncommand = "serve {port}"\ninstances = 2\n'
PROXY = '[[target]]\nkind = "command"\nname = "proxy"\ncommand = "proxy {files}/a.conf"\nfiles = ["a.conf"]\n'
TARGETS = {"app": Fields({"nodes": "h:1,h:2", "app2.port": "2"})}


def plan(targets: str, folder: Path | None = None, load: str = "") -> Plan:
    return parse_plan(f'{targets}\n[load]\nlocustfile = "x.py"\n{load}', "plan", folder)


@pytest.mark.parametrize(
    ("more", "error"),
    [
        ("port = 8000", "share port"),
        ('ready = "tcp:8000"', "same address"),
        ('ready = "http"', "line 6.*not understood"),
        ('ready = "log:("', "line 6.*not a regular expression"),
        ('data = "d"\ndisk = true', "share a simulated disk"),
        ('before = "init {data}"', "runs once"),
        ('before = "a && b"', "line 6.*shell"),
        ('before = ["./a", "./b"]', "line 6.*one command or several"),
        ('before = ""', "line 6.*empty"),
        ("before = [1]", "line 6.*string"),
        ('before = "x {db.url}"', "line 6.*no target 'db'"),
        ('before = "x {app.nodes:a {host}}"', "line 6.*incomplete pattern"),
        ('env = { A = "{app.url}" }', "line 6.*{app1.url}"),
        ('before = "migrate {app3.url}"', "line 6.*no target 'app3'"),
        ('env = { "A=" = "" }', "line 6.*cannot be set"),
        ('[[target]]\nkind = "redis"\nname = "app2"', "line 5.*app2"),
    ],
)
def test_invalid_keys(more: str, error: str) -> None:
    with pytest.raises(PlanError, match=error):
        plan(APP + more)


@pytest.mark.parametrize(
    ("before", "commands"),
    [
        ('"a {env.WORDS}"', [["a", "b ' c"]]),
        ('["a", "-c", "b c"]', [["a", "-c", "b c"]]),
        ('["a {env.WORDS}", "d"]', [["a", "b ' c"], ["d"]]),
        ('[["a"], "b c"]', [["a"], ["b", "c"]]),
        ("[]", []),
    ],
)
def test_forms_of_before(before: str, commands: list[list[str]], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WORDS", "b ' c")
    assert plan(f"{APP}before = {before}").target[0].model_dump()["before"] == commands


@pytest.mark.parametrize(
    ("content", "error"),
    [
        (None, "cannot read"),
        (b"a\0", "binary"),
        pytest.param(b"a" * (MAX_FILE_BYTES + 1), "larger", id="huge"),
        (b"{{ap.port}}\r\n\r\n{ap.port}", "a.conf, line 3"),
        (b"\n{app.nodes:{port}\n{db.port};}", "a.conf, line 3"),
        (b"\n{app.nodes:{port};", "a.conf, line 2"),
        (b"\n{env.NOT_SET_ANYWHERE}", "a.conf, line 2"),
    ],
)
def test_invalid_files(content: bytes | None, error: str, tmp_path: Path) -> None:
    if content is not None:
        (tmp_path / "a.conf").write_bytes(content)
    with pytest.raises(PlanError, match=f"plan, line 5: .*{error}"):
        plan(PROXY + APP, tmp_path)


def test_a_pipe_is_not_read(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "a.conf")
    with pytest.raises(PlanError, match="regular file"):
        plan(PROXY, tmp_path)


def test_references_in_files_give_the_start_order(tmp_path: Path) -> None:
    (tmp_path / "a.conf").write_text("{port} {app2.port}")
    found = plan(PROXY + APP, tmp_path, 'host = "{proxy.url}"')
    assert DependencyGraph(found.targets_to_start()).start_order() == {"proxy": ["app"], "app": []}
    with pytest.raises(PlanError, match="cycle"):
        plan(f'{PROXY}{APP}depends_on = ["proxy"]', tmp_path)
    with pytest.raises(PlanError, match="rendered copy"):
        plan(PROXY.replace("{files}/", "") + APP, tmp_path)


def test_load_env_is_checked_and_well_formed_before_the_start() -> None:
    with pytest.raises(PlanError, match="line 9"):
        plan(APP, load='env = { A = "{db.url}" }')
    found = plan(f'{APP}[[target]]\nkind = "redis"', load='env = { A = "{redis.url}", B = "{app2.port}" }')
    env = early_environment(found)
    assert env["A"].startswith("redis://127.0.0.1:0")
    assert env["B"] == "0"


@pytest.mark.parametrize(
    ("text", "expanded"),
    [
        ("up { {app.nodes:server {host}:{port};} } {port}", "up { server h:1;server h:2; } 9"),
        ("{app.nodes:{n}={name}}", "1=app1,2=app2"),
        ("{app.nodes:- {port}\n}", "- 1\n- 2\n"),
        ('[{app.nodes:{"port": {port}}}]', '[{"port": 1},{"port": 2}]'),
        ("{app2.port} {{app2.port}} {args.nodes:{port}}", "2 {app2.port} {args.nodes:9}"),
    ],
)
def test_patterns(text: str, expanded: str) -> None:
    assert expand(text, TARGETS, {"port": "9"}) == expanded


@settings(derandomize=True, deadline=None)
@given(st.lists(st.sampled_from(["{", "}", "$", "n", "name", "x.nodes:", " ", "\r\n"])).map("".join))
def test_other_braces_are_unchanged(text: str) -> None:
    assert expand(text, TARGETS, {"port": "9"}) == text

"""A run takes its host and load from Locust's settings, unless the command line or the plan decides them."""

import json
import os
import re
import signal
import sys
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import typer.main
from locust import argument_parser

from swarmproof import run_plan
from swarmproof.commands.cli import app
from swarmproof.commands.plans import LAUNCH
from swarmproof.load.startup.arguments import REFUSED
from swarmproof.load.startup.destination import describe_hosts
from swarmproof.load.startup.settings import OF_MASTER_WORKER_AND_WEB, describe_ignored
from swarmproof.supervisor.api import locust_settings
from swarmproof.supervisor.api.execution import request_for
from swarmproof.supervisor.api.options import RunOptions
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.search.shrink.finding import read_finding
from swarmproof.supervisor.search.variants import BasePlan
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.real_runs import RealRun, real_run

URL = "http://127.0.0.1:1"
SCRIPT = """
from locust import HttpUser, constant, tag, task


class Buyer(HttpUser):
    host = "{url}/production"
    wait_time = constant(0.05)

    @task
    def look(self):
        self.client.get("/look")

    @tag("danger")
    @task
    def remove(self):
        self.client.get("/remove")


class Admin(HttpUser):
    host = "{url}/admin"
    wait_time = constant(0.05)

    @task
    def purge(self):
        self.client.get("/purge")
"""
CONF = f"host = {URL}/staging\nusers = 3\nspawn-rate = 5\nrun-time = 7s\n"
PLAN = '[load]\nlocustfile = "locustfile.py"\nrun_time = "2s"\n'
TARGET = '[[target]]\nkind = "command"\ncommand = {}\n'
STARTED = TARGET.format(json.dumps([sys.executable, "-m", "http.server", "-b", "127.0.0.1", "{port}"]))
NO_ADMIN = 'config-users = {"user_class_name": "Admin", "weight": 0}\n'
SHAPE = """
from locust import LoadTestShape


class Steps(LoadTestShape):
    use_common_options = {}

    def tick(self):
        return (2, 2) if self.get_run_time() < 3 else None
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in [name for name in os.environ if name.startswith("LOCUST_")]:
        monkeypatch.delenv(name)
    write("locustfile.py", SCRIPT.format(url=URL))
    return tmp_path


@pytest.fixture
def server():
    """Its `seen` counts the requests by path."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            http.seen[self.path] += 1
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as http:
        http.seen, http.url = Counter(), f"http://127.0.0.1:{http.server_port}"
        threading.Thread(target=http.serve_forever, daemon=True).start()
        write("locustfile.py", SCRIPT.format(url=http.url))
        yield http
        http.shutdown()


def write(name, text):
    Path(name).write_text(text)


def request_of(*words):
    """Return the request that `swarmproof run` makes of a command line."""
    command = typer.main.get_command(app).commands["run"]
    context = command.make_context("run", list(words))
    options = {name: context.params[name] for name in RunOptions.__annotations__}
    return request_for(context.params["plan"], options, context.meta[LAUNCH], web=context.params["web"])


def load_of(request):
    load = request.plan.load
    return load.host, load.users, load.spawn_rate, load.run_time


def host_lines(result):
    return [line.removeprefix("host  ") for line in result.console.splitlines() if line.startswith("host  ")]


def test_the_files_and_variables_are_those_of_locust():
    assert locust_settings.CONFIG_FILES == argument_parser.DEFAULT_CONFIG_FILES
    actions = argument_parser.get_parser(default_config_files=[])._option_string_actions
    for name in locust_settings.settings_for(None, (), is_run=True):
        assert actions[f"--{name}"].env_var == f"LOCUST_{name.upper().replace('-', '_')}"


@pytest.mark.extended(keep=["file"])
@pytest.mark.parametrize(
    "words",
    [["locustfile.py"], ["-f", "locustfile.py"], ["locustfile.py", "Buyer"], []],
    ids=["file", "f", "class", "bare"],
)
def test_a_locustfile_takes_its_load_in_locusts_order_but_no_role(words, monkeypatch):
    write(".locust.conf", CONF.replace("staging", "home"))
    write("locust.conf", f"host = {URL}/staging\nusers = 4\nexit-code-on-error = 1\nstop-timeout = 6\n{NO_ADMIN}")
    roles = "master = true\nprocesses = 2\nautostart = true\nclass-picker = true\nweb-port = 1\n"
    write("pyproject.toml", f"[tool.locust]\nusers = 5\nspawn-rate = 8\n{roles}")
    monkeypatch.setenv("LOCUST_SPAWN_RATE", "9")
    request = request_of(*words)
    assert load_of(request) == (f"{URL}/staging", 5, 9, 7)
    assert (request.web, request.launch.expect_workers, request.plan.load.workers) == (False, 0, 0)
    assert [limit.left for limit in request.plan.limits] == ["fail_ratio"]
    assert (request.launch.passed[0], request.launch.stop_timeout_s) == ("--config-users", 6)
    sources = request.launch.from_settings
    assert [sources[name] for name in ("host", "users", "spawn-rate")] == [
        *("locust.conf", "pyproject.toml", "LOCUST_SPAWN_RATE")
    ]


@pytest.mark.extended
@pytest.mark.parametrize("flag", [[], ["-f"]])
def test_the_command_line_comes_first(flag):
    write("locust.conf", CONF)
    request = request_of(*flag, "locustfile.py", "-u2", f"--host={URL}/typed")
    assert load_of(request) == (f"{URL}/typed", 2, 5, 7)
    assert request.launch.from_settings.keys() == {"spawn-rate", "run-time"}


@pytest.mark.extended
@pytest.mark.parametrize(("words", "users", "spawn_rate"), [(["locustfile.py"], 20, None), ([], 1, 1)])
def test_unset_values_keep_their_defaults(words, users, spawn_rate, monkeypatch):
    monkeypatch.setenv("LOCUST_HOST", "")
    write("pyproject.toml", '[tool.locust]\nrun-time = "2s"\n')
    request = request_of(*words)
    assert (load_of(request), [*request.launch.from_settings]) == ((None, users, spawn_rate, 2), ["run-time"])


@pytest.mark.extended(keep=["ignored"])
@pytest.mark.parametrize(
    ("uses_options", "words", "run_time"),
    [(False, [], None), (False, ["-f"], None), (False, ["-t2s"], 2), (False, ["-t2s", "-f"], 2), (True, [], 7)],
    ids=["ignored", "f", "typed", "typed with f", "used"],
)
def test_a_shape_gets_the_run_time_of_the_settings_only_if_it_uses_it(uses_options, words, run_time):
    write("locustfile.py", SCRIPT.format(url=URL) + SHAPE.format(uses_options))
    write("locust.conf", CONF)
    request = request_of(*words, "locustfile.py")
    assert load_of(request) == (f"{URL}/staging", 3, 5, run_time)
    assert ("run-time" in request.launch.from_settings) == uses_options


@pytest.mark.extended(keep=["set"])
@pytest.mark.parametrize(
    ("variable", "words", "line"),
    [
        (f"{URL}/staging", [], f"{URL}/staging"),
        (f"{URL}/staging", ["-H", f"{URL}/typed"], f"{URL}/typed"),
        ("", [], f"{URL}/production for Buyer; {URL}/admin for Admin"),
    ],
    ids=["set", "typed", "empty"],
)
def test_the_destination_is_the_host_that_the_script_sets_on_import(variable, words, line):
    write("locustfile.py", f"import os\nos.environ['LOCUST_HOST'] = {variable!r}\n" + SCRIPT.format(url=URL))
    assert request_of("locustfile.py", *words).resolved.destination == line


@pytest.mark.extended
def test_plans_try_and_searches_take_only_the_host():
    write("locust.conf", CONF + "exit-code-on-error = 1\n")
    write("plan.toml", PLAN)
    assert load_of(request_of("plan.toml")) == (f"{URL}/staging", 20, None, 2)
    for taken in (request_for("locustfile.py", {}, {}, is_run=False), BasePlan.open("locustfile.py", Overrides())):
        assert (load_of(taken), taken.plan.limits) == ((f"{URL}/staging", 20, None, None), [])


@pytest.mark.parametrize(
    ("conf", "words", "plan", "host"),
    [
        ("tags = danger\n", ["locustfile.py"], "", None),
        ("# host = old\ntags = users\nweb-host = localhost\n", ["locustfile.py"], "", None),
        (CONF, ["locustfile.py", "-u2", "-r2", "-t2s", "-H", URL], "", URL),
        (CONF, ["plan.toml"], f'{PLAN}host = "{URL}"\n', URL),
        (CONF, ["plan.toml"], PLAN + STARTED, None),
        (CONF, ["plan.toml"], PLAN + TARGET.format('["sleep", "9"]'), None),
        (CONF, ["envelope"], "", None),
    ],
    ids=["others", "only mentioned", "typed", "plans host", "target", "target without port", "built-in"],
)
def test_locust_is_not_asked_for_what_is_decided_or_unset(conf, words, plan, host, monkeypatch):
    monkeypatch.setattr(locust_settings, "check_arguments", lambda *_: pytest.fail("Locust was started"))
    write("locust.conf", conf)
    write("pyproject.toml", '[project]\nname = "users-host"\n')
    write("plan.toml", plan)
    assert request_of(*words).plan.load.host == host


def test_a_bare_command_needs_settings_of_locust():
    write("pyproject.toml", '[project]\nname = "shop"\n')
    assert not locust_settings.has_settings()
    write("pyproject.toml", "[tool.locust]\nusers = 2\n")
    assert locust_settings.has_settings()


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "empty", "beginning"),
    [("a.toml", "users = 2\n", "[tool.locust]\n"), ("a.conf", "# none\n", "users = 2\n")],
)
def test_a_config_file_that_sets_nothing_is_refused(name, empty, beginning):
    write(name, empty)
    with pytest.raises(TargetError, match=f"--config {name} sets nothing"):
        request_of("locustfile.py", "--config", name)
    write(name, beginning + empty)
    assert request_of("locustfile.py", "--config", name).plan.load.users == 2


@pytest.mark.extended
@pytest.mark.parametrize("value", ["0", "many"])
def test_an_invalid_setting_is_refused(value):
    write("locust.conf", f"users = {value}\n")
    with pytest.raises(TargetError, match="users"):
        request_of("locustfile.py")


@pytest.mark.parametrize(
    ("hosts", "line"),
    [
        ({"A": URL, "B": URL}, URL),
        ({"A": URL, "B": f"{URL}/@b", "C": URL}, f"{URL} for A, C; {URL}/@b for B"),
        ({"A": "https://ann:sesame@shop/"}, "https://***@shop/"),
        ({"A": "https://sesame@shop/?token=sesame"}, "https://***@shop/?token=***"),
        ({"A": "ann:sesame@shop:1"}, "***@shop:1"),
    ],
)
def test_the_line_names_each_host_once_without_credentials(hosts, line):
    assert describe_hosts(hosts) == line


@pytest.mark.further
def test_the_load_goes_to_the_host_of_the_settings(server, folder):
    host = server.url.replace("//", "//ann:open-sesame@")
    write("locust.conf", f"host = {host}/staging\nusers = 2\nmaster = true\nexclude-tags = danger\n{NO_ADMIN}")
    result = real_run(folder, "locustfile.py", "--iterations=10", "--tolerate=lag", rate=None)
    assert (result.returncode, server.seen) == (0, {"/staging/look": 10})
    assert host_lines(result) == [describe_hosts({"": f"{host}/staging"}, "locust.conf")]
    assert result.directory.read_json("run.json")["locust_settings"]["ignored"] == ["master (locust.conf)"]
    assert "open-sesame" not in result.console
    assert not [
        file for file in result.directory.path.rglob("*") if file.is_file() and b"open-sesame" in file.read_bytes()
    ]


@pytest.mark.extended
def test_without_settings_each_class_loads_its_own_host(server, folder):
    result = real_run(folder, "locustfile.py", users=2, until=lambda: len(server.seen) == 3)
    assert server.seen.keys() == {"/production/look", "/production/remove", "/admin/purge"}
    assert host_lines(result) == [f"{server.url}/production for Buyer; {server.url}/admin for Admin"]


@pytest.mark.extended
@pytest.mark.parametrize("way", ["workers", "try", "capacity", "repeat", "python", "script"])
def test_every_way_of_running_loads_that_host(way, server, folder):
    host = f"{server.url}/staging"
    if way == "script":  # as `load_dotenv()` does
        write("locustfile.py", f"import os\nos.environ['LOCUST_HOST'] = {host!r}\n" + SCRIPT.format(url=server.url))
    else:
        write("locust.conf", f"host = {host}\nusers = 2\nrun-time = 2s\n")
    if way == "python":
        console = run_plan("locustfile.py", tolerate=["lag"]).output
    else:
        words = {
            "workers": ["--workers=2"],
            "capacity": ["--max-users=1", "--for=45s", "--threshold=p50<9s"],
            "repeat": ["--repeat=1"],
            "script": ["-u2", "-t2s"],
        }
        command = way if way in ("try", "capacity") else "run"
        result = real_run(folder, "locustfile.py", *words.get(way, ()), command=command, rate=None)
        console = result.stderr if way in ("capacity", "repeat") else result.stdout
    assert {path.split("/")[1] for path in server.seen} == {"staging"}
    assert any(line.startswith(f"host  {host}") for line in console.splitlines()[:3])
    assert console.count("host  ") == 1


@pytest.mark.extended
def test_a_plan_loads_its_target_beside_an_old_configuration(server, folder):
    write("locust.conf", f"host = {server.url}/staging\n")
    write("plan.toml", f'{PLAN}users = 2\n{STARTED}ready = "tcp"\n')
    result = real_run(folder, "plan.toml")
    assert result.fields.total.count
    assert not server.seen
    assert server.url not in host_lines(result)[-1]


@pytest.mark.extended
@pytest.mark.parametrize("has_setting", [True, False])
def test_shrink_loads_what_the_run_loaded(has_setting, server, folder):
    write("locustfile.py", SCRIPT.format(url=server.url) + "        assert False\n")
    write("locust.conf", f"host = {server.url}/staging\n" * has_setting)
    result = real_run(folder, "locustfile.py", "-u2", "-t2s", rate=None)
    write("locust.conf", f"host = {server.url}/other\n")
    base = read_finding(result.directory.path, None).base
    assert request_for(base.values, {}, base.launch).plan.load.host == (
        f"{server.url}/staging" if has_setting else None
    )


@pytest.mark.parametrize("name", [*sorted(OF_MASTER_WORKER_AND_WEB), "users"])
def test_the_notice_advises_each_master_or_web_option_that_run_accepts(name):
    is_advised = name in OF_MASTER_WORKER_AND_WEB and f"--{name}" not in REFUSED
    assert re.findall(r"--[\w-]+", describe_ignored([f"{name} (locust.conf)"])) == [f"--{name}"] * is_advised


@pytest.mark.extended
@pytest.mark.parametrize("waits_for", [{"web": True}, {"expect_workers": 1}], ids=["start", "workers"])
def test_ignored_settings_are_named_while_the_load_waits(waits_for, folder):
    write("locust.conf", "autostart = true\nprocesses = 1\n")
    notice = describe_ignored(["autostart (locust.conf)", "processes (locust.conf)"])
    with RealRun(folder) as run:
        run.start(None, "-f", "locustfile.py", rate=None, **waits_for)
        run.wait_for(lambda: notice in run.stdout(), "the notice")
        run.main.signal(signal.SIGINT)
        assert run.wait().stdout.count(notice) == 1


@pytest.mark.extended
def test_the_advised_options_restore_workers_and_the_web_ui(server, folder):
    values = {"autostart": "", "master-bind-host": "=127.0.0.1", "processes": "=1", "web-port": f"={free_ports(1)[0]}"}
    write("locust.conf", "".join(f"{name}{value or '=true'}\n" for name, value in values.items()))
    advised = re.findall(r"--([\w-]+)", describe_ignored([f"{name} (locust.conf)" for name in values]))
    with RealRun(folder) as run:
        run.start(None, "-f", "locustfile.py", *(f"--{name}{values[name]}" for name in advised), rate=None)
        run.wait_for(lambda: server.seen)
        run.web_url = f"http://127.0.0.1:{values['web-port'][1:]}"
        assert len(run.request("stats/requests")["workers"]) == 1
        run.stop()

"""What `swarmproof new plan` writes for a locustfile is a plan that works, and it never overwrites anything."""

import re
import sys
import tomllib
from pathlib import Path

import pytest

from swarmproof.commands.new.plan import plan_text, write_plan
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.supervisor.plan.schema import load_plan
from tests.support.console import assert_exit
from tests.support.programs import swarmproof
from tests.support.real_runs import real_run

SCRIPT = "from locust import HttpUser\n\n\nclass Page(HttpUser):\n    host = 'http://localhost:8123/api'\n"
ORDERS = """
from locust import HttpUser, constant, task
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/").text.split(), complete=True)

class Customer(HttpUser):
    wait_time = constant(0.1)

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post(f"/?{ref}", name="buy")
"""
SHOP = """
import sys
from wsgiref.simple_server import make_server

def shop(request, respond):
    if request["REQUEST_METHOD"] == "POST":
        print(request["QUERY_STRING"], file=orders, flush=True)
    respond("200 OK", [])
    return [open("orders", "rb").read()]

orders = open("orders", sys.argv[2])
make_server("127.0.0.1", int(sys.argv[1]), shop).serve_forever()
"""


@pytest.fixture
def script(tmp_path: Path) -> Path:
    path = tmp_path / "load" / "pages.py"
    path.parent.mkdir()
    path.write_text(SCRIPT)
    return path


def test_it_starts_kills_and_judges_the_server(script: Path, tmp_path: Path) -> None:
    command = """sh -c 'exec ./serve "8123"'"""
    done = swarmproof("new", "plan", "load/pages.py", "--command", command, directory=tmp_path)
    assert done.returncode == 0, done.stderr
    assert "now: swarmproof try plan.toml\nthen: swarmproof run plan.toml" in done.stdout
    _, plan, _ = load_plan(str(tmp_path / "plan.toml"))
    (target,), (fault,) = plan.target, plan.fault
    assert target.kind == "command"
    assert (target.command, target.ready) == (command, "http:8123")
    assert (fault.kind, fault.target, plan.load.host) == ("kill", "server", "http://localhost:8123/api")
    assert (plan.load.locustfile, plan.thresholds, plan.load.run_time) == ("load/pages.py", {}, None)
    assert plan.load.users / plan.load.spawn_rate < plan.load.warm_up < fault.at
    before = (tmp_path / "plan.toml").read_bytes()
    again = swarmproof("new", "plan", "load/pages.py", directory=tmp_path)
    assert (again.returncode, (tmp_path / "plan.toml").read_bytes()) == (3, before)
    assert "plan.toml already exists and was not changed" in again.stderr


def test_without_a_command_its_lines_wait_as_comments(script: Path, tmp_path: Path) -> None:
    output = tmp_path / "load" / "first.toml"
    write_plan(script, None, None, output)
    _, plan, text = load_plan(str(output))
    assert (plan.target, plan.fault, plan.load.locustfile) == ([], [], "pages.py")
    whole = tomllib.loads(text.replace("\n# [", "\n[").replace("\n# ", "\n").replace("\nThe server", "\n# The server"))
    assert (whole["target"][0]["name"], whole["fault"][0]["target"]) == ("server", "server")


@pytest.mark.parametrize(
    ("command", "host"),
    [
        ("flask --app shop run --port 5001", "http://127.0.0.1:5001"),
        ("uvicorn shop:app --port=5002 --workers 2", "http://127.0.0.1:5002"),
        ("gunicorn -b 127.0.0.1:5003 shop:app", "http://127.0.0.1:5003"),
        ("python3 -m http.server 5004", "http://127.0.0.1:5004"),
        ("./serve", "http://127.0.0.1:8000"),
    ],
)
def test_the_port_is_read_from_the_command(command: str, host: str, tmp_path: Path) -> None:
    script = tmp_path / "plain.py"
    script.write_text("import locust\n")
    assert tomllib.loads(plan_text(script, command, None, tmp_path))["load"]["host"] == host


@pytest.mark.parametrize(
    ("in_file", "command", "expected", "port"),
    [
        ("https://shop.example.com/api", "gunicorn -w 16 -b :5003 shop:app", "http://127.0.0.1:5003/api", 5003),
        ("https://shop.example.com/", "./serve", "http://127.0.0.1:8000", 8000),
        ("http://127.0.0.1:8089", "python3 shop.py 8080", "http://127.0.0.1:8080", 8080),
        ("http://localhost:8089", "java -jar shop.jar --port=8080 --db=db:5432", "http://127.0.0.1:8080", 8080),
        ("http://localhost:8089", "./serve", "http://localhost:8089", 8089),
        ("http://localhost", "./serve", "http://localhost", 80),
    ],
)
def test_the_server_that_the_plan_starts_is_loaded_whatever_host_the_file_names(
    in_file: str, command: str, expected: str, port: int, tmp_path: Path
) -> None:
    script = tmp_path / "page.py"
    script.write_text(f"class Page:\n    host = {in_file!r}\n")
    plan = tomllib.loads(plan_text(script, command, None, tmp_path))
    assert (plan["load"]["host"], plan["target"][0]["ready"]) == (expected, f"http:{port}")


@pytest.mark.parametrize(
    ("name", "text", "says"),
    [("a.toml", "a = 1", "is not a locustfile"), ("a.py", "def", "is not a locustfile"), ("a.py", None, "cannot read")],
)
def test_what_is_no_locustfile_gets_no_plan(name: str, text: str | None, says: str, tmp_path: Path) -> None:
    if text is not None:
        (tmp_path / name).write_text(text)
    with pytest.raises(NewFilesError, match=says):
        write_plan(tmp_path / name, None, None, tmp_path / "plan.toml")
    assert not (tmp_path / "plan.toml").exists()


@pytest.mark.parametrize(("host", "port"), [(None, 8123), ("http://localhost:9", 9)])
def test_the_command_is_given_the_port_that_is_probed_and_loaded(script: Path, host: str | None, port: int) -> None:
    plan = tomllib.loads(plan_text(script, "./serve {port} --db-port 5432", host, script.parent))
    assert (plan["target"][0]["port"], plan["target"][0]["ready"]) == (port, "http:{port}")
    assert plan["load"]["host"].startswith("http://localhost:{server.port}"), "the load follows a change of `port`"


@pytest.mark.parametrize(
    ("command", "port"),
    [
        ("python3 be.py 9001", 9001),
        ("uvicorn shop:app --db-port 5432 --port=9001", 9001),
        ("gunicorn -b 127.0.0.1:9001 shop:app", 9001),
        ("env PORT=9001 node shop.js", 9001),
        ("./serve 5432 9000", 9000),
        ("./serve --db-port 5432 --cache redis://cache:6379 --timeout 5000", 9000),
    ],
)
def test_behind_a_proxy_the_port_of_the_command_is_probed(script: Path, command: str, port: int) -> None:
    plan = tomllib.loads(plan_text(script, command, "http://127.0.0.1:9000", script.parent))
    ready = "http:9000" if port == 9000 else f"tcp:{port}"
    assert (plan["target"][0]["ready"], plan["load"]["host"]) == (ready, "http://127.0.0.1:9000")


MQTT = "class Sensor(MqttUser):\n    host = 'localhost'\n    port = 1884\n"
GRPC = "class Greeter(GrpcUser):\n    host: str = 'localhost:50051'\n"


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(
    ("text", "command", "given", "host", "port"),
    [
        (MQTT, "mosquitto -c broker.conf", None, None, 1884),
        (MQTT, "mosquitto -p 2883", None, None, 2883),
        (MQTT, "mosquitto -c broker.conf", "localhost", "localhost", 1884),
        ("class Sensor(mqtt.MqttUser): ...", "mosquitto", None, None, 1883),
        (GRPC, "python3 server.py {port}", None, None, 50051),
        (GRPC, "python3 server.py", "localhost:6000", "localhost:6000", 6000),
        ("from swarmproof import GrpcUser", "./serve 6000", None, "grpc://127.0.0.1:6000", 6000),
        ("class Shop:\n    host = 'grpcs://example.org:443'", "./serve 6000", None, "grpc://127.0.0.1:6000", 6000),
        ("class Chat:\n    host = 'wss://example.org/chat'", "./serve 9001", None, "ws://127.0.0.1:9001/chat", 9001),
    ],
)
def test_a_host_need_not_be_an_http_url(
    *, text: str, command: str, given: str | None, host: str | None, port: int, script: Path
) -> None:
    script.write_text(text)
    write_plan(script, command, given, script.with_name("plan.toml"))
    _, plan, written = load_plan(str(script.with_name("plan.toml")))
    (target,) = tomllib.loads(written)["target"]
    expected = ("tcp", port) if "{port}" in command else (f"tcp:{port}", None)
    assert (plan.load.host, target["ready"], target.get("port")) == (host, *expected)
    assert "guess" not in written


@pytest.mark.parametrize("host", ["http://localhost:99999", "http://localhost:port", "a b", "localhost:0"])
def test_a_host_that_is_no_address_is_refused(host: str, script: Path) -> None:
    with pytest.raises(NewFilesError, match="is not an address"):
        plan_text(script, "./serve", host, script.parent)


@pytest.mark.extended
@pytest.mark.parametrize(("command", "warns"), [("gitea web -c app.ini", True), ("gitea web --port {port}", False)])
def test_a_guessed_port_gets_a_warning(command: str, warns: bool, tmp_path: Path) -> None:
    (tmp_path / "locustfile.py").write_text("import locust\n")
    done = swarmproof("new", "plan", "--command", command, directory=tmp_path)
    assert (done.returncode, "8000" in done.stderr) == (0, warns)
    assert ("guess" in (tmp_path / "plan.toml").read_text()) == warns


def test_the_keys_shown_as_comments_are_valid(script: Path) -> None:
    text = re.sub(r"(?m)^# (?=\w+ = )", "", plan_text(script, "./serve {files}/app.ini", None, script.parent))
    script.with_name("app.ini").write_text("port = {port}\n")
    script.with_name("plan.toml").write_text(text)
    (target,) = load_plan(str(script.with_name("plan.toml")))[1].target
    assert {"port", "env", "before", "files"} <= target.model_fields_set


@pytest.mark.parametrize(
    ("code", "has_shape"),
    [
        ("class Peak(locust.LoadTestShape): pass", True),
        ("from swarmproof import RateShape as Base\nclass Peak(Base): pass", True),
        ("from shapes import Peak", True),
        ("from shapes import *", True),
        ("from shapes import Base\nclass Mine(Base): pass", True),
        ("from shapes import Base", False),
        ("from locust import LoadTestShape", False),
        ("class Shape: pass", False),
    ],
)
def test_a_file_with_a_load_shape_gets_no_run_time(script: Path, code: str, has_shape: bool) -> None:
    script.with_name("shapes.py").write_text("class Base(LoadTestShape): abstract = True\nclass Peak(Base): pass\n")
    script.write_text(f"{SCRIPT}{code}\n")
    assert ("run_time" not in tomllib.loads(plan_text(script, None, None, script.parent))["load"]) == has_shape


@pytest.mark.parametrize(
    ("text", "given", "host"),
    [
        ("import locust", None, "http://127.0.0.1:{server.port}"),
        ("from swarmproof import GrpcUser", None, "grpc://127.0.0.1:{server.port}"),
        ("class Shop:\n    host = 'https://example.org/api'", None, "http://127.0.0.1:{server.port}/api"),
        (SCRIPT, "http://localhost:{port}", "http://localhost:{server.port}"),
    ],
)
def test_the_run_chooses_a_port_that_nobody_names(script: Path, text: str, given: str | None, host: str) -> None:
    script.write_text(text)
    write_plan(script, "./serve {port}", given, script.with_name("plan.toml"))
    plan = load_plan(str(script.with_name("plan.toml")))[1]
    ready = "http:{port}" if "host = " in text else "tcp"
    assert (plan.target[0].port, plan.target[0].ready, plan.load.host) == (None, ready, host)


@pytest.mark.further
@pytest.mark.parametrize(("file_mode", "code"), [("a", 0), ("w", 1)], ids=["keeps", "forgets"])
def test_its_kill_shows_whether_the_server_keeps_its_writes(tmp_path: Path, file_mode: str, code: int) -> None:
    (tmp_path / "customers.py").write_text(ORDERS)
    (tmp_path / "shop.py").write_text(SHOP)
    command = f"{sys.executable} shop.py {{port}} {file_mode}"
    assert swarmproof("new", "plan", "customers.py", "--command", command, directory=tmp_path).returncode == 0
    plan = tmp_path / "plan.toml"
    shorter = re.sub(r"(?m)^(warm_up|login_wait) = .*", "", plan.read_text())
    shorter = re.sub(r"(?m)^at = .*", "after_operations = 25", shorter)
    shorter = re.sub(r"(?m)^restart_after = .*", 'restart_after = "0.5s"', shorter)
    plan.write_text(shorter + "[evidence]\nrecovery_within_s = 4\n")
    assert_exit(real_run(tmp_path, "plan.toml", users=2, rate=None), code)

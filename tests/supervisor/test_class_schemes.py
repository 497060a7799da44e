"""A target's address gets the scheme of each user class, in a run and in `new plan`."""

import json
import sys
import tomllib
from importlib import import_module
from pathlib import Path

import pytest
from locust import HttpUser, User

import swarmproof as package
from swarmproof import FramedUser, JsonRpcUser, MsgpackRpcUser, StoreUser, WebSocketClientUser, WebSocketMessagesUser
from swarmproof.commands.new.plan import plan_text, url_for_classes
from swarmproof.protocols.default_schemes import SCHEME_OF_CLASS, SCHEME_OF_SCENARIO
from swarmproof.supervisor.launcher.scenarios import scenario_names
from tests.load.process.preparation.user_classes import pointed, user
from tests.support.programs import swarmproof


@pytest.mark.parametrize(
    ("base", "host", "target", "expected"),
    [
        (JsonRpcUser, None, "tcp", "ws"),
        (JsonRpcUser, None, "http", "ws"),
        (JsonRpcUser, None, "https", "wss"),
        (JsonRpcUser, None, "tls", "tls"),
        (JsonRpcUser, "tcp://localhost:1", "http", "tcp"),
        (JsonRpcUser, "tcp://localhost", "tcp", "tcp"),
        (JsonRpcUser, "tls://localhost:1", "tcp", "tcp"),
        (MsgpackRpcUser, None, "http", "tcp"),
        (MsgpackRpcUser, None, "ws", "ws"),
        (FramedUser, "tcp://localhost:1", "tls", "tls"),
        (FramedUser, None, "https", "tls"),
        (WebSocketMessagesUser, None, "tls", "wss"),
        (WebSocketClientUser, None, "tcp", "ws"),
        (StoreUser, None, "http", "http"),
        (User, None, "tcp", "tcp"),
    ],
)
@pytest.mark.parametrize("is_reference", [False, True])
def test_the_scheme_comes_from_the_class(base, host, target, expected, is_reference):
    address = f"{target}://127.0.0.1:7000"
    environment, _ = pointed(user(base, host=host), addresses=(address,), host=address if is_reference else None)
    assert environment.host == f"{expected}://127.0.0.1:7000"


@pytest.mark.parametrize(
    ("base", "target", "is_said"),
    [
        (JsonRpcUser, "tcp", True),
        (JsonRpcUser, "ws", False),
        (MsgpackRpcUser, "tcp", False),
        (WebSocketMessagesUser, "tcp", False),
    ],
)
@pytest.mark.parametrize("is_reference", [False, True])
def test_an_assumed_transport_is_announced(base, target, is_said, is_reference):
    address = f"{target}://127.0.0.1:7000"
    _, lines = pointed(user(base), addresses=(address,), host=address if is_reference else None)
    assert len(lines) == is_said


def test_classes_get_different_schemes_for_the_port_of_a_container():
    classes = user(JsonRpcUser), user(HttpUser), user(User)
    environment, _ = pointed(*classes, addresses=("127.0.0.1:7000/a",), host="127.0.0.1:7000/a")
    assert environment.host is None
    assert [client.host for client in classes] == [f"{start}127.0.0.1:7000/a" for start in ("ws://", "http://", "")]


def test_the_tables_of_schemes_agree_with_the_classes():
    for name in {name for name in package.__all__ if name.endswith("User")} - {"RaftKvUser", "StoreUser"}:
        assert SCHEME_OF_CLASS[name] == getattr(package, name).schemes[0]
    for name in set(scenario_names()) - {"mixed", "hostile", "raft_kv", "store_kv"}:
        found = vars(import_module(f"swarmproof.locustfiles.{name}")).values()
        assert {value.schemes[0] for value in found if hasattr(value, "schemes")} == {SCHEME_OF_SCENARIO[name]}


@pytest.mark.parametrize(
    ("script", "scheme"),
    [
        ("from swarmproof import JsonRpcUser as Base\nclass A(Base): ...", "ws://"),
        ("import swarmproof as sp\nclass A(sp.MsgpackRpcUser): ...", "tcp://"),
        ("from swarmproof import *\nclass A(JsonRpcUser):\n host = 'tls://example.org:1'", "tcp://"),
        ("from shared import Chat\nclass A(Chat): ...", "ws://"),
        ("from swarmproof.locustfiles.envelope import Echo", "tcp://"),
        ("import locust, shared\nclass A(shared.Chat): ...\nclass B(locust.HttpUser): ...", ""),
        ("class A(A): ...", "http://"),
    ],
)
def test_a_new_plan_has_the_scheme_of_the_classes(tmp_path, script, scheme):
    (tmp_path / "shared.py").write_text("import swarmproof\nclass Chat(swarmproof.WebSocketMessagesUser): ...")
    (file := tmp_path / "load.py").write_text(script)
    load = tomllib.loads(plan_text(file, "serve --port 7000", None, tmp_path))["load"]
    assert load.get("host", "") == (scheme and f"{scheme}127.0.0.1:7000")
    assert url_for_classes("http://{web:80}", file) == scheme + "{web:80}"


SERVER = """
import json, socketserver, sys
from websockets.sync.server import serve
stored = []
def answer(text):
    call = json.loads(text)
    stored.extend(call.get("params") or ())
    return json.dumps({"jsonrpc": "2.0", "id": call["id"], "result": call.get("params") or stored})
class Lines(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            self.wfile.write(answer(line).encode() + b"\\n")
def page(connection, request):
    return connection.respond(200, "ok") if request.path == "/page" else None
address = "127.0.0.1", int(sys.argv[2])
if sys.argv[1] == "tcp":
    socketserver.ThreadingTCPServer(address, Lines).serve_forever()
serve(lambda ws: [ws.send(answer(text)) for text in ws], *address, process_request=page).serve_forever()
"""
GUEST = """
from locust import HttpUser, constant, task
from swarmproof import JsonRpcUser, Ledger
seats = Ledger("seats", read=lambda client: client.call("list"))
class Guest(JsonRpcUser):
    wait_time = constant(0.02)
    @task
    def book(self):
        with seats.write() as ref:
            self.client.call("book", [ref])
"""
PAGE = """
class Page(HttpUser):
    wait_time = constant(0.1)
    @task
    def page(self):
        self.client.get("/page")
"""
LINK = '[[fault]]\nkind = "link"\ntarget = "app"\ntoxics = ["latency=5ms"]\nat = "1s"\nfor = "1s"'


@pytest.mark.extended
@pytest.mark.parametrize(
    ("command", "target", "script", "load"),
    [
        ("server.py ws", "", GUEST + PAGE, f"workers = 2\n{LINK}"),
        ("server.py ws", "instances = 1", GUEST + PAGE, 'workers = 1\nhost = "{app1.url}"'),
        ("server.py tcp", 'host = "tcp://127.0.0.1:{port}"', GUEST, ""),
        ("-m swarmproof.servers.websocket_rpc --port", "", None, "rate = 100"),
    ],
    ids=["workers and a link", "reference", "stated tcp", "built-in"],
)
def test_the_load_and_the_ledger_reach_a_command(tmp_path: Path, command, target, script, load):
    (tmp_path / "server.py").write_text(SERVER)
    (tmp_path / "load.py").write_text(script or "")
    (tmp_path / "plan.toml").write_text(
        f'[[target]]\nkind = "command"\nname = "app"\ncommand = "{sys.executable} {command} {{port}}"\n{target}\n'
        f'[load]\nlocustfile = "{"load.py" if script else "websocket_rpc"}"\nusers = 4\nrun_time = "5s"\n{load}'
    )
    done = swarmproof("run", "plan.toml", "--threshold", "fail_ratio <= 0", directory=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    checks = json.loads((tmp_path / "runs/latest/verdict.json").read_text())["checks"]
    assert [check["verdict"] for check in checks if "ledger" in check["evidence"]] == (["valid"] if script else [])

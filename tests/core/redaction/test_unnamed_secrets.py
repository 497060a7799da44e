"""Secrets that no name marks: the keys of a setup's value, the path of a redirect, and a short secret option."""

import base64
import json
import random
import re
import string
import threading
import tomllib
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from swarmproof.core.redaction import redact, redact_data
from swarmproof.core.redaction.known import forget
from swarmproof.core.redaction.options import remember_secret_flags
from swarmproof.core.redaction.urls import without_tokens
from swarmproof.load.locust_adapter.http_clients.diversions import destination_of
from swarmproof.load.setups.values import hide_secrets
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.records.service.routes import route_of
from tests.core.redaction.outputs import files_in
from tests.support.real_runs import real_run

#: Has no digit, so that only its redaction can hide it, and not the folding of ids.
CANARY = "CnryQzXvKwPjTbRmHdLs"
KEY = "KyWbNqPzXcVrTgHmJdFs"
PIN = "qz7x"
ORDINARY = ["blue-mug", "createPayment", "shippingAddressLine1", "ForgotPasswordConfirmation", "order_2024_summary"]

SCRIPT = """
import locust, swarmproof

@locust.events.init_command_line_parser.add_listener
def options(parser):
    parser.add_argument("--door-pin", "-D", default="", is_secret=True)
    parser.add_argument("--colour", default="")

@swarmproof.setup
def accounts(client):
    return client.get("/accounts").json()

orders = swarmproof.Ledger("orders", read=lambda client: client.get("/orders").json())

def visit(user):
    assert user.environment.parsed_options.door_pin[::-1] == "x7zq"
    kind = type(user).__name__
    for key in accounts():
        user.client.get(f"/fails/{key}")
    for ending in ("ok", "fails", "drops", "twice", "loops"):
        user.client.get(f"/go/{ending}", name=f"{kind} {ending}")
    user.client.get("/go/stays", name=f"{kind} stays", allow_redirects=False)
    user.client.get("/plain", name=f"{kind} plain")
    with orders.write() as ref:
        user.client.post("/go/ok", json={"ref": ref}, name=f"{kind} order")
    with orders.write():
        user.client.get("/go/ok", name=f"{kind} no order")

class Ours(swarmproof.FastHttpUser):
    wait_time, tasks = locust.constant(0.5), [visit]

class Requests(locust.HttpUser):
    wait_time, tasks = locust.constant(0.5), [visit]

class Fast(locust.FastHttpUser):
    wait_time, tasks = locust.constant(0.5), [visit]
"""


class Handler(BaseHTTPRequestHandler):
    def respond(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.paths.append(self.path)
        first, _, rest = self.path[1:].partition("/")
        token = CANARY + "".join(random.choices(string.ascii_letters, k=8))
        onward = {"go": f"/{rest}/{token}/next", "twice": f"/fails/{token}", "loops": self.path}
        location = (onward | {"plain": "/Account/ForgotPasswordConfirmation"}).get(first)
        accounts = {KEY: "ann", "shippingAddressLine1": "x"}
        body = json.dumps({"accounts": accounts, "orders": []}.get(first, f"no page {self.path}")).encode()
        if first != "drops":
            self.send_response(302 if location else 500 if first == "fails" else 200)
            for name, value in {"Content-Length": len(body), "Connection": "close", "Location": location}.items():
                if value:
                    self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    do_GET = do_POST = respond

    def log_message(self, *_):
        pass


@pytest.fixture
def server():
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as running:
        running.paths, running.url = [], f"http://127.0.0.1:{running.server_port}"
        thread = threading.Thread(target=running.serve_forever, args=(0.01,))
        thread.start()
        yield running
        running.shutdown()
        thread.join()


@pytest.mark.further
@pytest.mark.parametrize(
    ("command", "arguments"),
    [
        ("run", ["--door-pin", PIN, "--colour", "red", "--markdown", "runs/summary.md"]),
        pytest.param("run", ["--workers", "2"], marks=pytest.mark.extended, id="plan"),
        pytest.param("locust", [f"--door={PIN}"], marks=pytest.mark.extended),
        pytest.param("try", ["-v", f"-D{PIN}"], marks=pytest.mark.extended),
    ],
)
def test_no_output_of_a_run_has_them(tmp_path, server, command, arguments):
    (tmp_path / "script.py").write_text(SCRIPT)
    (tmp_path / "plan.toml").write_text(f'[load]\nlocustfile = "script.py"\noptions = {{ door_pin = "{PIN}" }}\n')
    source = "plan.toml" if "--workers" in arguments else "script.py"
    load = {} if command == "try" else {"users": 3, "until": lambda: server.paths.count("/plain") >= 9}
    done = real_run(tmp_path, source, "-H", server.url, *arguments, command=command, rate=None, **load)
    outputs = {"console": done.console, **files_in(tmp_path / "runs")}
    found = {
        name: re.findall(rf".{{0,80}}(?:{CANARY[:10]}|{KEY[:10]}|{PIN})", text)[:3] for name, text in outputs.items()
    }
    assert {name: places for name, places in found.items() if places} == {}
    assert {f"/fails/{KEY}", "/plain"} <= set(server.paths)
    everything = "".join(outputs.values())
    for readable in ("/fails/shippingAddressLine1", "/Account/ForgotPasswordConfirmation", "/fails/***/next"):
        assert readable in everything


@pytest.mark.extended
def test_a_run_that_ends_before_its_load_has_no_secret_option(tmp_path, server):
    (tmp_path / "script.py").write_text(SCRIPT + "import os\nlocust.events.init.add_listener(lambda **_: os._exit(1))")
    done = real_run(tmp_path, "script.py", "-H", server.url, "-t", "1s", "--door", PIN, rate=None)
    outputs = {"console": done.console, **files_in(tmp_path / "runs")}
    assert [name for name, text in outputs.items() if PIN in text] == []
    assert json.loads(done.directory.file(RUN_JSON).read_text())["arguments"][-2:] == ["--door", "***"]


def generated_tokens():
    generator = random.Random(1)
    for _ in range(200):
        data = generator.randbytes(24)
        yield from (data.hex(), str(uuid.UUID(bytes=data[:16])), base64.urlsafe_b64encode(data).decode())
        yield "".join(generator.choices(string.ascii_letters, k=32))


def test_generated_keys_are_hidden_and_ordinary_ones_are_not():
    tokens = list(generated_tokens())
    hide_secrets("accounts", {"by_session": [dict.fromkeys([*tokens, *ORDINARY, 17, None], 1)]})
    hide_secrets("credentials", {CANARY.encode(): 1, "administrator": 1})
    assert {redact(f"/a/{token}/b") for token in (*tokens, CANARY)} == {"/a/***/b"}
    assert [redact(word) for word in (*ORDINARY, "administrator")] == [*ORDINARY, "administrator"]


def test_only_the_tokens_of_a_path_are_hidden():
    tokens = [*generated_tokens(), "aB3dE%2FfG7hI%2BjK9lM%3D"]
    assert {without_tokens(f"/reset/{token}.html") for token in tokens} == {"/reset/***.html"}
    assert without_tokens(path := "/".join(["/orders/1234567890123", *ORDINARY])) == path


def test_new_pages_stay_distinct_and_share_a_route_with_other_ids():
    pages = {destination_of("/cart", f"/orders/{token}").page for token in (*generated_tokens(), "17")}
    assert (len(pages) > 50, max(map(len, pages))) == (True, len("/orders/***00"))
    assert set(map(route_of, pages)) == {"/orders/#"}


@pytest.mark.parametrize(
    "words",
    ["--door-pin 12", "--door-pin=12", "-D 12", "-D12", "-o door_pin=12", "-odoor-pin=12", "--option=door_pin=12"],
)
def test_a_secret_option_is_hidden_in_every_spelling(words):
    remember_secret_flags(["--door-pin", "-D"])
    assert redact_data(["-u", "12", *words.split(), "12"]) == ["-u", "12", *words.replace("12", "***").split(), "12"]


@pytest.mark.parametrize("options", ['options = { port = "12", n = 12 }', "[load.options]\nport = 12 # mine\nn = 12"])
def test_run_json_loses_a_value_as_soon_as_it_names_the_option(tmp_path, options):
    text, run = f"[[target]]\nport = 12\n[load]\n{options}\n", RunDirectory(tmp_path)
    facts = {"plan": tomllib.loads(text), "plan_text": text, "origin": {"passed": ["--port", "12"]}}
    run.write_json(RUN_JSON, facts | {"invocation": {"secret_flags": ["--port", "-p"]}})
    forget()
    stored = json.loads(run.file(RUN_JSON).read_text())
    wanted = {"target": [{"port": 12}], "load": {"options": {"port": "***", "n": 12}}}
    assert stored["plan"] == tomllib.loads(stored["plan_text"]) == wanted
    assert (stored["origin"]["passed"], stored["invocation"]["secret_flags"]) == (["--port", "***"], ["--port", "-p"])

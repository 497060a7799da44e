"""A distinct canary in every input, and a search of every output. The server repeats what it is sent."""

import base64
import json
import os
import re
import shutil
import sys
import tomllib
from pathlib import Path

import msgpack
import pytest
import requests

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.core.redaction.outputs import files_in, output_of
from tests.support.processes import ROOT, wait_until
from tests.support.programs import SWARMPROOF, swarmproof

BASIC = base64.b64encode(b"ann:Canary7host").decode()
CANARY = re.compile(rf"Canary[7N]\w*|{BASIC}|{b'Canary7'.hex()}|{b'Canary7'.hex(' ')}")
WEB_UI = re.compile(r"web UI.*?(http://[\d.:]+/canaries)")

SERVER = """
import http.server, os, sys

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        told = [*sys.argv[2:], *(os.environ[name] for name in ("DB_PASSWORD", "STRIPE", "DATABASE_URL"))]
        body = " ".join([self.path, *self.headers.values(), *told]).encode()
        with open("received", "ab") as file:
            file.write(body + b"\\n")
        self.send_response(200 if self.path.startswith("/ok") else 500)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass

http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"""
SCRIPT = """
import logging
import locust, swarmproof

@locust.events.init_command_line_parser.add_listener
def options(parser):
    for name in ("--api-token", "--client-secret", "--extra-header", "--shop-keys"):
        parser.add_argument(name, default="")
    parser.add_argument("--pin", default="Canary7declared", is_secret=True)

def visit(user):
    given = user.environment.parsed_options
    headers = {"A": given.api_token, "B": given.client_secret, "C": given.extra_header.split()[-1], "D": given.pin}
    user.client.get("/ok?page=2&access_token=Canary7name")
    user.client.get("/bad?api_key=Canary7failedname")
    user.client.get("/bad?token=Canary7named", name="named")
    user.client.get(f"/ok/{given.api_token}/path")
    with user.client.get("/echo", headers=headers, catch_response=True) as response:
        response.failure(response.text)
    if isinstance(user, Ours):
        user.client.get("/wrong?token=Canary7violation", name="wrong", expect=201)
    user.environment.stats.log_error("by", "hand?password=Canary7stats", "redis://a:Canary7error@db")
    print("printed", response.text)
    logging.warning("logged %s %s", user.host, {"Cookie": "id=" + "Canary" + "7cookie"})
    raise ValueError(response.text)

class Ours(swarmproof.FastHttpUser):
    wait_time, tasks = locust.constant(0.5), [visit]

class Requests(locust.HttpUser):
    wait_time, tasks = locust.constant(0.5), [visit]

class Fast(locust.FastHttpUser):
    wait_time, tasks = locust.constant(0.5), [visit]
"""
PLAN = """
# before: password = "Canary7comment"
[[target]]
kind = "command"
name = "shop"
command = "{env.PYTHON} server.py --db-password Canary7argument {env.LICENCE}"
port = "{env.SHOP_PORT}"
[target.env]
PORT = "{port}"
DB_PASSWORD = "Canary7env"
STRIPE = "Canary7opaque"
DATABASE_URL = "postgres://me@corp:Canary7url@db/shop"

[load]
locustfile = "script.py"
host = "http://ann:Canary7host@127.0.0.1:{env.SHOP_PORT}"
workers = 1
options = { api_token = "Canary7option", shop_keys = 6, csv = "out/locust" }

[[fault]]
kind = "command"
target = "database"
at = "100ms"
for = "100ms"
command = "echo {env.ADMIN_TOKEN} --password Canary7fault >> received"
check = "PGPASSWORD=Canary7check true"
heal = "true -H 'X-Api-Key: Canary7heal'"

[thresholds]
fail_ratio = "< 100%"
"p99{GET /ok?page=2&access_token=Canary7name}" = "< 60s"
"""
PAGES = (
    *("", "stats/requests", "stats/requests/csv", "stats/failures/csv", "stats/report", "exceptions", "exceptions/csv"),
    *("logs", "tasks", "metrics", "swarmproof/live", "swarmproof/percentiles.csv", "swarmproof/report"),
    *("swarmproof/form", "swarmproof/planned-faults", "swarmproof/chart-faults"),
    *(f"swarmproof/tabs/swarmproof-{tab}" for tab in ("percentiles", "faults", "verdict")),
)


def leaks(outputs: dict[str, str]) -> dict[str, set[str]]:
    return {name: found for name, text in outputs.items() if (found := set(CANARY.findall(text)))}


def page(url: str) -> str:
    try:
        response = requests.get(url, timeout=60)
    except requests.ConnectionError:
        return ""
    return response.text if response.ok else ""


def drive_web_ui(url: str, out: Path) -> dict[str, str]:
    """Submit the start form as it is shown, stop when everything has happened, and fetch every page."""
    wait_until(lambda: "1" in page(f"{url}/worker-count"), "the worker", 60)
    form = json.JSONDecoder().raw_decode(page(f"{url}/").partition("window.templateArgs = ")[2])[0]
    own = ("api_token", "client_secret", "extra_header", "pin")
    fields = {name: form["extra_options"][name]["default_value"] for name in own}
    started = requests.post(
        f"{url}/swarm", fields | {"host": form["host"], "user_count": 3, "spawn_rate": 3}, timeout=60
    )
    assert started.json()["success"]
    wait_until(lambda: "wrong" in page(f"{url}/swarmproof/percentiles.csv"), "requests", 60)
    wait_until(lambda: "healed by" in "".join(map(Path.read_text, out.glob("latest/faults.jsonl"))), "the fault", 60)
    outputs = {"/swarm": started.text, **output_of("status", "--json", "--run", out / "latest")}
    requests.post(f"{url}/stop", timeout=60)
    wait_until(lambda: requests.get(f"{url}/swarmproof/report", timeout=60).status_code == 200, "the report", 120)
    outputs |= {f"/{path}": page(f"{url}/{path}") for path in PAGES}
    assert [name for name, text in outputs.items() if not text] == []
    return outputs


def as_of_an_earlier_release(run: Path, copy: Path) -> None:
    """A copy with a secret wherever this release has hidden one."""

    def revealed(value):
        if isinstance(value, dict):
            return {revealed(key): revealed(item) for key, item in value.items()}
        if isinstance(value, list):
            return [revealed(item) for item in value]
        return value.replace("***", "Canary7old") if isinstance(value, str) else value

    shutil.copytree(run, copy, ignore=shutil.ignore_patterns("*.html", "*.xml", "*.sock", "records.json"))
    info = json.loads((copy / "run.json").read_text())
    (copy / "run.json").write_text(json.dumps(info | {"lists_records": False}))
    for path in [*copy.rglob("*.json*"), *copy.rglob("*.csv")]:
        path.write_text(revealed(path.read_text()))
    for path in copy.glob("latency/*.msgpack"):
        with path.open("rb") as file:
            deltas = list(msgpack.Unpacker(file, strict_map_key=False))
        path.write_bytes(b"".join(msgpack.packb(revealed(delta)) for delta in deltas))


def test_no_canary_is_in_any_output(tmp_path: Path) -> None:
    for name, text in {"server.py": SERVER, "script.py": SCRIPT, "plan.toml": PLAN}.items():
        (tmp_path / name).write_text(text)
    out, old = tmp_path / "out", tmp_path / "old"
    out.mkdir()
    (shop,) = free_ports(1)
    variables = {"PYTHON": sys.executable, "SHOP_PORT": str(shop), "PYTHONPATH": str(ROOT)}
    variables |= {"LICENCE": "Canary7variable", "ADMIN_TOKEN": "Canary7faultvariable"}
    arguments = ["run", "plan.toml", "--web", "--out", "out"]
    arguments += ["-o", "client_secret=Canary7typed", "-o", "extra_header=Authorization: Bearer Canary7header"]
    arguments += ["-o", "web_base_path=/canaries", "--markdown", "out/summary.md"]
    with (
        (out / "console").open("w") as console,
        SWARMPROOF.popen(
            *arguments, cwd=tmp_path, env=os.environ | variables, stdout=console, stderr=console
        ) as process,
    ):
        try:
            url = wait_until(lambda: WEB_UI.search((out / "console").read_text()), "the web UI", 60)[1]
            wait_until(lambda: process.poll() is not None or page(f"{url}/"), "its first page", 120)
            assert process.poll() is None, (out / "console").read_text()
            outputs = drive_web_ui(url, out)
        finally:
            process.terminate()

    run = out / "latest"
    as_of_an_earlier_release(run, old)
    outputs |= output_of("report", old, "--markdown", out / "old.md")
    outputs |= output_of("compare", old, run, "--markdown", out / "compared.md", "--html", out / "compared.html")
    outputs |= output_of("compare", old, run, "--json") | output_of("check", old, "--json")
    outputs |= {f"old {name}": (old / name).read_text() for name in ("report.html", "junit.xml")}
    assert leaks(outputs | files_in(out)) == {}

    # The real values reached the system under test, and the records are still usable.
    sent = "argument variable env opaque url option typed header declared name named fault faultvariable"
    received = set(CANARY.findall((tmp_path / "received").read_text()))
    assert received >= {BASIC, *(f"Canary7{name}" for name in sent.split())}
    facts = json.loads((run / "run.json").read_text())
    assert tomllib.loads(facts["plan_text"])["load"]["options"]["shop_keys"] == 6
    assert "--shop-keys 6" in " ".join(facts["load"]["arguments"])
    for one in (run, old):
        checks = {check["name"]: check["verdict"] for check in json.loads((one / "verdict.json").read_text())["checks"]}
        assert checks["thresholds"] == "unknown"  # measured and not missed, but its name is redacted


@pytest.mark.extended
def test_no_canary_is_in_a_refusal(tmp_path: Path) -> None:
    host = f"redis://app:Canary7a/b Canary7c@127.0.0.1:{free_ports(1)[0]}/0?password=Canary7query"
    refused = swarmproof(
        "run", "store", "--host", host, "-t", "1s", "-o", "store_password=Canary7store", directory=tmp_path
    )
    misplaced = swarmproof("nats://Canary7token@127.0.0.1", directory=tmp_path)
    assert (refused.returncode, misplaced.returncode) == (3, 2)
    assert leaks({"console": refused.stdout + refused.stderr + misplaced.stderr, **files_in(tmp_path)}) == {}

"""A site that names its pages in the query, and may lose its sessions in a restart."""

import re
import sys

import pytest

from swarmproof.records.examples.exchange import Exchange
from swarmproof.records.examples.stored import Example, read_examples
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind
from swarmproof.report.topics.examples import examples_view
from tests.support.real_runs import RealRun, count_in

SERVER = """
import os, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

has_forgotten = sys.argv[2] == "forgets" and os.path.exists("served")

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        location = "/w?do=login" if has_forgotten and "id=" in self.path else ""
        if "id=" in self.path and "lang=" not in self.path:
            location = location or self.path + "&lang=en"
            with open("served", "a") as log:
                log.write(location + "\\n")
        self.send_response(302 if location else 200)
        if location:
            self.send_header("Location", location)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass

ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
SCRIPT = """
import locust, swarmproof

def read(user):
    name, params = type(user).__name__, {"id": "a b/\\u00e9+%", "token": "tulip4711"}
    user.client.get("/w", params=params, name=name)
    user.client.get("/w", params=params, name=f"{name} unfollowed", allow_redirects=False)
    with user.client.get("/w", params=params, name=f"{name} caught", catch_response=True):
        pass

class Stock(locust.HttpUser):
    tasks, wait_time = [read], locust.constant(0.3)

class Fast(locust.FastHttpUser):
    tasks, wait_time = [read], locust.constant(0.3)

class Ours(swarmproof.FastHttpUser):
    tasks, wait_time = [read], locust.constant(0.3)
"""
NAMES = {f"GET {user}{way}" for user in ("Stock", "Fast", "Ours") for way in ("", " unfollowed", " caught")}


def run_with_restart(folder, mode, workers=0):
    (folder / "server.py").write_text(SERVER)
    (folder / "script.py").write_text(SCRIPT)
    target = {"kind": "command", "name": "app", "command": [sys.executable, "server.py", "{port}", mode]}
    plan, served = {"target": [target], "load": {"locustfile": "script.py"}}, count_in(folder / "served")
    with RealRun(folder) as run:
        run.start(plan, users=3, rate=None, workers=workers, until_stopped=True)
        run.after(90, served)
        run.fault("kill app", for_s=1)
        run.wait_for_heals()
        run.after(240, served)
        return run.stop()


@pytest.mark.extended
def test_an_added_parameter_is_no_redirect_to_another_page(tmp_path):
    result = run_with_restart(tmp_path, "remembers")
    assert result.returncode == 0
    assert not any(example.is_redirect for example in read_examples(result.directory))


@pytest.mark.further
def test_a_logout_is_seen_by_every_client_and_is_the_first_example(tmp_path):
    result = run_with_restart(tmp_path, "forgets", workers=1)
    (users,) = result.check("liveness")["evidence"]["recovery"]["users"]
    assert (result.returncode, users["redirected"]) == (2, 3)
    examples = [example for example in read_examples(result.directory) if example.is_redirect]
    assert {example.operation for example in examples} == NAMES
    for example in examples:
        if not example.operation.endswith("unfollowed"):
            assert re.fullmatch(r"GET /w\?id=.* -> GET /w\?do=login", example.exchange.request)
    page = result.directory.file("report.html").read_text()
    assert "/w?do=#" in re.search(r"(?s)<h2>Examples of failures.*?</summary>", page)[0]
    assert "tulip4711" not in page + repr(examples)


@pytest.mark.parametrize(
    ("ending", "since_s", "expected"),
    [
        (InterruptionEnd.OPEN, 4, ["redirected", "refused", "early"]),
        (InterruptionEnd.OPEN, 8, ["refused", "early"]),
        (InterruptionEnd.SERVED, 4, ["refused", "early"]),
    ],
)
def test_the_report_begins_with_what_lasts_and_omits_passing_redirects(tmp_path, ending, since_s, expected):
    examples = [
        Example("GET /a/1", 1 * 10**9, Exchange("", error="early")),
        Example("GET /a/1", 3 * 10**9, Exchange("", error="refused"), fault="kill"),
        Example("GET /a/1", 5 * 10**9, Exchange("", "200", "page", "redirected"), fault="kill", is_redirect=True),
    ]

    def reasons(*rows):
        return [group["reason"] for group in examples_view(RunDirectory(tmp_path), examples, {}, 0, *rows)["groups"]]

    assert (
        reasons([Interruption("U", InterruptionKind.REDIRECT, "GET /a/2", ending, since_s, since_s, 9, 9)]) == expected
    )
    assert reasons() == ["early", "refused", "redirected"]

"""A plan gives `Load`s to an unchanged script. The result and the report are compared with the server's log."""

import json
import sys
from collections import Counter
from urllib.error import HTTPError

import pytest
from playwright.sync_api import expect

from swarmproof.report.pages.series import rate_series
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.api.from_records import result
from swarmproof.supervisor.plan.toml import dump_toml
from tests.support.browser import chromium
from tests.support.real_runs import RealRun, real_run

#: It serves one /export at a time, and each takes 0.1 s.
SERVER = """
import contextlib, http.server, sys, threading, time
lock = threading.Lock()

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        with open("served", "a") as log:
            log.write(self.path + "\\n")
        if self.path == "/export":
            with lock:
                time.sleep(0.1)
        with contextlib.suppress(OSError):
            self.wfile.write(b"HTTP/1.1 200 OK\\r\\nContent-Length: 0\\r\\nConnection: close\\r\\n\\r\\n")

http.server.ThreadingHTTPServer.request_queue_size = 1000
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
SCRIPT = """
from locust import FastHttpUser, constant, task

class Visitor(FastHttpUser):
    wait_time = constant(0.1)

    @task
    def visit(self):
        self.client.get("/visit")

class Exporter(FastHttpUser):
    @task
    def export(self):
        self.client.get("/export")
"""


def write_plan(folder, **classes):
    (folder / "server.py").write_text(SERVER)
    (folder / "shop.py").write_text(SCRIPT)
    target = {"kind": "command", "name": "app", "command": f"{sys.executable} server.py {{port}}"}
    (folder / "plan.toml").write_text(
        dump_toml({"target": [target], "load": {"locustfile": "shop.py", "classes": classes}})
    )
    return "plan.toml"


def served(folder):
    return Counter((folder / "served").read_text().split())


def loads_of(done):
    return result(done.returncode, read_contents(done.directory)).loads


@pytest.mark.further
def test_finite_loads_need_no_options(tmp_path):
    visitor, exporter = {"rate": "0..20 in 3s, 20 for 2s, 0 for 5s, 10 for 3s"}, {"iterations": 25, "start": "3s"}
    done = real_run(tmp_path, write_plan(tmp_path, Visitor=visitor, Exporter=exporter), rate=None)
    assert (done.returncode, served(tmp_path)) == (0, {"/visit": 100, "/export": 25})
    assert {name: load.finished for name, load in loads_of(done).items()} == {"Visitor": 100, "Exporter": 25}
    chart = rate_series(read_contents(done.directory))[0]
    for column in ("asked", "sent"):
        total = end_s = 0.0
        for middle_s, rate in zip(chart["t"], chart[column], strict=True):
            total, end_s = total + rate * 2 * (middle_s - end_s), 2 * middle_s - end_s
        assert total == pytest.approx(100, abs=1)


@pytest.mark.further
def test_a_cap_and_a_limit_of_users_do_not_pass(tmp_path):
    plan = write_plan(tmp_path, Visitor={"iterations": 500}, Exporter={"rate": 30, "users": 2})
    done = real_run(tmp_path, plan, "--run-time=5s", rate=None)
    loads, log = loads_of(done), served(tmp_path)
    assert done.returncode == 2
    assert loads["Visitor"].not_started == 500 - log["/visit"]
    assert 0 < loads["Exporter"].not_started == 150 - log["/export"]
    assert loads["Exporter"].waited_at_limit > 0
    assert {"unfinished work", "missed arrivals"} <= {found["kind"] for found in done.verdict["observations"]}


@pytest.mark.extended
def test_iterations_of_a_whole_script(tmp_path):
    done = real_run(tmp_path, write_plan(tmp_path), "--iterations=37", users=4, workers=2, rate=None)
    assert (done.returncode, served(tmp_path).total(), loads_of(done)[""].finished) == (0, 37, 37)


@pytest.mark.extended
def test_a_load_with_a_fault_waits_for_a_late_class(tmp_path):
    plan = write_plan(tmp_path, Visitor={"rate": 20}, Exporter={"iterations": 40, "start": "22s"})
    done = real_run(tmp_path, plan, "--fault=kill app @3s restart 1s", workers=2, rate=None)
    assert (done.returncode, served(tmp_path)["/export"]) == (0, 40)


@pytest.mark.extended
def test_capacity_scales_the_rates_together(tmp_path):
    plan = write_plan(tmp_path, Visitor={"rate": 3}, Exporter={"rate": 1})
    done = real_run(tmp_path, plan, "--threshold=p90 < 500ms", "--max-rate=20", "--json", command="capacity")
    log = served(tmp_path)
    assert (done.returncode, log["/visit"] / log["/export"]) == (0, pytest.approx(3, rel=0.05))
    assert json.loads(done.stdout)["classes_per_s"] == pytest.approx({"Visitor": 15, "Exporter": 5}, rel=0.1)


@pytest.mark.extended
def test_the_start_form_shows_the_loads_instead_of_users(tmp_path):
    plan = write_plan(tmp_path, Visitor={"rate": "10 for 2s"}, Exporter={"iterations": 7, "start": 2})
    with RealRun(tmp_path) as run, chromium(tmp_path) as browser:
        run.start(plan, rate=None, web=True)
        for field in (b"rate=5", b"iterations=5", b"run_time=1s"):
            with pytest.raises(HTTPError) as refusal:
                run.request("swarm", field)
            with refusal.value as reply:
                assert (reply.code, "Load" in json.load(reply)["message"]) == (400, True)
        page = browser.page()
        page.goto(run.web_url)
        expect(page.locator(".swarmproof-classes dt")).to_have_text(["Visitor", "Exporter"])
        for name in ("userCount", "spawnRate", "rate"):
            expect(page.locator(f"[name={name}]")).to_be_hidden()
        page.screenshot(path=tmp_path / "form.png")
        page.locator("[type=submit]").click()
        run.wait_for((tmp_path / "served").exists)
        page.close()
        assert (run.finish().returncode, served(tmp_path)) == (0, {"/visit": 20, "/export": 7})

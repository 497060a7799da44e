"""The map of the services on the live page, in a failing and then a healthy test of one web session."""

import sys

import pytest
from playwright.sync_api import expect

from swarmproof.report.reading import read_contents
from swarmproof.supervisor.api import from_records
from tests.support.browser import chromium, keep, nameless, too_faint
from tests.support.real_runs import RealRun

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="reads the socket tables")

#: Passes each request on to its second argument, if it has one.
SERVICE = """
import http.client, http.server, sys
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, wbufsize, onward = "HTTP/1.1", -1, None
    def do_GET(self):
        if sys.argv[2:]:
            self.onward = self.onward or http.client.HTTPConnection(sys.argv[2].partition("//")[2])
            self.onward.request("GET", "/")
            self.onward.getresponse().read()
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()
http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
USERS = """
from locust import HttpUser, constant, task
class Visitor(HttpUser):
    wait_time = constant(0.5)
    @task
    def visit(self):
        self.client.get("/")
"""
COMMAND = [sys.executable, "-IS", "service.py", "{port}"]
PLAN = {
    "target": [
        {"kind": "command", "name": "stock", "command": COMMAND, "ready": "tcp"},
        {"kind": "command", "name": "app", "command": [*COMMAND, "{stock.url}"], "ready": "tcp"},
    ],
    "load": {"locustfile": "visitors.py", "host": "{app.url}"},
}


@pytest.mark.extended
def test_each_test_of_a_web_session_has_its_own_map(tmp_path):
    (tmp_path / "service.py").write_text(SERVICE)
    (tmp_path / "visitors.py").write_text(USERS)
    with RealRun(tmp_path) as run, chromium(tmp_path / "profile") as browser:
        run.start(PLAN, "--threshold=max < 5s", "--tolerate=lag", rate=None, web=True)
        page = browser.page()
        page.goto(f"{run.web_url}/swarmproof")
        fold, line = page.locator("#hops > details"), page.locator("#answers div").first

        def begin():
            run.swarm(10)
            run.wait_for(lambda: run.request("swarmproof/live")["now"] > 7)
            expect(page.locator(".hop-name")).to_have_text(["the users", "app", "stock"])
            expect(page.locator(".waited-at")).to_have_count(0)

        def end():
            run.press("stop")
            run.wait_for(lambda: run.request("swarmproof/live")["report"])

        begin()
        run.fault("pause stock", for_s=8)
        expect(page.locator(".hop-label.marked")).to_be_visible()
        keep(page, "hops-live-fault")
        run.wait_for_heals()
        run.hold(4)
        end()
        expect(line).to_have_attribute("data-label", "waiting")
        expect(page.locator(".waited-at .hop-name")).to_have_text("stock")
        assert (too_faint(page), nameless(page)) == ([], [])
        page.emulate_media(color_scheme="dark")
        keep(page, "hops-live-result")
        failed = run.directory

        begin()
        end()
        expect(line).to_have_attribute("data-label", "clients")
        expect(fold).to_have_js_property("open", False)
        keep(page, "hops-live-healthy")
        assert browser.complaints == []
        assert run.stop().fields.waiting is None
        assert from_records.result(1, read_contents(failed)).waiting.service == "stock"

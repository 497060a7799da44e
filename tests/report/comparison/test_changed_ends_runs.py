"""Real runs against two builds of a shop, the second of which takes no order. The truth is the server's log."""

import subprocess
import sys
from collections import Counter

import pytest

from swarmproof.report.comparison.changed_ends import changed_ends
from swarmproof.report.comparison.diverted_runs import changed_ends_text
from swarmproof.report.comparison.gate import read_change
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.ends import end_rows
from tests.support.real_runs import count_in, real_run

pytestmark = pytest.mark.extended

USERS = 4
TOKEN = "Zk3vQ9xT2mLp7RwY5bNc8HdJ"
SERVER = f"""
import itertools, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

is_broken = sys.argv[1] == "broken"
numbers = itertools.count(5000 * is_broken)

class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        self.reply(200, "")

    def do_POST(self):
        number = next(numbers)
        location = {{
            "/checkout": "/basket" if is_broken else "/thanks/{TOKEN}?key={TOKEN}",
            "/orders": "" if is_broken else f"/orders/{{number}}",
            "/notes": "/notes" if is_broken else f"/notes/{{number}}",
            "/reviews": f"http://127.0.0.1:{{server.server_port}}/products/{{number}}/reviews/{{number}}",
            "/moved": "/moved/" * is_broken,
        }}.get(self.path, "")
        self.reply(200 if not location else 307 if self.path == "/moved" else 302, location)

    def reply(self, status, location):
        self.send_response(status)
        if location:
            self.send_header("Location", location)
        self.send_header("Content-Length", "0")
        self.end_headers()

server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
"""
SCRIPT = """
import locust, swarmproof
from swarmproof.fleet import extension

class Buyer({client}):
    wait_time = locust.constant(0.2)

    @locust.task
    def buy(self):
        for path in ("/checkout", "/orders", "/notes", "/reviews", "/moved"):
            self.client.post(path)
            self.client.post(path, name=path + " unfollowed", allow_redirects=False)
        with self.client.post("/notes", name="caught", catch_response=True):
            pass
"""


def run_against(build, folder, client, arguments, options):
    folder.mkdir()
    (folder / "buyer.py").write_text(SCRIPT.format(client=client))
    with (
        (folder / "access.log").open("w") as log,
        subprocess.Popen([sys.executable, "-c", SERVER, build], stdout=subprocess.PIPE, stderr=log) as server,
    ):
        try:
            url, served = f"http://127.0.0.1:{int(server.stdout.readline())}", count_in(folder / "access.log")
            options = options | {"users": USERS, "rate": None, "until": lambda: served() > 1200}
            return real_run(folder, "buyer.py", "-H", url, "--tolerate=lag", *arguments, **options)
        finally:
            server.kill()


@pytest.mark.parametrize(
    ("client", "arguments", "options"),
    [
        ("locust.HttpUser", [], {}),
        ("locust.HttpUser", ["--fast-requests"], {}),
        ("locust.FastHttpUser", [], {"command": "locust"}),
        ("swarmproof.FastHttpUser", [], {"workers": 2}),
    ],
    ids=["requests", "fast-requests", "plain-geventhttpclient", "ours-on-workers"],
)
def test_forms_that_end_elsewhere_are_named(tmp_path, client, arguments, options):
    results = [run_against(build, tmp_path / build, client, arguments, options) for build in ("sound", "broken")]
    base, run = (read_contents(result.directory) for result in results)
    changes = {change.operation: change for change in changed_ends(base, run).values()}
    expected = {"POST caught": ["/notes", "/notes/#"]}
    for suffix in ("", " unfollowed"):
        expected[f"POST /checkout{suffix}"] = ["/basket", "/thanks/#"]
        expected[f"POST /orders{suffix}"] = ["(no redirect)", "/orders/#"]
        expected[f"POST /notes{suffix}"] = ["/notes", "/notes/#"]
    assert {name: [end.page for end in change.ends] for name, change in changes.items()} == expected

    counts = Counter()
    for _, page, number, _ in end_rows(run):
        counts[page] += int(number)
    for page, form in (("/basket", "/checkout"), ("/notes", "/notes"), ("/products/#/reviews/#", "/reviews")):
        logged = count_in(tmp_path / "broken/access.log", f'"POST {form} HTTP/1.1" 302')()
        assert 0 <= logged - counts[page] <= USERS  # the end of the load cuts off one request of each user

    page = results[0].directory.file("report.html").read_text()
    assert "/thanks/#" in page
    assert TOKEN not in page + results[0].console
    for subject in ("POST /orders", "class:Buyer", "task:Buyer.buy", "POST /reviews", "POST /moved"):
        is_in_doubt = bool(changed_ends_text(read_change(f"p50{{{subject}}} > +10%"), base, run))
        assert is_in_doubt == (subject not in ("POST /reviews", "POST /moved"))

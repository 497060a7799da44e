"""A shop that counts what it receives, and runs of Locust against it."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory
from tests.support.programs import LOCUST


class Shop(BaseHTTPRequestHandler):
    """`/lossy` forgets every fifth order, and closes the connection instead of answering the third."""

    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self):
        received = self.server.received[self.path]
        received.append(order := json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        if self.path == "/lossy" and received[2:3] == [order]:
            self.close_connection = True
        else:
            self.answer(201, "stored")

    def do_GET(self):
        if self.path in self.server.received:
            refs = enumerate(self.server.received[self.path], 1)
            self.answer(200, [ref for number, ref in refs if number % 5 or self.path == "/healthy"])
        else:
            self.answer(500, f"sold out for {self.headers['Authorization'].split()[1]}")

    def answer(self, status, value):
        body = json.dumps(value).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def shop():
    with ThreadingHTTPServer(("127.0.0.1", 0), Shop) as server:
        server.received, server.url = {"/healthy": [], "/lossy": []}, f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


def run_locust(folder, shop, *options):
    arguments = ["--headless", "-H", shop.url, "--run-dir", "run", *options]
    done = LOCUST.run(*arguments, cwd=folder, timeout=200, capture_output=False)
    return done.returncode, RunDirectory.open(folder / "run")


def ledgers_of(run):
    checks = [check for check in run.read_json(VERDICT_JSON)["checks"] if check["name"].startswith("ledger ")]
    return {c["name"]: (c["verdict"], c["evidence"]["acknowledged"], c["evidence"]["lost"]) for c in checks}

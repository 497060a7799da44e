"""Locust's FastHttpUser counts every reply that a server has logged, whatever its body contains."""

import csv
import gzip
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

LATIN = "déjà vu".encode("latin-1")
GZIP = {"Content-Encoding": "gzip"}
GOOD = {"/latin": (200, {}, LATIN), "/gzip": (200, GZIP, gzip.compress(LATIN))}
BAD = {
    "/latin-error": (500, {}, LATIN),
    "/gzip-error": (409, GZIP, gzip.compress(LATIN)),
    "/not-gzip-error": (502, GZIP, LATIN),
    "/not-gzip": (200, GZIP, LATIN),
    "/not-brotli": (200, {"Content-Encoding": "br"}, LATIN),
    "/cut": (200, {"Content-Length": "100"}, LATIN),
    "/cut-gzip": (200, GZIP | {"Content-Length": "100"}, gzip.compress(LATIN)[:15]),
}
SCRIPT = """
from locust import FastHttpUser, constant, task
{imports}

class Reader(FastHttpUser):
    wait_time = constant(0.2)

    @task
    def read(self):
        for path, status in {statuses}.items():
            assert self.client.get(path).status_code == status
            with self.client.get(path, catch_response=True) as reply:
                if "gzip" not in path and "brotli" not in path:
                    assert reply.content == {body}
        with self.client.get("/gzip", stream=True, catch_response=True) as reply:
            assert reply.content == {body}
"""


class Handler(BaseHTTPRequestHandler):
    server: Any

    def do_GET(self) -> None:
        self.server.received[self.path] += 1
        status, headers, body = (GOOD | BAD)[self.path]
        self.send_response(status)
        for name, value in ({"Content-Length": str(len(body))} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


@pytest.fixture
def server() -> Iterator[Any]:
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.received = Counter()
        Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.mark.parametrize(
    ("command", "replies", "code"),
    [
        pytest.param("swarmproof run", GOOD | BAD, 4, id="failing", marks=pytest.mark.further),
        pytest.param("locust --headless -f", GOOD, 0, id="healthy", marks=pytest.mark.further),
        pytest.param("swarmproof run --workers 2", GOOD | BAD, 4, id="workers", marks=pytest.mark.extended),
    ],
)
def test_counts_equal_the_servers(server: Any, tmp_path: Path, command: str, replies: dict, code: int) -> None:
    program, *words = command.split()
    imports = "import swarmproof.fleet.extension" if program == "locust" else ""
    statuses = {path: status for path, (status, _, _) in replies.items()}
    (tmp_path / "reader.py").write_text(SCRIPT.format(imports=imports, statuses=statuses, body=LATIN))
    words += ["reader.py", "-H", f"http://127.0.0.1:{server.server_port}", "-u", "2", "-r", "2", "-t", "3s"]
    words += ["--stop-timeout", "10", "--csv", "out", "--threshold", "fail_ratio<1%"]
    words += [f"--tolerate=failures{{GET {path}}}" for path in replies if path in BAD]  # they never succeed
    done = subprocess.run(
        [Path(sys.executable).with_name(program), *words],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )

    def rows(name: str) -> list[dict[str, str]]:
        return list(csv.DictReader((tmp_path / f"out_{name}.csv").read_text().splitlines()))

    assert (done.returncode, rows("exceptions")) == (code, []), done.stdout + done.stderr
    counted = {row["Name"]: (int(row["Request Count"]), int(row["Failure Count"])) for row in rows("stats")[:-1]}
    assert counted == {path: (server.received[path], server.received[path] * (path in BAD)) for path in replies}
    assert "DeprecationWarning" not in done.stdout + done.stderr

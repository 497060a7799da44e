"""Runs of script_scenario.py against a server with its own log."""

import threading
from collections import Counter
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from swarmproof.judge import judge
from tests.locustfiles.runs import LocustRun, run_locust

SCENARIO = str(Path(__file__).with_name("script_scenario.py"))
#: The headers of a stream, its first part, and its end.
STREAMS = {
    "chunked": (b"Transfer-Encoding: chunked", b"2\r\nab\r\n", b"0\r\n\r\n"),
    "sized": (b"Content-Length: 4", b"ab", b"cd"),
}
#: Which of four requests break: each way of reading a stream, and only reused connections, are affected.
BROKEN = {False: (2, 3), True: (0, 2)}
extended = pytest.mark.extended


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def do_GET(self) -> None:
        path, log = self.path.partition("?")[0], self.server.log
        log[self.path, "read"] += 1
        is_broken = path.endswith(("cut", "drop")) and log[self.path, "read"] % 4 in BROKEN[path == "/drop"]
        log[self.path, "broken"] += is_broken
        self.close_connection = is_broken or path == "/idle"
        header, first, rest = STREAMS["chunked" if "chunked" in path else "sized"]
        rest = b"" if path == "/endless" else rest
        if not (is_broken and path == "/drop"):
            self.wfile.write(b"HTTP/1.1 200 OK\r\n" + header + b"\r\n\r\n" + first + (b"" if is_broken else rest))


class Server(ThreadingHTTPServer):
    log: Counter[tuple[str, str]]


class Runs:
    def __init__(self, server: Server, directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.log, self.directory, self._monkeypatch = server.log, directory, monkeypatch
        self._host = f"http://127.0.0.1:{server.server_port}"

    def __call__(
        self, case: str, *options: str, paths: str = "", seconds: int = 2, scenario: str = SCENARIO
    ) -> LocustRun:
        self._monkeypatch.setenv("CASE", case)
        self._monkeypatch.setenv("PATHS", paths)
        options = ("--host", self._host, "--threshold", "fail_ratio < 1%", *options)
        return run_locust(scenario, self.directory, *options, users=3 if paths else 1, seconds=seconds)


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Runs]:
    with Server(("127.0.0.1", 0), Handler) as server:
        server.log = Counter()
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield Runs(server, tmp_path, monkeypatch)
        server.shutdown()


def observed(result: LocustRun) -> dict[tuple[str, str, str], int]:
    """(kind, subject, effect) -> count"""
    rulings = [ruling for check in judge(result.run).checks for ruling in check.rulings]
    return {(one.kind, one.subject, one.effect): one.count for one in rulings if one.kind != "weak threshold"}


def exit_code(result: LocustRun) -> int:
    verdict = judge(result.run)
    return verdict.exit_code

"""Users of `locust.contrib` under `swarmproof run`: those that can run here do, the others say what they lack."""

import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.launcher.last_words import why_not_loaded
from tests.support.processes import Process
from tests.support.programs import swarmproof

SERVER = """
import socketio
from werkzeug.serving import make_server

sio = socketio.Server(async_mode="threading")
sio.on("double", lambda sid, text: 2 * text)


def page(environ, start):
    start("200 OK", [("Content-Length", "2")])
    return [b"ok"]


server = make_server("127.0.0.1", 0, socketio.WSGIApp(sio, page), threaded=True)
print("listening on", server.server_port, flush=True)
server.serve_forever()
"""
LOCUSTFILE = """
from locust import constant, task
from locust.contrib.fasthttp import FastHttpUser
from locust.contrib.socketio import SocketIOUser


class Reader(FastHttpUser):
    host = "http://127.0.0.1:PORT"
    wait_time = constant(0.05)

    @task
    def read(self):
        self.client.get("/")


class Talker(SocketIOUser):
    wait_time = constant(0.05)

    def on_start(self):
        self.sio.connect("http://127.0.0.1:PORT", transports=["polling"])

    @task
    def double(self):
        assert self.sio.call("double", "ab") == "abab"

    def on_stop(self):
        self.sio.disconnect()
"""


@pytest.mark.extended
def test_http_and_socketio_users_run_as_they_are(tmp_path: Path) -> None:
    (tmp_path / "server.py").write_text(SERVER)
    server = Process([sys.executable, str(tmp_path / "server.py")])
    try:
        port = server.read_line().split()[-1]
        (tmp_path / "both.py").write_text(LOCUSTFILE.replace("PORT", port))
        done = swarmproof("run", "both.py", "-u", "4", "-t", "2s", directory=tmp_path)
    finally:
        server.close()
    store = LatencyStore.load(RunDirectory.open(tmp_path / "runs" / "latest"))
    assert {"GET /", "WSC double", "WS connect"} <= set(store.operations()), done.stdout + done.stderr
    failed = store.outcomes("WSC double")[1]
    assert store.histogram("WSC double").total > failed == 0


@pytest.mark.extended
@pytest.mark.parametrize(
    ("line", "says"),
    [
        (
            "from no_such_driver import Client",
            "line 1 of shop.py imports 'no_such_driver', which is not installed here",
        ),
        ("raise ValueError('no key')", "the locustfile cannot be run: ValueError: no key (line 1 of shop.py)"),
    ],
)
def test_a_file_that_cannot_be_imported_is_one_sentence(tmp_path: Path, line: str, says: str) -> None:
    (tmp_path / "shop.py").write_text(f"{line}\n")
    done = swarmproof("run", "shop.py", "-t", "1s", directory=tmp_path)
    assert done.returncode == 3
    assert done.stderr.startswith(f"error: {says}")
    assert done.stderr.count("\n") == 1
    assert "verdict" not in done.stdout


@pytest.mark.parametrize(
    "lines",
    [
        [],
        ["[2026-12-18 04:00:00,000] host/INFO/locust.main: Shutting down (exit code 0)"],
        ['  File "shop.py", line 3, in buy', "the shop is closed"],
        ["ValueError: said by a program of its own"],
    ],
)
def test_another_end_is_not_blamed_on_the_file(lines: list[str]) -> None:
    assert why_not_loaded(lines) == ""


@pytest.mark.parametrize("image", ["", "workers:1"])
def test_a_missing_module_keeps_its_remedy_beside_the_hint_of_python(image: str) -> None:
    lines = subprocess.run([sys.executable, "-c", "import jsonn"], capture_output=True, text=True, check=False).stderr
    why = why_not_loaded(['  File "/shop.py", line 3, in <module>', lines.splitlines()[-1]], image)
    assert ("imports 'jsonn'" in why, "'json'" in why, image in why) == (True, True, True)


@pytest.mark.parametrize(("caller", "is_blamed"), [("/env/site-packages/locust/main.py", False), ("/shop.py", True)])
def test_an_exception_is_blamed_on_the_file_only_if_that_was_running(caller: str, is_blamed: bool) -> None:
    lines = [f'  File "{caller}", line 3, in f', '  File "/env/site-packages/parser.py", line 9, in g', "TypeError: x"]
    assert why_not_loaded(lines).startswith("the locustfile") == is_blamed

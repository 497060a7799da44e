"""The workers' tunnel with the real agent, and without a cluster."""

import base64
import io
import json
import os
import queue
import signal
import socket
import subprocess
import sys
import zipfile
from contextlib import ExitStack, closing
from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest

from swarmproof.supervisor.launcher.pods.agent import WINDOW_BYTES
from swarmproof.supervisor.launcher.pods.gateway import PodGateway
from swarmproof.supervisor.launcher.pods.session import COMMAND, AgentConnection
from tests.supervisor.launcher import local_pods
from tests.supervisor.search.orders import write_plan
from tests.support.console import assert_exit
from tests.support.container_python import CONTAINER_PYTHON
from tests.support.processes import wait_until

pytestmark = pytest.mark.further

#: An image without swarmproof.
BARE = (COMMAND[0], "-IS", *COMMAND[1:])
CONNECT = "import socket, sys; master = socket.create_connection(('127.0.0.1', sys.argv[-1]))\n"


@pytest.fixture
def start(tmp_path):
    def start(command=BARE):
        pod = local_pods.LocalPod(tmp_path, command, CONTAINER_PYTHON if command is BARE else sys.executable)
        keep(pod.main)
        stack.callback(pod.main.kill)
        keep(pod.agent)
        session = keep(closing(AgentConnection("pod", pod)))
        assert session.has_answered.wait(30)
        return pod, session

    with ExitStack() as stack:
        keep = stack.enter_context
        yield start


def start_worker(session, program, data=b"", port=0):
    archive, log, exits = io.BytesIO(), bytearray(), queue.SimpleQueue()
    with zipfile.ZipFile(archive, "w") as files:
        files.writestr("data", data)
    session.send_files(archive.getvalue())
    settings = {"arguments": ["-Sc", program], "locustfiles": [], "path": [], "cwd": "."}
    session.start_worker(settings | {"env": {"LONG": "x" * 100_000}}, port, log.extend, exits.put)
    return SimpleNamespace(log=log, exit_code=lambda: exits.get(timeout=30))


def run_worker(session, program, data=b""):
    with socket.create_server(("127.0.0.1", 0)) as master:
        master.settimeout(30)
        worker = start_worker(session, CONNECT + program, data, master.getsockname()[1])
        worker.connection = master.accept()[0]
        return worker


def test_a_signal_reaches_a_worker_that_is_just_starting(start):
    _, session = start()
    worker = start_worker(session, "import time; time.sleep(60)")
    session.signal_worker(signal.SIGTERM)
    assert worker.exit_code() == -signal.SIGTERM


def test_a_child_that_keeps_the_output_open_does_not_hide_the_exit(start):
    _, session = start()
    worker = run_worker(session, "import os; print('last') if os.fork() else (master.shutdown(1), master.recv(1))")
    with worker.connection:
        assert (worker.exit_code(), worker.log) == (0, b"last\n")


def test_files_logs_and_last_reports_arrive_whole(start):
    (pod, session), data = start(), os.urandom(3 * WINDOW_BYTES)
    assert session.installation == {}
    program = "data = open('data', 'rb').read(); sys.stdout.buffer.write(data); master.sendall(data)"
    worker = run_worker(session, program, data)
    with worker.connection, worker.connection.makefile("rb") as reports:
        first = reports.read(len(data) - WINDOW_BYTES // 2)
        assert worker.exit_code() == 0
        session.close()
        assert first + reports.read() == worker.log == data
    assert pod.main.wait(20) == 0


@pytest.mark.parametrize("end", ["signal", "closed", "lost pod", pytest.param("silence", marks=pytest.mark.extended)])
def test_the_end_of_a_worker_is_reported_and_ends_the_pod(start, end):
    pod, session = start()
    worker = run_worker(session, "master.recv(1)")
    with worker.connection:
        if end == "signal":
            session.signal_worker(signal.SIGTERM)
        elif end == "silence":
            pod.send = lambda data: None
        else:
            (session.close if end == "closed" else pod.agent.kill)()
        assert worker.exit_code() in {"signal": [-signal.SIGTERM], "silence": [None, -signal.SIGKILL]}.get(end, [None])
    session.close()
    assert pod.main.wait(20) == 1


def test_a_terminated_pod_lets_its_worker_finish_and_then_ends(start):
    pod, session = start()
    program = "import signal; signal.signal(15, lambda *_: master.send(b'leaving')); master.send(b'!'); master.recv(1)"
    worker = run_worker(session, program)
    with worker.connection:
        assert worker.connection.recv(1) == b"!"
        pod.main.terminate()
        assert worker.connection.recv(7) == b"leaving"
        worker.connection.send(b"!")
        assert (worker.exit_code(), pod.main.wait(20)) == (0, 0)


def test_a_terminated_pod_without_a_worker_ends_at_once(start):
    pod, _ = start()
    pod.main.terminate()
    assert pod.main.wait(20) != 0


def test_a_terminated_pod_stays_for_the_final_reads(start):
    pod, session = start()
    assert start_worker(session, "pass").exit_code() == 0
    pod.main.terminate()
    wait_until(lambda: session.is_terminating, "the news of the termination", 20)
    with socket.create_server(("127.0.0.1", 0)) as target, ExitStack() as stack:
        ours, _ = map(stack.enter_context, socket.socketpair())
        assert session.connect(ours, *target.getsockname(), b"") == ""


@pytest.mark.parametrize("text", ["", "Welcome to this image"])
def test_foreign_output_is_reported(start, text):
    _, session = start([*BARE[:-1], f"print({text!r}, flush=True)\n{BARE[-1]}"])
    assert session.installation is None
    assert b"standard output" in session.errors


def test_the_gateway_carries_a_greeting_a_half_close_a_refusal_and_a_loss(start):
    pod, session = start()
    with ExitStack() as stack:
        keep = stack.enter_context
        url = urlsplit(keep(closing(PodGateway([session]))).url)
        listener = keep(socket.create_server(("127.0.0.1", 0)))
        login = base64.b64encode(f"{url.username}:{url.password}".encode()).decode()
        head = f"CONNECT localhost:{listener.getsockname()[1]} HTTP/1.1\r\nProxy-Authorization: Basic {login}\r\n\r\n"

        def connect():
            client = keep(socket.create_connection((url.hostname, url.port), 20))
            client.sendall(head.encode())
            return client, keep(client.makefile("rb"))

        (client, reply), server = connect(), keep(listener.accept()[0])
        server.sendall(b"first\n")
        assert [reply.readline() for _ in range(3)] == [b"HTTP/1.1 200 OK\r\n", b"\r\n", b"first\n"]
        client.sendall(b"question")
        client.shutdown(socket.SHUT_WR)
        assert keep(server.makefile("rb")).read() == b"question"
        server.sendall(b"half")
        assert reply.read(4) == b"half"
        listener.close()
        assert b"502 ECONNREFUSED" in connect()[1].read()
        pod.agent.kill()
        with pytest.raises(ConnectionResetError):
            reply.read()
        assert b"502 ENETUNREACH" in connect()[1].read()


@pytest.mark.extended
@pytest.mark.parametrize("has_key", [False, True])
def test_a_run_loads_and_reads_through_its_pod(tmp_path, monkeypatch, has_key):
    if has_key:
        monkeypatch.setenv("SWARMPROOF_FLEET_KEY", os.urandom(16).hex())
    (tmp_path / "pod").mkdir()
    table = 'host = "http://localhost:{shop.port}"\n[load.kubernetes]\nimage = "a"\ncontext = "b"\nnamespace = "c"'
    plan = write_plan(tmp_path, "safe", table)
    command = [sys.executable, "-P", local_pods.__file__, tmp_path / "pod", "run", plan, "--workers=1", "-t", "3s"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=200, check=False)
    assert_exit(done, 0)
    checks = json.loads((tmp_path / "runs/latest/verdict.json").read_text())["checks"]
    (written,) = (check["evidence"]["acknowledged_writes"] for check in checks if check["name"] == "ledger orders")
    logged = (tmp_path / "app/truth").read_text().count('"acknowledged"')
    assert 0 < written <= logged <= written + 4, "each user may be stopped within a request"

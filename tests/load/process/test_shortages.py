"""A load generator that the machine gives too little is no evidence, whatever the server did."""

import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.judge import judge
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.components import require_namespaces
from tests.support.processes import ROOT, ServerProcess, wait_until
from tests.support.programs import LOCUST
from tests.support.real_runs import RealRun

FILES_AT_MOST = 48


@pytest.mark.extended
def test_users_without_a_descriptor_leave_the_run_unknown_and_the_reason_is_told(tmp_path: Path) -> None:
    run = RunDirectory(tmp_path / "run")
    with ServerProcess("envelope") as server:
        arguments = ["-f", str(ROOT / "locustfiles" / "envelope.py"), "--headless"]
        arguments += ["-u", "60", "-r", "60", "-t", "2s", "--run-dir", str(run.path)]
        arguments += ["--host", f"tcp://127.0.0.1:{server.address[1]}"]
        limited = LOCUST.under("bash", "-c", f'ulimit -n {FILES_AT_MOST}; exec "$@"', "bash")
        limited.run(*arguments, cwd=ROOT, text=False, timeout=60)
    verdict = judge(run)
    assert verdict.exit_code == 2, verdict.to_json()
    assert verdict.check("protocol").verdict == "valid", "those that could run had their replies"
    assert "ran out of open files (ulimit -n)" in verdict.check("generator").reason
    assert run.read_json(RUN_JSON)["load"]["refused_by_this_machine"]


HOARDING = """
import os, resource
from locust import HttpUser, runners, task
from swarmproof import Load

runners.CPU_MONITOR_INTERVAL = 0.2

class Visitor(HttpUser):
    load, visits = Load(rate="10 for 6s", fresh_session=True), 0

    @task
    def look(self):
        Visitor.visits += 1
        if Visitor.visits == 20:
            resource.setrlimit(resource.RLIMIT_NOFILE, (200, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        while 20 <= Visitor.visits < 58:
            try:
                HELD.append(os.open(os.devnull, os.O_RDONLY))
            except OSError:
                break
        while Visitor.visits == 60 and HELD:
            os.close(HELD.pop())
        self.client.get("/")

HELD = []
"""


@pytest.mark.further
@pytest.mark.extended(keep=["0"])
@pytest.mark.parametrize("workers", [0, 1])
def test_a_lack_of_files_is_no_outage_and_does_not_end_the_load(tmp_path: Path, workers: int) -> None:
    (tmp_path / "shop.py").write_text(HOARDING)
    (port,) = free_ports(1)
    with RealRun(tmp_path) as run:
        server = run.python("-m", "http.server", "--bind", "127.0.0.1", str(port))
        wait_until(lambda: accepts("127.0.0.1", port), "the server")
        run.start("shop.py", "-H", f"http://127.0.0.1:{port}", "--tolerate", "lag", workers=workers, rate=None)
        result = run.finish()
        served = server.log().count("GET / ")
    assert result.returncode == 2
    assert 19 <= served < 30
    assert result.fields.total.count == 60
    assert workers or run.requests() == 60  # the last progress line can precede a worker's last report
    assert not result.fields.unplanned_outages
    assert result.check("generator")["evidence"]["refused_by_this_machine"]["open files (ulimit -n)"] >= 60 - served


WITHOUT_FILES = """
import resource
from swarmproof.core.process_identity import is_here, this_process
from swarmproof.records.examples.exchange import decoded

process = this_process()
resource.setrlimit(resource.RLIMIT_NOFILE, (3, 3))
print(is_here(process), decoded(b"reply", 10), decoded(b"reply", 10, "cp1252"))
"""


def test_a_process_without_files_sees_no_death_and_decodes_replies() -> None:
    output = subprocess.check_output([sys.executable, "-c", WITHOUT_FILES], text=True, timeout=60)
    assert output.split() == ["True", "reply", "reply"]


CONNECTING = """
import locust, contextlib, resource, socket, requests
from swarmproof.client.connections.dialling import connect_to_any
from swarmproof.load.locust_adapter.attempts.sockets import wrap_connects
from swarmproof.records.measurements.evidence import shortage_in
from swarmproof.load.tracking.recorder import recorder

wrap_connects()
BOTH = [(socket.AF_INET, ("127.0.0.1", 80)), (socket.AF_INET6, ("::1", 80))]
socket.getaddrinfo = lambda *_: [(family, socket.SOCK_STREAM, 0, "", address) for family, address in BOTH]

def attempt():
    for connect in (lambda: requests.get("http://localhost", timeout=5), lambda: connect_to_any(BOTH)):
        try:
            connect()
        except OSError as error:
            print(shortage_in(error))

attempt()
assert not recorder.evidence.refused
server, held = socket.create_server(BOTH[0][1]), [socket.socket(), socket.socket()]
for client in held:
    client.connect(BOTH[0][1])
attempt()

# A shortage counts once, whether or not its client reports it.
recorder.evidence = evidence = type(recorder.evidence)()
for report in (evidence.note_shortage, str):
    try:
        socket.socket().connect(BOTH[0][1])
    except OSError as error:
        report(error)
resource.setrlimit(resource.RLIMIT_NOFILE, (3, 3))
with contextlib.suppress(OSError):
    socket.socket()
assert evidence.refused == {"local ports": 2, "open files (ulimit -n)": 1}, evidence.refused
"""


@pytest.mark.further
def test_shortages_are_seen_at_the_socket_and_a_lack_of_ipv6_is_none() -> None:
    require_namespaces()
    setup = "ip link set lo up && ip -6 addr flush lo && echo 40000 40001 >/proc/sys/net/ipv4/ip_local_port_range"
    isolated = ["unshare", "--map-root-user", "--net", "sh", "-c", f'{setup} && exec "$@"', "sh"]
    output = subprocess.check_output([*isolated, sys.executable, "-c", CONNECTING], text=True, timeout=120)
    assert output.splitlines() == ["", "", "local ports", "local ports"]

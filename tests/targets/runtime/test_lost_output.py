"""Exit codes of servers and commands whose standard streams cannot be written."""

import os
import signal
import sys
from contextlib import closing
from pathlib import Path
from string import Template

import psutil
import pytest

from swarmproof.servers.raft.inspect import EXIT_UNREADABLE
from swarmproof.targets.runtime.lost_output import write_or_drop
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.components import require_pysyncobj
from tests.support.processes import ROOT, Process, wait_until

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs /dev/full")

#: Shell redirections. Descriptor 4 is a pipe without a reader.
LOSSES = {"pipe": ">&4 2>&4", "full": ">/dev/full 2>&1", "closed": ">&- 2>&-"}
SERVERS = {
    "envelope": "-m swarmproof.servers.envelope",
    "workers": "-m swarmproof.servers.envelope --workers 2",
    "raft": "-m swarmproof.servers.raft --data-dir data",
    "f00d": "-m swarmproof.servers.f00d",
    "websocket": "-m swarmproof.servers.websocket_rpc",
    "pysyncobj": "-m swarmproof.servers.controls.pysyncobj_kv --id 1 --data-dir . --peers 127.0.0.1:{peer_port}",
    "protocol": "server.py",
    "store": "server.py",
}
#: Arguments of Python, and the exit code. Results that were lost are an error; lost messages change nothing.
COMMANDS = {
    "version": ("-m swarmproof --version", 3),
    "help": ("-m swarmproof --help", 3),
    "mistake": ("-m swarmproof check nowhere", 3),
    "run": ("-m swarmproof run envelope -u 1 -t 1s", 3),
    "server-usage": ("-m swarmproof.servers.envelope --nonsense", 2),
    "locust": ("-m locust --headless -u 1 -t 1s --threshold 'p50<1s'", 0),
    "threshold": ("-m locust --headless -u 1 -t 1s --threshold 'p50<1ms'", 4),
}
LOCUSTFILE = """
import locust, swarmproof.load.process.always_record

class Ticking(locust.User):
    wait_time = locust.constant(0.01)

    @locust.task
    def tick(self):
        locust.events.request.fire(request_type="clock", name="tick", response_time=5, response_length=0)
"""


def python(folder: Path, arguments: str, redirections: str) -> closing[Process]:
    os.mkfifo(folder / "pipe")
    script = f'cd "$1" && exec 3<>pipe 4>pipe 3<&- && exec "$0" {arguments} {redirections}'
    return closing(Process(["sh", "-c", script, sys.executable, str(folder)]))


def listens_and_handles_sigterm(process: Process, port: int) -> bool:
    assert process.running, process.popen.returncode
    parent = psutil.Process(process.pid)
    ports = [c.laddr.port for p in (parent, *parent.children()) for c in p.net_connections() if c.status == "LISTEN"]
    handled = int(Path(f"/proc/{process.pid}/status").read_text().partition("SigCgt:")[2].split()[0], 16)
    return port in ports and bool(handled & 1 << (signal.SIGTERM - 1))


@pytest.mark.further(keep=1)
@pytest.mark.extended(keep=["envelope-pipe", "envelope-closed", "raft-full", "protocol-pipe"])
@pytest.mark.parametrize("loss", LOSSES)
@pytest.mark.parametrize("name", SERVERS)
def test_a_server_listens_and_ends_with_0(name: str, loss: str, tmp_path: Path) -> None:
    if name == "pysyncobj":
        require_pysyncobj()
    if SERVERS[name] == "server.py":
        template = (ROOT / f"swarmproof/commands/new/templates/{name}/NAME_server.py.template").read_text()
        (tmp_path / "server.py").write_text(Template(template).safe_substitute(name=name))
    port, peer_port = free_ports(2)
    with python(tmp_path, f"{SERVERS[name].format(peer_port=peer_port)} --port {port}", LOSSES[loss]) as server:
        wait_until(lambda: listens_and_handles_sigterm(server, port), "the server")
        assert server.stop() == 0


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "loss"),
    [
        *((name, loss) for name in COMMANDS if name not in ("locust", "threshold") for loss in ("pipe", "full")),
        ("locust", "pipe"),
        ("threshold", "full"),
    ],
)
def test_a_command_ends_with_a_documented_code(name: str, loss: str, tmp_path: Path) -> None:
    arguments, code = COMMANDS[name]
    (tmp_path / "locustfile.py").write_text(LOCUSTFILE)
    with python(tmp_path, arguments, LOSSES[loss]) as process:
        assert process.wait(60) == code


@pytest.mark.extended
@pytest.mark.parametrize(("loss", "code"), [("pipe", 0), ("full", EXIT_UNREADABLE)])
def test_the_reader_of_a_raft_log_may_stop_early(loss: str, code: int, tmp_path: Path) -> None:
    (tmp_path / "data").mkdir()
    with python(tmp_path, "-m swarmproof.servers.raft.inspect data", LOSSES[loss]) as process:
        assert process.wait() == code


def test_output_resumes_when_it_can_be_written_again(tmp_path: Path) -> None:
    os.mkfifo(pipe := tmp_path / "pipe")
    first_reader = os.open(pipe, os.O_RDWR)
    with pipe.open("w") as stream:
        os.close(first_reader)
        write_or_drop(stream, "lost\n")
        with pipe.open() as reader:
            write_or_drop(stream, "kept\n")
            assert reader.readline() == "kept\n"

import importlib
import shutil
import subprocess
import sys
from contextlib import closing, contextmanager
from pathlib import Path
from types import SimpleNamespace

import gevent
import pytest

from tests.support.processes import ROOT, Process

HERE = Path(__file__).parent


def wait_until(condition, what):
    """Lets the channel's greenlets run meanwhile."""
    with gevent.Timeout(20, AssertionError(f"waited in vain for {what}")):
        while not condition():
            gevent.sleep(0.05)


@pytest.fixture(scope="session")
def stubs(tmp_path_factory):
    """The folder of the generated modules, which also has the server."""
    folder = tmp_path_factory.mktemp("stubs")
    for proto in (HERE / "sample.proto", ROOT / "benchmarks/grpc_peers/etcd.proto"):
        shutil.copy(proto, folder)
    command = [sys.executable, "-m", "grpc_tools.protoc", "-I.", "--python_out=.", "--grpc_python_out=."]
    subprocess.run([*command, "sample.proto", "etcd.proto"], cwd=folder, check=True, timeout=60)
    shutil.copy(HERE / "server.py", folder)
    return folder


@pytest.fixture(scope="session")
def sample(stubs):
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(stubs)
        messages, services = map(importlib.import_module, ("sample_pb2", "sample_pb2_grpc"))
    return SimpleNamespace(Wish=messages.Wish, Reply=messages.Reply, Stub=services.SampleStub)


@contextmanager
def serving(stubs, folder, *options, port=0):
    with closing(
        Process([sys.executable, str(stubs / "server.py"), str(port), str(folder), *map(str, options)])
    ) as server:
        server.port = int(server.read_line())
        server.host = f"grpc://127.0.0.1:{server.port}"
        server.logged = lambda start: [
            line for line in (folder / "calls.log").read_text().splitlines() if line.startswith(start)
        ]
        yield server


@pytest.fixture(scope="module")
def server(stubs, tmp_path_factory):
    with serving(stubs, tmp_path_factory.mktemp("server")) as server:
        yield server

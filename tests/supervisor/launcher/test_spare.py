"""A process that starts before its job is known is used only where a new one would be the same."""

import os
import re
from pathlib import Path

import psutil
import pytest

from swarmproof.supervisor.launcher.inspection import inspect_locustfile
from swarmproof.supervisor.launcher.spare import (
    discard_spare,
    discard_spare_servers,
    start_spare,
    start_spare_server,
    use_spare_server,
)
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import HAS_KEEPERS, Guard
from swarmproof.targets.runtime.node import NodeSpec
from swarmproof.targets.runtime.own_python import SPARE_FLAG, own_environment, own_program
from swarmproof.targets.runtime.process import LocalRuntime
from swarmproof.targets.runtime.sockets.loopback import accepts
from tests.support.processes import wait_until
from tests.support.programs import swarmproof

SCRIPT = """
import os, psutil
from locust import User, constant, events, task

print("spare", "--swarmproof-spare" in psutil.Process().cmdline(), "stdin", repr(os.read(0, 9)))

class Idle(User):
    wait_time = constant(0.05)

    @task
    def fire(self):
        events.request.fire(request_type="x", name="x", response_time=1, response_length=0)
"""
#: The name of its class tells which process has imported it.
INSPECTED = """
import os, subprocess, sys
from locust import User

is_spare = "--swarmproof-spare" in sys.orig_argv
assert "WAS_IMPORTED" not in os.environ
os.environ["WAS_IMPORTED"] = "1"
{}
globals()["Copy" if is_spare else "New"] = type("Any", (User,), dict(tasks=[print]))
"""
needs_two_cores = pytest.mark.skipif(
    len(getattr(os, "sched_getaffinity", lambda _: ())(0)) < 2, reason="it needs a second core"
)


@pytest.mark.extended
@needs_two_cores
@pytest.mark.parametrize(
    ("keys", "is_used"), [("", True), pytest.param('env = {GEVENT_LOOP = "libev"}', False, marks=pytest.mark.extended)]
)
def test_the_spare_is_used_unless_the_plan_sets_variables(tmp_path: Path, keys: str, is_used: bool) -> None:
    (tmp_path / "idle.py").write_text(SCRIPT)
    (tmp_path / "plan.toml").write_text(f'[load]\nlocustfile = "idle.py"\nhost = "x://a"\nrun_time = "1s"\n{keys}\n')
    assert f"spare {is_used} stdin b''" in swarmproof("run", "plan.toml", directory=tmp_path).stdout


@pytest.mark.extended
def test_a_refused_plan_leaves_no_spare(tmp_path: Path) -> None:
    assert swarmproof("run", "missing.toml", directory=tmp_path).returncode == 3


@pytest.fixture
def inspect(tmp_path):
    def classes_of(statement="", **env):
        script = tmp_path / f"script_{len(list(tmp_path.iterdir()))}.py"
        script.write_text(INSPECTED.format(statement))
        return inspect_locustfile([script], env).user_classes

    return classes_of


@needs_two_cores
def test_each_inspection_gets_a_fresh_copy_of_the_spare(inspect, tmp_path, request):
    start_spare()
    request.addfinalizer(discard_spare)
    pid_file = tmp_path / "pid"
    assert inspect(f"open({str(pid_file)!r}, 'w').write(str(subprocess.Popen(['sleep', '300']).pid))") == ["Copy"]
    wait_until(lambda: not psutil.pid_exists(int(pid_file.read_text())), "the end of the script's child", 60)
    with pytest.raises(TargetError, match="ZeroDivisionError"):
        inspect("1 / 0")
    with pytest.raises(TargetError, match="took more than"):
        inspect("os.kill(os.getpid(), __import__('signal').SIGALRM)")
    assert inspect() == ["Copy"]


@pytest.mark.extended
@needs_two_cores
def test_a_new_process_inspects_with_other_variables_or_after_the_death_of_the_spare(inspect, request):
    start_spare()
    request.addfinalizer(discard_spare)
    assert inspect(COLOUR="blue") == ["New"]
    assert inspect("if is_spare: os.kill(os.getppid(), 9)") == ["New"]


@pytest.fixture
def start_node(tmp_path):
    if not HAS_KEEPERS:
        pytest.skip("spare servers need Linux")

    def start(module, **env):
        spec = NodeSpec("server", own_program(module, "--port", "0"), tmp_path, env=own_environment() | env)
        (node := LocalRuntime(guard).create(spec)).start()
        return node

    with Guard(use_spare_server) as guard:
        yield start
        discard_spare_servers()


@pytest.mark.parametrize(("env", "is_used"), [({}, True), ({"COLOUR": "blue"}, False)])
def test_a_spare_server_is_used_unless_its_node_has_other_variables(start_node, env, is_used):
    before = set(psutil.Process().children())
    start_spare_server("swarmproof.servers.envelope")
    (keeper,) = set(psutil.Process().children()) - before
    node = start_node("swarmproof.servers.envelope", **env)
    port = node.wait_for_line(re.compile(r"^envelope listening on \S+:(\d+)\n", re.MULTILINE), 60)[1]
    discard_spare_servers()
    assert accepts("127.0.0.1", int(port))
    assert (SPARE_FLAG in psutil.Process(node.pid).cmdline(), keeper.is_running()) == (is_used, is_used)


def test_an_error_in_the_imports_of_a_spare_server_reaches_the_log(start_node):
    start_spare_server("swarmproof.servers.missing")
    node = start_node("swarmproof.servers.missing")
    node.wait_for_exit(60)
    assert "No module named swarmproof.servers.missing" in node.log_path.read_text()

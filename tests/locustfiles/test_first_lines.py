"""The commands in the first lines of each locustfile run as they are written."""

import ast
import re
import signal

import pytest

from swarmproof.load.process.output.invocation import server_commands
from swarmproof.supervisor.launcher.scenarios import find_scenario, scenario_names
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT
from tests.support.real_runs import LOOPBACK, RealRun

PORT = re.compile(r"(?:(?<=:)|(?<=--port ))\d{4}\b")


def commands_of(name):
    """Return the commands that start the servers, and that of the load."""
    path = find_scenario(name)
    first_lines = ast.get_docstring(ast.parse(path.read_text()))
    (load,) = re.findall(r"^ *(locust (?:.*\\\n)*.*)", first_lines, re.MULTILINE)
    return server_commands(path), load


def ports_of_servers(commands):
    text = "\n".join(commands)
    return {*re.findall(r"servers\.(\w+) --port (\d+)", text), *re.findall(r" ([a-z]\w+):(\d+)", text)}


@pytest.mark.parametrize("name", scenario_names())
def test_the_load_goes_to_the_servers_of_the_first_lines_on_the_ports_of_the_manual(name):
    servers, load = commands_of(name)
    of_manual = dict(ports_of_servers(re.findall(r"\$ python .*", (ROOT / "docs/reference/servers.md").read_text())))
    assert f" -f locustfiles/{name}.py " in load
    assert set(PORT.findall(load)) == {port for _, port in ports_of_servers(servers)} != set()
    assert all(of_manual.get(server, port) == port for server, port in ports_of_servers(servers))


def on_free_ports(*commands):
    """Only the numbers of the ports change, because other tests run at the same time."""
    used = sorted(set(PORT.findall(" ".join(commands))))
    free = dict(zip(used, free_ports(len(used)), strict=True))
    return [PORT.sub(lambda found: str(free[found[0]]), command) for command in commands], free.values()


@pytest.fixture
def checkout(tmp_path):
    (tmp_path / "locustfiles").symlink_to(ROOT / "locustfiles")
    with RealRun(tmp_path, env={"LOCUST_TOLERATE": "lag"}) as run:  # most scenarios have no think time
        yield run


@pytest.mark.extended
@pytest.mark.parametrize("name", scenario_names())
def test_the_first_lines_give_a_valid_run(checkout, name):
    servers, load = commands_of(name)
    (load, *servers), ports = on_free_ports(load, *servers)
    started = list(map(checkout.start_printed, servers))
    checkout.wait_for(lambda: all(accepts(LOOPBACK, port) for port in ports), "the servers")
    checkout.start_printed(load).wait(240)
    for server in started:
        server.signal(signal.SIGINT)
    result = checkout.wait()
    assert (result.returncode, result.verdict["verdict"]) == (0, "valid")


@pytest.mark.extended
def test_a_run_without_a_server_names_the_command_that_starts_one(checkout):
    servers, load = commands_of("f00d")
    (load,), _ = on_free_ports(load)
    checkout.start_printed(load)
    result = checkout.wait()
    assert result.returncode != 0
    assert f"`{servers[0]}`" in result.stdout

"""A bug is planted only by somebody who means it, and then everybody can read so in the log."""

import subprocess
import sys

import pytest

from swarmproof.commands.zoo.catalogue import CATALOGUE
from swarmproof.servers import envelope_bugs, structures_bugs, websocket_rpc_bugs
from swarmproof.servers.f00d import bugs as f00d_bugs
from swarmproof.servers.raft.bugs import table as raft_bugs
from tests.support.processes import ROOT, ServerProcess

BUGS_OF = {
    "envelope": envelope_bugs.BUGS,
    "f00d": f00d_bugs.BUGS,
    "websocket_rpc": websocket_rpc_bugs.BUGS,
    "raft": raft_bugs.BUGS,
    "structures": structures_bugs.BUGS,
}
SWITCHED_ON = {"SWARMPROOF_ZOO": "1"}
START_DEADLINE_S = 60


def start(server: str, *options: str, switch: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", f"swarmproof.servers.{server}", "--port", "0", *options],
        cwd=ROOT,
        env={"PATH": "/usr/bin:/bin", "PYTHONPATH": str(ROOT), "SWARMPROOF_ZOO": switch},
        capture_output=True,
        text=True,
        timeout=START_DEADLINE_S,
        check=False,
    )


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("server", BUGS_OF)
def test_a_bug_without_the_second_switch_is_refused_in_one_sentence(server: str) -> None:
    done = start(server, "--bug", next(iter(BUGS_OF[server])))
    assert done.returncode == 3
    assert done.stdout == ""
    assert done.stderr.count("\n") == 1
    assert "SWARMPROOF_ZOO=1" in done.stderr


@pytest.mark.further
@pytest.mark.parametrize("switch", ["0", "true", "yes"])
def test_the_switch_is_on_at_1_and_at_nothing_else(switch: str) -> None:
    assert start("envelope", "--bug", "wrong-version", switch=switch).returncode == 3


@pytest.mark.extended
@pytest.mark.parametrize("server", BUGS_OF)
def test_an_unknown_bug_is_refused_with_the_names_that_there_are(server: str) -> None:
    done = start(server, "--bug", "bedbug", switch="1")
    assert done.returncode == 3
    assert "Traceback" not in done.stderr
    assert all(name in done.stderr for name in BUGS_OF[server])


@pytest.mark.extended
@pytest.mark.parametrize("server", BUGS_OF)
def test_a_planted_bug_is_said_loudly_at_the_start(server: str) -> None:
    name = next(iter(BUGS_OF[server]))
    with ServerProcess(server, "--bug", name, env=SWITCHED_ON) as process:
        line = process.wait_for_log("bug_planted")
    assert " WARNING " in line
    assert f"bug={name}" in line


@pytest.mark.extended
@pytest.mark.parametrize("server", BUGS_OF)
def test_the_switch_alone_plants_nothing(server: str) -> None:
    with ServerProcess(server, env=SWITCHED_ON) as process:
        process.wait_for_log("listening")
    assert "bug_planted" not in process.startup_line


@pytest.mark.further
def test_a_healthy_server_does_not_even_load_the_bugs() -> None:
    code = """
import sys, swarmproof.servers.envelope, swarmproof.servers.f00d.__main__, swarmproof.servers.raft.__main__
import swarmproof.servers.structures, swarmproof.servers.websocket_rpc
loaded = [name for name in sys.modules if name.startswith("swarmproof.servers.") and "bugs" in name]
assert not loaded, loaded
"""
    subprocess.run([sys.executable, "-c", code], cwd=ROOT, timeout=START_DEADLINE_S, check=True)


def test_every_bug_that_can_be_planted_stands_in_the_zoo_under_its_server() -> None:
    plantable = {(server, name) for server, bugs in BUGS_OF.items() for name in bugs}
    shown = {(exhibit.scenario.target, exhibit.bug) for exhibit in CATALOGUE.values() if exhibit.bug}
    assert shown == plantable


@pytest.mark.parametrize("server", BUGS_OF)
def test_every_bug_says_what_it_does(server: str) -> None:
    assert all(bug.__doc__ for bug in BUGS_OF[server].values())

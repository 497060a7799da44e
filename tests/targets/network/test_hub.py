"""The hub's counts and effects against what real sockets send and receive, with and without root."""

import json
import os
import subprocess
import sys
import sysconfig
from contextlib import suppress
from pathlib import Path

import pytest

from tests.support.components import require_namespaces
from tests.support.jobs import also_as_root
from tests.targets.network import hub_scenarios

CHECKS = [name for name in vars(hub_scenarios.Scenarios) if name.startswith("check_")]
NOBODY = {"user": 65534, "group": 65534, "extra_groups": []}
ENV = {"PYTHONPATH": os.pathsep.join([str(Path(__file__).parents[3]), sysconfig.get_path("purelib")])}


def run(names, python=sys.executable, **account):
    require_namespaces()
    command = [python, "-P", hub_scenarios.__file__, *names]
    done = subprocess.run(command, stdout=subprocess.PIPE, env=ENV, cwd="/", timeout=150, check=True, **account)
    assert not (failures := [text for text in json.loads(done.stdout).values() if text]), "\n".join(failures)


@also_as_root
def test_faults_act_on_tcp_and_udp():
    run(CHECKS)
    assert "named-node" not in Path("/etc/hosts").read_text()


@pytest.mark.extended
def test_faults_need_no_root():
    probe = "from swarmproof.targets.network.namespaces.entering import enter; import pytest; enter()"
    for python in sys.executable, "/usr/bin/python3":
        with suppress(PermissionError, FileNotFoundError):
            if subprocess.run([python, "-c", probe], env=ENV, cwd="/", check=False, **NOBODY).returncode == 0:
                break
    else:
        pytest.skip("cannot run this checkout as another user in a user namespace")
    run(CHECKS, python, **NOBODY)


@pytest.mark.extended
def test_data_and_handshakes_resume_at_once_after_a_long_cut():
    run(["long_cut"])

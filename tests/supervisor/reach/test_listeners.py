"""Whose a listening socket at a member's port is."""

import socket
import sys
from types import SimpleNamespace

import pytest

from swarmproof.records.run.traffic import read_traffic
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.watch import traffic_watch


@pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")
@pytest.mark.parametrize("dies", [True, False])
def test_a_server_that_dies_while_its_owner_is_sought_is_no_other_program(tmp_path, monkeypatch, dies):
    def find_no_owner(*_):
        if dies:
            server.close()
        return {}

    monkeypatch.setattr(traffic_watch.SocketOwners, "find", find_no_owner)
    watch = traffic_watch.TrafficWatch(SimpleNamespace(link_control=None, targets=[], hub=None), [])
    with socket.create_server(("127.0.0.1", 0)) as server:
        watch._listeners.ports |= {port := server.getsockname()[1]}
        with watch:
            watch.save(run := RunDirectory.create(tmp_path, "test"))
    assert list(read_traffic(run).other_listeners) == ([] if dies else [f"127.0.0.1:{port}"])

"""Only the work of the builds counts as filling the cores."""

import os
import socket
import sys
import time

import pytest

from swarmproof.supervisor.search.paired import cores
from swarmproof.supervisor.search.paired.cores import CoreUse


@pytest.mark.parametrize(
    ("servers", "cores_used", "is_full"),
    [
        ({2, 3}, {1: 0.2, 2: 0.9, 3: 0.7}, True),
        ({2, 3}, {1: 0.1, 2: 0.2, 3: 0.2, 9: 1.5}, False),  # a neighbour
        (set(), {1: 1.9}, False),  # the builds are on other machines
    ],
)
def test_the_share_is_that_of_the_builds_and_their_load(monkeypatch, servers, cores_used, is_full):
    now_s = 1.0
    monkeypatch.setattr(time, "monotonic", lambda: now_s)
    monkeypatch.setattr(cores, "usable_cores", lambda: 2)
    monkeypatch.setattr(cores, "cores_of", lambda _: {0, 1})
    monkeypatch.setattr(cores, "_with_descendants", set)
    monkeypatch.setattr(cores, "servers_of", lambda *_: servers)
    monkeypatch.setattr(cores, "_cpu_times_s", lambda pids: {pid: cores_used[pid] * now_s for pid in pids})
    use = CoreUse([1])
    while not use.is_known:
        assert not use.is_full
        use.sample(set())
        now_s += 1
    assert use.is_full == is_full


@pytest.mark.skipif(sys.platform != "linux", reason="other systems hide the owners of sockets")
def test_a_server_is_found_by_its_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        assert cores.servers_of(set(), {listener.getsockname()[1]}) >= {os.getpid()}

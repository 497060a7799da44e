"""The connections of a real load with two addresses, compared with what the server did."""

import socket

import pytest

from swarmproof.judge.checks.delivery.account import classes_of
from swarmproof.judge.checks.delivery.nodes import nodes_of
from swarmproof.records.measurements.latency import LatencyStore
from tests.locustfiles.runs import run_locust
from tests.users.dishonest.f00d_device import DISCONNECT, Device


@pytest.mark.extended
@pytest.mark.parametrize("mode", ["--depth=3", "--engine"])
def test_f00d_counts_its_connections_and_the_attempts_at_each_node(mode, tmp_path):
    with Device((DISCONNECT,), every=20, quota=1) as device, socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        host = f"tcp://127.0.0.1:{device.port},127.0.0.1:{refusing.getsockname()[1]}"
        result = run_locust("f00d", tmp_path, "-H", host, "--f00d-connections=reuse", mode, users=2, requests=200)
    (users,) = classes = classes_of(LatencyStore.load(result.run))
    assert (users.recorded.connections.held, users.recorded.connections.dropped.total()) == (2, 1)
    assert [(node.connections, node.failed_attempts) for node in nodes_of(classes)] == [(3, 0), (0, 2)]

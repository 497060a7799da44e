"""Real runs on three nodes, one of which stops serving. The nodes count the requests that they answer."""

from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import FAILED, OK, LatencyStore
from tests.locustfiles.runs import SHORT_TIMEOUT_S, run_locust
from tests.users.dishonest.envelope_server import EnvelopeServer
from tests.users.dishonest.f00d_device import Device
from tests.users.dishonest.tcp import Peer
from tests.users.dishonest.websocket_server import EchoServer, RpcServer

USERS, SERVED = 3, 20
further, extended = pytest.mark.further, pytest.mark.extended


@pytest.mark.parametrize(
    ("scenario", "server", "options", "hangs"),
    [
        ("envelope", EnvelopeServer, "--engine", False),
        pytest.param("f00d", Device, "", False, marks=extended),
        pytest.param("websocket_rpc", RpcServer, f"--engine --timeout {SHORT_TIMEOUT_S}", True, marks=further),
        pytest.param("envelope", EnvelopeServer, "--processes 3", False, marks=extended),
        pytest.param("f00d", Device, "--engine --f00d-connections reuse", False, marks=extended),
        pytest.param("websocket_echo", EchoServer, "--engine", False, marks=extended),
    ],
)
def test_users_leave_a_failed_node(tmp_path: Path, scenario: str, server: type, options: str, hangs: bool) -> None:
    class Failing(server):
        def on_data(self, peer: Peer) -> None:
            if self.requests < SERVED:
                super().on_data(peer)
            elif not hangs:
                self.close(peer)

    with Failing() as first, server() as second, server() as third:
        second.throttles = third.throttles = True
        nodes = {f"127.0.0.1:{node.port}": node for node in (first, second, third)}
        host = f"{'ws' if 'websocket' in scenario else 'tcp'}://{','.join(nodes)}"
        result = run_locust(
            scenario, tmp_path, "--host", host, *options.split(), users=USERS, until=(0, 1), requests=200
        )
    (account,) = LatencyStore.load(result.run).evidence.load.classes.values()
    for address, node in nodes.items():
        assert 0 <= node.requests - account.nodes[address][OK] <= (0 if node is first else USERS)
        assert account.nodes[address][FAILED] == (node is first)
    assert (result.errors.total(), result.violations) == (1, {})
    report = (tmp_path / "run" / "report.html").read_text()
    assert [address for address in nodes if f">{address}</td>" not in report] == []

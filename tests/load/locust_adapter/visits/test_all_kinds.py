"""Each visit of each kind of user has one connection, and leaves nothing in the process."""

import contextlib
import json
import select
import socket
import socketserver
import threading
from collections import Counter
from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.load.locust_adapter.visits import shop
from tests.support.components import require
from tests.support.processes import Process, ServerProcess, wait_until
from tests.support.real_runs import RealRun
from tests.users.grpc_user.conftest import serving, stubs  # noqa: F401

VISITS = 300


class Relay(socketserver.ThreadingTCPServer):
    """Counts the connections to a port."""

    daemon_threads = True

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.target, self.accepted = ("127.0.0.1", port), []
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    def finish_request(self, request, client_address) -> None:
        self.accepted.append(client_address)
        with contextlib.suppress(OSError), socket.create_connection(self.target) as server:
            peers = {request: server, server: request}
            while peers:
                source = select.select(list(peers), [], [])[0][0]
                if data := source.recv(65536):
                    peers[source].sendall(data)
                else:
                    peers.pop(source).shutdown(socket.SHUT_WR)


@pytest.mark.extended
def test_visits_leave_nothing_behind(tmp_path: Path, stubs: Path) -> None:  # noqa: F811
    with RealRun(tmp_path) as run:
        (redis,) = free_ports(1)
        command = [require("redis-server"), "--bind", "127.0.0.1", "--port", str(redis), "--save", ""]
        run.callback(Process(command, cwd=tmp_path).close)
        wait_until(lambda: accepts("127.0.0.1", redis), "Redis")
        ports = dict.fromkeys(("Stock", "Fast", "Ours"), ("http", run.enter_context(shop.serving()).server_port))
        ports |= {"Grpc": ("grpc", run.enter_context(serving(stubs, tmp_path)).port), "Keys": ("redis", redis)}
        for name, scheme, server in (
            ("Envelope", "tcp", "envelope"),
            ("Device", "tcp", "f00d"),
            ("Rpc", "ws", "websocket_rpc"),
            ("Library", "ws", "websocket_echo"),
        ):
            ports[name] = scheme, run.enter_context(ServerProcess(server)).port
        relays = {name: run.enter_context(Relay(port)) for name, (_, port) in ports.items()}
        hosts = {name: f"{ports[name][0]}://127.0.0.1:{relay.server_address[1]}" for name, relay in relays.items()}
        for relay in relays.values():
            run.callback(relay.shutdown)
        (tmp_path / "settings.json").write_text(json.dumps([hosts, VISITS]))
        run.start(Path(__file__).with_name("all_kinds.py"), rate=None)
        result = run.finish()
    connections = {name: len(relay.accepted) for name, relay in relays.items()}
    first, last = map(json.loads, (tmp_path / "sizes.jsonl").read_text().splitlines())
    grown = Counter(last.pop("objects")) - Counter(first.pop("objects"))
    print(connections, first, last, grown.most_common(10))
    assert 0 <= connections.pop("Keys") - VISITS < 30  # the store is also inspected, read and cleaned up
    assert set(connections.values()) == {VISITS}
    assert last["descriptors"] <= first["descriptors"]
    # Each class has a row for its task and one for its visits in each second.
    assert grown.pop("TaskEnds", 0) <= 2 * len(relays) * (last["at_s"] - first["at_s"])
    assert {kind for kind, count in grown.items() if count >= VISITS * 2 // 3} <= {"list", "tuple", "dict"}
    assert not LatencyStore.load(result.directory).evidence.blocked
    assert result.returncode == 0

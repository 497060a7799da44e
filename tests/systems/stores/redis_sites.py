"""Real Redis servers that somebody else owns."""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import pytest
import redis

from swarmproof.systems.redis import safety as redis_safety
from swarmproof.systems.redis import shards as redis_shards
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.address import parse_store_host
from swarmproof.targets.stores.schemes import store_class
from tests.support.components import require
from tests.support.processes import wait_until

MARK = "0123abcd"
OWNERS = {
    "orders": "1",
    "swarmproof:mine": "2",
    f"{MARK}/r1": "3",
    f"swarmproof:x:{MARK}/r": "4",
    "swarmproof:0123abce/r": "5",
}


class Site:
    """Servers and connections that end with the test."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack

    def start(self, *lines: str, password: str | None = None, sentinel: bool = False) -> Any:
        """The owner's client of a new server, with its `port` and `process`."""
        (port,) = free_ports(1)
        folder = self._folder / str(port)
        folder.mkdir()
        common = [f"port {port}", "bind 127.0.0.1", 'save ""', "repl-diskless-sync-delay 0", "logfile log"]
        (folder / "conf").write_text("\n".join([*common, *lines, f"requirepass {password}" if password else ""]))
        command = ["redis-server", "./conf", *(["--sentinel"] if sentinel else [])]
        process = self._stack.enter_context(subprocess.Popen(command, cwd=folder))
        self._stack.callback(process.kill)

        def listens() -> bool:
            with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                return True
            return False

        wait_until(listens, "the server")
        client: Any = redis.Redis("127.0.0.1", port, password=password, decode_responses=True, protocol=2)
        client.port, client.process = port, process
        return self._stack.enter_context(client)

    def store(self, url: str, **options: Any) -> Any:
        host, login = parse_store_host(url)
        store = store_class(host.scheme)()
        vars(store).update(options, run_mark=MARK)
        store.connection = store.connect(login.nodes(host, 10.0)[0])
        self._stack.callback(store.disconnect)
        return store


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    require("redis-server")
    monkeypatch.setattr(redis_shards, "_known", {})  # ports are reused
    monkeypatch.setattr(redis_safety, "_allowances", {})
    with ExitStack() as stack:
        yield Site(tmp_path, stack)


def contents(server: Any) -> dict[str, str]:
    return {key: server.get(key) for key in server.scan_iter()}

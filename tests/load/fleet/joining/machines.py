"""Processes with their own folders, and a relay that records what passes between them."""

import select
import socket
import socketserver
import threading
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from swarmproof.core.fleet_key import KEY_VARIABLE
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import Process
from tests.support.programs import module

KEY, OTHER_KEY = "5f1c9e0b7a3d4c68" * 2, "d2e8a6410bc97f35" * 2
WITHIN_S = 120


class Machines(ExitStack):
    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder, (self.port,) = folder, free_ports(1)
        self.address = f"127.0.0.1:{self.port}"

    def write(self, machine: str, texts: dict[str, str]) -> None:
        for name, text in texts.items():
            (file := self.folder / machine / name).parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)

    def start(self, machine: str, command: str, key: str | None = None) -> Process:
        """Run `python -m COMMAND`. All of its output goes to its log."""
        (home := self.folder / machine).mkdir(exist_ok=True)
        (temporary := self.folder / f"{machine}.tmp").mkdir(exist_ok=True)
        env = {"TMPDIR": str(temporary), "no_proxy": "127.0.0.1"} | ({} if key is None else {KEY_VARIABLE: key})
        name, *arguments = command.split()
        program = module(name).under("sh", "-c", 'cd "$0" && exec "$@" >&2', home)
        process = self.enter_context(closing(program.start(*arguments, env=env)))
        self.callback(lambda: print(f"--- {machine}\n{process.log_tail()}"))
        return process

    def plain_master(self, options: str, key: str | None = None) -> Process:
        role = f"--master --master-bind-host 127.0.0.1 --master-bind-port {self.port}"
        return self.start("master", f"locust --headless --only-summary {role} {options}", key)

    def left_on(self, machine: str) -> list[Path]:
        return list((self.folder / f"{machine}.tmp").iterdir())

    def relay(self) -> tuple[int, list[bytearray]]:
        """Return a port that leads to the master, and the bytes of each direction of each connection."""
        streams, port = [], self.port

        class Handler(socketserver.BaseRequestHandler):
            def handle(self):
                with suppress(OSError), socket.create_connection(("127.0.0.1", port)) as master:
                    ways = {master: (self.request, bytearray()), self.request: (master, bytearray())}
                    streams.extend(seen for _, seen in ways.values())
                    while data := (source := select.select(list(ways), [], [])[0][0]).recv(1 << 16):
                        ways[source][1].extend(data)
                        ways[source][0].sendall(data)

        server = self.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler))
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        self.callback(server.shutdown)
        return server.server_address[1], streams

"""Starts the web UI of guard_scenario.py, and sends it requests with chosen headers."""

import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import requests

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until
from tests.support.programs import installed

SCENARIO = str(Path(__file__).with_name("guard_scenario.py"))
LOCUST = ("locust", "-f", SCENARIO)
RUN = ("swarmproof", "run", SCENARIO, "--web")


@dataclass
class Ui:
    folder: Path
    port: int
    origin: str
    base: str
    ca: str | bool

    def send(self, method: str, path: str, **more: Any) -> requests.Response:
        """`path` includes the base path."""
        return requests.request(method, self.origin + path, verify=self.ca, timeout=60, allow_redirects=False, **more)

    def inspect(self) -> dict[str, Any]:
        facts: dict[str, Any] = self.send("GET", f"{self.base}/inspect").json()
        return facts


def listens(port: int) -> bool:
    with socket.socket() as sock:
        return sock.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def guarded_ui(folder: Path, *command: str, imports: str = "Ledger", base: str = "", ca: str = "") -> Iterator[Ui]:
    """Importing `Ledger` brings the extension."""
    (port,) = free_ports(1)
    web = ("--web-host", "127.0.0.1", "--web-port", str(port), *(("--web-base-path", base) if base else ()))
    with (
        (folder / "output.txt").open("w") as output,
        installed(command[0]).running(
            *(*command[1:], *web),
            cwd=folder,
            env=os.environ | {"IMPORTS": imports, "SWARMPROOF_WEB_PASSWORD": "tell nobody"},
            stdout=output,
            stderr=output,
        ) as process,
    ):
        wait_until(lambda: listens(port) or process.poll() is not None, "the web UI", 90.0)
        assert process.poll() is None, (folder / "output.txt").read_text()
        yield Ui(folder, port, f"{'https' if ca else 'http'}://127.0.0.1:{port}", base, ca or True)

"""The program that the supervisor runs in each pod. It unpacks the files, runs the worker and carries its connection.

Its standard input and output are the tunnel. When it exits, the container ends, and the worker with it.

The supervisor sends this module to the pod, so that it can describe an image with any version of swarmproof, or none.
It may import only the standard library and `tunnel`.
"""

import errno
import hashlib
import importlib.util
import itertools
import json
import os
import select
import socket
import subprocess
import sys
import tempfile
import threading
import time
import zipfile
from collections.abc import Callable
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from typing import Any, Final, NoReturn

from swarmproof.running.launcher.pods.tunnel import HEARTBEAT_S, PIECE_BYTES, SILENCE_S, Connection, Kind, Tunnel

#: The pod's writable volume, and the folder in it that gets the files.
SCRATCH: Final = "/tmp"
FILES: Final = f"{SCRATCH}/files"
#: The start of a built-in scenario's path, which stands for their folder in the image.
BUILT_IN: Final = "built-in:"
#: The abstract socket on which the container's main process waits for the agent, and then for its end.
MAIN_SOCKET: Final = "\0swarmproof-worker"
CONNECT_WITHIN_S: Final = 10.0
#: The limit for passing on a worker's last output and reports after its exit.
_DRAIN_WITHIN_S: Final = 30.0
_RETRY_S: Final = 0.05


def _package() -> Path | None:
    spec = importlib.util.find_spec("swarmproof")
    return Path(spec.origin).parent if spec and spec.origin else None


def installation() -> dict[str, str]:
    """The versions of Locust and swarmproof, and a digest of swarmproof's source, since builds may share a version."""
    found = {}
    for name in ("swarmproof", "locust"):
        with suppress(metadata.PackageNotFoundError):
            found[name] = metadata.version(name)
    if root := _package():
        digest = hashlib.sha256()
        files = (Path(folder, name) for folder, _, names in os.walk(root, followlinks=True) for name in names)
        for file in sorted(file for file in files if file.suffix == ".py"):
            digest.update(file.relative_to(root).as_posix().encode() + file.read_bytes())
        found["source"] = digest.hexdigest()[:12]
    return found


def _in_thread(function: Callable[..., object], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def _write_output(data: bytes) -> None:
    while data:
        data = data[os.write(1, data) :]


class _Agent:
    def __init__(self) -> None:
        self._tunnel = Tunnel(_write_output)
        self._main = socket.socket(socket.AF_UNIX)
        self._archive = tempfile.TemporaryFile(dir=SCRATCH)  # noqa: SIM115  closed when it is unpacked
        self._worker: subprocess.Popen[bytes] | None = None
        self._to_master: Connection | None = None
        self._exit_code: int | None = None

    def run(self) -> NoReturn:
        deadline = time.monotonic() + CONNECT_WITHIN_S
        while self._main.connect_ex(MAIN_SOCKET):
            if time.monotonic() > deadline:
                sys.exit("the container's main process does not wait for a worker")
            time.sleep(_RETRY_S)
        try:
            _in_thread(lambda: self._tunnel.send(Kind.HELLO, json.dumps(installation()).encode()))
            _in_thread(self._send_heartbeats)
            while select.select([0], [], [], SILENCE_S)[0] and (data := os.read(0, PIECE_BYTES)):
                for kind, number, payload in self._tunnel.receive(data):
                    self._handle(kind, number, payload)
        finally:
            if self._worker is not None:
                self._worker.kill()
        self._main.sendall(bytes([self._exit_code != 0]))
        os._exit(0)  # other threads may be blocked in a write that nobody reads

    def _send_heartbeats(self) -> None:
        while True:
            self._tunnel.send(Kind.HEARTBEAT)
            time.sleep(HEARTBEAT_S)

    def _handle(self, kind: Kind, number: int, payload: bytes) -> None:
        if kind is Kind.ARCHIVE:
            self._archive.write(payload)
        elif kind is Kind.START:
            _in_thread(self._run_worker, json.loads(payload))
        elif kind is Kind.SIGNAL and self._worker is not None:
            self._worker.send_signal(int(payload))
        elif kind is Kind.OPEN:
            _in_thread(self._connect, self._tunnel.add(number), number, tuple(json.loads(payload)))

    def _connect(self, connection: Connection, number: int, address: tuple[str, int]) -> None:
        """Open a connection for the master."""
        try:
            local = socket.create_connection(address, CONNECT_WITHIN_S)
        except (OSError, UnicodeError) as error:
            code = errno.ETIMEDOUT if isinstance(error, TimeoutError) else getattr(error, "errno", None)
            self._tunnel.send(Kind.OPENED, errno.errorcode.get(code or 0, "EAI_NONAME").encode(), number)
            self._tunnel.remove(number)
        else:
            self._tunnel.send(Kind.OPENED, number=number)
            connection.carry(local)

    def _run_worker(self, start: dict[str, Any]) -> None:
        try:
            self._worker = self._start_worker(start)
        except OSError as error:
            self._tunnel.send(Kind.LOG, f"cannot start the worker: {error}\n".encode())
            self._tunnel.send(Kind.EXIT, b"126")
            return
        logging = _in_thread(self._send_log, self._worker)
        self._exit_code = self._worker.wait()
        if self._to_master is not None:
            self._to_master.sent_all.wait(_DRAIN_WITHIN_S)
        logging.join(1.0)  # a child of the worker may keep the pipe open
        self._tunnel.send(Kind.EXIT, str(self._exit_code).encode())

    def _start_worker(self, start: dict[str, Any]) -> "subprocess.Popen[bytes]":
        with self._archive, zipfile.ZipFile(self._archive) as archive:
            for member in archive.infolist():
                os.chmod(archive.extract(member, FILES), member.external_attr >> 16 & 0o700 | 0o600)
        os.makedirs(start["cwd"], exist_ok=True)
        listener = socket.create_server(("127.0.0.1", 0))
        _in_thread(self._accept, listener)
        env = {**os.environ, **start["env"]}
        if path := [*start["path"], *filter(None, [os.environ.get("PYTHONPATH")])]:
            env["PYTHONPATH"] = os.pathsep.join(path)
        files = ",".join(file.replace(BUILT_IN, f"{_package()}/locustfiles/", 1) for file in start["locustfiles"])
        return subprocess.Popen(
            [sys.executable, *start["arguments"], "-f", files, "--master-port", str(listener.getsockname()[1])],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            cwd=start["cwd"],
            env=env,
        )

    def _accept(self, listener: socket.socket) -> None:
        """Carry the worker's connections to the master. They have odd numbers, and the supervisor's even ones."""
        for number in itertools.count(1, 2):
            local, _ = listener.accept()
            self._to_master = self._tunnel.add(number)
            self._tunnel.send(Kind.OPEN, number=number)
            _in_thread(self._to_master.carry, local)

    def _send_log(self, worker: "subprocess.Popen[bytes]") -> None:
        assert worker.stdout is not None
        while data := os.read(worker.stdout.fileno(), PIECE_BYTES):
            self._tunnel.send(Kind.LOG, data)


def main() -> NoReturn:
    _Agent().run()

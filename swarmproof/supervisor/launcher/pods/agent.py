"""The program that the supervisor runs in each pod. It unpacks the files, runs the worker and carries its connection.

Its standard input and output are the tunnel. When it exits, the container ends, and the worker with it.

The supervisor sends this module to the pod, so that it can describe an image with any version of swarmproof, or none.
It may import only the standard library and, with `from`, names of the modules that are sent with it.
"""

import errno
import hashlib
import importlib.util
import itertools
import json
import os
import queue
import select
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from importlib import metadata
from pathlib import Path
from typing import Any, Final, NoReturn

from swarmproof.load.fleet.joining.archive import locate, unpack, within
from swarmproof.targets.kubernetes_api.multiplexer import (
    ARCHIVE,
    EXIT,
    HEARTBEAT,
    HELLO,
    LOG,
    OPEN,
    OPENED,
    PIECE_BYTES,
    SIGNAL,
    SILENCE_S,
    START,
)
from swarmproof.targets.kubernetes_api.tunnel_loop import TunnelLoop

#: The pod's writable volume, and the folder in it that gets the files.
SCRATCH: Final = "/tmp"
FILES: Final = f"{SCRATCH}/files"
#: The abstract socket on which the container's main process waits for the agent, and then for its end.
MAIN_SOCKET: Final = "\0swarmproof-worker"
HEARTBEAT_S: Final = 1.0
#: For the records of a worker. At a round trip of 100 ms, this allows 20 MB/s.
WINDOW_BYTES: Final = 2 << 20
CONNECT_WITHIN_S: Final = 10.0
#: The limit for passing on a worker's last reports after its exit.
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


def _in_thread(function: Callable[..., object], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


def _write_output(data: bytes) -> None:
    with suppress(OSError):  # the input then ends too, or is silent
        while data:
            data = data[os.write(1, data) :]


class _Agent:
    def __init__(self) -> None:
        self._loop = TunnelLoop(_write_output, self._handle, HEARTBEAT_S, WINDOW_BYTES)
        self._main = socket.socket(socket.AF_UNIX)
        self._archive = tempfile.TemporaryFile(dir=SCRATCH)  # noqa: SIM115  closed when it is unpacked
        self._worker: subprocess.Popen[bytes] | None = None
        self._has_started = threading.Event()
        #: The number of the worker's latest connection to the master.
        self._to_master = 0
        self._exit_code: int | None = None

    def run(self) -> NoReturn:
        deadline = time.monotonic() + CONNECT_WITHIN_S
        while self._main.connect_ex(MAIN_SOCKET):
            if time.monotonic() > deadline:
                sys.exit("the container's main process does not wait for a worker")
            time.sleep(_RETRY_S)
        self._loop.send(HEARTBEAT)  # HELLO may take long, and the supervisor sends nothing before a first frame
        _in_thread(self._serve)
        _in_thread(self._pass_on_termination)
        _in_thread(lambda: self._loop.send(HELLO, payload=json.dumps(installation()).encode()))
        with suppress(OSError):
            while select.select([0], [], [], SILENCE_S)[0] and (data := os.read(0, PIECE_BYTES)):
                self._loop.receive(data)
        self._end_container()

    def _serve(self) -> None:
        try:
            self._loop.run()
        except Exception:
            traceback.print_exc()
        finally:
            self._end_container()

    def _pass_on_termination(self) -> None:
        """After SIGTERM, the worker leaves the test in order, and the supervisor then ends the container."""
        if self._main.recv(1) and self._has_started.is_set():
            self._loop.send(SIGNAL, signal.SIGTERM)
            self._signal_worker(signal.SIGTERM)
        else:
            self._end_container()

    def _end_container(self) -> NoReturn:
        with suppress(OSError):
            if self._worker is not None:
                self._worker.kill()
            self._main.sendall(bytes([self._exit_code != 0]))
        os._exit(0)  # other threads may be blocked in a write that nobody reads

    def _handle(self, kind: int, number: int, payload: bytes) -> None:
        if kind == ARCHIVE:
            self._archive.write(payload)
        elif kind == START:
            _in_thread(self._run_worker, json.loads(payload))
        elif kind == SIGNAL:
            _in_thread(self._signal_worker, number)
        elif kind == OPEN:
            _in_thread(self._connect, number, tuple(json.loads(payload)))

    def _signal_worker(self, number: int) -> None:
        """A signal can arrive while the worker is still being started."""
        self._has_started.wait()
        assert self._worker is not None
        self._worker.send_signal(number)

    def _connect(self, number: int, address: tuple[str, int]) -> None:
        """Open a connection for the master. It needs a thread, because the lookup of a name blocks."""
        try:
            local = socket.create_connection(address, CONNECT_WITHIN_S)
        except (OSError, UnicodeError) as error:
            code = errno.ETIMEDOUT if isinstance(error, TimeoutError) else getattr(error, "errno", None)
            self._loop.send(OPENED, number, errno.errorcode.get(code or 0, "EAI_NONAME").encode())
        else:
            self._loop.call(partial(self._carry, OPENED, number, local))

    def _carry(self, announcement: int, number: int, local: socket.socket) -> None:
        self._loop.multiplexer.send(announcement, number)
        self._loop.multiplexer.add(number, local)
        if announcement == OPEN:
            self._to_master = number

    def _run_worker(self, start: dict[str, Any]) -> None:
        try:
            self._worker = self._start_worker(start)
        except (OSError, ValueError) as error:
            self._loop.send(LOG, payload=f"cannot start the worker: {error}\n".encode())
            self._loop.send(EXIT, payload=b"126")
            return
        self._has_started.set()
        self._send_log(self._worker)
        self._exit_code = self._worker.wait()
        deadline = time.monotonic() + _DRAIN_WITHIN_S
        while self._has_unsent_reports() and time.monotonic() < deadline:
            time.sleep(_RETRY_S)
        self._loop.send(EXIT, payload=str(self._exit_code).encode())

    def _has_unsent_reports(self) -> bool:
        answer: queue.SimpleQueue[bool] = queue.SimpleQueue()
        self._loop.call(lambda: answer.put(self._loop.multiplexer.is_reading(self._to_master)))
        return answer.get()

    def _start_worker(self, start: dict[str, Any]) -> "subprocess.Popen[bytes]":
        with self._archive:
            unpack(self._archive, FILES)
        os.makedirs(cwd := within(FILES, start["cwd"]), exist_ok=True)
        listener = socket.create_server(("127.0.0.1", 0))
        _in_thread(self._accept, listener)
        env = {**os.environ, **start["env"]}
        if path := [*(within(FILES, one) for one in start["path"]), *filter(None, [os.environ.get("PYTHONPATH")])]:
            env["PYTHONPATH"] = os.pathsep.join(path)
        files = ",".join(locate(file, FILES, str(_package())) for file in start["locustfiles"])
        return subprocess.Popen(
            [sys.executable, *start["arguments"], "-f", files, "--master-port", str(listener.getsockname()[1])],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            cwd=cwd,
            env=env,
        )

    def _accept(self, listener: socket.socket) -> None:
        """Carry the worker's connections to the master. They have odd numbers, and the supervisor's even ones."""
        for number in itertools.count(1, 2):
            local, _ = listener.accept()
            self._loop.call(partial(self._carry, OPEN, number, local))

    def _send_log(self, worker: "subprocess.Popen[bytes]") -> None:
        """Send all output up to the worker's exit. A child of the worker may keep the pipe open beyond that."""
        assert worker.stdout is not None
        pipe, is_running = worker.stdout.fileno(), True
        while is_running:
            is_running = worker.poll() is None
            if select.select([pipe], [], [], HEARTBEAT_S if is_running else 0)[0]:
                if not (data := os.read(pipe, WINDOW_BYTES)):  # more than a pipe holds
                    return
                self._loop.send(LOG, payload=data)


def main() -> NoReturn:
    _Agent().run()

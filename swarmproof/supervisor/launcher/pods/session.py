"""The supervisor's connection to the agent in one pod."""

import itertools
import json
import queue
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, NamedTuple

from swarmproof.load.fleet.joining import archive as archive_module
from swarmproof.supervisor.launcher.pods import agent
from swarmproof.targets.kubernetes_api import Channel, multiplexer, tunnel_loop
from swarmproof.targets.kubernetes_api.multiplexer import (
    ARCHIVE,
    EXIT,
    HEARTBEAT,
    HELLO,
    LOG,
    OPEN,
    OPENED,
    PIECE_BYTES,
    RESET,
    SIGNAL,
    SILENCE_S,
    START,
    allow_connections,
)
from swarmproof.targets.kubernetes_api.tunnel import Tunnel
from swarmproof.targets.network.remote_program import LOADER, sources_of
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK

MODULES: Final = tuple(module.__name__ for module in (multiplexer, tunnel_loop, archive_module, agent))
#: Not isolated, because the agent must see the packages that the worker will.
COMMAND: Final = ("python3", "-P", "-c", f"{LOADER}module.main()")
#: A pod that is silent for this long is gone with its node or its route. One that is short of CPU answers sooner.
_LOST_AFTER_S: Final = 30.0


class _Opening(NamedTuple):
    client: socket.socket
    greeting: bytes
    error: queue.SimpleQueue[str]


class AgentConnection:
    """Starts the agent over a `channel` to COMMAND, and keeps it alive until `close`. Callbacks come from threads."""

    def __init__(self, pod: str, channel: Channel) -> None:
        allow_connections()  # each of many sessions needs several descriptors
        self.pod = pod
        #: What the image has, once `has_answered` is set; None if the agent did not start.
        self.installation: dict[str, str] | None = None
        self.has_answered = threading.Event()
        self.has_ended = threading.Event()
        #: Whether the pod has got SIGTERM. If its worker had exited by then, it stays for the final reads.
        self.is_terminating = False
        #: The agent's error output, once it has ended.
        self.errors = b""
        self._numbers = itertools.count(2, 2)
        #: The thread that removes an entry must answer it.
        self._opening: dict[int, _Opening] = {}
        self._master_port = 0
        self._on_log: Callable[[bytes], None] = lambda data: None
        self._on_exit: Callable[[int | None], None] | None = None
        self._lock = threading.Lock()
        self._tunnel = Tunnel(
            channel,
            self._handle,
            self._on_end,
            heartbeat_s=agent.HEARTBEAT_S,
            silence_s=_LOST_AFTER_S,
            window_bytes=agent.WINDOW_BYTES,
        )
        self._loop = self._tunnel.loop
        self._tunnel.start(sources_of(MODULES))

    def send_files(self, archive: bytes) -> None:
        for start in range(0, len(archive), PIECE_BYTES):
            self._loop.send(ARCHIVE, payload=archive[start : start + PIECE_BYTES])

    def start_worker(
        self,
        start: dict[str, Any],
        master_port: int,
        on_log: Callable[[bytes], None],
        on_exit: Callable[[int | None], None],
    ) -> None:
        """`on_exit` is called once, with the worker's exit code, or with None if the connection ends before that."""
        self._master_port, self._on_log, self._on_exit = master_port, on_log, on_exit
        if not self._loop.send(START, payload=json.dumps(start).encode()):
            self._report_exit(None)

    def signal_worker(self, number: int) -> None:
        self._loop.send(SIGNAL, number)

    def connect(self, client: socket.socket, host: str, port: int, greeting: bytes) -> str:
        """Connect from the pod, and return the name of the error, such as "ECONNREFUSED", or "".

        On success, the tunnel detaches `client`, which gets `greeting` before any data.
        """
        number = next(self._numbers)
        opening = self._opening[number] = _Opening(client, greeting, queue.SimpleQueue())
        if not self._loop.send(OPEN, number, json.dumps([host, port]).encode()):
            self._refuse(number, "ECONNABORTED")
        with suppress(queue.Empty):
            return opening.error.get(timeout=agent.CONNECT_WITHIN_S + SILENCE_S)
        self._refuse(number, "ETIMEDOUT")
        return opening.error.get()

    def close(self) -> None:
        """End the connection, upon which the agent kills its worker and the container ends."""
        self._tunnel.close()

    def _handle(self, kind: int, number: int, payload: bytes) -> None:
        if kind == HELLO:
            self.installation = json.loads(payload)
            self.has_answered.set()
        elif kind == OPEN:
            self._connect_to_master(number)
        elif kind == OPENED and payload:
            self._refuse(number, payload.decode())
        elif kind == OPENED:
            self._carry(number)
        elif kind == LOG:
            self._on_log(payload)
        elif kind == SIGNAL:
            self.is_terminating = True
        elif kind == EXIT:
            self._report_exit(int(payload))
            if self.is_terminating:
                self.close()
        elif kind != HEARTBEAT:
            raise ValueError(f"the agent sends no frame of kind {kind}")

    def _connect_to_master(self, number: int) -> None:
        """The master is the only address on this machine that a pod can reach. After a reset, a worker tries again."""
        try:
            self._loop.multiplexer.connect(number, LOOPBACK, self._master_port)
        except OSError:
            self._loop.send(RESET, number)

    def _refuse(self, number: int, error: str) -> None:
        if opening := self._opening.pop(number, None):
            opening.error.put(error)

    def _carry(self, number: int) -> None:
        if not (opening := self._opening.pop(number, None)):  # `connect` has given up
            self._loop.send(RESET, number)
            return
        descriptor = opening.client.detach()
        opening.error.put("")
        self._loop.multiplexer.add(number, socket.socket(fileno=descriptor), opening.greeting)

    def _on_end(self, failure: Exception | None) -> None:
        self.errors = self._tunnel.errors
        if isinstance(failure, ValueError):
            self.errors = b"something else in the image writes to the standard output of Python"
        self.has_ended.set()
        self.has_answered.set()
        for number in list(self._opening):
            self._refuse(number, "ECONNABORTED")
        self._report_exit(None)

    def _report_exit(self, code: int | None) -> None:
        with self._lock:
            on_exit, self._on_exit = self._on_exit, None
        if on_exit is not None:  # it may wait for the pod's status
            threading.Thread(target=on_exit, args=(code,), name=f"exit-{self.pod}", daemon=True).start()

"""The supervisor's connection to the agent in one pod."""

import inspect
import itertools
import json
import queue
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any, Final

from swarmproof.running.launcher.pods import agent, tunnel
from swarmproof.running.launcher.pods.tunnel import HEARTBEAT_S, PIECE_BYTES, SILENCE_S, Connection, Kind, Tunnel
from swarmproof.targets.kubernetes_api import ApiUnreachable, Channel
from swarmproof.targets.kubernetes_api.channel import STDERR, STDOUT
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK

#: A pod that is silent for this long is gone with its node or its route. One that is short of CPU answers sooner.
_LOST_AFTER_S: Final = 30.0
#: The end of the agent's own error output, for a message.
_ERROR_BYTES: Final = 2000
# Reads exactly the sources, without a buffer: the tunnel's frames follow them.
_LOADER: Final = """\
import json, os, sys, types
size, text = int(sys.argv[1]), b""
while len(text) < size:
    text += os.read(0, size - len(text)) or sys.exit()
for name, source in json.loads(text):
    module = sys.modules[name] = types.ModuleType(name)
    exec(compile(source, name, "exec"), vars(module))
module.main()
"""


@cache
def _sources() -> bytes:
    return json.dumps([(module.__name__, inspect.getsource(module)) for module in (tunnel, agent)]).encode()


def agent_command() -> list[str]:
    """The command to execute in a pod for a `Session`."""
    return ["python3", "-P", "-c", _LOADER, str(len(_sources()))]


class Session:
    """Starts the agent over `channel`, and keeps it alive until `close`. Callbacks come from its own thread."""

    def __init__(self, pod: str, channel: Channel) -> None:
        self.pod = pod
        #: What the image has, once `has_answered` is set; None if the agent did not start.
        self.installation: dict[str, str] | None = None
        self.has_answered = threading.Event()
        self.has_ended = threading.Event()
        self.errors = b""
        self._channel = channel
        self._tunnel = Tunnel(self._write)
        self._numbers = itertools.count(2, 2)
        self._opening: dict[int, queue.SimpleQueue[bytes]] = {}
        self._master_port = 0
        self._on_log: Callable[[bytes], None] = lambda data: None
        self._on_exit: Callable[[int | None], None] | None = None
        self._lock = threading.Lock()
        channel.set_timeout(_LOST_AFTER_S)
        with suppress(OSError):
            self._write(_sources())
        threading.Thread(target=self._receive, name=f"tunnel-{pod}", daemon=True).start()
        threading.Thread(target=self._send_heartbeats, name=f"heartbeat-{pod}", daemon=True).start()

    def send_files(self, archive: bytes) -> None:
        for start in range(0, len(archive), PIECE_BYTES):
            self._tunnel.send(Kind.ARCHIVE, archive[start : start + PIECE_BYTES])

    def start_worker(
        self,
        start: dict[str, Any],
        master_port: int,
        on_log: Callable[[bytes], None],
        on_exit: Callable[[int | None], None],
    ) -> None:
        """`on_exit` is called once, with the worker's exit code, or with None if the connection ends before that."""
        self._master_port, self._on_log, self._on_exit = master_port, on_log, on_exit
        self._tunnel.send(Kind.START, json.dumps(start).encode())
        if self.has_ended.is_set():
            self._report_exit(None)

    def signal_worker(self, number: int) -> None:
        self._tunnel.send(Kind.SIGNAL, str(number).encode())

    def connect(self, host: str, port: int) -> Connection | str:
        """Connect from the pod. Returns the connection, or the name of the error, such as "ECONNREFUSED"."""
        number = next(self._numbers)
        connection, answer = self._tunnel.add(number), self._opening.setdefault(number, queue.SimpleQueue())
        self._tunnel.send(Kind.OPEN, json.dumps([host, port]).encode(), number)
        try:
            error = answer.get(timeout=agent.CONNECT_WITHIN_S + SILENCE_S).decode()
        except queue.Empty:
            error = "ETIMEDOUT"
        del self._opening[number]
        if error:
            connection.refuse()
        return error or connection

    def close(self) -> None:
        """End the connection, upon which the agent kills its worker and the container ends."""
        self._channel.close()

    def _write(self, data: bytes) -> None:
        try:
            self._channel.send(data)
        except ApiUnreachable as error:
            self._channel.close()  # a part of a frame may have been sent
            raise ConnectionError from error

    def _send_heartbeats(self) -> None:
        while not self.has_ended.wait(HEARTBEAT_S):
            self._tunnel.send(Kind.HEARTBEAT)

    def _receive(self) -> None:
        try:
            while message := self._channel.receive():
                stream, data = message
                if stream == STDOUT:
                    for kind, number, payload in self._tunnel.receive(data):
                        self._handle(kind, number, payload)
                elif stream == STDERR:
                    self.errors = (self.errors + data)[-_ERROR_BYTES:]
        except TimeoutError:
            pass
        except ValueError:
            self.errors = b"something else in the image writes to the standard output of Python"
        finally:
            self._channel.close()
            self._tunnel.close()
            self.has_ended.set()
            self.has_answered.set()
            for answer in list(self._opening.values()):
                answer.put(b"ECONNABORTED")
            self._report_exit(None)

    def _handle(self, kind: Kind, number: int, payload: bytes) -> None:
        if kind is Kind.HELLO:
            self.installation = json.loads(payload)
            self.has_answered.set()
        elif kind is Kind.OPEN:
            threading.Thread(target=self._carry_to_master, args=(self._tunnel.add(number),), daemon=True).start()
        elif kind is Kind.OPENED and (answer := self._opening.get(number)):
            answer.put(payload)
        elif kind is Kind.LOG:
            self._on_log(payload)
        elif kind is Kind.EXIT:
            self._report_exit(int(payload))

    def _carry_to_master(self, connection: Connection) -> None:
        """The master is the only address on this machine that a pod can reach."""
        try:
            local = socket.create_connection((LOOPBACK, self._master_port))
        except OSError:
            connection.refuse()  # it does not listen yet, and the worker tries again
        else:
            connection.carry(local)

    def _report_exit(self, code: int | None) -> None:
        with self._lock:
            on_exit, self._on_exit = self._on_exit, None
        if on_exit is not None:  # it may wait for the pod's status
            threading.Thread(target=on_exit, args=(code,), name=f"exit-{self.pod}", daemon=True).start()

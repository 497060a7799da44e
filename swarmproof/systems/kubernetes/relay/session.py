"""This machine's end of the tunnel to one relay pod."""

import itertools
import json
import queue
import socket
import threading
from contextlib import suppress
from functools import partial
from typing import Final

from swarmproof.systems.kubernetes.addresses import PortState
from swarmproof.systems.kubernetes.relay import inside
from swarmproof.systems.kubernetes.relay.health import HEARTBEAT_S, Health
from swarmproof.targets.kubernetes_api import ApiUnreachable, multiplexer
from swarmproof.targets.kubernetes_api.channel import Channel
from swarmproof.targets.kubernetes_api.multiplexer import (
    END,
    HEARTBEAT,
    HELLO,
    MAX_CONNECTIONS,
    OPEN,
    SILENCE_S,
)
from swarmproof.targets.kubernetes_api.tunnel import Tunnel
from swarmproof.targets.network.remote_program import LOADER, PYTHON_FLAGS, sources_of
from swarmproof.targets.runtime.errors import TargetError

#: It must be run by `exec`: the output of a container's own command is also written to the node's logs.
MODULES: Final = (multiplexer.__name__, inside.__name__)
COMMAND: Final = ("python3", *PYTHON_FLAGS, f"{LOADER}module.main()")
#: These errors of `connect` come from the Service or the network. Any other is the relay's.
_OF_SERVICE: Final = frozenset(
    {"ECONNREFUSED", "ECONNRESET", "ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH", "EPERM", "EPIPE"}
)
_ERROR_BYTES: Final = 300
_PROBE_WITHIN_S: Final = 2.0


class Session:
    """`channel` leads to COMMAND. Errors: TargetError if the program does not start."""

    def __init__(self, channel: Channel, health: Health) -> None:
        self._health, self._numbers = health, itertools.count(1)
        self._probes: dict[int, queue.SimpleQueue[str]] = {}
        self._greeted, self.ended = threading.Event(), threading.Event()
        self._failure = ""
        self._tunnel = Tunnel(channel, self._handle, self._on_end, heartbeat_s=HEARTBEAT_S, silence_s=SILENCE_S)
        self._loop = self._tunnel.loop
        self._tunnel.start(sources_of(MODULES))
        self._greeted.wait()
        if self.ended.is_set():
            raise TargetError(self._failure)

    def probe(self, host: str, port: int) -> PortState:
        number = next(self._numbers)
        reply = self._probes[number] = queue.SimpleQueue()
        self._loop.send(OPEN, number, json.dumps([host, port]).encode())
        self._loop.send(END, number)
        with suppress(queue.Empty):
            error = reply.get(timeout=_PROBE_WITHIN_S)
            return {"": PortState.ACCEPTS, "ECONNREFUSED": PortState.REFUSES}.get(error, PortState.SILENT)
        return PortState.SILENT

    def carry(self, client: socket.socket, host: str, port: int) -> None:
        """Take over the client's socket, and connect it to this address."""
        if not self._loop.call(partial(self._open, client, host, port)):
            client.close()

    def close(self) -> None:
        """The pod then exits."""
        self.ended.set()
        self._tunnel.close()

    def _on_end(self, failure: Exception | None) -> None:
        if not self.ended.is_set():
            self._failure = self._describe(failure)
            if self._greeted.is_set():
                self._health.note_loss(self._failure)
        self.ended.set()
        self._greeted.set()

    def _describe(self, failure: Exception | None) -> str:
        if isinstance(failure, TimeoutError):
            return f"it did not answer for {SILENCE_S} s"
        if failure and not isinstance(failure, ApiUnreachable):
            return str(failure) or repr(failure)
        last_line = self._tunnel.errors[-_ERROR_BYTES:].decode(errors="replace").strip().rpartition("\n")[2]
        return last_line or "its pod has ended, or the connection to the API server was lost"

    def _open(self, client: socket.socket, host: str, port: int) -> None:
        if len(self._loop.multiplexer.connections) >= MAX_CONNECTIONS:
            self._health.note_failure(f"it carries at most {MAX_CONNECTIONS} connections")
            client.close()
            return
        number = next(self._numbers)
        self._loop.multiplexer.send(OPEN, number, json.dumps([host, port]).encode())
        self._loop.multiplexer.add(number, client)

    def _handle(self, kind: int, number: int, payload: bytes) -> None:
        error = payload.decode()
        if kind == HELLO:
            self._greeted.set()
        elif kind == HEARTBEAT:
            self._health.note_heartbeat(number)
        elif reply := self._probes.pop(number, None):
            reply.put(error)
        elif error in _OF_SERVICE:
            self._health.note_refusal()
        elif error:
            self._health.note_failure(f"its pod could not open a connection ({error})")

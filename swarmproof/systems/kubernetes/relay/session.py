"""This machine's end of the tunnel to one relay pod."""

import itertools
import json
import queue
import socket
import threading
import time
from contextlib import suppress
from typing import Final

from swarmproof.running.launcher.pods import tunnel
from swarmproof.running.launcher.pods.tunnel import SILENCE_S, Kind, Tunnel
from swarmproof.systems.kubernetes.addresses import Answer
from swarmproof.systems.kubernetes.relay import inside
from swarmproof.systems.kubernetes.relay.health import HEARTBEAT_S, Health
from swarmproof.targets.kubernetes_api.channel import STDERR, STDOUT, Channel
from swarmproof.targets.network.remote_program import LOADER, PYTHON_FLAGS, sources_of
from swarmproof.targets.runtime.errors import TargetError

#: It must be run by `exec`: the output of a container's own command is also written to the node's logs.
COMMAND: Final = ("python3", *PYTHON_FLAGS, f"{LOADER}module.main()")
#: These errors of `connect` come from the Service or the network. Any other is the relay's.
_OF_SERVICE: Final = frozenset({"ECONNREFUSED", "ECONNRESET", "ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH", "EPERM"})
_ERROR_BYTES: Final = 300


class Session:
    """`channel` leads to COMMAND. Errors: TargetError if the program does not start."""

    def __init__(self, channel: Channel, health: Health) -> None:
        self._channel, self._health, self._tunnel = channel, health, Tunnel(self._write)
        self._numbers = itertools.count(1)
        self._probes: dict[int, queue.SimpleQueue[str]] = {}
        self._greeted, self.ended = threading.Event(), threading.Event()
        self._failure = ""
        channel.set_timeout(SILENCE_S)
        self._write(json.dumps(sources_of([tunnel.__name__, inside.__name__])).encode() + b"\n")
        threading.Thread(target=self._receive, name="relay", daemon=True).start()
        self._greeted.wait()
        if self.ended.is_set():
            raise TargetError(self._failure)
        threading.Thread(target=self._send_heartbeats, name="relay heartbeats", daemon=True).start()

    def probe(self, host: str, port: int) -> Answer:
        number = next(self._numbers)
        reply = self._probes[number] = queue.SimpleQueue()
        self._tunnel.send(Kind.OPEN, json.dumps([host, port, True]).encode(), number)
        with suppress(queue.Empty):
            error = reply.get(timeout=2 * inside.PROBE_WITHIN_S)
            return {"": Answer.ACCEPTS, "ECONNREFUSED": Answer.REFUSES}.get(error, Answer.SILENT)
        return Answer.SILENT

    def carry(self, client: socket.socket, host: str, port: int) -> None:
        """Connect the client to this address, and return when both directions have ended."""
        number = next(self._numbers)
        connection = self._tunnel.add(number)
        if self.ended.is_set():
            self._tunnel.remove(number)
            return
        self._tunnel.send(Kind.OPEN, json.dumps([host, port, False]).encode(), number)
        connection.carry(client)

    def close(self) -> None:
        """The pod then exits."""
        self.ended.set()
        self._channel.close()

    def _write(self, data: bytes) -> None:
        try:
            self._channel.send(data)
        except TargetError:  # a part of the frame may have been sent
            self._channel.close()

    def _send_heartbeats(self) -> None:
        while not self.ended.is_set():
            self._tunnel.send(Kind.HEARTBEAT, b"%d" % time.monotonic_ns())
            self.ended.wait(HEARTBEAT_S)

    def _receive(self) -> None:
        errors, self._failure = b"", "its pod has ended, or the connection to the API server was lost"
        try:
            while message := self._channel.receive():
                stream, data = message
                if stream == STDOUT:
                    for frame in self._tunnel.receive(data):
                        self._handle(*frame)
                elif stream == STDERR:
                    errors = (errors + data)[-_ERROR_BYTES:]
                    self._failure = errors.decode(errors="replace").strip().rpartition("\n")[2]
        except TimeoutError:
            self._failure = f"it did not answer for {SILENCE_S:g} s"
        except ValueError:
            self._failure = "something else has written to its output"
        finally:
            if self._greeted.is_set() and not self.ended.is_set():
                self._health.note_loss(self._failure)
            self.close()
            self._tunnel.close()
            self._greeted.set()

    def _handle(self, kind: Kind, number: int, payload: bytes) -> None:
        if kind is Kind.HELLO:
            self._greeted.set()
        elif kind is Kind.HEARTBEAT:
            self._health.note_heartbeat(int(payload))
        elif reply := self._probes.pop(number, None):
            reply.put(payload.decode())
        elif payload.decode() in _OF_SERVICE:
            self._health.note_refusal()
        else:
            self._health.note_failure(f"its pod could not open a connection ({payload.decode()})")

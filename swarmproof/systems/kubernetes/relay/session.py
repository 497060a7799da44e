"""This machine's end of the tunnel to one relay pod."""

import itertools
import json
import queue
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from swarmproof.systems.kubernetes.addresses import Answer
from swarmproof.systems.kubernetes.relay import inside, multiplexer
from swarmproof.systems.kubernetes.relay.health import HEARTBEAT_S, Health
from swarmproof.systems.kubernetes.relay.multiplexer import (
    END,
    HEARTBEAT,
    HELLO,
    MAX_CONNECTIONS,
    OPEN,
    SILENCE_S,
    Multiplexer,
)
from swarmproof.targets.kubernetes_api.channel import STDERR, STDOUT, Channel
from swarmproof.targets.network.remote_program import LOADER, PYTHON_FLAGS, sources_of
from swarmproof.targets.runtime.errors import TargetError

#: It must be run by `exec`: the output of a container's own command is also written to the node's logs.
COMMAND: Final = ("python3", *PYTHON_FLAGS, f"{LOADER}module.main()")
#: These errors of `connect` come from the Service or the network. Any other is the relay's.
_OF_SERVICE: Final = frozenset(
    {"ECONNREFUSED", "ECONNRESET", "ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH", "EPERM", "EPIPE"}
)
_ERROR_BYTES: Final = 300
_PROBE_WITHIN_S: Final = 2.0


class Session:
    """`channel` leads to COMMAND. Errors: TargetError if the program does not start.

    One thread runs the tunnel, and the others pass it calls. Another reads the channel, so that the two ends never
    both wait to write.
    """

    def __init__(self, channel: Channel, health: Health) -> None:
        self._channel, self._health = channel, health
        #: The windows of the connections bound the data in it.
        self._calls: list[Callable[[], object]] = []
        self._lock, (self._waking, self._woken) = threading.Lock(), socket.socketpair()
        self._tunnel, self._numbers = Multiplexer(channel.send, self._woken.fileno()), itertools.count(1)
        self._probes: dict[int, queue.SimpleQueue[str]] = {}
        self._greeted, self.ended = threading.Event(), threading.Event()
        self._failure = ""
        channel.set_timeout(SILENCE_S)
        threading.Thread(target=self._run, name="relay", daemon=True).start()
        threading.Thread(target=self._read, name="relay reader", daemon=True).start()
        self._greeted.wait()
        if self.ended.is_set():
            raise TargetError(self._failure)

    def probe(self, host: str, port: int) -> Answer:
        number = next(self._numbers)
        reply = self._probes[number] = queue.SimpleQueue()
        self._call(partial(self._tunnel.send, OPEN, number, json.dumps([host, port]).encode()))
        self._call(partial(self._tunnel.send, END, number))
        with suppress(queue.Empty):
            error = reply.get(timeout=_PROBE_WITHIN_S)
            return {"": Answer.ACCEPTS, "ECONNREFUSED": Answer.REFUSES}.get(error, Answer.SILENT)
        return Answer.SILENT

    def carry(self, client: socket.socket, host: str, port: int) -> None:
        """Take over the client's socket, and connect it to this address."""
        if not self._call(partial(self._open, client, host, port)):
            client.close()

    def close(self) -> None:
        """The pod then exits."""
        with self._lock:
            self.ended.set()
            self._calls.clear()
            self._waking.close()
        self._channel.close()

    def _call(self, call: Callable[[], object]) -> bool:
        with self._lock:
            if self.ended.is_set():
                return False
            if not self._calls:
                self._waking.send(b"!")
            self._calls.append(call)
            return True

    def _read(self) -> None:
        errors, why = b"", "its pod has ended, or the connection to the API server was lost"
        try:
            while message := self._channel.receive():
                stream, data = message
                if stream == STDOUT:
                    self._call(partial(self._receive, data))
                elif stream == STDERR:
                    errors = (errors + data)[-_ERROR_BYTES:]
                    why = errors.decode(errors="replace").strip().rpartition("\n")[2] or why
        except TimeoutError:
            why = f"it did not answer for {SILENCE_S} s"
        finally:
            self._fail(why)

    def _run(self) -> None:
        next_heartbeat = 0.0
        try:
            self._channel.send(json.dumps(sources_of([multiplexer.__name__, inside.__name__])).encode() + b"\n")
            while not self.ended.is_set():
                if self._greeted.is_set() and time.monotonic() >= next_heartbeat:
                    next_heartbeat = time.monotonic() + HEARTBEAT_S
                    self._tunnel.send(HEARTBEAT, time.monotonic_ns())
                if self._tunnel.step(HEARTBEAT_S):
                    self._woken.recv(1)
                    with self._lock:
                        calls, self._calls = self._calls, []
                    for call in calls:
                        call()
        except Exception as error:  # whatever it is, it must not pass for the application's failure
            self._fail(str(error) or repr(error))
        finally:
            self._tunnel.close()
            self._woken.close()

    def _fail(self, why: str) -> None:
        if not self.ended.is_set():
            self._failure = why
            if self._greeted.is_set():
                self._health.note_loss(why)
        self.close()
        self._greeted.set()

    def _open(self, client: socket.socket, host: str, port: int) -> None:
        if len(self._tunnel.connections) >= MAX_CONNECTIONS:
            self._health.note_failure(f"it carries at most {MAX_CONNECTIONS} connections")
            client.close()
            return
        number = next(self._numbers)
        self._tunnel.send(OPEN, number, json.dumps([host, port]).encode())
        self._tunnel.add(number, client)

    def _receive(self, data: bytes) -> None:
        for kind, number, payload in self._tunnel.receive(data):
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

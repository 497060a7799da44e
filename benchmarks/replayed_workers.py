"""Makes a few real workers look like a fleet on other machines, by repeating their messages under other host names.

Each copy has its own connection to the master, and its own phase for heartbeats and reports. It answers the questions
about its clock itself. Everything else is what a real worker sent, byte for byte, so the same code serves Locust's
master and ours. A real worker hears what the master says to its first copy.
"""

import heapq
import itertools
import selectors
import time
from dataclasses import dataclass
from typing import Any, Final

import msgpack
import zmq

#: The host name that the real workers must report. The names of the copies have the same length.
HOST_NAME: Final = b"replay-0000"
#: A part of the run directory's path. The workers are given another, so that they send their files.
MASTER_FOLDER: Final = b"master-side"
_ELSEWHERE: Final = b"not-mounted"
#: The intervals over which the copies of a message are spread.
SPREAD_S: Final = {"heartbeat": 1.0, "stats": 3.0}
_CLOCK: Final = "swarmproof_clock"
_MAX_SOCKETS: Final = 10_000
_IDLE_S: Final = 0.05


@dataclass(slots=True)
class _Copy:
    socket: Any
    host_name: bytes
    #: The identity of its real worker.
    original: bytes
    #: From 0 to 1.
    phase: float
    #: When its latest report is sent.
    report_due_s: float = 0.0


def _split_at_host_name(message: bytes, verbatim: list[bytes]) -> list[bytes]:
    """Split a message, except within the `verbatim` parts, which it contains in this order."""
    if not verbatim:
        return message.split(HOST_NAME)
    before, kept, after = message.partition(verbatim[0])
    head, tail = before.split(HOST_NAME), _split_at_host_name(after, verbatim[1:])
    return [*head[:-1], head[-1] + kept + tail[0], *tail[1:]]


class Replay:
    """Real workers connect to `port`, and `copies` of each to the master. Call `step` until the master has ended."""

    def __init__(self, master_port: int, copies: int) -> None:
        self._master_port, self._copies_each = master_port, copies
        self._context: Any = zmq.Context()
        self._context.set(zmq.MAX_SOCKETS, _MAX_SOCKETS)
        self._real = self._context.socket(zmq.ROUTER)
        self.port: int = self._real.bind_to_random_port("tcp://127.0.0.1")
        self._selector = selectors.DefaultSelector()  # ZeroMQ's poller would visit every socket each time
        self._selector.register(int(self._real.get(zmq.FD)), selectors.EVENT_READ)
        self._copies: dict[bytes, list[_Copy]] = {}
        self._processes: dict[bytes, str] = {}
        self._due: list[tuple[float, int, _Copy, list[bytes]]] = []
        self._order = itertools.count()
        self.sent_bytes = 0
        #: When the master started the users, and when it ended the load; 0 until then.
        self.began_s = self.ended_s = 0.0

    def step(self) -> None:
        wait_s = self._due[0][0] - time.monotonic() if self._due else _IDLE_S
        for key, _ in self._selector.select(min(wait_s, _IDLE_S)):
            if key.data:
                self._hear_master(key.data)
        while self._due and (self.ended_s or self._due[0][0] <= time.monotonic()):
            _, _, copy, parts = heapq.heappop(self._due)
            self._send(copy, parts)
            self._hear_master(copy)  # sending may have consumed the socket's signal
        while int(self._real.get(zmq.EVENTS)) & zmq.POLLIN:
            self._hear_worker(*self._real.recv_multipart())

    def close(self) -> None:
        self._selector.close()
        self._context.destroy(linger=0)

    def _hear_worker(self, identity: bytes, message: bytes) -> None:
        kind, data, _ = msgpack.loads(message, strict_map_key=False)
        if kind == _CLOCK:
            return
        if kind == "swarmproof_hello":
            self._processes[identity] = data["process"]
        if identity not in self._copies:
            self._copies[identity] = [self._connect(identity, number) for number in range(self._copies_each)]
        now_s, spread_s = time.monotonic(), 0.0 if self.ended_s else SPREAD_S.get(kind, 0.0)
        if kind == "stats" and not data["user_count"]:  # delayed, it would withdraw the users that have started since
            spread_s = 0.0
        files = data.get("swarmproof", {}).get("files", ()) if kind == "stats" else ()
        # The master's sums count only while these files have the checksums that the real worker computed.
        parts = _split_at_host_name(message, [content for name, _, content in files if name.startswith("latency/")])
        for copy in self._copies[identity]:
            due_s = now_s + copy.phase * spread_s
            if kind == "stats":  # each continues the files of the one before, and a real connection keeps their order
                due_s = copy.report_due_s = max(due_s, copy.report_due_s)
            heapq.heappush(self._due, (due_s, next(self._order), copy, parts))

    def _connect(self, identity: bytes, number: int) -> _Copy:
        copy = _Copy(self._context.socket(zmq.DEALER), b"replay-%04d" % number, identity, number / self._copies_each)
        copy.socket.identity = identity.replace(HOST_NAME, copy.host_name)
        copy.socket.connect(f"tcp://127.0.0.1:{self._master_port}")
        self._selector.register(copy.socket.get(zmq.FD), selectors.EVENT_READ, copy)
        return copy

    def _send(self, copy: _Copy, parts: list[bytes]) -> None:
        copy.socket.send(message := copy.host_name.join(parts), zmq.NOBLOCK)
        self.sent_bytes += len(message)

    def _hear_master(self, copy: _Copy) -> None:
        while copy.socket.get(zmq.EVENTS) & zmq.POLLIN:
            message = copy.socket.recv()
            kind, data, _ = msgpack.loads(message, strict_map_key=False)
            if kind == _CLOCK and (process := self._processes.get(copy.original)):
                answer = {"asked_ns": data["asked_ns"], "now_ns": time.monotonic_ns(), "clock": HOST_NAME.decode()}
                reply = msgpack.dumps((kind, answer | {"process": process}, copy.original.decode()))
                self._send(copy, reply.split(HOST_NAME))
            elif kind == "spawn":
                self.began_s = self.began_s or time.monotonic()
            elif kind in ("stop", "quit"):
                self.ended_s = self.ended_s or time.monotonic()
            if copy.host_name == HOST_NAME:
                self._real.send_multipart([copy.original, message.replace(MASTER_FOLDER, _ELSEWHERE)])

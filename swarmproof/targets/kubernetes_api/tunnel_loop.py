"""Runs a multiplexer in one thread, and takes calls from the others.

It is sent to the workers' pods, so it may import only the standard library and the multiplexer.
"""

import socket
import threading
import time
from collections.abc import Callable
from functools import partial

from swarmproof.targets.kubernetes_api.multiplexer import ARCHIVE, HEARTBEAT, LOG, RECEIVED, Multiplexer

#: Takes the kind, number and payload of a frame.
Handler = Callable[[int, int, bytes], None]
#: These frames belong to no connection, and share one window.
_STREAMED = (ARCHIVE, LOG)


class TunnelLoop:
    """Only the thread in `run`, which also calls `handle`, may use `multiplexer`.

    Another thread must read the stream and call `receive`, so that the two ends never both wait to write.
    """

    def __init__(
        self, write: Callable[[bytes], object], handle: Handler, heartbeat_s: float, window_bytes: int
    ) -> None:
        self._handle, self._heartbeat_s = handle, heartbeat_s
        self._waking, self._woken = socket.socketpair()
        self.multiplexer = Multiplexer(write, self._woken.fileno(), window_bytes)
        #: The windows bound the data in it.
        self._calls: list[Callable[[], object]] = []
        self._state = threading.Condition()
        self._room_bytes = window_bytes
        self._is_stopped = self._has_peer = False

    def call(self, call: Callable[[], object]) -> bool:
        """Queue a call for the loop's thread. Returns False if the loop has been stopped."""
        with self._state:
            if self._is_stopped:
                return False
            if not self._calls:
                self._waking.send(b"!")
            self._calls.append(call)
            return True

    def send(self, kind: int, number: int = 0, payload: bytes = b"") -> bool:
        """Queue a frame. ARCHIVE and LOG wait for room in their window, so the loop's thread must not send them."""
        if kind in _STREAMED:
            with self._state:
                self._state.wait_for(lambda: self._room_bytes > 0 or self._is_stopped)
                self._room_bytes -= len(payload)
        return self.call(partial(self.multiplexer.send, kind, number, payload))

    def receive(self, data: bytes) -> None:
        self.call(partial(self._receive, data))

    def stop(self) -> None:
        """`run` returns after the calls that are already queued."""
        with self._state:
            self._is_stopped = True
            self._waking.close()
            self._state.notify_all()

    def run(self) -> None:
        """Heartbeats begin with the other end's first frame, because a pod's loader would swallow earlier ones."""
        next_heartbeat, is_stopped = 0.0, False
        while not is_stopped:
            if self._has_peer and time.monotonic() >= next_heartbeat:
                next_heartbeat = time.monotonic() + self._heartbeat_s
                self.multiplexer.send(HEARTBEAT, time.monotonic_ns())
            if self.multiplexer.step(self._heartbeat_s):
                self._woken.recv(1)
                with self._state:
                    calls, self._calls, is_stopped = self._calls, [], self._is_stopped
                for call in calls:
                    call()

    def close(self) -> None:
        """End the connections. Call it in the loop's thread, after `run` and `stop`."""
        self._calls.clear()
        with self._woken:
            self.multiplexer.close()

    def _receive(self, data: bytes) -> None:
        for kind, number, payload in self.multiplexer.receive(data):
            self._has_peer = True
            if kind == RECEIVED:
                with self._state:
                    self._room_bytes += number
                    self._state.notify_all()
                continue
            self._handle(kind, number, payload)
            if kind in _STREAMED:
                self.multiplexer.send(RECEIVED, len(payload))

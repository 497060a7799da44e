"""An event loop on epoll or poll, with timers. `selectors` would add a large part of a link's cost per event."""

import contextlib
import heapq
import itertools
import select
import signal
import socket
import time
from collections import deque
from collections.abc import Callable, Sequence

from swarmproof.targets.network.proxy.buffers import Buffers

READ = 1  # EPOLLIN and POLLIN
WRITE = 4  # EPOLLOUT and POLLOUT
MAX_READY = 256  # in one turn, before timers are looked at
LONGEST_WAIT_S = 3600.0


class Loop:
    """Callbacks on sockets get the ready mask (errors and ends have further bits); timers are one-shot.

    Everything runs in the thread of `run`.
    """

    def __init__(self) -> None:
        self.buffers = Buffers()
        self._epoll = select.epoll() if hasattr(select, "epoll") else None
        self._poller = self._epoll or select.poll()
        self._callbacks: dict[int, Callable[[int], None]] = {}
        self._masks: dict[int, int] = {}
        self._timers: list[tuple[float, int, Callable[[], None]]] = []
        self._order = itertools.count()
        self._from_threads: deque[Callable[[], None]] = deque()
        self._stopped = False
        self._awake, self._alarm = socket.socketpair()
        self._awake.setblocking(False)
        self._alarm.setblocking(False)
        self.watch(self._awake, READ, self._empty)

    def stop_on(self, numbers: Sequence[signal.Signals]) -> None:
        """These signals end `run`. Only in the main thread."""
        for number in numbers:
            signal.signal(number, lambda *_: self.stop())
        signal.set_wakeup_fd(self._alarm.fileno())

    def watch(self, sock: socket.socket, mask: int, callback: Callable[[int], None]) -> None:
        """Replace the events that this socket is watched for; 0 for none."""
        descriptor = sock.fileno()
        before = self._masks.get(descriptor, 0)
        if not mask:
            self.forget(sock)
            return
        if mask != before:
            (self._poller.modify if before else self._poller.register)(descriptor, mask)
        self._masks[descriptor], self._callbacks[descriptor] = mask, callback

    def change(self, sock: socket.socket, mask: int) -> None:
        self.watch(sock, mask, self._callbacks[sock.fileno()])

    def forget(self, sock: socket.socket) -> None:
        if self._masks.pop(sock.fileno(), 0):
            del self._callbacks[sock.fileno()]
            self._poller.unregister(sock.fileno())

    def call_at(self, due_s: float, callback: Callable[[], None]) -> None:
        """`due_s` as `time.monotonic` has it. It cannot be taken back: the callback looks whether it still counts."""
        heapq.heappush(self._timers, (due_s, next(self._order), callback))

    def call_from_thread(self, callback: Callable[[], None]) -> None:
        """Have `run` call it soon. May be called from any thread, also after `close`."""
        self._from_threads.append(callback)
        with contextlib.suppress(OSError):
            self.wake()

    def run(self) -> None:
        """Serve until `stop`."""
        epoll, timers, now_s, callbacks = self._epoll, self._timers, time.monotonic, self._callbacks
        while not self._stopped:
            wait_s = min(max(timers[0][0] - now_s(), 0.0), LONGEST_WAIT_S) if timers else LONGEST_WAIT_S
            # Both round up to whole milliseconds, so the loop does not spin before a timer.
            for descriptor, mask in epoll.poll(wait_s, MAX_READY) if epoll else self._poller.poll(wait_s * 1000):
                callback = callbacks.get(descriptor)  # None: an earlier one of this round has closed it
                if callback is not None:
                    callback(mask)
            while timers and timers[0][0] <= now_s():
                heapq.heappop(timers)[2]()

    def stop(self) -> None:
        """End `run`. May be called from any thread."""
        self._stopped = True
        self.wake()

    def wake(self) -> None:
        """Look at the timers now. May be called from any thread."""
        self._alarm.send(b"!")

    def close(self) -> None:
        if self._epoll:
            self._epoll.close()
        self._awake.close()
        self._alarm.close()

    def _empty(self, mask: int) -> None:
        self._awake.recv(4096)
        while self._from_threads:
            self._from_threads.popleft()()

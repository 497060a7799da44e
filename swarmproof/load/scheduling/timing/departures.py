"""A round of the event loop at full throttle: all replies are read, then their tasks go on, then their requests leave.

A server that has answered all it was asked sleeps, and waking it is an interrupt on another processor that the sender
pays for. Sent one by one, every request finds it asleep again. Sent together, after all replies of a round were read,
the first one wakes it and the others find it at work.

A task that waits for its next reply switches straight to the next task whose reply is here, and the last one to the
event loop: switching to the loop and back for each of them costs twice as much.

Where load has a pace, a request goes when it is due, and a task goes on when its reply is read.

The tasks of a round also take each step in turn. A request with cookies, compression and a ledger runs more code than
the processor's caches hold, so this saves about a sixth of its CPU time.
"""

from collections import deque
from time import monotonic_ns
from typing import Any, Final, Protocol
from weakref import WeakKeyDictionary

from gevent import get_hub, getcurrent

# Tasks that go on together: what they touch has to fit into the processor's cache, between reading and sending.
MOST_TOGETHER: Final = 32


class TimedCall(Protocol):
    """A request that is told when it leaves."""

    call_ns: int


class Departures:
    """Of one event loop. Whoever adds to `woken`, `waiting` or `unflushed` calls `soon` unless it `is_due`."""

    def __init__(self, loop: Any) -> None:
        self._run_callback = loop.run_callback
        #: Greenlets whose replies are here. Each is switched to once.
        self.woken: deque[Any] = deque()
        #: Requests: (connection, bytes, call).
        self.waiting: list[tuple[Any, bytes, TimedCall]] = []
        #: Connections that keep their requests in order themselves, and send them in `flush`.
        self.unflushed: list[Any] = []
        self.is_due = False
        #: The event loop's greenlet, while it is in `go_on`.
        self._hub: Any = None

    def soon(self) -> None:
        """All this happens before the loop looks at its descriptors again."""
        self.is_due = True
        self._run_callback(self.go_on)

    def withdraw(self, call: TimedCall) -> None:
        """Forget a request that has ended before leaving, which could otherwise leave on the next connection."""
        self.waiting[:] = [entry for entry in self.waiting if entry[2] is not call]

    def give_way(self) -> None:
        """Let the other tasks of this round reach the same step, while its code is in the processor's caches.

        The event loop does not run meanwhile, so no timeout or stop can intervene. No request leaves later.
        """
        woken = self.woken
        if woken and self._hub is not None and (current := getcurrent()).parent is self._hub:
            woken.append(current)
            try:
                woken.popleft().switch()
            except BaseException:
                if current in woken:
                    woken.remove(current)
                raise

    def go_on(self) -> None:
        woken, self._hub = self.woken, getcurrent()
        try:
            while woken:
                woken.popleft().switch()
        finally:
            self.is_due, self._hub = False, None
            if woken:  # one has raised into the event loop, which tells it: the others' turn is still to come
                self.soon()
            self.leave()

    def leave(self) -> None:
        """Send all requests now."""
        if self.unflushed:
            unflushed, self.unflushed = self.unflushed, []
            for connection in unflushed:
                connection.flush()
        leaving = self.waiting[:]
        self.waiting.clear()
        for connection, data, call in leaving:
            if not connection.is_open:
                continue
            call.call_ns = monotonic_ns()
            if connection.tls_filter is None and not connection.writing:
                send = connection.sock_send
                try:
                    sent = send(data)
                except OSError:
                    sent = 0  # what is wrong will be found by `send`
                if sent < len(data):
                    connection.send(data[sent:])
            else:
                connection.send(data)


_departures: WeakKeyDictionary[Any, Departures] = WeakKeyDictionary()


def departures_of_this_thread() -> Departures:
    """Those of the current hub."""
    hub = get_hub()
    found = _departures.get(hub)
    if found is None:
        found = _departures[hub] = Departures(hub.loop)
    return found

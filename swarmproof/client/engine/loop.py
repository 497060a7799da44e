"""The engine's loop: one greenlet per worker, all connections.

    hub --wakes--> engine: poll(0); for every ready socket: read -> path.renew(), or connection.receive() -> write

The hub watches one descriptor, the engine's own epoll. When anything is ready it switches to the engine's greenlet,
which asks the epoll what it is and serves each socket with one read, one call (check, record, next requests) and one
write. What came as foretold is the business of a fast path (`client.engine.fast_path`), anything else of the connection
itself (parse all, then the same). No greenlet switch, watcher or timer is paid for a request.

It never works longer than TURN_NS before the hub has its turn: heartbeats, the web UI and stops wait that long at
most. Timeouts and lost connections come by the thousand when a server goes: they take as many turns as they need. At
full throttle (closed load without think time) the next reply is never far: there a turn waits a moment for it in the
epoll itself, and spares the way through the hub for each handful of replies. Timeouts are found by a sweep over all
connections several times a second, delays kept in one heap.
"""

import heapq
import os
import ssl
import sys
from collections.abc import Callable
from itertools import count
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

import gevent
from gevent import get_hub

from swarmproof.client.connections.opening import loss, tls_loss
from swarmproof.client.engine.descriptors import RECV_BYTES
from swarmproof.client.engine.readiness import END, READ, WRITE, Readiness, best_readiness
from swarmproof.client.engine.state import Columns
from swarmproof.client.recording.failures import ConnectionLost
from swarmproof.core.open_files import raise_descriptor_limit
from swarmproof.core.units import NS_PER_S
from swarmproof.load.scheduling.timing.due_timer import DueTimer, somebody_is_awaited

if TYPE_CHECKING:
    from swarmproof.client.engine.connection import EngineConnection

    #: How a connection is read (None: by its descriptor), whose it is, whether a short read may have left something.
    _Wire = tuple[Callable[[int], bytes] | None, EngineConnection, bool]

# The longest stretch without the hub's turn, give or take one socket and the sends of one poll. Locust's heartbeats are
# a second apart; the web UI feels prompt below 50 ms; and three milliseconds hold some 400 round trips: the hub's turn
# costs them little.
TURN_NS: Final = 3_000_000
# At full throttle: how long a turn waits for the next reply. The shortest that epoll knows.
LINGER_S: Final = 0.001
# How often timeouts are looked for. So many connections are looked at each time, or a
# quarter of them if that is more: timeouts are late by 0.1 s at most, or by 0.4 s with more connections than that.
# Where many are overdue this takes several turns, half of each: in the other half replies are read.
TICK_S: Final = 0.1
MIN_SWEEP: Final = 200


_yield_processor: Callable[[], None] = getattr(os, "sched_yield", lambda: None)


class Engine:
    """Drives any number of connections of the thread that it was made in."""

    def __init__(self, new_readiness: Callable[[Callable[[], None]], Readiness] = best_readiness) -> None:
        raise_descriptor_limit()
        hub = get_hub()
        self._loop = hub.loop
        self._hub_switch = hub.switch
        self._new_readiness = new_readiness
        self._readiness: Readiness | None = None
        self.columns = Columns()
        self._wires: dict[int, _Wire] = {}
        self._unstamped: set[int] = set()  # those that are read by the clock of this process
        self._paced = 0  # connections that send by the clock
        self._delays: list[tuple[int, int, Callable[[], None]]] = []
        self._serial = count()
        self._alarm: DueTimer | None = None
        self._alarm_ns = 0  # 0: not set
        self._tick_ns = 0
        self._ticker: Any = None
        self._is_waiting = False
        # What the readiness has told of and is not read: the time of a turn was over, or there was more than one read.
        self._left: list[tuple[int, int]] = []
        self._to_sweep: list[_Wire] = []
        self._sweeps_due = 0  # of those, how many before the next tick
        self._soon: Any = None  # a timer
        self._full_turn_in: int | None = None  # the round of the event loop in which a turn took all its time
        self._greenlet: Any = None
        self.longest_turn_ns = 0

    @property
    def greenlet(self) -> Any:
        """In which all connections are served; None before the first."""
        return self._greenlet

    def __len__(self) -> int:
        return len(self._wires)

    # -- connections ---------------------------------------------------------------------------------------------

    def add(
        self,
        connection: EngineConnection,
        fd: int,
        recv: Callable[[int], bytes] | None,
        *,
        leaves_some: bool = False,
        is_stamped: bool = False,
    ) -> None:
        """Serve this open connection from now on. Without `recv` its descriptor is read.

        `leaves_some`: a read that gives little may have left something nevertheless (TLS). `is_stamped`: the kernel
        says when what is read came.
        """
        if self._readiness is None:
            self._start()
        assert self._readiness is not None
        self.columns.reserve(fd)
        self._wires[fd] = (recv, connection, leaves_some)
        if not is_stamped:
            self._unstamped.add(fd)
        self._paced += not connection.at_full_throttle
        self._readiness.add(fd)

    def remove(self, fd: int) -> None:
        """Its socket is about to be closed."""
        wire = self._wires.pop(fd, None)
        self._unstamped.discard(fd)
        if wire is not None and self._readiness is not None:
            self._paced -= not wire[1].at_full_throttle
            self._readiness.remove(fd)
            if not self._wires and not self._delays:
                self._stop()

    def watch_writing(self, fd: int, wanted: bool) -> None:
        """Tell the connection when its socket takes bytes again (`on_writable`)."""
        if self._readiness is not None and fd in self._wires:
            self._readiness.watch_writing(fd, wanted)

    def _start(self) -> None:
        self._readiness = self._new_readiness(self._wake_to_read)
        self._left = []
        self._alarm, self._alarm_ns = DueTimer(self._wake), 0
        self._ticker = self._loop.timer(TICK_S, TICK_S)
        self._ticker.start(self._wake)
        self._tick_ns = monotonic_ns() + int(TICK_S * NS_PER_S)
        if self._greenlet is None or self._greenlet.dead:
            self._greenlet = gevent.spawn(self._run)

    def _stop(self) -> None:
        """Nothing is left to do: hold nothing of the hub's. Called also from within a turn."""
        assert self._readiness is not None
        self._readiness.close()
        self._readiness = None
        self._left = []
        self._to_sweep = []
        self._sweeps_due = 0
        self._ticker.close()
        if self._soon is not None:
            self._soon.close()
            self._soon = None
        if self._alarm is not None:
            self._alarm.close()
            self._alarm = None
        # The greenlet must see that it is not needed any more. By the hub: the caller wants to go on here.
        self._loop.run_callback(self._wake)

    # -- delays ------------------------------------------------------------------------------------------------

    def at(self, due_ns: int, action: Callable[[], None]) -> None:
        """Call `action` at that time (monotonic)."""
        heapq.heappush(self._delays, (due_ns, next(self._serial), action))
        if self._readiness is None:
            self._start()
        if not self._alarm_ns or due_ns < self._alarm_ns:
            self._set_alarm(due_ns)

    def _set_alarm(self, due_ns: int) -> None:
        assert self._alarm is not None
        self._alarm_ns = max(due_ns, 1)
        self._alarm.set(due_ns)

    def _run_delays(self, now_ns: int, deadline_ns: int) -> None:
        delays = self._delays
        while delays and delays[0][0] <= now_ns:
            heapq.heappop(delays)[2]()
            if monotonic_ns() >= deadline_ns:
                break
        if self._readiness is None:
            return
        if delays:
            self._set_alarm(delays[0][0])
            return
        self._alarm_ns = 0
        if not self._wires:
            self._stop()

    # -- turns -------------------------------------------------------------------------------------------------

    def _wake_to_read(self) -> None:
        """What has come can wait, if it is known when it came; a request that is about to be due cannot."""
        if self._unstamped or not somebody_is_awaited():
            self._wake()

    def _wake(self) -> None:
        # While a connection's own code waits for something (a listener of Locust's events that blocks), the engine
        # is not waiting here, and must not be woken there.
        if not self._is_waiting:
            return
        if self._full_turn_in is not None and self._full_turn_in == self._round():
            self._come_back()  # a timer and the readiness may both have called; the others' turn is between two of ours
            return
        self._is_waiting = False
        self._greenlet.switch()

    def _run(self) -> None:
        while self._readiness is not None:
            started_ns = monotonic_ns()
            try:
                self._turn(started_ns)
            except Exception:
                # It counts like an exception that ends a greenlet, but the other connections go on.
                get_hub().handle_error(self, *sys.exc_info())
            spent_ns = monotonic_ns() - started_ns
            self.longest_turn_ns = max(self.longest_turn_ns, spent_ns)
            self._full_turn_in = self._round() if spent_ns >= TURN_NS else None
            if self._readiness is not None:
                if self._left or self._sweeps_due:
                    self._come_back()
                self._is_waiting = True
                self._hub_switch()

    def _round(self) -> int | None:
        """Which round of the event loop this is; None where it does not count them (libuv says -1)."""
        number: int = getattr(self._loop, "iteration", -1)
        return number if number >= 0 else None

    def _come_back(self) -> None:
        """Have another turn soon. A timer, not a callback: gevent runs many of those before it looks at descriptors."""
        if self._soon is not None:
            self._soon.close()
        self._soon = self._loop.timer(0.0)
        self._soon.start(self._wake)

    def _turn(self, now_ns: int) -> None:
        """Serve what is ready, for a bounded time."""
        deadline_ns = now_ns + TURN_NS
        if self._delays:
            if self._delays[0][0] <= now_ns:
                self._run_delays(now_ns, deadline_ns)
            elif self._alarm_ns <= now_ns:  # a timer of milliseconds may ring before its time, and rings once
                self._set_alarm(self._delays[0][0])
        if now_ns >= self._tick_ns:
            self._tick(now_ns)
        if self._sweeps_due:
            self._sweep(now_ns, now_ns + TURN_NS // 2)
        lingers = not self._paced
        is_lingering = False  # not before the first replies: the engine may have been woken for something else
        while self._readiness is not None:
            ready = self._readiness.poll(0)
            if self._left:
                ready, self._left = self._left + ready, []
            if not ready and is_lingering:
                # Whoever shares this processor, perhaps the server itself, goes first: several replies gather
                # meanwhile, and sending them wakes nobody.
                _yield_processor()
                ready = self._readiness.poll(LINGER_S)
            is_lingering = lingers
            if not ready or self._serve_all(ready, deadline_ns):
                return

    def _serve_all(self, ready: list[tuple[int, int]], deadline_ns: int) -> bool:
        """Serve what one poll has told of. Whether the turn is over; what it did not come to is left for the next."""
        wires, paths, dues, read = self._wires, self.columns.fast_paths, self.columns.due, os.read
        sizes = self.columns.sizes
        # What fast paths send goes out together: a server that sleeps is woken once and finds work for a while.
        outgoing: list[tuple[int, bytes]] = []
        rest = iter(ready)
        try:
            for fd, mask in rest:
                path = paths[fd]
                if path is not None and mask == READ:
                    due = dues[fd]
                    limit = len(due) + path.spare_bytes
                    try:
                        data = read(fd, limit)
                    except BlockingIOError:
                        continue
                    except OSError as error:
                        self._send_all(outgoing)
                        wires[fd][1].lose(ConnectionLost(loss(error)))
                    else:
                        now_ns, size = monotonic_ns(), len(data)
                        if 0 < size < limit and (data == due or path.decode(fd, data, 0, None, 0) == (sizes[fd], size)):
                            if out := path.renew(fd, now_ns):
                                outgoing.append((fd, out))
                            else:
                                self._send_all(outgoing)
                                connection: Any = wires[fd][1]
                                connection.answered_unforetold(now_ns)
                            if now_ns >= deadline_ns:
                                return True
                            continue
                        self._send_all(outgoing)
                        if size == limit:
                            self._take_more(wires[fd][1], data)
                        else:
                            self._take(wires[fd][1], data)
                else:
                    if outgoing:
                        self._send_all(outgoing)
                    self._serve(fd, mask)
                if monotonic_ns() >= deadline_ns:
                    return True
        finally:
            self._left += rest
            self._send_all(outgoing)
        return False

    def _send_all(self, outgoing: list[tuple[int, bytes]]) -> None:
        """Send what fast paths have made, before anything is done that might close a connection. Nothing here can."""
        write, call_ns, batch = os.write, self.columns.call_ns, outgoing[:]
        outgoing.clear()
        for fd, out in batch:
            call_ns[fd] = monotonic_ns()
            try:
                sent = write(fd, out)
            except OSError:
                sent = 0  # what is wrong will be found when it is tried again
            if sent != len(out):
                self._wires[fd][1].keep(out[sent:])

    def _serve(self, fd: int, mask: int) -> None:
        """Whatever is ready there."""
        wire = self._wires.get(fd)
        if wire is None:  # closed by an earlier one of this batch
            return
        recv, connection, leaves_some = wire
        if mask & WRITE:
            connection.on_writable()
        if not mask & READ or not connection.is_open:
            return
        try:
            data = os.read(fd, RECV_BYTES) if recv is None else recv(RECV_BYTES)
        except BlockingIOError:
            pass
        except ssl.SSLError as error:
            connection.lose(ConnectionLost(tls_loss(error)))
        except OSError as error:
            connection.lose(ConnectionLost(loss(error)))
        else:
            if data and (mask & END or leaves_some or len(data) == RECV_BYTES):
                self._left.append((fd, mask & ~WRITE))  # there may be more
            self._take(connection, data)

    @staticmethod
    def _take(connection: EngineConnection, data: bytes) -> None:
        if data:
            out = connection.receive(data)
            if out:
                connection.send(out)
        else:
            connection.on_eof()

    def _take_more(self, connection: EngineConnection, data: bytes) -> None:
        """More has come than was due: with all that is behind it, it is for the connection to judge.

        All of it: a second acknowledgement that is read later would look like that of the next request.
        """
        fd, more, failure = connection.descriptor, None, None
        try:
            more = os.read(fd, RECV_BYTES)
        except BlockingIOError:
            pass
        except OSError as error:
            failure = ConnectionLost(loss(error))
        if more is not None:
            self._left.append((fd, READ))  # there may be still more, or the end
        self._take(connection, data + (more or b""))
        if failure is not None:
            connection.lose(failure)

    def _tick(self, now_ns: int) -> None:
        self._tick_ns = now_ns + int(TICK_S * NS_PER_S)
        if not self._to_sweep:
            self._to_sweep = list(self._wires.values())
        self._sweeps_due = min(len(self._to_sweep), max(MIN_SWEEP, len(self._wires) // 4))

    def _sweep(self, now_ns: int, deadline_ns: int) -> None:
        """Look for timeouts, at one connection at least; the next turn goes on where this one stops, and comes soon."""
        while self._sweeps_due:
            self._sweeps_due -= 1
            wire = self._to_sweep.pop()
            connection = wire[1]
            if connection.is_open and connection.is_overdue(now_ns):
                self._read_late(wire)
            if connection.is_open:
                connection.sweep(now_ns)
            if self._sweeps_due and monotonic_ns() >= deadline_ns:
                return

    def _read_late(self, wire: _Wire) -> None:
        """After a pause of this process the reply may be here already, and is not overdue: the engine is."""
        recv, connection, _ = wire
        try:
            data = os.read(connection.descriptor, RECV_BYTES) if recv is None else recv(RECV_BYTES)
        except OSError:
            return  # what is wrong will be found when its turn to be read comes
        self._take(connection, data)


_engines: dict[int, Engine] = {}


def engine_of_this_thread() -> Engine:
    """The one engine of the current hub."""
    hub = get_hub()
    engine = _engines.get(id(hub))
    if engine is None:
        engine = _engines[id(hub)] = Engine()
    return engine

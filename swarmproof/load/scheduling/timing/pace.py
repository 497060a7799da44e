"""Decides when each request of a closed load is due. Response times are measured from then.

A request is due when the script makes it. A user that wakes late has thought for longer, and so has one whose reply
was read late. That lowers the load, which `note_late_waking` records. For example, with a think time of 100 ms:

     ms   event                                                    method       `ready_ns` afterwards
      0   reply A arrives while other users are running
      3   the user's greenlet is resumed                           `returned`     0
      8   the task ends, having parsed the reply for 5 ms          `think`        5
    105   the think time is over, but other users are running
    109   the greenlet is resumed, 4 ms late                                    109
    110   the next task sends request B                            `intended`   110
    130   reply B arrives, after a response time of 20 ms          `returned`   130

The first delay, of 3 ms, is absorbed by the think time, because `think` sleeps until a deadline.

A user without a `wait_time` is meant to have a request in flight at all times. Unless it has paused, its next one is
therefore due when the last reply arrived, plus the time for which the task has computed (see `own_work`). Otherwise a
busy generator could keep most users waiting for their turn, and report the times of a server that few of them reach.

Think time is `wait_time`, `self.wait()`, and every other pause of a task: `gevent.sleep`, an event, or a socket of the
script. gevent reports such pauses to `Pace.pauses`. Our connections wait for replies without passing through that hook,
so it costs a request nothing.

A wait for a connection is never think time. If it happens outside a request, as in `client.connect()`, the task's next
request is due that much earlier (`connecting`).

Greenlets that a task spawns share its client. The timeline is that of the greenlet which used the client last. What
another one has waited for is unknown, so its request or think time counts from the moment that it asks for it.
"""

import contextlib
from collections.abc import Iterator
from time import monotonic_ns
from typing import Any, Final

import gevent
from gevent import get_hub, getcurrent
from greenlet import greenlet as _Greenlet

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.runtime.pauses import pause_watcher, watch_pauses, watch_sleep
from swarmproof.load.locust_adapter.users import think_by_pace
from swarmproof.load.scheduling.timing.own_work import MIN_WORK_NS, work_clock
from swarmproof.load.tracking.own_lateness import own_lateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import note_late_waking

# gevent's timers count milliseconds, so even an idle process wakes a sleeper this late.
_TIMER_NS: Final = 2_000_000
# `_resumed_ns` of a task that is waiting. It is in the future, so no computing is measured.
_NOT_RUNNING: Final = 1 << 62
# The pause after a request that could not be sent. Without it, a user that has no think time would spin.
REFUSED_PAUSE_S: Final = 0.05

_switch: Final = _Greenlet.switch


class Pace:
    """The intended start times of one user, or of one of its lanes."""

    __slots__ = (
        "_greenlet",
        "_has_paused",
        "_is_connecting",
        "_resumed_ns",
        "_sleep_end_ns",
        "_waited_ns",
        "follows_replies",
        "has_yielded",
        "ready_ns",
        "returned_ns",
    )

    def __init__(self, *, follows_replies: bool = False) -> None:
        #: Whether a request that follows a reply without a pause is due from that reply's arrival.
        self.follows_replies = follows_replies
        self._greenlet: Any = None  # the one whose pauses are watched
        self._has_paused = True  # since the last reply
        self._sleep_end_ns = 0  # of the `gevent.sleep` that is going on
        self._resumed_ns = _NOT_RUNNING
        self._is_connecting = False
        self._waited_ns = 0  # see `add_wait`
        #: The intended start of the next request, as far as it is known.
        self.ready_ns = 0
        #: When the last request ended; 0 if it could not be sent.
        self.returned_ns = 0
        #: Whether it has waited for a reply since its last think time, which has let other greenlets run.
        self.has_yielded = False

    def intended(self) -> int:
        """Return the intended start of the request that is about to be sent."""
        if getcurrent() is not self._greenlet:
            self._change_greenlet()
        elif monotonic_ns() - self._resumed_ns > MIN_WORK_NS:
            self._end_work()
        self._resumed_ns = _NOT_RUNNING
        if self._has_paused:
            self._end_pause()
        elif not self.follows_replies:
            if own_lateness.is_saturated:
                note_late_waking(self._greenlet, monotonic_ns() - self.ready_ns)
            self._end_pause()
        return self.ready_ns

    def _change_greenlet(self) -> None:
        self._stop_watching()
        self.watch(getcurrent())

    def pauses(self) -> None:
        """Note that the task begins to wait for something other than a reply. gevent calls this."""
        self._end_work()
        seconds, self._sleep_end_ns = watch_sleep(self._wake), 0
        if seconds is None or getcurrent() is not self._greenlet:
            self._has_paused = True
        elif seconds > 0:  # `sleep(0)` is no think time
            self._has_paused, self._sleep_end_ns = True, monotonic_ns() + int(seconds * NS_PER_S)

    def _wake(self) -> None:
        if own_lateness.is_saturated and self._has_paused and self._sleep_end_ns:
            note_late_waking(self._greenlet, monotonic_ns() - self._sleep_end_ns)
        self._sleep_end_ns = 0
        self._begin_work()

    def _begin_work(self) -> None:
        now_ns = monotonic_ns()
        self._resumed_ns = now_ns if now_ns < work_clock.stale_ns else work_clock.sample()

    def _end_work(self) -> None:
        worked_ns = work_clock.worked_ns(self._resumed_ns)
        self._resumed_ns = _NOT_RUNNING
        if worked_ns:
            self._postpone(worked_ns)

    def _postpone(self, worked_ns: int) -> None:
        """Delay the next intended start by the time that the task has computed."""
        if not self._has_paused:
            self.ready_ns += worked_ns
            recorder.think_ns += worked_ns

    def _end_pause(self) -> None:
        """Count the time since `ready_ns` as think time."""
        ready_ns = monotonic_ns() - self._waited_ns
        self._has_paused, self._waited_ns = False, 0
        if self.ready_ns:
            recorder.think_ns += ready_ns - self.ready_ns
        self.ready_ns = ready_ns

    @contextlib.contextmanager
    def connecting(self) -> Iterator[None]:
        """Surround a wait for connections that is not part of a request. Nested blocks count once."""
        if self._is_connecting:
            yield
            return
        self._is_connecting, began_ns = True, monotonic_ns()
        try:
            yield
        finally:
            self._is_connecting = False
            self.add_wait(monotonic_ns() - began_ns)

    def add_wait(self, waited_ns: int) -> None:
        """Count a wait for the server, which no reply has ended, in the task's next request."""
        self._waited_ns += waited_ns
        self._has_paused = True

    def take_wait_ns(self) -> int:
        """Before a send without a reply: return the wait that `add_wait` must keep for the request after it."""
        waited_ns, self._waited_ns = self._waited_ns, 0
        return waited_ns

    def returned(self, return_ns: int, greenlet: Any = None) -> None:
        """Note the end of a request. A caller that knows the current greenlet passes it, to save a call."""
        self.ready_ns = self.returned_ns = return_ns
        self._has_paused = False
        self.has_yielded = True
        if greenlet is None:
            greenlet = getcurrent()
        if greenlet is not self._greenlet:
            self.watch(greenlet)
        now_ns = monotonic_ns()  # `_begin_work`, inlined: this runs for every request
        self._resumed_ns = now_ns if now_ns < work_clock.stale_ns else work_clock.sample()

    def watch(self, greenlet: Any) -> None:
        """Watch a greenlet's pauses. For another client's pace that watched them, a pause begins now."""
        if isinstance(before := watch_pauses(greenlet, self.pauses), Pace):
            before._stop_watching()
        self._greenlet = greenlet

    def _stop_watching(self) -> None:
        self._greenlet = None
        self._resumed_ns = _NOT_RUNNING
        self._has_paused = True

    def refused(self) -> None:
        """Note a request that could not be sent. It does not make the next one late.

        This sleeps, because a user whose requests all fail at once would otherwise block the event loop.
        """
        gevent.sleep(REFUSED_PAUSE_S)
        self.returned(monotonic_ns())
        self.returned_ns = 0

    def release(self) -> None:
        """In an open load, give back an unused arrival, because the task waits for pushes instead of sending."""

    def begin_row_wait(self) -> None:
        """In an open load, leave the arrivals to the others until `excuse`."""

    def excuse(self, waited_ns: int) -> None:
        """In an open load, keep a wait for a row from making the next requests late."""

    def wait_for_turn(self, is_begun: bool = False) -> bool:
        """In an open load, wait for the next arrival. Returns False if the caller is to think instead.

        `is_begun` marks a wait within a task or sequence, which should be served first.
        """
        return False

    def think(self, seconds: float) -> None:
        """Sleep until `seconds` after `ready_ns`. Even a think time of 0 lets other greenlets run."""
        if getcurrent() is not self._greenlet:
            self._change_greenlet()
        elif monotonic_ns() - self._resumed_ns > MIN_WORK_NS:
            self._end_work()
        self._resumed_ns = _NOT_RUNNING
        if not self.has_yielded or self._has_paused:
            self._waited_ns = 0  # no request has depended on that connection
            self._end_pause()  # the think time does not follow a reply
        if (think_ns := int(seconds * NS_PER_S)) > 0:
            began_ns, self._has_paused = self.ready_ns, True
            self.ready_ns = _sleep_past(began_ns + think_ns)
            self._has_paused = True  # another greenlet may have sent meanwhile
            recorder.think_ns += self.ready_ns - began_ns
        else:
            gevent.sleep(0)
        self.has_yielded = False
        self._begin_work()


def _sleep_past(due_ns: int) -> int:
    """Sleep until `due_ns`, or give the others their turn if that has passed. Returns the time of waking."""
    hub, current, now_ns = get_hub(), getcurrent(), monotonic_ns()
    while True:
        timer = hub.loop.timer(max(due_ns - now_ns, 0) / NS_PER_S)
        try:
            timer.start(current.switch, update=True)
            _switch(hub)  # the hub's own `switch` would report the sleep to the pace that has asked for it
        finally:
            timer.close()
        if (now_ns := monotonic_ns()) >= due_ns:  # libuv's timers may be early
            break
    if now_ns - due_ns > _TIMER_NS:
        own_lateness.note(due_ns, now_ns)
    if own_lateness.is_saturated:
        note_late_waking(current, now_ns - due_ns)
    return now_ns


def pause_openly(current: Any, hub: Any) -> None:
    """As `hub.switch()`, but a task that only waits for one event after another is not inspected each time."""
    pace = pause_watcher(current)
    if type(pace) is Pace and pace._has_paused and pace._resumed_ns == _NOT_RUNNING:
        _switch(hub)
    else:
        hub.switch()


def end_wait() -> int:
    """Note that the current greenlet has abandoned a request, so that its next one is not late. Returns the time."""
    now_ns = monotonic_ns()
    if isinstance(pace := pause_watcher(getcurrent()), Pace):
        pace.returned(now_ns)
    return now_ns


think_by_pace(Pace)

"""The calls that wait for a row in this process, and what ends them other than a row."""

from collections import defaultdict
from collections.abc import Callable
from time import monotonic
from typing import Any, Final, NamedTuple
from weakref import WeakSet

from gevent import getcurrent
from gevent.event import Event
from locust.env import Environment

from swarmproof.load.feeds.queues import activity
from swarmproof.load.feeds.queues.asker import NoRow, PlaceInLine, QueueAsker
from swarmproof.load.feeds.queues.ending import Idle
from swarmproof.load.feeds.sharing import ASK_AGAIN_S
from swarmproof.load.tracking.greenlet_state import greenlet_state

#: A user that is to stop after its task, as in a ramp-down, waits this long for a row.
_DISMISSED_WAITS_S: Final = 1.0


class _Wait(NamedTuple):
    queue: str
    place: PlaceInLine
    began_s: float
    has_timeout: bool


class QueueWaits:
    """Serves one test. `exchange` makes the process send the items of the `askers`."""

    def __init__(self, environment: Environment, exchange: Callable[[], None], *, is_worker: bool) -> None:
        self._environment, self._exchange, self._is_worker = environment, exchange, is_worker
        self.askers: defaultdict[str, QueueAsker] = defaultdict(QueueAsker)
        self._waits: dict[Any, _Wait] = {}  # by greenlet
        self._callers: WeakSet[Any] = WeakSet()
        self._linked: WeakSet[Any] = WeakSet()
        self._version = 0
        self._open_since: dict[str, tuple[int, float]] = {}  # by queue, the open question and when it was first seen

    def note_call(self) -> None:
        """The current greenlet uses a queue during the load."""
        self._version += 1
        self._callers.add(getcurrent())

    def take(self, queue: str, timeout_s: float | None) -> bytes | NoRow:
        asker, woken, greenlet = self.askers[queue], Event(), getcurrent()
        place, has_returned = PlaceInLine(woken.set), False
        self._waits[greenlet] = _Wait(queue, place, monotonic(), timeout_s is not None)
        asker.holders.discard(greenlet)
        asker.join(place)
        try:
            if timeout_s == 0:
                asker.expire(place)
            self._exchange()
            if place.result is None:
                self._wait(asker, place, woken, timeout_s)
            has_returned = True
        finally:
            del self._waits[greenlet]
            self._version += 1
            asker.leave(place, takes_row=has_returned)
            if self._is_worker and has_returned and isinstance(place.result, bytes):
                self._hold(asker, greenlet)
            self._exchange()
        assert place.result is not None
        return place.result

    def _wait(self, asker: QueueAsker, place: PlaceInLine, woken: Event, timeout_s: float | None) -> None:
        if woken.wait(timeout_s):
            return
        asker.expire(place)
        self._exchange()
        if not woken.wait(ASK_AGAIN_S):  # the master does not answer
            asker.release(place, NoRow.TIMED_OUT)

    def _hold(self, asker: QueueAsker, greenlet: Any) -> None:
        """A row counts as held until its user asks again or ends, because its request may not have been sent."""
        asker.holders.add(greenlet)
        if greenlet not in self._linked:
            self._linked.add(greenlet)
            greenlet.rawlink(self._confirm)

    def _confirm(self, greenlet: Any) -> None:
        for asker in self.askers.values():
            asker.holders.discard(greenlet)
        self._exchange()

    def confirm_all(self) -> None:
        for asker in self.askers.values():
            asker.holders.clear()
        self._exchange()

    def idle(self) -> Idle | None:
        """Return the reply to a poll, or None if there is still work. A user with a timeout may put a row after it."""
        waiting = {
            greenlet: wait
            for greenlet, wait in self._waits.items()
            if wait.place.result is None and not wait.has_timeout
        }
        if not activity.is_idle(self._environment, waiting, self._callers):
            return None
        users = activity.users_by_greenlet(self._environment)
        waits = {(wait.queue, activity.class_name_of(users.get(greenlet))) for greenlet, wait in waiting.items()}
        return Idle(self._version, sorted(waits), activity.unstarted_groups(self._environment))

    def end(self, queue: str, version: int, user_class: str | None) -> None:
        if version != self._version:
            return
        users = activity.users_by_greenlet(self._environment)
        for greenlet, wait in self._waits.items():
            is_meant = user_class in (None, activity.class_name_of(users.get(greenlet)))
            if wait.queue == queue and is_meant and not wait.has_timeout:
                self.askers[queue].release(wait.place, NoRow.ENDED)

    def time_out_all(self) -> None:
        for wait in self._waits.values():
            self.askers[wait.queue].release(wait.place, NoRow.TIMED_OUT)

    def stop_all(self) -> None:
        for greenlet in self._waits:
            self._stop(greenlet)

    def stop_dismissed(self) -> None:
        """A spare user would otherwise stay for the whole stop timeout."""
        since_s = monotonic() - _DISMISSED_WAITS_S
        if long := [greenlet for greenlet, wait in self._waits.items() if wait.began_s < since_s]:
            users = activity.users_by_greenlet(self._environment)
            for greenlet in long:
                if greenlet in users and activity.is_dismissed(self._environment, users[greenlet]):
                    self._stop(greenlet)

    def repeat_old_questions(self) -> None:
        now_s = monotonic()
        for queue, asker in list(self.askers.items()):
            number, since_s = self._open_since.get(queue, (0, 0.0))
            if asker.open_question != number:
                self._open_since[queue] = asker.open_question, now_s
            elif number and now_s > since_s + ASK_AGAIN_S:
                self._open_since[queue] = number, now_s
                asker.repeat_question()
                self._exchange()

    def _stop(self, greenlet: Any) -> None:
        wait = self._waits[greenlet]
        if wait.place.result is None:
            greenlet_state(greenlet).was_told_to_stop = True
            self.askers[wait.queue].release(wait.place, NoRow.STOPPED)

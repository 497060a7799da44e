"""Runs the visits of a class with `fresh_session=True`.

What Locust and the scheduler count, start and stop as a user of such a class is a *slot*, which has no client:

    slot      wait for a start | __init__ |                          | close | think | wait for a start ...
    visitor                               | on_start, task, on_stop |

Each visitor is started like any other user, in a new greenlet, so it inherits no thread-local state either. The task
loop (`task_starts`) decides where its task ends.
"""

import contextlib
import logging
import sys
from collections.abc import Callable
from time import monotonic_ns
from typing import Any, Protocol

import gevent
from gevent import GreenletExit, get_hub, getcurrent
from gevent.pool import Group
from locust import User
from locust.env import Environment
from locust.exception import StopTest, StopUser
from locust.runners import Runner, locust_exception_handler

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.stop_requests import report_stop_test
from swarmproof.load.locust_adapter.task_starts import current_gate, has_fresh_sessions
from swarmproof.load.locust_adapter.users import RUNNING, STOPPING, WAITING, unwrap_on_stop, wrap_on_stop
from swarmproof.load.locust_adapter.visits.leftovers import VisitorLeftovers
from swarmproof.load.locust_adapter.visits.whole_runs import begin_run, end_visit
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import VisitSlot, greenlet_state
from swarmproof.load.tracking.own_lateness import LateWaking, own_lateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.scheduled_tasks import GreenletSchedule
from swarmproof.load.tracking.user_life import UserLife, count_think_time, fail_visit, life_of

logger = logging.getLogger(__name__)


class VisitOver(StopUser):
    """Stops a visitor after its task."""


class VisitObserver(Protocol):
    def note_early_end(self, visitor: Any, life: UserLife, error: BaseException | None) -> None:
        """The script has ended a visit with this exception. `visitor` is None if it could not be created."""

    def is_awaited(self, greenlet: Any) -> bool:
        """Whether a visit lasts until this greenlet, which it has started, ends."""


class _Visit(GreenletSchedule):
    """The gate of a visitor. Its only task has begun before `on_start`."""

    def __init__(self) -> None:
        super().__init__(has_load=True)
        self.leftovers = VisitorLeftovers()
        self.is_in_task = True
        self.is_complete = self.is_stopping = False
        #: The exception that stopped the visitor was the end of a feed, which all later visitors would meet too.
        self.lacks_row = False
        #: The visitor was stopped while it waited for a queue's row.
        self.has_awaited_row = False
        #: The user or task set whose `wait_time` follows the visit.
        self.thinker: Any = None

    def wait_for_start(self, is_begun: bool = False) -> None:
        self.wait_for_checks()  # before `on_stop` logs out
        raise VisitOver

    def wait_for_checks(self) -> None:
        if VisitorSlot.observer is not None:
            was_complete, self.is_complete = self.is_complete, False
            self.leftovers.wait_for(VisitorSlot.observer.is_awaited)
            self.is_complete = was_complete

    def note_end(self, is_cut_off: bool = False) -> None:
        self.is_complete = not is_cut_off

    def skip_think_time(self, task_set: Any) -> None:
        self.thinker = task_set


class _Visitors(Group):  # type: ignore[misc]
    """The `group` of a slot's visitors."""


class VisitorSlot:
    """Runs one visit after another."""

    observer: VisitObserver | None = None

    def __init__(self, user_class: Any, environment: Environment) -> None:
        self._class, self._environment, self._visitors = user_class, environment, _Visitors()
        #: Locust identifies users by their class. The constructor is not called, because it may connect.
        self.placeholder: Any = object.__new__(user_class)
        attributes = {"environment": environment, "_state": None, "_greenlet": None}
        vars(self.placeholder).update(attributes | {"start": self._start, "run": self._run, "stop": self._stop})
        #: None between visits.
        self.visitor: Any = None
        self.last_visit_ns = 0
        #: Is called when the slot ends.
        self.on_end: Callable[[], None] = lambda: None
        self._is_killed = False
        self._visit: _Visit

    def _start(self, group: Group) -> Any:
        greenlet = User.start(self.placeholder, group)
        greenlet_state(greenlet).slot = self
        greenlet.rawlink(self._disown)
        greenlet.link_exception(locust_exception_handler(self._environment))  # for a constructor's `StopTest`
        return greenlet

    def _stop(self, force: bool = False) -> bool:
        return bool(User.stop(self.placeholder, force))

    def _disown(self, _: Any) -> None:
        with contextlib.suppress(TypeError):  # the class's own `__del__` would miss its attributes
            patches.replace(self.placeholder, "__class__", User)

    def _run(self) -> None:
        placeholder = self.placeholder
        placeholder._state = RUNNING
        try:
            gate = current_gate(placeholder) or GreenletSchedule(keeps_think_time=True, has_load=True)
            while placeholder._state != STOPPING:
                think_s = self._serve(gate)
                if self._visit.lacks_row and gate.keeps_think_time:  # without a rate, it would spin
                    break
                if gate.keeps_think_time and placeholder._state != STOPPING:
                    self._sleep(think_s)
        except StopUser:
            pass
        finally:
            self.on_end()

    def _sleep(self, seconds: float) -> None:
        """It has the name of Locust's method, by which `is_between_tasks` recognizes think time."""
        count_think_time(seconds)
        self.placeholder._state = WAITING
        began_ns = monotonic_ns()
        gevent.sleep(seconds)
        if own_lateness.is_saturated and seconds > 0:  # pacing makes up for nothing, because each visitor is new
            LateWaking(self._class.__name__).add(monotonic_ns() - began_ns - int(seconds * NS_PER_S))
        self.placeholder._state = RUNNING

    def _serve(self, gate: GreenletSchedule) -> float:
        """Run the next visit, and return the think time after it."""
        gate.begin_task()
        visit = self._visit = _Visit()
        state = greenlet_state(getcurrent())
        slot_life = state.life
        if slot_life is not None:
            slot_life.tasks += 1
            recorder.evidence.load.classes[slot_life.class_name].count_visit()
            state.life = UserLife(slot_life.class_name, slot_life.task_runs, slot_life.service, is_intact_visit=True)
        life, run = state.life, None if slot_life is None else begin_run(slot_life)
        try:
            if (visitor := self._new_visitor()) is None:
                return 0.0
            self._run_visitor(visitor)
            visit.wait_for_checks()
            thinker = visit.thinker
            return thinker.wait_time() if gate.keeps_think_time and thinker is not None and thinker.wait_time else 0.0
        except GreenletExit:
            self._is_killed = True
            self._stop_visitor()
            raise
        finally:
            visitor, self.visitor, visit.thinker = self.visitor, None, None
            if visitor is not None:
                unwrap_on_stop(visitor)
                visit.leftovers.remove(visitor)
            is_cut_off = self._is_killed and not (visit.is_complete or visit.has_awaited_row)
            if life is not None and run is not None:
                run.lacks_row = visit.has_awaited_row
                end_visit(run, life, self._class, is_cut_off=is_cut_off)
            if slot_life is not None:
                slot_life.service.stop_listening(monotonic_ns())
                is_last = visit.lacks_row and gate.keeps_think_time
                if is_last and life is not None and life.lacks_returning_row and life.failure:  # the slot is missing
                    slot_life.failure = life.failure._replace(at_ns=monotonic_ns())
            state.life, state.task_part, self.last_visit_ns = slot_life, None, monotonic_ns()
            gate.end_task(is_cut_off=is_cut_off)

    def _new_visitor(self) -> Any:
        try:
            return self._class(self._environment)
        except StopTest as error:
            if report_stop_test(error):
                raise StopUser from None
            raise
        except Exception as error:
            if not isinstance(error, StopUser):
                logger.exception("%s", error)
            self._note_stop(None, error)
            return None

    def _run_visitor(self, visitor: Any) -> None:
        part = greenlet_state(getcurrent()).task_part
        if part and part.task.lateness_ns:  # a busy event loop also delays the first turn of the visitor's greenlet
            get_hub().loop.run_callback(part.task.add_delay, monotonic_ns())
        wrap_on_stop(visitor, self._on_stop)
        visitor.start(self._visitors)
        self.visitor, greenlet = visitor, visitor.greenlet
        state = greenlet_state(greenlet)
        state.gate, state.is_enrolled, state.slot = self._visit, True, self
        greenlet.join()
        self._note_stop(visitor, greenlet.exception)  # after an exception in `on_start`, Locust calls no `on_stop`

    def _on_stop(self, on_stop: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        if isinstance(error := sys.exception(), StopUser | StopTest | GreenletExit):  # a task may also call it
            self._note_stop(self.visitor, error)
        if self._is_killed and (life := life_of(getcurrent())):
            life.service.close(monotonic_ns())
        return on_stop(*arguments, **named)

    def _note_stop(self, visitor: Any, error: BaseException | None) -> None:
        visit = self._visit
        if error is not None and not isinstance(error, StopUser | StopTest | GreenletExit):
            fail_visit()
        visit.has_awaited_row |= exception_state(error).has_ended_queue_wait
        if not (visit.is_stopping or self._is_killed or isinstance(error, VisitOver)):
            visit.thinker = visitor
            visit.lacks_row = isinstance(error, StopUser) and isinstance(error, StopIteration)
            if self.observer is not None and not visit.has_awaited_row and (life := life_of(getcurrent())):
                self.observer.note_early_end(visitor, life, error)
        visit.is_stopping = True

    def _stop_visitor(self) -> None:
        """As for any user, the first kill leaves time for `on_stop`, and the second does not."""
        if (visitor := self.visitor) is not None:
            try:
                if not self._visit.is_stopping:
                    visitor.stop(force=True)
                visitor.greenlet.join()
            finally:
                visitor.greenlet.kill(block=False)


def new_user(user_class: Any, environment: Environment) -> Any:
    """Return a user that is ready for `start`. With fresh sessions it is the placeholder of a slot."""
    if has_fresh_sessions(user_class.__name__):
        return VisitorSlot(user_class, environment).placeholder
    return user_class(environment)


def is_visitor(user: User) -> bool:
    return isinstance(vars(user).get("_group"), _Visitors)


def slot_of(greenlet: Any) -> VisitSlot | None:
    """Return the slot that this greenlet runs, or whose visitor it runs."""
    return greenlet_state(greenlet).slot


@patches.around(Runner, "spawn_users")
def _spawn_slots(
    spawn: patches.Function, runner: Runner, user_classes_spawn_count: dict[str, int], wait: bool = False
) -> Any:
    counts, placeholders = dict(user_classes_spawn_count), []
    for name in filter(has_fresh_sessions, user_classes_spawn_count):
        for _ in range(counts.pop(name)):
            placeholders.append(new_user(runner.user_classes_by_name[name], runner.environment))
            placeholders[-1].start(runner.user_greenlets)
    return placeholders + spawn(runner, counts, wait)

"""Starts and stops the users of a class with a `Load` in one process, one for each seat at most.

They run in the runner's group, so Locust counts them, and stops them with the test.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

import gevent
from gevent import get_hub, getcurrent
from gevent.pool import Group
from locust.env import Environment
from locust.exception import StopTest

from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.stop_requests import report_stop_test
from swarmproof.load.locust_adapter.users import WAITING, state_of
from swarmproof.load.locust_adapter.visits.slots import new_user
from swarmproof.load.scheduling.gate import Gate
from swarmproof.load.scheduling.messages import ON_STOP_S
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.records.loads.profile import LoadGroup


@dataclass(slots=True)
class _Occupant:
    gate: Gate
    #: The greenlet that constructs the user, and then the user's.
    greenlet: Any = None
    stopper: Any = None


class UserPool:
    """`on_leave` gets the gate of each user that has ended. It must not block."""

    def __init__(self, environment: Environment, group: LoadGroup, on_leave: Callable[[Gate], None]) -> None:
        self._environment, self._on_leave = environment, on_leave
        self._class_name, self._stop_timeout_s = group.name, group.stop_timeout_s
        self.seats: set[int] = set()
        #: Those of `seats` that have no user.
        self.empty: set[int] = set()
        self.peak = 0
        self._occupants: dict[int, _Occupant] = {}
        self._by_greenlet: dict[Any, _Occupant] = {}
        self._helpers = Group()
        self._is_closed = self._has_given_up = False

    @property
    def occupied(self) -> list[int]:
        return list(self._occupants)

    @property
    def is_starting(self) -> bool:
        """Whether a user is being constructed."""
        return any(occupant.greenlet in self._helpers for occupant in self._occupants.values())

    def current_gate(self) -> Gate | None:
        occupant = self._by_greenlet.get(getcurrent())
        return occupant.gate if occupant else None

    def set_seats(self, seats: Iterable[int]) -> set[int]:
        """Retire the users of all other seats, and return the seats that are new."""
        before, self.seats = self.seats, set(() if self._has_given_up else seats)
        if self.seats != before:
            self.empty = self.seats - self._occupants.keys()
            for seat in before - self.seats:
                self.retire(seat)
        return self.seats - before

    def give_up_seats(self) -> None:
        """Retire all users, and accept no seat from orders that are still on their way."""
        self._has_given_up = True
        self.set_seats(())

    def add(self, seat: int, gate: Gate) -> None:
        """Start a user in an empty seat. This does not block, although the user's constructor may."""
        self.empty.discard(seat)
        gate.seat = seat
        occupant = self._occupants[seat] = _Occupant(gate)
        self.peak = max(self.peak, len(self._occupants))
        self._follow(occupant, self._helpers.spawn(self._start, occupant))

    def retire(self, seat: int) -> None:
        """End the user of a seat, if it has one, after its current task."""
        if (occupant := self._occupants.get(seat)) and not occupant.stopper and not self._is_closed:
            occupant.gate.is_retiring = True
            occupant.stopper = self._helpers.spawn(self._stop, occupant)

    def dismiss(self, seat: int) -> None:
        """As `retire`, but the task may take any time. Call `retire` when it has ended."""
        if (occupant := self._occupants.get(seat)) and not occupant.gate.started_ns:
            self.retire(seat)

    def keep(self, seat: int) -> None:
        """Undo `retire`, if the user is still in its task."""
        if (occupant := self._occupants.get(seat)) and occupant.stopper and not occupant.gate.is_leaving:
            occupant.stopper.kill(block=False)
            occupant.gate.is_retiring, occupant.stopper = False, None

    def close(self) -> None:
        """Leave the remaining users to Locust."""
        self._is_closed = True
        self._helpers.kill(block=False)

    def _start(self, occupant: _Occupant) -> None:
        environment = self._environment
        greenlet_state(getcurrent()).life = None  # the constructor does not work for the user whose task has just ended
        try:
            user = occupant.gate.user = new_user(environment.user_classes_by_name[self._class_name], environment)
        except StopTest as error:
            if report_stop_test(error):
                return
            raise
        if not self._is_closed:
            user.start(runner_of(environment).user_greenlets)
            del self._by_greenlet[occupant.greenlet]
            self._follow(occupant, user.greenlet)

    def _follow(self, occupant: _Occupant, greenlet: Any) -> None:
        occupant.greenlet, self._by_greenlet[greenlet] = greenlet, occupant
        greenlet_state(greenlet).pool_gate = occupant.gate
        greenlet.rawlink(self._vacate)

    def _stop(self, occupant: _Occupant) -> None:
        gate = occupant.gate
        is_thinking = gate.has_run_task and not (gate.started_ns or gate.is_asleep) and state_of(gate.user) == WAITING
        if not is_thinking:
            gate.wake_soon()
            gevent.sleep(self._stop_timeout_s)
        get_hub().loop.run_callback(_interrupt, occupant)
        gevent.sleep(ON_STOP_S)
        occupant.greenlet.kill(block=False)
        self._vacate(occupant.greenlet)  # even if the script swallows GreenletExit

    def _vacate(self, greenlet: Any) -> None:
        if (occupant := self._by_greenlet.pop(greenlet, None)) is None:
            return
        gate = occupant.gate
        gate.note_end(is_cut_off=True)
        del self._occupants[gate.seat]
        if gate.seat in self.seats:
            self.empty.add(gate.seat)
        if occupant.stopper:
            occupant.stopper.kill(block=False)
        if greenlet.dead:
            gate.user = None  # this reference cycle would keep the user's sockets open
        self._on_leave(gate)


def _interrupt(occupant: _Occupant) -> None:
    """Decide in the event loop: a queued kill could arrive after the user has gone on to its `on_stop`."""
    gate, greenlet = occupant.gate, occupant.greenlet
    if gate.is_retiring and not (gate.is_leaving or greenlet.dead):
        gate.is_leaving = greenlet_state(greenlet).was_told_to_stop = True
        greenlet.throw()

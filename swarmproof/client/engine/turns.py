"""Whose turn it is: when a free slot of a connection may send its next request.

A connection has as many slots as `--depth` says. A slot is free when its request has ended; `freed` then says
which requests may go at once (each by the time that it was meant to go) and keeps the others until their time
comes, when it calls `connection.go`.

Closed load: a slot's next request is meant to go when it wakes from its think time, or without one when the last has
ended (see `scheduling.timing.pace`). Open load: when the next arrival of the schedule is due, whether or not a slot is
free then.
"""

from collections.abc import Callable
from functools import partial
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Protocol

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.users import never_thinks, paced_wait, pacing_s
from swarmproof.load.scheduling.timing.arrival_queue import ARRIVAL_QUEUE
from swarmproof.load.tracking.own_lateness import LateWaking, own_lateness
from swarmproof.load.tracking.recorder import recorder

if TYPE_CHECKING:
    from locust import User

    from swarmproof.client.engine.connection import EngineConnection
    from swarmproof.client.engine.loop import Engine


class Turns(Protocol):
    """Decides when free slots send."""

    #: Every freed slot may go at once, meant to go when it was freed: the connection need not ask.
    instant: bool

    def first(self, connection: EngineConnection, slots: int, now_ns: int) -> list[int]:
        """As `freed`, for the slots of a user that begins: nobody thinks before the first request."""

    def freed(self, connection: EngineConnection, slots: int, now_ns: int) -> list[int]:
        """`slots` have become free at `now_ns`. The times at which the requests that may go now were meant to go."""

    def stopped(self, connection: EngineConnection, unsent: int) -> None:
        """The user is stopped: its slots wait no longer, and `unsent` requests that might have gone did not."""


class ClosedTurns:
    """Think times: `wait_time` as Locust has it, a function of the user that gives seconds."""

    def __init__(self, engine: Engine, user: User) -> None:
        self.instant = never_thinks(type(user))
        self._engine, self._user = engine, user
        self._think_s: Callable[[], float] = user.wait_time
        self._waking = LateWaking(type(user).__name__, pacing_s(user), paced_wait(user))

    def first(self, connection: EngineConnection, slots: int, now_ns: int) -> list[int]:
        return [now_ns] * slots

    def freed(self, connection: EngineConnection, slots: int, now_ns: int) -> list[int]:
        if self.instant:
            return [now_ns] * slots
        at_once = []
        for _ in range(slots):
            think_s = self._think_s()
            if own_lateness.is_saturated:
                self._waking.begin_think_time(paced_wait(self._user))
            if think_s > 0:
                due_ns = now_ns + int(think_s * NS_PER_S)
                recorder.think_ns += due_ns - now_ns
                self._engine.at(due_ns, partial(self._go, connection, due_ns))
            else:
                at_once.append(self._wake(connection, now_ns))
        return at_once

    def _go(self, connection: EngineConnection, due_ns: int) -> None:
        connection.go([(self._wake(connection, due_ns), None)])

    def _wake(self, connection: EngineConnection, due_ns: int) -> int:
        """End a think time that should have ended at `due_ns`. Returns the time."""
        now_ns = monotonic_ns()
        recorder.think_ns += now_ns - due_ns
        if own_lateness.is_saturated:
            self._waking.add(now_ns - due_ns, connection.slots.depth)
        return now_ns

    def stopped(self, connection: EngineConnection, unsent: int) -> None:
        pass  # whoever still thinks is not heard any more (`EngineConnection.go`)


class OpenTurns:
    """Arrivals of the process's open load, to whichever slot is free; to the one that waits longest if several are."""

    instant = False

    def __init__(self, load: Any) -> None:
        self._load = load
        self._waiting: dict[EngineConnection, set[Any]] = {}

    def freed(self, connection: EngineConnection, slots: int, now_ns: int) -> list[int]:
        due: list[int] = self._load.take(slots)
        waiting = self._waiting.setdefault(connection, set())
        for _ in range(slots - len(due)):
            self._stand_in_line(connection, waiting)
        return due

    first = freed

    def _stand_in_line(self, connection: EngineConnection, waiting: set[Any]) -> None:
        def go(due_ns: int) -> None:
            waiting.discard(turn)
            connection.go([(due_ns, None)])

        turn = self._load.when_due(go)
        waiting.add(turn)

    def stopped(self, connection: EngineConnection, unsent: int) -> None:
        for turn in self._waiting.pop(connection, ()):
            self._load.withdraw(turn)
        if unsent:
            self._load.give_back(unsent)


def turns_of(engine: Engine, user: User) -> Turns:
    """The open load of the user's run if it has one, or what its `wait_time` asks for."""
    load = ARRIVAL_QUEUE.get(user.environment)
    if load is not None:
        return OpenTurns(load)
    return ClosedTurns(engine, user)

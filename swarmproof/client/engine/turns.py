"""Whose turn it is: when a free slot of a connection may send its next request.

A connection has as many slots as `--depth` says. A slot is free when its request has ended; `freed` then says
which requests may go at once (each by the time that it was meant to go) and keeps the others until their time
comes, when it calls `connection.go`.

Closed load: a slot's next request is meant to go when the last has ended and the think time is over. Open load:
when the next arrival of the schedule is due (`swarmproof.load.scheduling`), whether or not a slot is free then.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.users import never_thinks
from swarmproof.load.scheduling.timing.arrival_queue import ARRIVAL_QUEUE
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

    def __init__(self, engine: Engine, think_s: Callable[[], float], instant: bool) -> None:
        self.instant = instant
        self._engine = engine
        self._think_s = think_s

    def first(self, connection: EngineConnection, slots: int, now_ns: int) -> list[int]:
        return [now_ns] * slots

    def freed(self, connection: EngineConnection, slots: int, now_ns: int) -> list[int]:
        if self.instant:
            return [now_ns] * slots
        at_once = []
        for _ in range(slots):
            think_ns = int(self._think_s() * NS_PER_S)
            if think_ns <= 0:
                at_once.append(now_ns)
            else:
                recorder.think_ns += think_ns
                self._engine.at(now_ns + think_ns, _Later(connection, now_ns + think_ns))
        return at_once

    def stopped(self, connection: EngineConnection, unsent: int) -> None:
        pass  # whoever still thinks is not heard any more (`EngineConnection.go`)


class _Later:
    __slots__ = ("_connection", "_due_ns")

    def __init__(self, connection: EngineConnection, due_ns: int) -> None:
        self._connection = connection
        self._due_ns = due_ns

    def __call__(self) -> None:
        self._connection.go([(self._due_ns, None)])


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
    return ClosedTurns(engine, user.wait_time, instant=never_thinks(type(user)))

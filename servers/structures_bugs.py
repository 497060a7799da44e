"""Servers of structures that break what they promise: now and then, or when two clients meet."""

import time
from collections.abc import Mapping
from typing import Any, ClassVar, Final

import gevent

from swarmproof.servers.structures_state import Answer, Refused, Steps, Structures, Texts, take

# One operation in so many goes wrong.
EVERY: Final = 100
# Between the steps of what must be done in one.
PAUSE_S: Final = 0.002
# Where the tokens of the second node begin.
SECOND_RANGE: Final = 1_000_000


class InSteps(Structures):
    """Where an operation pauses, others come between."""

    def handle(self, operation: str, arguments: tuple[Any, ...], answer: Answer) -> None:
        gevent.spawn(super().handle, operation, arguments, answer)


class ReadCommitted(InSteps):
    """A transaction sees what others commit while it is under way."""

    from_snapshot: ClassVar[bool] = False

    def transaction(self, steps: Steps) -> list[str | None]:
        seen = {key: self.texts[key] for _, key, _ in steps if key in self.texts}
        written: Texts = {}
        read: list[str | None] = []
        for step in steps:
            gevent.sleep(PAUSE_S)
            key = step[1]
            if not self.from_snapshot and key not in written and key in self.texts:
                seen[key] = self.texts[key]
            read += take(step, written, seen)
        if any(self.texts.get(key) != seen.get(key) for key in written):
            raise Refused("another transaction has changed the same key")
        self.commit(read, written)
        return read


class SnapshotIsolation(ReadCommitted):
    """A transaction sees what was there when it began; only those that change the same key exclude each other."""

    from_snapshot = True


class RefusedButDone(Structures):
    """One transaction in a hundred is refused after it was done."""

    transactions = 0

    def transaction(self, steps: Steps) -> list[str | None]:
        read = super().transaction(steps)
        self.transactions += 1
        if self.transactions % EVERY == 0:
            raise Refused("the transaction was aborted")
        return read


class LostMessage(Structures):
    """One message in a hundred is acknowledged and forgotten."""

    sent = 0

    def send(self, queue: str, message: str) -> None:
        self.sent += 1
        if self.sent % EVERY:
            super().send(queue, message)


class MessageTwice(Structures):
    """One message in a hundred is given to two consumers: allowed where messages are delivered at least once."""

    received = 0

    def receive(self, queue: str) -> str | None:
        message = super().receive(queue)
        self.received += message is not None
        if message is not None and self.received % EVERY == 0:
            self.send(queue, message)
        return message


class NewestFirst(Structures):
    """One consumer in a hundred gets the newest message instead of the oldest."""

    received = 0

    def receive(self, queue: str) -> str | None:
        self.received += 1
        if self.received % EVERY == 0:
            self.queues[queue].rotate(1)
        return super().receive(queue)


class LostElement(Structures):
    """One element in a hundred is acknowledged and forgotten."""

    added = 0

    def add(self, name: str, element: int) -> None:
        self.added += 1
        if self.added % EVERY:
            super().add(name, element)


class StaleMembers(Structures):
    """One read of a set in a hundred lacks an element, which later reads have again."""

    reads = 0

    def members(self, name: str) -> list[int]:
        self.reads += 1
        elements = super().members(name)
        return elements if self.reads % EVERY else elements[:-1]


class CountedTwice(Structures):
    """One number in a hundred is added to its counter twice."""

    added = 0

    def increment(self, counter: str, by: int) -> None:
        self.added += 1
        super().increment(counter, by if self.added % EVERY else 2 * by)


class LostIncrement(InSteps):
    """Of two clients that add to a counter at the same time, one adds nothing."""

    def increment(self, counter: str, by: int) -> None:
        before = self.counters[counter]
        gevent.sleep(PAUSE_S)
        self.counters[counter] = before + by


class HeldByTwo(Structures):
    """One client in a hundred gets a lock that another one holds."""

    asked = 0

    def acquire(self, name: str, lease_ms: int) -> int | None:
        self.asked += 1
        if self.asked % EVERY == 0:
            self.locks[name].until_s = 0.0
        return super().acquire(name, lease_ms)


class TokenTwice(Structures):
    """Who takes a lock over when its lease has run out gets the same token."""

    def acquire(self, name: str, lease_ms: int) -> int | None:
        lock = self.locks[name]
        ran_out = 0 < lock.until_s <= time.monotonic()
        token = super().acquire(name, lease_ms)
        if ran_out and token is not None:
            lock.token = token = token - 1
        return token


class FallingToken(Structures):
    """Tokens come from two ranges in turn, as of two nodes that do not know of each other."""

    grants = 0

    def acquire(self, name: str, lease_ms: int) -> int | None:
        if super().acquire(name, lease_ms) is None:
            return None
        self.grants += 1
        self.locks[name].token = self.grants + self.grants % 2 * SECOND_RANGE
        return self.locks[name].token


class OldTokenAccepted(Structures):
    """What a lock protects takes writes with any token."""

    def guarded_write(self, name: str, token: int) -> bool:
        return True


BUGS: Final[Mapping[str, type[Structures]]] = {
    "read-committed": ReadCommitted,
    "snapshot-isolation": SnapshotIsolation,
    "refused-but-done": RefusedButDone,
    "lost-message": LostMessage,
    "message-twice": MessageTwice,
    "newest-first": NewestFirst,
    "lost-element": LostElement,
    "stale-members": StaleMembers,
    "counted-twice": CountedTwice,
    "lost-increment": LostIncrement,
    "held-by-two": HeldByTwo,
    "token-twice": TokenTwice,
    "falling-token": FallingToken,
    "old-token-accepted": OldTokenAccepted,
}

"""Locks are taken, held for a moment, and given back: nobody else may have them meanwhile.

Few users would hardly ever meet at a lock by chance. So now and then a holder waits until another has asked for it.

Where locks have fencing tokens, their holder also writes to what the lock protects. Now and then it is late, as if it
had been paused, and writes when somebody else has already done so. That must be refused. A late
holder sends nothing, so another user must be left to keep the load going, and another lock if there are several.
"""

import random
from collections.abc import Sequence
from time import monotonic
from typing import TYPE_CHECKING, Any, ClassVar, Final
from weakref import WeakSet

import gevent
from gevent.event import Event

from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.workloads.base import Workload

if TYPE_CHECKING:
    from swarmproof.users.store.base import StoreBaseUser

#: How long a lock is held, and how long one waits after it was taken.
HOLD_S: Final = 0.005
#: One holder in so many is late, if somebody else gets the lock within this time.
LATE_ONE_IN: Final = 20
LATE_WITHIN_S: Final = 3.0
#: How long a holder waits for another user to ask for its lock, and the pause before the next holder does so.
_CONTEND_S: Final = 0.5


class _Contention:
    """The one lock of this process whose holder is waiting for another user's acquire."""

    def __init__(self) -> None:
        self.name: str | None = None
        self.answered = Event()
        self._next_at = 0.0

    def invite(self, name: str) -> None:
        if self.name is not None or monotonic() < self._next_at:
            return
        self.name = name
        self.answered.clear()
        try:
            self.answered.wait(_CONTEND_S)
        finally:
            self.name, self._next_at = None, monotonic() + _CONTEND_S


class Lock(Workload):
    """Of `--keys` half are locks, which all users share."""

    needs: ClassVar = ("acquire", "release")
    tasks: ClassVar = {"hold": 1}
    #: By lock the token with which somebody wrote last.
    written: ClassVar[dict[str, Any]] = {}
    _contention: ClassVar = _Contention()
    #: The greenlets that take locks in this process, and the lock of each that is late.
    _takers: ClassVar[WeakSet[Any]] = WeakSet()
    _late: ClassVar[dict[Any, str]] = {}

    def __init__(self, user: StoreBaseUser) -> None:
        super().__init__(user)
        self._can_write = "guarded_write" in user.methods_at(user.address(user.environment)[0])

    def hold(self, client: StoreClient) -> None:
        """Take a lock; who finds it taken tries another time."""
        self._takers.add(gevent.getcurrent())
        invited = self._contention.name
        name = invited or self.user.keys.register_key()
        answer = client.acquire(name)
        if invited:
            self._contention.answered.set()
        if answer is None or not answer.done:
            gevent.sleep(random.uniform(0, 2 * HOLD_S))
            return
        token = answer.value
        self._contention.invite(name)
        gevent.sleep(HOLD_S)
        if token is not None and self._can_write:
            if random.randrange(LATE_ONE_IN) == 0 and self._may_be_late(name):
                self._be_late(name, token)
            client.guarded_write(name, token)
            self.written[name] = token
        client.release(name, token)

    def _may_be_late(self, name: str) -> bool:
        held = self._late.values()
        if name in held or (held and len(held) + 1 >= self.user.keys.register_count):
            return False
        others = [taker for taker in self._takers if taker is not gevent.getcurrent() and not taker.dead]
        if not others:  # then the first worker keeps the load going
            return bool(getattr(self.user.environment.runner, "worker_index", 0) > 0)
        return len(others) > len(held)

    def _be_late(self, name: str, token: Any) -> None:
        until = monotonic() + LATE_WITHIN_S
        self._late[gevent.getcurrent()] = name
        try:
            while monotonic() < until and self.written.get(name, token) <= token:
                gevent.sleep(HOLD_S)
        finally:
            del self._late[gevent.getcurrent()]

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Nothing is left that could be read."""

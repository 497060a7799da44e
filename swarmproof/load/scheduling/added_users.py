"""The users that a spike adds to one process.

They are not in the runner's group. Otherwise a ramp or a shape would count them, and stop other users in their place.
"""

from collections.abc import Mapping
from time import monotonic_ns
from typing import Any, Final

from gevent.pool import Group
from locust import User
from locust.env import Environment
from locust.runners import locust_exception_handler

from swarmproof.load.locust_adapter.users import SpikeGroup, state_of, was_told_to_stop
from swarmproof.load.locust_adapter.visits.slots import new_user
from swarmproof.load.scheduling.messages import ON_STOP_S
from swarmproof.load.tracking.user_life import life_of

#: Each needs memory and usually a connection. Further ones count as not delivered.
MAX_ADDED_USERS: Final = 10_000


class AddedUsers:
    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._greenlets, self._helpers = SpikeGroup(), Group()
        self._running: dict[Any, tuple[Any, int]] = {}  # by greenlet, the user and when it started
        self._ended_ns = 0

    def start(self, counts: Mapping[str, int]) -> None:
        """This does not block, although a user's constructor may."""
        names = [name for name, count in counts.items() for _ in range(count)]
        for name in names[:MAX_ADDED_USERS]:
            self._helpers.spawn(self._start, name).link_exception(locust_exception_handler(self._environment))

    def time_ns(self, until_ns: int) -> int:
        """Return for how long they have run together."""
        return self._ended_ns + sum(max(until_ns - began_ns, 0) for _, began_ns in self._running.values())

    def stop(self, grace_s: float) -> None:
        """Let no further task begin, interrupt the running ones after `grace_s`, and wait for `on_stop`."""
        self._helpers.kill()
        for user, _ in list(self._running.values()):
            self._helpers.spawn(_stop, user, at_once=not grace_s)
        if not self._greenlets.join(timeout=grace_s or ON_STOP_S):
            self._greenlets.kill(timeout=ON_STOP_S if grace_s else 0)
            self._greenlets.kill(block=False)

    def _start(self, class_name: str) -> None:
        user = new_user(self._environment.user_classes_by_name[class_name], self._environment)
        user.start(self._greenlets)
        self._running[user.greenlet] = user, monotonic_ns()
        user.greenlet.rawlink(self._on_end)

    def _on_end(self, greenlet: Any) -> None:
        began_ns, life = self._running.pop(greenlet)[1], life_of(greenlet)
        has_only_waited_for_row = life is not None and life.lacks_row and not life.tasks
        if not has_only_waited_for_row:
            self._ended_ns += monotonic_ns() - began_ns


def _stop(user: User, *, at_once: bool) -> None:
    if not user.greenlet.dead and (at_once or not was_told_to_stop(user.greenlet)):
        user.stop(force=at_once or state_of(user) is None)  # it has no state if its class replaces `run`

"""What all workloads have in common."""

import itertools
from collections.abc import Callable, Sequence
from typing import Any, ClassVar, Final

from swarmproof.load import options
from swarmproof.users.kv.backlog import Split, Write
from swarmproof.users.store.client import StoreClient

#: The numbers of Locust's workers lie so far apart.
_APART: Final = 10**9

_numbers: Final = itertools.count(1)


class Workload:
    """What one user does. Subclasses have `needs`, `tasks` and `finish`.

    A task is a method that is given the client: one of several when the user has more than one operation under way.
    """

    #: Methods that the store must have.
    needs: ClassVar[tuple[str, ...]]
    #: What is done how often: {"append_and_read": 3, "read": 1}.
    tasks: ClassVar[dict[str, int]]

    def __init__(self, user: Any) -> None:
        self.user = user
        #: Whether reads go to any node, and not only to the leader.
        self.anywhere: bool = options.value(user.environment.parsed_options, "reads") == "anywhere"

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """At the end of a run, when all is healed, in a process of its own: read what is there.

        `names`: every list, queue, set, ... that the run's events are about.
        """
        raise NotImplementedError

    @staticmethod
    def split(writes: Sequence[Write], value: Any) -> Split:
        """Which writes `value` shows, and which it lacks. The final read waits for those that may still arrive.

        By default it only waits until all nodes agree. `users.kv.backlog` has implementations for common values.
        """
        return (), ()

    def new_number(self) -> int:
        """One that no other user of this run has: 1, 2, 3, ... where there is one process."""
        index: int = getattr(self.user.environment.runner, "worker_index", 0)
        return max(index, 0) * _APART + next(_numbers)

    @classmethod
    def locust_tasks(cls) -> list[Any]:
        """Each task as often as it weighs, as Locust wants them."""
        return [task for name, weight in cls.tasks.items() for task in [_task(name)] * weight]


def _task(name: str) -> Callable[[Any], None]:
    def task(user: Any) -> None:
        getattr(user.workload, name)(user.client)

    return task

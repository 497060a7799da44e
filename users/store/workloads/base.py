"""The base class of a workload's tasks. Importing it does not import Locust, so a plugin can be a single module."""

import itertools
from collections.abc import Callable, Sequence
from typing import Any, ClassVar, Final, Protocol

lazy from swarmproof.users.kv.backlog import Split, Write
lazy from swarmproof.users.kv.user import KvUser
lazy from swarmproof.users.store.client import StoreClient

#: Each of Locust's workers gets a range of this many numbers.
_APART: Final = 10**9

_numbers: Final = itertools.count(1)


class Workload:
    """The operations of one user. Subclasses define `needs`, `tasks`, a method for each task, and `finish`.

    A task is called with a client, and sends and records an operation with
    `client.ask(workload, operation, key, value, call)`. `workload` is the entry point's name. `call(store)` does the
    operation on a Store, and its result replaces `value` in the record unless it is None. Pass `reads=True` for an
    operation that changes nothing, so that it may be retried.
    """

    #: The names of the Store methods that the tasks call. A store that lacks one is refused.
    needs: ClassVar[tuple[str, ...]]
    #: The names of the task methods, with their weights: {"append_and_read": 3, "read": 1}.
    tasks: ClassVar[dict[str, int]]

    def __init__(self, user: KvUser) -> None:
        from swarmproof.load import options

        #: The Locust user. Keys must begin with `user.keys.prefix`, which keeps the data of different runs apart.
        self.user = user
        reads = options.value(user.environment.parsed_options, "reads")
        #: Whether reads go to any node, and not only to the leader.
        self.anywhere: bool = reads == "anywhere" and not user.spares_replicas

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Read the final state, usually with `read_at_all_nodes`. `names` are the keys of all recorded operations.

        It is called once, after the load has ended and all faults are healed, and possibly in another process.
        """
        raise NotImplementedError

    @staticmethod
    def split(writes: Sequence[Write], value: Any) -> Split:
        """Return the writes that a read's `value` contains, and those that it lacks, which the final read waits for.

        By default the final read only waits until all nodes agree. `users.kv.backlog` has common implementations.
        """
        return (), ()

    def new_number(self) -> int:
        """Return a number that is unique in this run, across all users and workers."""
        index: int = getattr(self.user.environment.runner, "worker_index", 0)
        return max(index, 0) * _APART + next(_numbers)

    @classmethod
    def locust_tasks(cls) -> list[Any]:
        """Return the tasks as Locust's list of functions, each repeated according to its weight."""
        return [task for name, weight in cls.tasks.items() for task in [_task(name)] * weight]


class _WorkloadUser(Protocol):
    """A store's user while `--workload` selects its tasks."""

    workload: Workload

    # `Protocol` evaluates the annotations of attributes, which would import Locust into the supervisor.
    @property
    def client(self) -> StoreClient: ...


def _task(name: str) -> Callable[[Any], None]:
    def task(user: _WorkloadUser) -> None:
        getattr(user.workload, name)(user.client)

    task.__name__ = name
    return task

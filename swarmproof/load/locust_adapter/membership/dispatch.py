"""Lets Locust's dispatcher decide how many users each class has, but not where they go when the workers change.

Locust would deal all users anew, from the classes of the latest stage alone. It would also call `start` again, which
blocks the master's reader, fires `spawning_complete` and replaces the users that have ended.
"""

import logging
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import cache, partial
from typing import Any, Final, cast

from locust.dispatch import UsersDispatcher
from locust.runners import LocalRunner, MasterRunner, Runner, WorkerRunner

from swarmproof.load.locust_adapter import patches

#: The number of users by worker and class.
Assignment = dict[str, dict[str, int]]
StartUsers = Callable[[dict[str, int]], None]


class Dispatch:
    """Replaces a master's dispatcher for one test. Create it during `test_start`.

    `on_step` gets the original's assignment for each step of a ramp, and returns the one that Locust sends.
    """

    #: Locust then leaves a change of the workers to the dispatcher.
    dispatch_in_progress = True

    def __init__(self, runner: MasterRunner, on_step: Callable[[Assignment], Assignment]) -> None:
        _ignore_rebalancing_option()
        self._runner, self._on_step = runner, on_step
        self._original: Any = runner._users_dispatcher  # of any class that the script has chosen
        self._has_begun = False
        #: Whether the script has set `dispatcher_class`, which may tie users to certain workers.
        self.is_custom = type(self._original) is not UsersDispatcher
        if self._original is not None:  # otherwise a listener has stopped the test
            patches.replace(runner, "_users_dispatcher", self)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._original, name)

    def __iter__(self) -> Iterator[Assignment]:
        self._has_begun = True
        return map(self._on_step, self._original)

    def add_worker(self, worker_node: Any) -> None:
        if not self._has_begun:
            self._original.add_worker(worker_node)

    def remove_worker(self, worker_node: Any) -> None:
        if not self._has_begun:
            self._original.remove_worker(worker_node)

    def deal_anew(self, nodes: list[Any]) -> Assignment:
        """Return the original's assignment for these `WorkerNode`s, of which there must be at least one."""
        original, present = self._original, {node.id: node for node in nodes}
        known = {node.id: node for node in original._worker_nodes}
        for worker in sorted(present.keys() - known.keys()):
            original.add_worker(present[worker])
        for worker in sorted(known.keys() - present.keys()):
            original.remove_worker(known[worker])
        original._rebalance = False
        return dict(original._users_on_workers)

    def send(self, worker: str, users: dict[str, int]) -> None:
        """Send a spawn job outside a ramp."""
        environment = self._runner.environment
        job = {
            "timestamp": time.time(),
            "user_classes_count": users,
            "host": environment.host,
            "stop_timeout": environment.stop_timeout,
            "parsed_options": vars(environment.parsed_options),
        }
        self._runner.send_message("spawn", job, worker)


def dispatch_only(runner: Runner, names: Collection[str]) -> None:
    """Make Locust start and stop only the users of these classes until the test ends. Call it during `test_start`."""
    current = runner._users_dispatcher
    if not isinstance(runner, MasterRunner):
        nodes = [cast("LocalRunner", runner)._local_worker_node]
    elif current is None:  # a listener has stopped the test
        return
    else:
        nodes = current._worker_nodes
    if classes := [user_class for user_class in runner.user_classes if user_class.__name__ in names]:
        dispatcher = runner.environment.dispatcher_class(worker_nodes=nodes, user_classes=classes)
    else:
        dispatcher = _WithoutClasses(nodes, runner.user_classes)
        _EMPTY_RAMP.hide_for(runner)
    if isinstance(current, Dispatch):
        current._original = dispatcher
    else:
        patches.replace(runner, "_users_dispatcher", dispatcher)


class _WithoutClasses(UsersDispatcher):
    """Gives each worker an empty job, which starts its test. Locust's constructor insists on a class."""

    def __init__(self, worker_nodes: list[Any], user_classes: list[Any]) -> None:
        super().__init__(worker_nodes, user_classes)
        self._user_classes, self._original_user_classes = [], []
        self._users_on_workers = {node.id: {} for node in worker_nodes}


class _EmptyRamp(logging.Filter):
    """Hides Locust's lines about a ramp without any class. "All users spawned: 0" would look like a failure."""

    _runner: Runner | None = None

    def hide_for(self, runner: Runner) -> None:
        self._runner = runner
        logging.getLogger("locust.runners").addFilter(self)

    def filter(self, record: logging.LogRecord) -> bool:
        dispatcher = self._runner and self._runner._users_dispatcher  # a later test may have classes for Locust again
        is_empty = isinstance(dispatcher._original if isinstance(dispatcher, Dispatch) else dispatcher, _WithoutClasses)
        return not (is_empty and str(record.msg).startswith(("Ramping to", "All users spawned")))


_EMPTY_RAMP: Final = _EmptyRamp()


def around_start(runner: Runner, adjust: Callable[[int, Iterable[type]], int]) -> None:
    """Pass each number of users that a runner is asked for through `adjust`, with the classes that a shape names."""
    start = runner.start

    def start_adjusted(user_count: int, spawn_rate: float, wait: bool = False, user_classes: Any = None) -> None:
        start(adjust(user_count, user_classes or ()), spawn_rate, wait=wait, user_classes=user_classes)

    patches.replace(runner, "start", start_adjusted)
    logging.getLogger("locust.runners").addFilter(_is_not_empty_job)


def _is_not_empty_job(record: logging.LogRecord) -> bool:
    """A master logs this before `test_start`, and so before `_EmptyRamp` knows that no class is left to Locust."""
    return not str(record.msg).startswith("Sending spawn jobs of 0 users")


@cache
def _ignore_rebalancing_option() -> None:
    @patches.around(MasterRunner, "rebalancing_enabled")
    def unless_replaced(is_enabled: patches.Function, self: Any) -> bool:
        return not isinstance(self._users_dispatcher, Dispatch) and bool(is_enabled(self))


def around_spawn_jobs(worker: Any, run_job: Callable[[StartUsers, dict[str, int]], None]) -> None:
    """Pass a worker's jobs to `run_job`, with the function that starts and stops users. A new job kills the last."""
    patches.unwrap(WorkerRunner, "start_worker")

    @patches.around(WorkerRunner, "start_worker")
    def start_worker(start: patches.Function, self: Any, user_classes_count: dict[str, int], **named: Any) -> None:
        if self is worker:
            run_job(partial(start, self, **named), user_classes_count)
        else:
            start(self, user_classes_count, **named)

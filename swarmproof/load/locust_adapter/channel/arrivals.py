"""Hooks into the arrival of a worker, which can happen before `init` on both sides."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any
from weakref import WeakKeyDictionary

from locust.env import Environment
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.patches import Function, around

#: Gets a worker's id and its message, and returns whether Locust may handle that.
MessageFilter = Callable[[str, Any], bool]


def filter_worker_messages(filter_of: Callable[[Any], MessageFilter | None]) -> None:
    """Pass a master's messages through `filter_of(environment)`, which is called before the master listens."""
    filters: WeakKeyDictionary[Any, MessageFilter | None] = WeakKeyDictionary()

    @around(Environment, "create_master_runner")
    def create_with_filter(create: Function, self: Any, *arguments: Any, **named: Any) -> Any:
        filters[self] = filter_of(self)
        return create(self, *arguments, **named)

    @around(MasterRunner, "handle_message")
    def handle_if_allowed(handle: Function, self: Any, client_id: str, msg: Any) -> None:
        if (allows := filters.get(self.environment)) is None or allows(client_id, msg):
            handle(self, client_id, msg)


def around_connecting(context_of: Callable[[Any], AbstractContextManager[object]]) -> None:
    """Run each attempt of a worker to report ready within `context_of(runner)`. A retry is nested in the one before."""

    @around(WorkerRunner, "connect_to_master")
    def connect_within(connect: Function, self: Any) -> None:
        with context_of(self):
            connect(self)


def refuse_worker(master: Any, client_id: str, reason: str) -> None:
    """Make any version of Locust log `reason`, and begin the heartbeats without which it would ignore `quit`."""
    master.send_message(reason, client_id=client_id)  # a worker logs the type of an unknown message
    master.send_message("ack", client_id=client_id)

"""Hooks into the arrival of a worker, which can happen before `init` on both sides."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

from locust.env import Environment
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.channel.master_messages import MessageFilter, master_messages
from swarmproof.load.locust_adapter.patches import Function, around


def filter_worker_messages(filter_of: Callable[[Any], MessageFilter | None]) -> None:
    """Pass a master's messages through `filter_of(environment)`, which is called before the master listens."""

    @around(Environment, "create_master_runner")
    def create_with_filter(create: Function, self: Any, *arguments: Any, **named: Any) -> Any:
        if allows := filter_of(self):
            master_messages(self).add_filter(allows)
        return create(self, *arguments, **named)


def around_connecting(context_of: Callable[[Any], AbstractContextManager[object]]) -> None:
    """Run each attempt of a worker to report ready within `context_of(runner)`. A retry is nested in the one before."""

    @around(WorkerRunner, "connect_to_master")
    def connect_within(connect: Function, self: Any) -> None:
        with context_of(self):
            connect(self)


def refuse_worker(master: MasterRunner, client_id: str, reason: str) -> None:
    """Make any version of Locust log `reason`, and begin the heartbeats without which it would ignore `quit`."""
    master.send_message(reason, client_id=client_id)  # a worker logs the type of an unknown message
    master.send_message("ack", client_id=client_id)

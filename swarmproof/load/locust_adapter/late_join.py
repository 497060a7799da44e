"""Delays a late worker's spawn message until `init` has fired.

Otherwise `test_start` could fire before it has listeners: nothing would be recorded, and open-loop load would be lost.
A program that uses Locust as a library may never fire `init`, so its workers do not wait.
"""

from collections.abc import Callable
from typing import Any, Final

from gevent.event import Event
from locust import events
from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.load.locust_adapter.channel.spawn_jobs import before_spawn_jobs
from swarmproof.load.locust_adapter.patches import Function, around
from swarmproof.load.locust_adapter.startup import runs_locustfile

#: Between connecting and `init` lie milliseconds.
INIT_WITHIN_S: Final = 10.0

_initialised = Event()


def hold_spawning_until_init() -> None:
    """To be called once, when a locustfile is imported."""

    @around(WorkerRunner, "handle_message")
    def handle_when_ready(handle: Function, self: Any, msg: Any) -> None:
        if msg.type == "spawn" and not _initialised.is_set() and runs_locustfile(self.environment):
            _initialised.wait(INIT_WITHIN_S)
            _initialised.set()
        for listener in before_spawn_jobs if msg.type == "spawn" else ():
            listener(msg.data)
        handle(self, msg)

    # The waiter resumes in a later iteration of the event loop, after the other listeners.
    events.init.add_listener(lambda **_: _initialised.set())


def before_worker_connects(prepare: Callable[[], None]) -> None:
    """Call `prepare` while the master does not expect heartbeats yet. `init` is fired only after connecting."""

    @around(WorkerRunner, "__init__")
    def prepare_and_connect(
        connect: Function, self: WorkerRunner, environment: Environment, *arguments: Any, **named: Any
    ) -> None:
        if runs_locustfile(environment):
            prepare()
        connect(self, environment, *arguments, **named)

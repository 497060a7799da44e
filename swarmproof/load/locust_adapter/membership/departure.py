"""Gives a worker time to leave its test before Locust shuts it down.

After a signal, Locust would first tell the master that the worker has quit, and only then stop its users. Each further
signal, and the master's order to quit, would begin another shutdown beside the first.
"""

from collections.abc import Callable
from typing import Any

import gevent
from gevent.event import Event
from locust.env import Environment

from swarmproof.load.locust_adapter.patches import replace


def before_shutdown(environment: Environment, leave: Callable[[], None], hurry: Callable[[], None]) -> None:
    """Call `leave` once, before all listeners of `quitting`. Ctrl-C calls `hurry` meanwhile, and SIGTERM nothing."""
    hook, main = environment.events.quitting, gevent.get_hub().parent
    fire: Callable[..., None] = hook.fire
    leaving = list[Any]()

    def leave_and_fire(**arguments: Any) -> None:
        if leaving:
            if gevent.getcurrent() is main:  # after Ctrl-C, or the master's order, which has stopped the test
                hurry()
            Event().wait()  # the first shutdown ends the process
        leaving.append(gevent.spawn(leave))
        try:
            leaving[0].join()
        except KeyboardInterrupt:
            hurry()
            leaving[0].join()
        fire(**arguments)

    replace(hook, "fire", leave_and_fire)

"""Gives a worker time to leave its test before Locust shuts it down.

After a signal, Locust would first tell the master that the worker has quit, and only then stop its users. Each further
signal, and the master's order to quit, would begin another shutdown beside the first.
"""

import contextlib
import os
import signal
from collections.abc import Callable
from typing import Any

import gevent
from gevent.event import Event
from locust import events
from locust.env import Environment

from swarmproof.load.locust_adapter.patches import Function, around, replace, unwrap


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


def forward_sigterm_to_forks() -> None:
    """The parent of `--worker --processes` would die, and leave its workers running. Call it once, before `init`."""
    children: list[int] = []

    def forward(number: int, _frame: object) -> None:
        for child in children:
            with contextlib.suppress(ProcessLookupError):
                os.kill(child, number)

    def restore(**_: Any) -> None:
        """Each process with a runner fires `init`, and then handles the signal itself."""
        unwrap(gevent, "fork")
        if signal.getsignal(signal.SIGTERM) is forward:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

    if hasattr(gevent, "fork"):  # not on Windows

        @around(gevent, "fork")
        def fork(original: Function, *arguments: Any, **named: Any) -> int:
            if not (child := int(original(*arguments, **named))):
                restore()
                return 0
            children.append(child)
            if signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
                signal.signal(signal.SIGTERM, forward)
            return child

        events.init.add_listener(restore)

"""Lets `swarmproof try` decide how long a script sleeps."""

import sys
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from types import FrameType

import gevent
import gevent.hub
import gevent.time

from swarmproof.load.locust_adapter import patches


def intercept_sleeps(sleeping: Callable[[float, FrameType], AbstractContextManager[float]]) -> None:
    """Call it before the script is imported. `sleeping` gets the seconds and the caller, and gives the time to take."""

    def intercepting(original: patches.Function) -> patches.Function:
        def sleep(seconds: float = 0, ref: bool = True) -> None:  # `pauses.watch_sleep` reads `seconds`
            with sleeping(seconds, sys._getframe(1)) as seconds:  # noqa: PLR1704
                original(seconds) if ref else original(seconds, ref)

        return sleep

    for module in (time, gevent, gevent.hub, gevent.time):
        patches.wrap(module, "sleep", intercepting)

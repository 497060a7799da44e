"""Turns the fast path on and off. The modules that use private parts of the libraries are imported only if tested."""

import functools
from collections.abc import Callable
from typing import TYPE_CHECKING

from swarmproof.load.locust_adapter.fast_requests.obstacles import FAST_REQUESTS, find_obstacle
from swarmproof.load.locust_adapter.runtime.optimizations import OptimizationObstacle

if TYPE_CHECKING:
    from swarmproof.load.locust_adapter.fast_requests.session import RequestsFastPath

_path: RequestsFastPath | None = None


def turn_on(report: Callable[[OptimizationObstacle], None]) -> None:
    """Use the fast path from now on. `report` is called once for each obstacle, now or when a request meets it."""
    global _path
    turn_off()
    if obstacle := find_obstacle() or FAST_REQUESTS.find_obstacle():
        report(obstacle)
        return
    from swarmproof.load.locust_adapter.fast_requests import session

    _path = _path or session.RequestsFastPath()
    _path.report = functools.cache(report)


def turn_off() -> None:
    """The wrapper stays in place, since a script may have wrapped it in turn."""
    if _path:
        _path.report = None

"""The responses of `catch_response=True`."""

import functools
from collections.abc import Callable
from time import monotonic_ns
from typing import Any, Final

from gevent import getcurrent
from locust import clients
from locust.contrib import fasthttp

from swarmproof.records.tracking.lineage import note_failure

STOCK_CLASSES: Final = (clients.ResponseContextManager, fasthttp.ResponseContextManager)


def note_marked_failures() -> None:
    """Let groups see `failure()` at once: its event follows only when the response's block ends. Call it once."""

    def noting(failure: Callable[..., None]) -> Callable[..., None]:
        @functools.wraps(failure)
        def noted(self: Any, *arguments: Any, **named: Any) -> None:
            failure(self, *arguments, **named)
            note_failure(getcurrent(), monotonic_ns())

        return noted

    owner: Any
    for owner in STOCK_CLASSES:
        owner.failure = noting(owner.failure)


def script_result(response: Any) -> bool | None:
    """True after `success()`, False after `failure()`, otherwise None."""
    result = response._manual_result
    return None if result is None else result is True

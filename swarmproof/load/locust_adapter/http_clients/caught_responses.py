"""The responses of `catch_response=True`."""

from collections.abc import Callable
from time import monotonic_ns
from typing import Any, Final

from gevent import getcurrent
from locust import clients
from locust.contrib import fasthttp

from swarmproof.load.locust_adapter.patches import replace, wrap
from swarmproof.load.tracking.lineage import note_failure

STOCK_CLASSES: Final = (clients.ResponseContextManager, fasthttp.ResponseContextManager)


def note_marked_failures() -> None:
    """Let groups see `failure()` at once: its event follows only when the response's block ends. Call it once."""

    def noting(failure: Callable[..., None]) -> Callable[..., None]:
        def noted(self: Any, *arguments: Any, **named: Any) -> None:
            failure(self, *arguments, **named)
            note_failure(getcurrent(), monotonic_ns())

        return noted

    for owner in STOCK_CLASSES:
        wrap(owner, "failure", noting)


def keep_ok_from_raising() -> None:
    """Make `response.ok` of `HttpUser` false after a connection error or `failure()`, for which Locust's raises."""
    replace(clients.ResponseContextManager, "ok", property(_is_ok))


def _is_ok(response: clients.ResponseContextManager) -> bool:
    try:
        response.raise_for_status()
    except Exception:
        return False
    return True


def script_result(response: Any) -> bool | None:
    """True after `success()`, False after `failure()`, otherwise None."""
    result = response._manual_result
    return None if result is None else result is True


def was_entered(response: Any) -> bool:
    """Whether its with-block has begun. Without one, the request is never reported."""
    return bool(getattr(response, "_entered", True))

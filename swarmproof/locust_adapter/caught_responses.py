"""The responses of `catch_response=True`."""

from typing import Any, Final

from locust import clients
from locust.contrib import fasthttp

STOCK_CLASSES: Final = (clients.ResponseContextManager, fasthttp.ResponseContextManager)


def script_result(response: Any) -> bool | None:
    """True after `success()`, False after `failure()`, otherwise None."""
    result = response._manual_result
    return None if result is None else result is True

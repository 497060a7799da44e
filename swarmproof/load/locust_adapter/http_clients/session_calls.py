"""Passes each call of `request` on Locust's two HTTP sessions through a function."""

import functools
import inspect
from collections.abc import Callable
from typing import Any

from locust.clients import HttpSession
from locust.contrib.fasthttp import FastHttpSession

#: Takes the session, the arguments by name, and a function that sends the request. Returns the response.
Interceptor = Callable[[Any, dict[str, Any], Callable[[], Any]], Any]


def intercept(owner: Any, interceptor: Interceptor) -> None:
    """Wrap the `request` method of a class of sessions."""
    request = owner.request
    _, *names = inspect.signature(request).parameters

    @functools.wraps(request)
    def intercepted(self: Any, *arguments: Any, **named: Any) -> Any:
        given = dict(zip(names, arguments, strict=False), **named)
        return interceptor(self, given, lambda: request(self, *arguments, **named))

    owner.request = intercepted


def intercept_stock_sessions(interceptor: Interceptor) -> None:
    """Call it once in a process."""
    for owner in (HttpSession, FastHttpSession):
        intercept(owner, interceptor)

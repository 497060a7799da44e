"""Replaces `Session.request` for Locust's sessions. Locust's timing, events and error handling are above it."""

import logging
from collections.abc import Callable
from typing import Any, Final

from locust.clients import HttpSession, LocustHttpAdapter
from requests import Session
from requests.adapters import HTTPAdapter
from urllib3 import PoolManager, Retry

from swarmproof.load.locust_adapter.fast_requests import cookies, responses
from swarmproof.load.locust_adapter.fast_requests.exchange import SocketExchange, encode, timeouts_of
from swarmproof.load.locust_adapter.fast_requests.handover import finish_in_libraries
from swarmproof.load.locust_adapter.fast_requests.obstacles import (
    ADAPTER_METHODS,
    SESSION_METHODS,
    SkippedFunctions,
)
from swarmproof.load.locust_adapter.fast_requests.pools import find_pool, take_connection, take_unopened
from swarmproof.load.locust_adapter.fast_requests.preparing import prepare
from swarmproof.load.locust_adapter.patches import Function, wrap
from swarmproof.load.locust_adapter.runtime.optimizations import OptimizationObstacle

_KEYWORDS: Final = frozenset(
    {"params", "data", "json", "files", "headers", "cookies", "auth"}
    | {"timeout", "allow_redirects", "verify", "cert", "stream", "proxies"}
)
_NO_HOOKS: Final[dict[str, list[Any]]] = {"response": []}
_urllib3_log: Final = logging.getLogger("urllib3.connectionpool")


class RequestsFastPath:
    """Create one in a process."""

    def __init__(self) -> None:
        #: None while the path is off.
        self.report: Callable[[OptimizationObstacle], None] | None = None
        self._skipped = SkippedFunctions()
        cookies.add_lazy_attributes()
        responses.add_lazy_attributes()
        wrap(Session, "request", self._wrap)

    def _wrap(self, original: Function) -> Function:
        def request(session: Any, method: Any, url: Any, *rest: Any, **named: Any) -> Any:
            if (report := self.report) and isinstance(session, HttpSession):
                if obstacle := self._skipped.find_wrapper():
                    self.report = None
                    report(obstacle)
                elif obstacle := _obstacle_in_session(session):
                    report(obstacle)
                elif (
                    isinstance(method, str)
                    and type(url) is str
                    and _KEYWORDS.issuperset(named)
                    and not (rest or named.get("stream") or named.get("proxies"))
                ):
                    return _request(session, method, url, named, report)
            return original(session, method, url, *rest, **named)

        return request


def _obstacle_in_session(session: Any) -> OptimizationObstacle | None:
    attributes, kind = vars(session), type(session)
    for name in SESSION_METHODS:
        if name in attributes or (kind is not HttpSession and getattr(kind, name) is not getattr(HttpSession, name)):
            return OptimizationObstacle(f"client.{name}", "is replaced")
    for name in ("trust_env", "proxies", "stream"):
        if getattr(session, name):
            return OptimizationObstacle(f"client.{name}", "is set")
    if session.hooks != _NO_HOOKS:
        return OptimizationObstacle("client.hooks", "is set")
    return OptimizationObstacle("urllib3", "logs each request") if _urllib3_log.isEnabledFor(logging.DEBUG) else None


def _obstacle_in_adapter(adapter: Any) -> OptimizationObstacle | None:
    if type(adapter) not in (LocustHttpAdapter, HTTPAdapter) or not vars(adapter).keys().isdisjoint(ADAPTER_METHODS):
        return OptimizationObstacle(type(adapter).__name__, "is a custom adapter")
    retries = adapter.max_retries
    if type(retries) is not Retry or retries.total != 0 or retries.status_forcelist:
        return OptimizationObstacle("max_retries", "is set")
    if type(adapter.poolmanager) is not PoolManager:
        return OptimizationObstacle(type(adapter.poolmanager).__name__, "is a custom pool manager")
    return None


def _request(
    session: Any, method: str, url: str, named: dict[str, Any], report: Callable[[OptimizationObstacle], None]
) -> Any:
    request, origin, target = prepare(session, method, url, named)
    verify, cert, timeout = named.get("verify"), named.get("cert"), named.get("timeout")
    settings = {
        "timeout": timeout,
        "allow_redirects": named.get("allow_redirects", True),
        "proxies": {},
        "stream": False,
        "verify": session.verify if verify is None else verify,
        "cert": session.cert if cert is None else cert,
    }
    adapter = session.get_adapter(url=request.url)
    if obstacle := _obstacle_in_adapter(adapter):
        report(obstacle)
    elif (
        origin
        and request.hooks == _NO_HOOKS  # digest authentication adds some
        and (timeouts := timeouts_of(timeout))
        and (message := encode(request, origin, target))
        and (pool := find_pool(adapter, request, origin, settings["verify"], settings["cert"]))
        and (connection := take_connection(pool) or take_unopened(pool, adapter, request, settings))
    ):
        exchange = SocketExchange(request, target, pool, connection)
        exchange.run(*message, *timeouts)
        if (response := responses.build_response(exchange, adapter)) is None:
            return finish_in_libraries(exchange, session, adapter, settings)
        exchange.release()
        cookies.store_cookies(session.cookies, response, origin)
        return response
    return session.send(request, **settings)

"""What rules out the fast path in a process: an untested library, or a wrapper of a function that it would skip."""

import http.client
from importlib import import_module
from operator import is_
from pkgutil import resolve_name
from types import FunctionType
from typing import Any, Final

import requests
import urllib3
from locust.clients import HttpSession
from locust.event import EventHook

from swarmproof.load.locust_adapter.runtime.optimizations import PYTHON, Optimization, OptimizationObstacle

SESSION_METHODS: Final = ("prepare_request", "merge_environment_settings", "send", "get_redirect_target")
ADAPTER_METHODS: Final = (
    *("send", "get_connection_with_tls_context", "cert_verify", "request_url", "add_headers", "build_response"),
)
_POOL_METHODS: Final = ("urlopen", "_make_request", "_get_conn")
_CONNECTION_METHODS: Final = ("request", "putrequest", "putheader", "endheaders", "send", "getresponse")
#: A subclass also shows the wrappers of the methods that it inherits.
_SKIPPED: Final = {
    "requests:Session": ("request", "prepare_request"),
    "locust.clients:HttpSession": (*SESSION_METHODS, "resolve_redirects"),
    "locust.clients:LocustHttpAdapter": ADAPTER_METHODS,
    "requests:Request": ("__init__",),
    "requests:PreparedRequest": (
        *("prepare", "prepare_url", "prepare_headers", "prepare_cookies", "prepare_body", "prepare_auth"),
    ),
    "requests:Response": ("__init__", "iter_content"),
    "requests:sessions": ("dispatch_hook", "extract_cookies_to_jar"),
    "urllib3:HTTPConnectionPool": _POOL_METHODS,
    "urllib3:HTTPSConnectionPool": _POOL_METHODS,
    "urllib3:HTTPResponse": ("__init__", "stream", "read"),
    "urllib3.connection:HTTPSConnection": _CONNECTION_METHODS,
    "http.client:HTTPConnection": ("putrequest", "putheader", "getresponse"),
    "http.client:HTTPResponse": ("begin", "read"),
}
_LIBRARIES: Final = ("requests.", "urllib3.", "http.client", "locust.clients")
_ADAPTER: Final = "swarmproof.load.locust_adapter."


class SkippedFunctions:
    """Watches the functions that the fast path skips. A script can wrap one at any time."""

    def __init__(self) -> None:
        self._owners = [resolve_name(owner) for owner, names in _SKIPPED.items() for _ in names]
        self._names = [name for names in _SKIPPED.values() for name in names]
        self._accepted: list[Any] = [None]

    def find_wrapper(self) -> OptimizationObstacle | None:
        """It is cheap enough for every request. Identity is compared, because wrapt's proxies equal what they wrap."""
        if all(map(is_, map(getattr, self._owners, self._names), self._accepted)):
            return None
        functions = list(map(getattr, self._owners, self._names))
        for owner, name, function in zip(self._owners, self._names, functions, strict=True):
            if not (module := _module_of(function)).startswith(_LIBRARIES):
                definer = next(base for base in getattr(owner, "__mro__", [owner]) if name in vars(base))
                return OptimizationObstacle(
                    f"{definer.__name__}.{name}", f"is wrapped by {module}" if module else "is wrapped"
                )
        self._accepted = functions
        return None


def _module_of(function: Any) -> str:
    """Return the module of the code below our wrappers; "" for other callables. Wrappers copy `__module__`."""
    if type(function) is not FunctionType:
        return ""
    module = str(function.__globals__.get("__name__", ""))
    return _module_of(vars(function).get("__wrapped__")) if module.startswith(_ADAPTER) else module


def _prepares_as_requests() -> bool:
    """The import fails if a private function of the libraries is missing."""
    import_module(f"{__package__}.session")
    prepare = import_module(f"{__package__}.preparing").prepare
    url = "http://localhost/orders"
    named: dict[str, Any] = {"params": {"q": "a b"}, "headers": {"X-Id": "1"}, "data": {"n": 1}}
    with HttpSession(url, EventHook(), None) as session:
        session.trust_env, session.explicit_name = False, None
        ours, _, _ = prepare(session, "POST", url, named)
        theirs = session.prepare_request(requests.Request("POST", url, **named))
    return (ours.url, ours.headers, ours.body) == (theirs.url, theirs.headers, theirs.body)


FAST_REQUESTS: Final = Optimization("fast requests", (PYTHON, "locust", "requests", "urllib3"), _prepares_as_requests)


def find_obstacle() -> OptimizationObstacle | None:
    """Return why this process cannot use the fast path now, as far as that is known without importing the path."""
    if obstacle := FAST_REQUESTS.find_obstacle(with_self_test=False):
        return obstacle
    if http.client.HTTPConnection not in getattr(urllib3.connection.HTTPConnection, "__mro__", ()):
        return OptimizationObstacle("urllib3", "has been replaced")  # urllib3-future installs itself under that name
    return SkippedFunctions().find_wrapper()

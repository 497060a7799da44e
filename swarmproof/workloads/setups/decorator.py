"""`@setup`: a function of the locustfile that runs once before the load, and whose value all users share."""

import inspect
import sys
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final, overload

from swarmproof.load.locust_adapter.frames import is_rerun
from swarmproof.load.process import attachment  # noqa: F401  (attaches itself, so that plain `locust` runs setups)
from swarmproof.load.setups.registry import SETUPS, Setup
from swarmproof.workloads.ledger.readers.read_client import check_user_class
from swarmproof.workloads.setups.call import Declaration, FunctionCall

#: The globals of the module that declared each setup.
_MODULES: Final[dict[str, dict[str, Any]]] = {}


@overload
def setup[T](function: Callable[..., Iterator[T]]) -> Setup[T]: ...
@overload
def setup[T](function: Callable[..., T]) -> Setup[T]: ...
@overload
def setup(*, host: str | None = None, user: type | None = None) -> Callable[[Callable[..., Any]], Setup[Any]]: ...
def setup(function: Any = None, *, host: str | None = None, user: type | None = None) -> Any:
    """Decorate a function `f(client)` or `f()` to run once for each test, before its load. `f()` then gives its value.

        @setup
        def project(client):
            created = client.post("/projects", json={"name": "load test"}).json()
            yield created["id"]
            client.delete(f"/projects/{created['id']}")

    The value is plain, read-only data, and is the same on every worker. All values together may have 8 MiB. Code after
    a `yield` runs after the final reads. Setups run in the order of their definition, or when another calls them. If
    one raises, no load starts.

    `client` is a requests session for the users' host, or for `host`. A status from 400 raises, unless `expect=` or
    `catch_response=True` accepts it. With TCP or WebSocket users, `client` has the methods of their client, or of the
    class `user`. Raises TypeError or ValueError for an invalid declaration.
    """
    module = sys._getframe(1).f_globals
    check_user_class(user)
    if host is not None and not (isinstance(host, str) and "://" in host):
        raise ValueError('@setup: host= takes a URL, such as "http://127.0.0.1:8080"')

    def declare(function: Callable[..., Any]) -> Setup[Any]:
        if not (callable(function) and hasattr(function, "__name__")):
            raise TypeError("@setup decorates a function, and takes only host= and user=")
        name, has_yield = function.__name__, inspect.isgeneratorfunction(inspect.unwrap(function))
        if name in SETUPS.declared and not is_rerun(_MODULES[name], module):
            raise ValueError(f"there is already a setup named {name}; rename one of them")
        declared = Declaration(name, function, _takes_client(function), has_yield, host, user)
        _MODULES[name] = module
        SETUPS.declared[name] = Setup(name, partial(FunctionCall, declared), has_clean_up=has_yield)
        return SETUPS.declared[name]

    return declare if function is None else declare(function)


def _takes_client(function: Callable[..., Any]) -> bool:
    name, parameters = function.__name__, inspect.signature(function).parameters
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"the setup {name} cannot be `async def`")
    required = [
        parameter.name
        for parameter in parameters.values()
        if parameter.default is parameter.empty
        and parameter.kind not in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
    ]
    if len(required) > 1 or not {"self", "cls", "environment", *SETUPS.declared}.isdisjoint({*required} - {"client"}):
        raise TypeError(
            f"the setup {name} must be a function of (client) or of no arguments, outside a class; "
            "to use another setup, call it"
        )
    return bool(required) or "client" in parameters

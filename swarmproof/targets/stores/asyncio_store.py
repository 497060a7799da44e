"""A store whose methods are `async def`, for callers that are not: they wait for each on an asyncio loop."""

import asyncio
import inspect
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final

from swarmproof.targets.stores.store import FURTHER_METHODS, HOUSEKEEPING_METHODS, Node, Store

_BASIC: Final = ("disconnect", "prepare", "standing", "still_leads", "get", "put", "append", "cas", "delete")
_FORWARDED: Final = (*_BASIC, *FURTHER_METHODS, *HOUSEKEEPING_METHODS)


def is_asyncio(store_class: type[Store]) -> bool:
    """Whether any method of it is `async def`."""
    return any(inspect.iscoroutinefunction(getattr(store_class, name)) for name in ("connect", *_FORWARDED))


class AsyncioStore(Store):
    """`store` on the loop behind `wait_for`. Also its plain methods run there: its library is at home there."""

    def __init__(self, store: Store, wait_for: Callable[[Coroutine[Any, Any, Any]], Any]) -> None:
        self._store = store
        self._wait_for = wait_for
        self.lease_s, self.has_async_replicas = store.lease_s, store.has_async_replicas
        self.relays_reads = store.relays_reads

    def connect(self, node: Node) -> Any:
        connection = self._store.connection = self._wait(self._store.connect, node)
        return connection

    def is_refusal(self, error: BaseException) -> bool:
        return self._store.is_refusal(error)

    def __getattr__(self, name: str) -> Any:
        """The methods that a plugin's workload adds."""
        if name.startswith("_"):
            raise AttributeError(name)
        found = getattr(self._store, name)
        return partial(self._wait, found) if callable(found) else found

    def _wait(self, method: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Any:
        async def run() -> Any:
            outcome = method(*arguments, **keywords)
            return await outcome if inspect.isawaitable(outcome) else outcome

        return self._wait_for(run())


def _forwarding(name: str) -> Callable[..., Any]:
    return lambda self, *arguments, **keywords: self._wait(getattr(self._store, name), *arguments, **keywords)


for _name in _FORWARDED:
    setattr(AsyncioStore, _name, _forwarding(_name))


class LoneAsyncioStore(AsyncioStore):
    """`store` on a loop of its own, which runs while its caller waits: for threads, where nothing is patched."""

    def __init__(self, store: Store) -> None:
        self._runner = asyncio.Runner()
        super().__init__(store, self._run)

    def connect(self, node: Node) -> Any:
        try:
            return super().connect(node)
        except BaseException:
            self._runner.close()
            raise

    def disconnect(self) -> Any:
        try:
            return super().disconnect()
        finally:
            self._runner.close()

    def _run(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        try:
            return self._runner.run(coroutine)
        except asyncio.CancelledError:  # by the library: it would end more than the call
            raise ConnectionError("the client library cancelled the call") from None

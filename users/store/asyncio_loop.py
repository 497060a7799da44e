"""For client libraries that need asyncio: their coroutines run in a native thread, and greenlets wait for them.

Locust patches sockets, selectors and threads for gevent. The loop here blocks in the functions as they were before, in
a thread that gevent does not know, and holds up no user.
"""

import asyncio
import functools
import selectors
import sys
from collections.abc import Callable, Coroutine
from typing import Any, Final

import gevent
from gevent import monkey
from gevent.hub import Waiter

from swarmproof.targets.stores.asyncio_store import AsyncioStore, is_asyncio
from swarmproof.targets.stores.store import Store
from swarmproof.targets.stores.tasks import abandon

_start_thread: Final = monkey.get_original("_thread", "start_new_thread")
_look_up: Final = monkey.get_original("socket", "getaddrinfo")


if sys.platform == "win32":
    _select: Final = monkey.get_original("select", "select")

    class _Selector(selectors.SelectSelector):
        """Waits in the real `select`, which reports a failed connection attempt in its third list."""

        def _select(self, readers: Any, writers: Any, _: Any, timeout: float | None = None) -> Any:
            readable, writable, failed = _select(readers, writers, writers, timeout)
            return readable, writable + failed, []

else:

    class _Selector(selectors.PollSelector):
        """Waits in the real `poll`, which holds up this thread alone."""

        _selector_cls = monkey.get_original("select", "poll")


class _Loop(asyncio.SelectorEventLoop):
    """What blocks, such as looking up a name, gets a thread of its own: the usual pool is made of patched parts."""

    def __init__(self) -> None:
        super().__init__(_Selector())

    async def getaddrinfo(self, host: Any, port: Any, **hints: int) -> Any:
        return await self.run_in_executor(None, lambda: _look_up(host, port, **hints))

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        future = self.create_future()

        def tell(is_error: bool, outcome: Any) -> None:
            if not future.done():
                (future.set_exception if is_error else future.set_result)(outcome)

        def work() -> None:
            try:
                outcome, is_error = func(*args), False
            except Exception as error:
                outcome, is_error = error, True
            self.call_soon_threadsafe(tell, is_error, outcome)

        _start_thread(work, ())
        return future


class AsyncioThread:
    """One loop in one native thread, for all users of a process."""

    def __init__(self) -> None:
        self._loop = _Loop()
        _start_thread(self._run, ())

    def _run(self) -> None:
        asyncio.set_event_loop(self._loop)
        self._loop.run_forever()

    def wait_for(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """What the coroutine returns or raises. Only the caller waits; if it is ended, so is the coroutine."""
        hub = gevent.get_hub()
        woken = hub.loop.async_()
        waiter = Waiter(hub)
        tasks: list[asyncio.Task[Any]] = []

        def begin() -> None:
            tasks.append(self._loop.create_task(coroutine))
            tasks[0].add_done_callback(lambda _: woken.send())

        def cancel() -> None:
            abandon(tasks[0])

        woken.start(waiter.switch, None)
        try:
            self._loop.call_soon_threadsafe(begin)
            waiter.get()
            return _outcome(tasks[0])
        except BaseException:
            self._loop.call_soon_threadsafe(cancel)
            raise
        finally:
            woken.stop()
            woken.close()


@functools.cache
def asyncio_thread() -> AsyncioThread:
    """That of this process, begun with its first call."""
    return AsyncioThread()


def on_asyncio_thread(store: Store) -> Store:
    """`store` for greenlets: if its methods are `async def`, only their caller waits."""
    return AsyncioStore(store, asyncio_thread().wait_for) if is_asyncio(type(store)) else store


def _outcome(task: asyncio.Task[Any]) -> Any:
    if task.cancelled():  # by the library: what asyncio raises then would end more than the call
        raise ConnectionError("the client library cancelled the call")
    return task.result()

"""Notices clients whose requests cannot be observed: other processes and native HTTP libraries.

They do not raise for an error status, so the normal end of their block acknowledges nothing. That of an SQL
driver's block does. Neither touches Python's sockets, and the types of pycurl and sqlite3 cannot be wrapped, so only a
hook on calls tells them apart, and from a block that has merely queued its request. It runs in the first blocks at each
place, and only if such a package is imported.
"""

import functools
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

from gevent import getcurrent

from swarmproof.load.locust_adapter.runtime.call_hooks import CallHook
from swarmproof.load.locust_adapter.runtime.jobs import intercept_native_jobs
from swarmproof.load.locust_adapter.runtime.processes import observe_commands
from swarmproof.workloads.ledger.recording.blocks import SCOPES, Block, Scope

#: Packages that send HTTP past Python's sockets.
_OPAQUE: Final = frozenset(
    {"pycurl", "curl_cffi", "acurl", "cycurl", "pyreqwest", "primp", "rnet", "wreq", "impit", "tls_client", "httpr"}
)
#: HTTP clients whose requests are seen, unless they use one of these event loops or implementations of HTTP/3.
_HTTP: Final = frozenset({"aiohttp", "httpx", "niquests", "qh3", "aioquic"})
_TRANSPORTS: Final = frozenset({"uvloop", "qh3", "aioquic"})
#: Programs that are no HTTP clients, and whose exit code reports a failure.
_DATABASE_SHELLS: Final = frozenset({"psql", "mysql", "mariadb", "sqlite3", "redis-cli", "valkey-cli", "mongosh"})


@functools.lru_cache(maxsize=1)
def _packages(_modules: int) -> frozenset[str]:
    names = {name for name in list(sys.modules) if "." not in name}
    clients = _OPAQUE | _HTTP if names & _TRANSPORTS else _OPAQUE
    return frozenset(name for name in names if name in clients or _is_driver(name))


def _is_driver(package: str) -> bool:
    """Return whether it is an SQL driver (PEP 249). Those may be native, so only their calls show that they wrote."""
    return "paramstyle" in getattr(sys.modules.get(package), "__dict__", ())


def imported_packages() -> frozenset[str]:
    """Return the imported packages whose use in a block has to be noticed."""
    return _packages(len(sys.modules))


def note_use(scope: Scope, package: str) -> None:
    """Record that the blocks of `scope` have used one of `imported_packages`."""
    if scope.is_covered:
        return
    if package in _OPAQUE:
        scope.note_unobserved(package)
        return
    for block in scope.blocks:
        if package in _HTTP:
            block.http_package = package
        else:
            block.has_sent = True


class CallWatch:
    """Sees calls of `imported_packages`. That slows Python down, so it only runs while blocks ask."""

    def __init__(self) -> None:
        self._blocks: set[Block] = set()
        self._packages: frozenset[str] = frozenset()
        #: By the greenlet of a native thread, the scope that it works for.
        self._thread_scopes: dict[Any, Scope] = {}
        self._hook = CallHook(self._on_call)

    def _on_call(self, module: object) -> None:
        if (package := str(module).partition(".")[0]) in self._packages:
            greenlet = getcurrent()
            if scope := self._thread_scopes.get(greenlet) or SCOPES.get(greenlet):
                note_use(scope, package)

    def add(self, block: Block, *, only_native: bool) -> None:
        """Watch until `discard`, if any of the packages is imported or, with `only_native`, a native HTTP client."""
        self._packages = packages = imported_packages()
        if not (packages & _OPAQUE if only_native else packages):
            return
        if self._hook.start():
            self._blocks.add(block)
        else:  # the user's profiler must stay, so assume the worst
            block.http_package = min(packages & (_OPAQUE | _HTTP), default="")

    def discard(self, block: Block) -> None:
        """Stop watching for this block."""
        if block in self._blocks:
            self._blocks.remove(block)
            if not self._blocks:
                self._hook.stop()

    def in_native_thread(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Watch a job of gevent's thread pool, where scripts put the clients that would block it."""
        scope = SCOPES.get(getcurrent())
        if scope is None or self._blocks.isdisjoint(scope.blocks):
            return function

        def run(*arguments: Any, **named: Any) -> Any:
            self._thread_scopes[getcurrent()] = scope
            try:
                with self._hook.in_this_thread():
                    return function(*arguments, **named)
            finally:
                del self._thread_scopes[getcurrent()]

        return run


CALLS: Final = CallWatch()


def _words(command: Any) -> Iterator[str]:
    for part in command if isinstance(command, list | tuple) else [command]:
        yield from (os.fsdecode(part) if isinstance(part, str | bytes | os.PathLike) else "").split()


def _note_process(command: Any) -> None:
    if (scope := SCOPES.get(getcurrent())) is None or scope.is_covered:
        return
    words = list(_words(command))
    program = os.path.basename(next((word for word in words if "=" not in word), ""))  # a variable may be a secret
    if program not in _DATABASE_SHELLS:
        text = " ".join(words)
        is_related = "://" in text or any(block.ref in text for block in scope.blocks)
        scope.note_unobserved(f"the process {program}".strip(), is_related=is_related, is_process=True)


@functools.cache
def notice_opaque_clients() -> None:
    """Notice the processes and native threads of blocks from now on, in this process."""
    observe_commands(_note_process)
    intercept_native_jobs(CALLS.in_native_thread)

"""Notices clients whose requests cannot be observed: other processes and native HTTP libraries.

They do not raise for an error status, so the normal end of their block acknowledges nothing.
"""

import functools
import os
import re
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

import gevent.subprocess
from gevent import getcurrent
from gevent.threadpool import ThreadPool

from swarmproof.workloads.ledger.recording.blocks import SCOPES, Block, Scope
from swarmproof.workloads.ledger.recording.call_hooks import CallHook

#: Packages that send HTTP past Python's sockets.
_OPAQUE: Final = re.compile(r".*(curl|reqwest).*|primp|rnet|wreq|impit|tls_client|httpr")
#: Other HTTP packages. `wire` should see their requests, so their use without one means that it did not.
_HTTP: Final = re.compile(r"(?!(http|geventhttpclient|httptools)$).*http.*|niquests|j?h2|qh3|aioquic")
#: Programs that are no HTTP clients, and whose exit code reports a failure.
_DATABASE_SHELLS: Final = frozenset({"psql", "mysql", "mariadb", "sqlite3", "redis-cli", "valkey-cli", "mongosh"})


@functools.lru_cache(maxsize=1)
def _packages(_modules: int) -> frozenset[str]:
    names = {name for name in list(sys.modules) if "." not in name}
    return frozenset(name for name in names if _is_http(name) or _is_driver(name))


def _is_http(package: str) -> bool:
    return bool(_OPAQUE.fullmatch(package) or _HTTP.fullmatch(package))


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
    if _OPAQUE.fullmatch(package):
        scope.note_unobserved(package)
        return
    for block in scope.blocks:
        if _is_http(package):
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
        if not any(map(_OPAQUE.fullmatch, packages) if only_native else packages):
            return
        if self._hook.start():
            self._blocks.add(block)
        else:  # the user's profiler must stay, so assume the worst
            block.http_package = min(filter(_is_http, packages), default="")

    def discard(self, block: Block) -> None:
        """Stop watching for this block."""
        if block in self._blocks:
            self._blocks.remove(block)
            if not self._blocks:
                self._hook.stop()

    def in_native_threads(self, spawn: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap `ThreadPool.spawn`, where scripts put the clients that would block gevent."""

        @functools.wraps(spawn)
        def spawn_watched(pool: Any, function: Any, /, *arguments: Any, **named: Any) -> Any:
            scope = SCOPES.get(getcurrent())
            if scope is None or self._blocks.isdisjoint(scope.blocks):
                return spawn(pool, function, *arguments, **named)

            def run() -> Any:
                self._thread_scopes[getcurrent()] = scope
                try:
                    with self._hook.in_this_thread():
                        return function(*arguments, **named)
                finally:
                    del self._thread_scopes[getcurrent()]

            return spawn(pool, run)

        return spawn_watched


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


def _on_audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "os.system":
        _note_process(arguments[0])


@functools.cache
def notice_opaque_clients() -> None:
    """Notice the processes and native threads of blocks from now on, in this process."""
    start = gevent.subprocess.Popen.__init__

    @functools.wraps(start)
    def start_noticed(process: Any, args: Any, *arguments: Any, **named: Any) -> None:
        _note_process(args)
        start(process, args, *arguments, **named)

    gevent.subprocess.Popen.__init__ = start_noticed
    ThreadPool.spawn = CALLS.in_native_threads(ThreadPool.spawn)
    sys.addaudithook(_on_audit)

"""Ends the workers of `--processes` with the process that has forked them.

Locust only sends the order to quit, in a regular shutdown, to those that have joined. Its handler at exit takes a
running child for one that has ended, and signals none.
"""

import atexit
import contextlib
import functools
import os
import signal
import sys
import time
from typing import Any, Final

import gevent
from locust import events

from swarmproof.load.locust_adapter.patches import Function, unwrap, wrap

#: The time between SIGTERM and SIGKILL. A worker may be waiting for its master, which no longer answers.
_GRACE_S: Final = 5.0
_POLL_S: Final = 0.05


class _Forks:
    """The workers that this process has forked."""

    def __init__(self) -> None:
        self._parent = os.getpid()
        self._children: list[int] = []
        self._joined: set[str] = set()
        self._is_shutting_down = False
        events.worker_connect.add_listener(lambda client_id, **_: self._joined.add(client_id))
        events.quitting.add_listener(self._on_quitting)
        atexit.register(self._end)

    def add(self, child: int) -> None:
        self._children.append(child)

    def send(self, number: int) -> None:
        for child in self._running():
            with contextlib.suppress(ProcessLookupError):
                os.kill(child, number)

    def _on_quitting(self, **_: Any) -> None:
        self._is_shutting_down = True

    def _running(self) -> list[int]:
        return list(self._children) if os.getpid() == self._parent else []

    def _reap(self) -> None:
        self._children = [child for child in self._running() if not _has_ended(child)]

    def _end(self) -> None:
        if self._is_shutting_down and len(self._joined) >= len(self._children):
            return  # each has the order to quit, and may take its time
        self._reap()
        self.send(signal.SIGTERM)
        deadline_s = time.monotonic() + _GRACE_S
        try:
            while self._children and time.monotonic() < deadline_s:
                gevent.sleep(_POLL_S)
                self._reap()
        finally:
            self.send(signal.SIGKILL)


def _has_ended(child: int) -> bool:
    try:
        return os.waitpid(child, os.WNOHANG)[0] != 0
    except ChildProcessError:
        return True


@functools.cache
def end_forks_with_parent() -> None:
    """Call it before Locust forks. It also forwards SIGTERM, for the parent of `--worker --processes`."""
    if not hasattr(gevent, "fork"):  # on Windows
        return
    forks = functools.cache(_Forks)

    def forward(number: int, _frame: object) -> None:
        forks().send(number)

    def restore(**_: Any) -> None:
        """Each process with a runner fires `init`, and then handles the signal itself."""
        unwrap(gevent, "fork")
        if signal.getsignal(signal.SIGTERM) is forward:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def watching(original: Function) -> Function:
        def fork(*arguments: Any, **named: Any) -> int:
            child = int(original(*arguments, **named))
            if not child:
                restore()
            elif sys._getframe(1).f_globals.get("__name__") == "locust.main":  # a program's own children are its own
                forks().add(child)
                if signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
                    signal.signal(signal.SIGTERM, forward)
            return child

        return fork

    wrap(gevent, "fork", watching)
    events.init.add_listener(restore)

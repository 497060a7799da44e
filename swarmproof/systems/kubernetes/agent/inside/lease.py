"""An agent's main loop: each line of input is a request, is answered with one line, and renews the lease.

The request `null` does nothing else. When the input ends or the lease runs out, the agent undoes its faults and exits.
"""

import ctypes
import json
import signal
import struct
import sys
import time
from collections.abc import Callable
from typing import Any, Protocol

#: Long enough for a busy API server, through which every request passes.
LEASE_S = 10.0
#: An agent that is stopped or stuck is killed by the kernel this long after its lease.
KILLED_AFTER_S = 2.0
_SIGEV_SIGNAL, _SIGEVENT_BYTES = 0, 64


class Service(Protocol):
    def answer(self, request: Any) -> Any:
        """Errors: OSError, which ends the agent."""

    def work_until_readable(self, descriptor: int, deadline_s: float) -> bool:
        """Return False at the deadline."""

    def undo(self) -> None: ...


class _KillTimer:
    """Sends SIGKILL, which unlike SIGALRM also ends a stopped process."""

    def __init__(self) -> None:
        self._library = ctypes.CDLL(None, use_errno=True)
        if not hasattr(self._library, "timer_create"):  # before glibc 2.34
            self._library = ctypes.CDLL("librt.so.1", use_errno=True)
        self._timer = ctypes.c_void_p()
        event = struct.pack("Pii", 0, signal.SIGKILL, _SIGEV_SIGNAL).ljust(_SIGEVENT_BYTES, b"\0")
        if self._library.timer_create(time.CLOCK_MONOTONIC, event, ctypes.byref(self._timer)):
            raise OSError(ctypes.get_errno(), "cannot create the timer for the lease")

    def set(self, after_s: float) -> None:
        if self._library.timer_settime(self._timer, 0, struct.pack("4l", 0, 0, int(after_s), 0), None):
            raise OSError(ctypes.get_errno(), "cannot set the timer for the lease")


def serve(create: Callable[[], Service]) -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    try:
        timer = _KillTimer()
        timer.set(LEASE_S + KILLED_AFTER_S)
        signal.alarm(0)  # it has limited the wait for this program
        service = create()
        try:
            _reply({"result": None})
            while service.work_until_readable(0, time.monotonic() + LEASE_S) and (line := sys.stdin.buffer.readline()):
                timer.set(LEASE_S + KILLED_AFTER_S)
                request = json.loads(line)
                _reply({"result": None if request is None else service.answer(request)})
        finally:
            service.undo()
    except OSError as error:
        _reply({"error": error.strerror or str(error)})


def _reply(message: object) -> None:
    sys.stdout.write(json.dumps(message) + "\n")
    sys.stdout.flush()

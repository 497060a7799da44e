"""The exit status of a process that another one reaps. Linux keeps it for holders of a pidfd since version 6.15."""

import ctypes
import os
import struct
import sys
import weakref
from contextlib import suppress
from typing import Final

# From linux/pidfd.h: PIDFD_GET_INFO, PIDFD_INFO_EXIT, and the fields `mask` and `exit_code` of struct pidfd_info.
_GET_INFO: Final = 0xC040FF0B
_INFO_EXIT: Final = 1 << 3
_INFO: Final = struct.Struct("Q52xi")
#: The system call. A Python that was built with old kernel headers, such as conda-forge's, has no `os.pidfd_open`.
_PIDFD_OPEN: Final = 434
#: Each takes a file descriptor, of which a process may have as few as 1024.
_MAX_OPEN: Final = 256

_open: weakref.WeakSet[ExitStatus] = weakref.WeakSet()


class ExitStatus:
    """Create it while the process lives. Its descriptor is closed with the last reference to it."""

    def __init__(self, pid: int) -> None:
        self._descriptor: int | None = None
        if sys.platform == "linux" and len(_open) < _MAX_OPEN:
            descriptor = ctypes.CDLL(None).syscall(*map(ctypes.c_long, (_PIDFD_OPEN, pid, 0)))
            if descriptor >= 0:
                self._descriptor = descriptor
                weakref.finalize(self, os.close, descriptor)
                _open.add(self)

    def read(self) -> int | None:
        """Return it as wait(2) does; None if the process has not been reaped, or the kernel does not tell."""
        import fcntl

        if self._descriptor is not None:
            with suppress(OSError):
                mask, status = _INFO.unpack(fcntl.ioctl(self._descriptor, _GET_INFO, _INFO.pack(_INFO_EXIT, 0)))
                return int(status) if mask & _INFO_EXIT else None
        return None

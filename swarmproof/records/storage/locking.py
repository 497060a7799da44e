"""Keeps two processes from updating a run's file at the same time, which would lose one of the updates."""

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

#: An update takes milliseconds. A process that is paused in the middle of one must not block the other for ever.
WAIT_S: Final = 2.0


@contextlib.contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Hold an advisory lock on `folder`. Where the system has no such locks, the block runs without one."""
    with contextlib.ExitStack() as held:
        with contextlib.suppress(ImportError, OSError):
            import fcntl

            descriptor = os.open(folder, os.O_RDONLY)
            held.callback(os.close, descriptor)
            deadline = time.monotonic() + WAIT_S
            while time.monotonic() < deadline:
                with contextlib.suppress(BlockingIOError):
                    fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
                time.sleep(0.002)
        yield

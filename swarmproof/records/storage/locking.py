"""Keeps two processes from updating a run's file at the same time, which would lose one of the updates."""

import contextlib
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from swarmproof.core.portable import system

#: An update takes milliseconds. A process that is paused in the middle of one must not block the other for ever.
WAIT_S: Final = 2.0


@contextlib.contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Hold an advisory lock on `folder`. Where the system has no such locks, the block runs without one."""
    with contextlib.ExitStack() as held:
        with contextlib.suppress(OSError):
            deadline = time.monotonic() + WAIT_S
            while time.monotonic() < deadline:
                with contextlib.suppress(BlockingIOError):
                    held.enter_context(system.folder_lock(folder))
                    break
                time.sleep(0.002)
        yield

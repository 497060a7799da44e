"""Waits for work that grows with the run. It has no deadline, and is given up only when it stops making progress.

The work calls `steps.advance`. Within `publishing`, that updates a file in the run directory, which a `ProgressWatch`
in any other process follows.
"""

import contextlib
import json
import math
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.portable import system
from swarmproof.records.run_directory import RunDirectory, write_atomically
from swarmproof.records.steps import observing

#: Work that makes no progress for this long is stuck.
STALL_S: Final = 60.0
#: The interval between console lines. A step that ends sooner prints none.
SHOW_EVERY_S: Final = 5.0
#: Nor does one that, at its pace so far, takes fewer intervals than this.
_SHORT_STEP: Final = 3
_PUBLISH_EVERY_S: Final = 0.2
_POLL_S: Final = 0.02

Say = Callable[[str], object]


class StallTimer:
    """Measures the time since the last progress. The limit is `STALL_S` by default."""

    _all_restarted_at = 0.0

    def __init__(self, limit_s: float | None = None) -> None:
        self.limit_s = STALL_S if limit_s is None else limit_s
        self.restart()

    def restart(self) -> None:
        self._progress_at = time.monotonic()

    @classmethod
    def restart_all(cls) -> None:
        """Restart every timer of this process, after the work has waited for the user."""
        cls._all_restarted_at = time.monotonic()

    @property
    def left_s(self) -> float:
        return max(0.0, max(self._progress_at, self._all_restarted_at) + self.limit_s - time.monotonic())

    @property
    def has_expired(self) -> bool:
        return not self.left_s


class _Progress(NamedTuple):
    step: str
    share: float
    #: Makes each update differ from the previous one.
    at_s: float


class _Lines:
    def __init__(self, say: Say | None) -> None:
        self._say = say
        self._last: _Progress | None = None
        self._began_s = self._due_s = 0.0

    def show(self, progress: _Progress) -> None:
        now, last, self._last = time.monotonic(), self._last, progress
        if last is None or last.step != progress.step:
            self._began_s, self._due_s = now, now + SHOW_EVERY_S
        elif self._say and now >= self._due_s and now - self._began_s >= progress.share * _SHORT_STEP * SHOW_EVERY_S:
            self._due_s = now + SHOW_EVERY_S
            self._say(f"{progress.step}: {progress.share:.0%}" if progress.share else f"{progress.step} ...")


def _file(run: RunDirectory) -> Path:
    return run.nodes_dir / ".step.json"


@contextlib.contextmanager
def publishing(run: RunDirectory, say: Say | None = None) -> Iterator[None]:
    """Publish the progress of this thread or greenlet, and print it with `say`."""
    lines, published_s = _Lines(say), -math.inf

    def publish(step: str, share: float) -> None:
        nonlocal published_s
        if (now := time.monotonic()) - published_s >= _PUBLISH_EVERY_S:
            published_s, progress = now, _Progress(step, share, now)
            with contextlib.suppress(OSError):  # a full disk must not end the work
                lines.show(progress)
                write_atomically(_file(run), json.dumps(progress))

    try:
        with observing(publish):
            yield
    finally:
        with contextlib.suppress(OSError):
            system.when_unused(_file(run).unlink)


class ProgressWatch:
    """Follows what another process publishes in `run`, and prints it with `say`.

    `extra_s` is added to the limit, for a known wait such as Locust's --stop-timeout. The time while `is_exempt()`
    does not count.
    """

    def __init__(
        self,
        run: RunDirectory | None,
        say: Say | None = None,
        *,
        limit_s: float | None = None,
        extra_s: float = 0.0,
        is_exempt: Callable[[], bool] = bool,
    ) -> None:
        self._run, self._lines, self._is_exempt = run, _Lines(say), is_exempt
        self.timer = StallTimer((STALL_S if limit_s is None else limit_s) + extra_s)
        self._last: _Progress | None = None

    def is_stalled(self) -> bool:
        """Look for progress, and return whether the limit has passed without any."""
        if (progress := self._read()) != self._last:
            self._last = progress
            self.timer.restart()
            if progress:
                self._lines.show(progress)
        if self._is_exempt():
            self.timer.restart()
        return self.timer.has_expired

    def wait(self, is_done: Callable[[float], object]) -> bool:
        """Call `is_done(timeout_s)` until it is true. Returns False if the work stalls first."""
        while not is_done(_POLL_S):
            if self.is_stalled():
                return False
        return True

    def describe_stall(self) -> str:
        """Return a predicate such as `made no progress for 60 s (last step: reading latencies)`."""
        step = f" (last step: {self._last.step})" if self._last else ""
        return f"made no progress for {self.timer.limit_s:g} s{step}"

    def _read(self) -> _Progress | None:
        try:
            return _Progress(*json.loads(system.when_unused(_file(self._run).read_bytes))) if self._run else None
        except OSError, ValueError, TypeError:
            return None

"""The wait until a node is ready, whether it is a process, a container or the server of an agent."""

import re
import time
from abc import ABC, abstractmethod
from collections.abc import Callable

from swarmproof.targets.runtime.errors import TargetNotReady, TargetNotStarted


class WaitsUntilReady(ABC):
    """Provides `Node.wait_until` and `Node.wait_for_line`."""

    name: str
    #: The time between two probes.
    _probe_every_s = 0.05

    @property
    @abstractmethod
    def has_ended(self) -> bool:
        """Whether it can no longer become ready."""

    @abstractmethod
    def _start_failure(self) -> TargetNotStarted:
        """Return the error for a node that has ended."""

    @abstractmethod
    def _explain_timeout(self, message: str, last_result: object) -> str:
        """Add to `message` what may explain it, such as the end of the log."""

    @abstractmethod
    def _log_reader(self) -> Callable[[], str]:
        """Return a function that gives recent lines which this start wrote to the log."""

    def wait_until[Result](
        self, probe: Callable[[], Result | None], timeout_s: float, what: str, key: str = ""
    ) -> Result:
        """Call `probe` until it gives something true. Errors: TargetNotStarted on death, TargetNotReady on timeout.

        `what` completes the sentence "NAME did not ... within 10 s", and `key` is the plan's name for that time.
        """
        deadline = time.monotonic() + timeout_s
        while not self.has_ended:
            if result := probe():
                return result
            if time.monotonic() > deadline:
                message = f"{self.name} did not {what} within {timeout_s:g} s" + (f" (its {key})" if key else "")
                raise TargetNotReady(self._explain_timeout(message, result))
            time.sleep(self._probe_every_s)
        raise self._start_failure()

    def wait_for_line(self, pattern: re.Pattern[str], timeout_s: float, key: str = "") -> re.Match[str]:
        """Return the first match of `pattern` in what this start wrote to its log. Errors as `wait_until`."""
        read, what = self._log_reader(), f"write a line like {pattern.pattern!r} to its log"
        return self.wait_until(lambda: pattern.search(read()), timeout_s, what, key)

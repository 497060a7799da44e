"""Resets of Locust's statistics during a test. Ours are never reset, because the verdict covers every request."""

import time
from dataclasses import dataclass

from swarmproof.records.run.load_kinds import STATISTICS_RESET
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run_directory import RunDirectory


@dataclass
class StatisticsReset:
    """The last reset in one test."""

    #: Monotonic; 0 if there was none.
    at_ns: int = 0
    _splits_results: bool = False

    def note(self, *, ends_warm_up: bool = False) -> None:
        """At the end of the warm-up, our results begin anew too."""
        self.at_ns = time.monotonic_ns()
        self._splits_results |= not ends_warm_up

    def observe(self, run: RunDirectory, start_ns: int) -> None:
        """Record that Locust's results and ours cover different requests, if they do."""
        if self._splits_results:
            text = (
                f"Locust's statistics were reset after {max(0, self.at_ns - start_ns) / 1e9:.1f} s: "
                "its tables, CSV files and failure messages omit the earlier requests, which this result includes"
            )
            append_observation(run, Observation(STATISTICS_RESET, "", text))

"""A short way to write the requests of one test by hand.

Its users do not affect each other, so each is recorded at once, and a test may add single requests to `recorder`. They
have no `UserService`, like those of old runs, so these tests show what the requests alone prove.
"""

import math
from collections.abc import Callable
from typing import Self

from swarmproof.judge.case import Case
from swarmproof.records.measurements.evidence import CONNECTS, USERS_ENDED, USERS_STARTED
from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.simulator.world import World

#: The name of a user's next request, by the time and the number of its earlier ones. None idles, and STOP ends it.
Script = Callable[[float, int], str | None]
STOP = "stop"


class Sketch(World):
    """From `down[0]` to `down[1]` the server does `how` to the names that start with `hits`."""

    def __init__(self, seed: int, end_s: float = 30) -> None:
        super().__init__(seed, end_s)
        self.down, self.how, self.hits, self.timeout_s = (0.0, 0.0), "", "", math.inf
        self.failing: dict[str, float] = {}

    def breaks(self, how: str, begin_s: float, end_s: float = 1e9, hits: str = "") -> Self:
        self.down, self.how, self.hits = (begin_s, end_s), how, hits
        return self

    def users(
        self,
        script: Script | str,
        count: int = 0,
        think: Callable[[], float] | None = None,
        takes: Callable[[], float] | None = None,
        *,
        ramp_s: float = 0.3,
        first_s: float = 0,
    ) -> Self:
        """Without `count` and `think`, the seed chooses between 3 and 80 requests a second."""
        rng = self.rng
        count, mean_s = count or rng.choice((3, 5, 10, 20)), rng.choice((0.25, 0.5, 1))
        think = think or (lambda: rng.uniform(0.5, 1.5) * mean_s)
        takes = takes or (lambda: rng.lognormvariate(-4.5, 0.6))
        self.load["users"] += count
        for number in range(count):
            at_s, sent = first_s + ramp_s * number / count, 0
            self._notice(USERS_STARTED, at_s)
            while at_s < self.end_s:
                name = script if isinstance(script, str) else script(at_s, sent)
                if name == STOP:
                    self._notice(USERS_ENDED, at_s)
                    break
                if name:
                    at_s, sent = self._send(name, at_s, takes()), sent + 1
                at_s += think()
        return self

    def _notice(self, key: str, at_s: float) -> None:
        self.evidence.activity[key][int(self.start_s + int(at_s) + 1)] += 1  # at the next tick

    def _send(self, name: str, due_s: float, took_s: float) -> float:
        at_s = self.awake_s(due_s)
        how = self.how if self.down[0] <= at_s < self.down[1] and name.startswith(self.hits) else ""
        has_failed = self.rng.random() < self.failing.get(name, 0) or how in ("fails", "times out", "renames")
        has_failed |= how == "half fails" and self.rng.random() < 0.5
        ended_s = {"hangs": self.down[1], "times out": at_s + 3}.get(how, at_s) + took_s
        ended_s = self.awake_s(min(ended_s, at_s + self.timeout_s))
        has_failed |= ended_s >= at_s + self.timeout_s
        if how == "refuses":
            self._notice(CONNECTS, at_s)
        elif how != "vanishes" and ended_s > self.end_s:
            self.recorder.cancelled(name, self.ns(due_s), self.ns(at_s), self.ns(self.end_s))
        elif how != "vanishes":
            name = f"failure {name.partition(' ')[2]}" if how == "renames" else name
            self.recorder.record(name, self.ns(due_s), self.ns(at_s), self.ns(ended_s), FAILED if has_failed else OK)
        return ended_s

    def case(self, *, is_old: bool = False) -> Case:
        self.has_bursts = not is_old
        return super().case()

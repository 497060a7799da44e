"""Users whose process is stopped, on a simulated clock."""

import math

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.limit_language.limits import limit_table, split_limit
from tests.judge.outages.simulator.sketch import Sketch


class Stalling(Sketch):
    """Nothing is sent or read in `pauses`. A request's time counts from when it was due."""

    def __init__(self, seed, *pauses, timeout_s=math.inf, end_s=30):
        super().__init__(seed, end_s)
        self.stalls, self.timeout_s = sorted(pauses), timeout_s

    def pause_at_random(self, first_s=1, last_s=29):
        begins_s = [self.rng.uniform(first_s, last_s) for _ in range(self.rng.choice((1, 2)))]
        self.stalls = sorted((at_s, at_s + self.rng.uniform(0.3, 1)) for at_s in begins_s)
        return self

    def busy(self, took_s=0.02):
        rng = self.rng
        return self.users(lambda *_: f"GET /{rng.choice('ab')}", 10, lambda: rng.uniform(0.1, 0.3), lambda: took_s)

    def case(self, *limits):
        self.facts["thresholds"] = limit_table(map(split_limit, limits))
        return super().case()


def held(case):
    return [row["holds"] for row in thresholds.assess(case).evidence["results"]]

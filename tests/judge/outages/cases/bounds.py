"""Whether a limit on recovery holds in a simulated run."""

from swarmproof.judge.checks.performance import thresholds
from tests.judge.outages.simulator.sketch import Sketch


def holds(world: Sketch, limit_s: float) -> bool | None:
    world.facts["thresholds"] = {"recovery": f"< {limit_s}s"}
    return thresholds.assess(world.case()).evidence["results"][0]["holds"]

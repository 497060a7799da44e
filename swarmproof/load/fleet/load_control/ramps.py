"""Whether the load is on a ramp, or holds a level."""

import contextlib
from typing import Any

from locust.runners import STATE_RUNNING

from swarmproof.core.units import NS_PER_S
from swarmproof.load.fleet.load_control.abort_thresholds import Level
from swarmproof.records.rates import Stages, parse_stages


def level_of(environment: Any, rate: str, now_ns: int) -> Level | None:
    """Return the load that a master or local runner asks for now; None during a ramp or a pause."""
    runner = environment.runner
    if runner.state != STATE_RUNNING or not runner.target_user_count:
        return None
    if not rate:
        return Level(runner.target_user_count, may_rise=environment.shape_class is not None)
    if 0 < (origin_ns := environment.open_load_origin_ns) <= now_ns:
        with contextlib.suppress(ValueError):  # a wrong rate in the start form is reported elsewhere
            return level_at(parse_stages(rate), (now_ns - origin_ns) / NS_PER_S)
    return None


def level_at(stages: Stages, at_s: float) -> Level | None:
    """As `level_of`, for a moment of a rate's stages. The last rate goes on after them."""
    for place, (first, last, duration_s) in enumerate(stages):
        if duration_s is None or at_s < duration_s:
            peak = max(max(stage.first_per_s, stage.last_per_s) for stage in stages[place:])
            return Level(first, may_rise=peak > first) if first == last > 0 else None
        at_s -= duration_s
    return Level(stages[-1].last_per_s) if stages[-1].last_per_s else None

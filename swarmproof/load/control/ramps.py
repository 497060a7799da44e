"""Whether the load is on a ramp, or holds a level."""

from locust.env import Environment
from locust.runners import STATE_RUNNING

from swarmproof.core.units import NS_PER_S
from swarmproof.load.control.environment_state import SCHEDULER
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.records.rates import Level, Stages


def level_of(environment: Environment, rate: str, now_ns: int) -> Level | None:
    """Return the load that a master or local runner asks for now; None during a ramp or a pause."""
    scheduler = SCHEDULER.get(environment)
    if scheduler is None or not scheduler.profile.is_scheduled:
        return None if rate else _level_of_users(environment)
    if not 0 < scheduler.origin_ns <= now_ns:
        return None
    at_s, levels = (now_ns - scheduler.origin_ns) / NS_PER_S, []
    for group in scheduler.profile.groups:
        stages = group.rate_stages or group.user_stages
        if group.end_s is not None and at_s >= group.end_s and not group.is_waiting:
            continue
        level = _level_of_users(environment) if group.is_common else Level(0, may_rise=True)
        if level and stages and at_s >= group.start_s and not group.is_waiting:
            level = level_at(stages, at_s - group.start_s)
        if level is None:
            return None
        levels.append(level)
    height = sum(level.height for level in levels)  # of mixed units, but only its changes matter
    return Level(height, any(level.may_rise for level in levels)) if height else None


def _level_of_users(environment: Environment) -> Level | None:
    runner = runner_of(environment)
    if runner.state != STATE_RUNNING or not runner.target_user_count:
        return None
    return Level(runner.target_user_count, may_rise=environment.shape_class is not None)


def level_at(stages: Stages, at_s: float) -> Level | None:
    """As `level_of`, for a moment of a rate's stages. The last rate goes on after them."""
    for place, (first, last, duration_s) in enumerate(stages):
        if duration_s is None or at_s < duration_s:
            peak = max(max(stage.first_per_s, stage.last_per_s) for stage in stages[place:])
            return Level(first, may_rise=peak > first) if first == last > 0 else None
        at_s -= duration_s
    return Level(stages[-1].last_per_s) if stages[-1].last_per_s else None

"""A limit on the memory of a service that was not sampled throughout the load."""

from swarmproof.judge.checks.performance.doubts.readings import OfMemory, Outcome


def why_memory_gaps_may_decide(reading: OfMemory) -> str:
    """One sample can show that the peak is above a bound. That it is below takes samples of the whole load."""
    is_above = reading.measured and (reading.outcome is Outcome.MET) != reading.limit.is_upper
    if is_above or not reading.gaps_s:
        return ""
    name, gap_s = next(iter(reading.gaps_s.items()))
    when = "during" if gap_s is None else f"for {gap_s:.0f} s of"
    return f"the memory of {name} was not sampled {when} the load"

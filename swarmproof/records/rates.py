"""Rates of an open load as people write them, and as stages of a timeline.

    5000                                      constant, per second (also 5000/s, 5,000/s, 300000/m)
    0..5000 in 30s                            a ramp; what it ends at goes on to the end of the run
    1000 for 10s then 2000 for 10s then 500   steps
    0..5000 in 30s, 5000 for 1m, 5000..0 in 10s

Used by the users (who keep to it), by plans and by the command line.
"""

import re
from typing import Final, NamedTuple

from swarmproof.records.durations import UNITS_S, parse_duration_s

#: Above this no single schedule makes sense here, and arithmetic in nanoseconds would lose whole arrivals.
MAX_RATE_PER_S: Final = 10_000_000.0

#: A timeline is written by a person; more stages than this are a mistake.
MAX_STAGES: Final = 1_000

FORMS: Final = "2000/s, or 0..5000 in 30s, or 1000 for 10s then 2000"

_THEN = re.compile(r"\s*;\s*|\s+then\s+|\s*,\s+")
_NUMBER = r"\d[\d,_]*(?:\.\d+)?"
_STAGE = re.compile(
    rf"(?P<first>{_NUMBER})(?:\s*\.\.\s*(?P<last>{_NUMBER}))?\s*(?:/\s*(?P<unit>min|[smh]))?"
    r"(?:\s+(?:in|for)\s+(?P<duration>.+))?"
)


class Stage(NamedTuple):
    """From one rate to another, in straight line. `duration_s` None: to the end of the run."""

    first_per_s: float
    last_per_s: float
    duration_s: float | None

    def __str__(self) -> str:
        rate = f"{self.first_per_s:.12g}"
        if self.last_per_s != self.first_per_s:
            rate += f"..{self.last_per_s:.12g}"
        return rate if self.duration_s is None else f"{rate} for {self.duration_s:.12g}s"


Stages = tuple[Stage, ...]


def parse_stages(text: str) -> Stages:
    """The stages of a rate. Errors: ValueError with one sentence."""
    parts = _THEN.split(text.strip())
    if len(parts) > MAX_STAGES:
        raise ValueError(f"a rate of {len(parts)} stages is too long; {MAX_STAGES} are allowed")
    stages = tuple(_stage(part, text) for part in parts)
    for stage in stages[:-1]:
        if stage.duration_s is None:
            raise ValueError(f"in the rate {text!r} only the last stage may be without a duration")
    if not any(stage.first_per_s or stage.last_per_s for stage in stages):
        raise ValueError(f"{text!r} is not a rate; use a value such as {FORMS}")
    return stages


def show_stages(stages: Stages) -> str:
    """The text that `parse_stages` reads; a constant rate is a bare number."""
    return " then ".join(map(str, stages))


def last_stage_end_s(rate: str | None, *, has_other_end: bool) -> float | None:
    """Return after how long a load with this rate is over; None if it goes on. Errors: ValueError.

    A final ramp holds its rate, and a final `0` lets the users idle, if something else will end the load.
    """
    if not rate:
        return None
    *_, last = stages = parse_stages(rate)
    if last.duration_s is None:
        goes_on = has_other_end or last.last_per_s > 0
    else:
        goes_on = has_other_end and last.last_per_s not in (0, last.first_per_s)
    return None if goes_on else sum(stage.duration_s or 0.0 for stage in stages)


def rate_at(stages: Stages, at_s: float) -> float:
    """Return the rate that a schedule asks for at a moment, or 0 after its end."""
    for stage in stages:
        if stage.duration_s is None:
            return stage.first_per_s
        if at_s < stage.duration_s:
            return stage.first_per_s + (stage.last_per_s - stage.first_per_s) * at_s / stage.duration_s
        at_s -= stage.duration_s
    return 0.0


def _stage(text: str, whole: str) -> Stage:
    match = _STAGE.fullmatch(text.strip())
    if match is None:
        raise ValueError(f"{whole!r} is not a rate; use a value such as {FORMS}")
    per_s = UNITS_S[match["unit"] or "s"]
    first = _number(match["first"]) / per_s
    last = _number(match["last"]) / per_s if match["last"] is not None else first
    if max(first, last) > MAX_RATE_PER_S:
        raise ValueError(f"the rate {text!r} is above {MAX_RATE_PER_S:,.0f} a second")
    duration_s = None if match["duration"] is None else _duration_s(match["duration"], whole)
    if duration_s is None and first != last:
        raise ValueError(f"the ramp {text!r} needs a duration, such as {text.strip()} in 30s")
    return Stage(first, last, duration_s)


def _number(text: str) -> float:
    return float(text.replace(",", "").replace("_", ""))


def _duration_s(text: str, whole: str) -> float:
    try:
        total = parse_duration_s(text)
    except ValueError:
        raise ValueError(
            f"{text!r} in the rate {whole!r} is not a duration; use a value such as 30s or 1m30s"
        ) from None
    if total <= 0:
        raise ValueError(f"a stage of the rate {whole!r} has zero duration")
    return total

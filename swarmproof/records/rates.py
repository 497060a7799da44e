"""Rates of an open load as people write them, and as stages of a timeline.

    5000                                      constant, per second (also 5000/s, 5,000/s, 300000/m)
    0..5000 in 30s                            a ramp; what it ends at goes on to the end of the run
    1000 for 10s then 2000 for 10s then 500   steps
    0..5000 in 30s, 5000 for 1m, 5000..0 in 10s

Letter case and spaces do not matter, and each stage has its own unit.
A form that people use for different loads, such as `50 in 30s` or `2,5`, is refused with a spelling for each.
Used by the users (who keep to it), by plans and by the command line.
"""

import math
import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Final, NamedTuple

from swarmproof.records.durations import UNITS_S, parse_duration_s

#: Above this no single schedule makes sense here, and arithmetic in nanoseconds would lose whole arrivals.
MAX_RATE_PER_S: Final = 10_000_000.0

#: A timeline is written by a person; more stages than this are a mistake.
MAX_STAGES: Final = 1_000

FORMS: Final = "2000/s, or 0..5000 in 30s, or 1000 for 10s then 2000"

#: A comma between two digits is part of a number. A line break ends a stage only between a unit and a number.
_THEN = re.compile(r";|then|,\s|(?<=[a-z\s]),|(?:(?<=[smh])|(?<=min))[^\S\n]*\n(?=\s*\d)")
_NUMBER = r"\d[\d,_]*(?:\.\d+)?"
_STAGE = re.compile(
    rf"(?P<first>{_NUMBER})(?:\s*\.\.\s*(?P<last>{_NUMBER}))?\s*(?:/\s*(?P<unit>(?>min|[smh])))?"
    r"(?:\s*(?P<word>in|for)\s*(?P<duration>.+))?"
)
#: Commas that separate thousands. `50,100` is left out, because it is also a likely list of steps.
_THOUSANDS = re.compile(r"(?:[1-9],\d{3}|[1-9]\d{1,2},0\d\d)(?:,\d{3})*(?:\.\d+)?")
#: Many languages write a thousand as 1.000, and a fraction needs no final zero.
_DOTTED_THOUSANDS = re.compile(r"[1-9]\d{0,2}\.\d\d0")


class AmbiguousStage(ValueError):
    """A stage that could mean several loads. The message has a spelling for each."""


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


class Level(NamedTuple):
    """A constant load, in arrivals per second or in users."""

    height: float
    #: Whether it may be only a step on the way up. The future of a load shape is not known.
    may_rise: bool = False


def parse_stages(text: str, *, counts_users: bool = False) -> Stages:
    """The stages of a rate, or of a number of users. Errors: ValueError with one sentence."""
    previous = "0"
    for part in _parts(text):
        if match := _STAGE.fullmatch(part):
            if meanings := list(_meanings(match, previous, counts_users=counts_users)):
                raise AmbiguousStage(f"{match[0]!r} is ambiguous; write {', or '.join(meanings)}")
            previous = match["last"] or match["first"]
    return recorded_stages(text)


def recorded_stages(text: str) -> Stages:
    """As `parse_stages`, for a stored run. An ambiguous form is read as releases up to 0.5.0 ran it."""
    parts = _parts(text)
    if len(parts) > MAX_STAGES:
        raise ValueError(f"a rate of {len(parts)} stages is too long; {MAX_STAGES} are allowed")
    stages = tuple(_stage(part, text) for part in parts)
    for stage in stages[:-1]:
        if stage.duration_s is None:
            raise ValueError(f"in the rate {text!r} only the last stage may be without a duration")
    if not any(stage.first_per_s or stage.last_per_s for stage in stages):
        raise ValueError(f"{text!r} is not a rate; use a value such as {FORMS}")
    return stages


def unit_warnings(text: str) -> Iterator[str]:
    """Warn of the first stage that is per second only because it lacks the `/m` or `/h` of an earlier one."""
    unit = "s"
    for stage in filter(None, map(_STAGE.fullmatch, _parts(text))):
        unit = stage["unit"] or unit
        if not stage["unit"] and unit != "s" and (_number(stage["first"]) or _number(stage["last"] or "0")):
            level = stage.string[: stage.end("last" if stage["last"] else "first")]
            yield (
                f"the stage {stage[0]!r} of the rate is per second, although an earlier one has /{unit}; "
                f"write {level}/{unit}, or {level}/s if that is meant"
            )
            return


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


def changed_at(stages: Stages, at_s: float, per_s: float) -> Stages:
    """Return stages whose last one, which is constant and open, gives way to another rate at a moment."""
    *earlier, last = stages
    if per_s == last.first_per_s:
        return stages
    held_s = round(at_s - sum(stage.duration_s or 0.0 for stage in earlier), 3)
    held = [last._replace(duration_s=held_s)] if held_s > 0 else []
    return (*earlier, *held, Stage(per_s, per_s, None))


def multiplied(stages: Stages, begin_s: float, end_s: float, factor: int) -> Stages:
    """Return stages with `factor` times the rate in a period. The last rate goes on, as in a schedule."""
    if (final := stages[-1]).duration_s is not None:
        stages = (*stages, Stage(final.last_per_s, final.last_per_s, None))
    parts, at_s = [], 0.0
    for first, last, duration_s in stages:
        length_s = duration_s or math.inf
        inside = min(max(begin_s - at_s, 0.0), length_s), min(max(end_s - at_s, 0.0), length_s)
        for (from_s, to_s), times in zip(pairwise((0.0, *inside, length_s)), (1, factor, 1), strict=True):
            if to_s == math.inf:
                parts.append(Stage(first, first, None))
            elif from_s < to_s:
                low, high = (times * (first + (last - first) * (time_s / length_s)) for time_s in (from_s, to_s))
                parts.append(Stage(low, high, to_s - from_s))
        at_s += length_s
    return tuple(parts)


def _parts(text: str) -> list[str]:
    return [part.strip() for part in _THEN.split(text.strip().lower())]


def _meanings(stage: re.Match[str], previous: str, *, counts_users: bool) -> Iterator[str]:
    """Yield a spelling for each load that an ambiguous stage could mean. `previous` is the level before it."""
    for end in ("first", "last"):
        if spellings := list(_other_spellings(stage[end] or "", counts_users=counts_users)):
            before, after = stage.string[: stage.start(end)], stage.string[stage.end(end) :]
            yield from (repr(before + number + after) for number in spellings)
            if "," in stage[end].strip(",") and not stage["last"]:
                length = f"{'/' + stage['unit'] if stage['unit'] else ''} for {stage['duration'] or '1m'}"
                steps = ", ".join(level + length for level in stage[end].split(",") if level)
                yield f"{steps!r} for steps"
            return
    if stage["word"] == "in" and not stage["last"]:
        level, duration = stage.string[: stage.start("word")].strip(), stage["duration"]
        duration_s = _duration_s(duration, stage.string)
        if _number(previous) != _number(stage["first"]):
            yield f"'{previous}..{level} in {duration}' for a ramp"
        yield f"'{level} for {duration}' for a constant load"
        if not (counts_users or stage["unit"]) and (total := _number(stage["first"])):
            unit = next((unit for unit in "sm" if total * UNITS_S[unit] >= duration_s), "h")
            yield f"'{total * UNITS_S[unit] / duration_s:.12g}/{unit} for {duration}' for {level} in total"


def _other_spellings(number: str, *, counts_users: bool) -> Iterator[str]:
    """Yield the numbers that a comma or a point could stand for, unless its meaning is clear."""
    if _DOTTED_THOUSANDS.fullmatch(number):
        yield number.replace(".", "")
        if not counts_users or float(number).is_integer():
            yield f"{float(number):g}"
    elif "," in number and not _THOUSANDS.fullmatch(number):
        if re.fullmatch(r"\d+,\d+", number) and not counts_users:
            yield f"{float(number.replace(',', '.')):.12g}"
        if counts_users or not re.fullmatch(r"0,\d+", number):
            yield f"{_number(number):.12g}"


def _stage(text: str, whole: str) -> Stage:
    match = _STAGE.fullmatch(text)
    if match is None:
        raise ValueError(f"{whole!r} is not a rate; use a value such as {FORMS}")
    per_s = UNITS_S[match["unit"] or "s"]
    first = _number(match["first"]) / per_s
    last = _number(match["last"]) / per_s if match["last"] is not None else first
    if max(first, last) > MAX_RATE_PER_S:
        raise ValueError(f"the rate {text!r} is above {MAX_RATE_PER_S:,.0f} a second")
    duration_s = None if match["duration"] is None else _duration_s(match["duration"], whole)
    if duration_s is None and first != last:
        raise ValueError(f"the ramp {text!r} needs a duration, such as {text} in 30s")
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

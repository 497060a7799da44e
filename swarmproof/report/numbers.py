"""How numbers are written wherever people read them: durations, counts, one second and two seconds."""

import math
import time
from collections.abc import Iterable
from typing import Final

from swarmproof.records.measurements.latency import Summary

#: Before a figure in a table: it is an estimate, or a lower bound.
ABOUT: Final = "≈"
AT_LEAST: Final = "≥"
#: The percentiles for which a table of response times has columns.
TABLE_PERCENTS: Final = (50, 90, 95, 99, 99.9, 99.99)


def duration(time_us: float, gap: str = " ") -> str:
    """Three digits and a unit, in tables and sentences alike: 84 us, 1.84 ms, 412 ms, 2.10 s."""
    if time_us < 999.5:
        return f"{time_us:.0f}{gap}us"
    if time_us < 999_500:
        value = time_us / 1_000
        return f"{value:.{2 if value < 9.995 else 1 if value < 99.95 else 0}f}{gap}ms"
    return f"{time_us / 1_000_000:.2f}{gap}s"


def in_words(seconds: float) -> str:
    """As `duration`, from seconds."""
    return duration(seconds * 1e6)


def at_most(seconds: float) -> str:
    """An upper bound, rounded up to a tenth: `5.4 s`."""
    return f"{math.ceil(round(seconds * 10, 3)) / 10 if math.isfinite(seconds * 10) else seconds:.1f} s"


def times_of(summary: Summary, times_us: Iterable[float]) -> list[str]:
    """Each as `duration`; a dash where no response time was measured."""
    return [duration(time_us) if summary.count and not summary.is_untimed else "–" for time_us in times_us]


def count(number: int) -> str:
    """Thousands apart: 74 310."""
    return f"{number:,}".replace(",", " ")


def rate(per_s: float) -> str:
    """With thousands apart, and one digit more: 1 017.5. A low rate has two digits, so that it is not 0.0."""
    return f"{per_s:#.2g}" if 0.0001 <= per_s < 0.095 else f"{per_s:,.1f}".replace(",", " ")


def some(number: int, noun: str) -> str:
    """`1 second`, `2 seconds`, `1 200 requests`: of a noun with a plural in -s, or -ies."""
    plural = f"{noun[:-1]}ies" if noun.endswith("y") and noun[-2] not in "aeiou" else f"{noun}s"
    return f"{count(number)} {noun if number == 1 else plural}"


def utc_time(at_s: float | None, form: str = "%Y-%m-%d %H:%M:%S UTC") -> str:
    """`2026-01-31 12:00:00 UTC` by default, or "" if the timestamp is missing or out of range."""
    try:
        return "" if at_s is None else time.strftime(form, time.gmtime(at_s))
    except ValueError, OverflowError, OSError:
        return ""

"""Reads a moment of a load, written in seconds or as a clock time."""

import math
import re
import time
from collections.abc import Iterator
from datetime import UTC, date, datetime, timedelta, tzinfo
from datetime import time as clock_time
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from swarmproof.records.periods import parse_duration_s

_CLOCK: Final = re.compile(
    r"(?:(?P<date>\d{4}-\d\d-\d\d)[T ])?(?P<time>\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?) *(?P<zone>[A-Za-z+-].*)?", re.ASCII
)
_OFFSET: Final = re.compile(r"(?:UTC|GMT)?([+-]\d\d(?::?\d\d)?)", re.ASCII)
_FORMS: Final = "write seconds since the start of the load (42.5), or a clock time (14:03:20, or 14:03:20+02:00)"


def seconds_into_load(text: str, start_time: float | None, length_s: float) -> float:
    """Return the seconds from the start of the load, which is `start_time` since the epoch. Errors: ValueError.

    A clock time without a zone is in this machine's. Without a date, it is on the day on which the load had it.
    """
    text = text.strip()
    if ":" not in text:
        try:
            return parse_duration_s(text)
        except ValueError:
            raise ValueError(f"{text!r} is not a time; {_FORMS}") from None
    if not (parts := _CLOCK.fullmatch(text)):
        raise ValueError(f"{text!r} is not a time; {_FORMS}")
    if start_time is None:
        raise ValueError("the run has no clock times; write seconds since the start of the load")
    zone = _zone_named(parts["zone"])
    first, last = (datetime.fromtimestamp(at, UTC).astimezone(zone) for at in (start_time, start_time + length_s))
    try:
        hour, _, rest = parts["time"].partition(":")
        of_day = clock_time.fromisoformat(f"{hour:0>2}:{rest}")
        days = [date.fromisoformat(parts["date"])] if parts["date"] else list(_days(first.date(), last.date()))
        # When summer time ends, an hour comes twice.
        moments = {
            datetime.combine(day, of_day.replace(fold=fold), zone).timestamp() for day in days for fold in (0, 1)
        }
    except ValueError, OverflowError, OSError:
        raise ValueError(f"{text!r} is not a time; {_FORMS}") from None
    found = [max(at - start_time, 0.0) for at in moments if math.floor(start_time) <= at <= start_time + length_s]
    period = f"from {first:%Y-%m-%d %H:%M:%S %Z} to {last:%Y-%m-%d %H:%M:%S %Z}"
    if not found:
        raise ValueError(f"{text} is outside the load, which ran {period}")
    if len(found) > 1:
        raise ValueError(f"{text} came more than once in the load, which ran {period}; add the date and the offset")
    return found[0]


def _days(first: date, last: date) -> Iterator[date]:
    return (first + timedelta(days) for days in range((last - first).days + 1))


def _zone_named(name: str | None) -> tzinfo | None:
    """None stands for this machine's zone. Other abbreviations than its own are ambiguous."""
    if name and name.upper() in ("Z", "UTC", "GMT"):
        return UTC
    if not name or name in time.tzname:
        return None
    try:
        offset = _OFFSET.fullmatch(name)
        return clock_time.fromisoformat(f"00:00{offset[1]}").tzinfo if offset else ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise ValueError(f"{name!r} is not a known time zone; write it like Z, +02:00 or Europe/Berlin") from None

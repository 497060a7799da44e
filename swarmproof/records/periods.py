"""Durations and rates as people write them: `250ms`, `5s`, `1m30s`, `20s ± 2s`, `2000/s`."""

import re

from swarmproof.records.durations import parse_duration_s
from swarmproof.records.rates import parse_stages, show_stages

__all__ = ["parse_duration_s", "parse_load_rate", "parse_period_s", "show_s"]

_PLUS_MINUS = re.compile(r"±|\+-|\+/-")


def parse_period_s(text: str | float) -> tuple[float, float]:
    """`20s ± 2s` as (20.0, 2.0); without ± the second is 0. Errors: ValueError with a sentence."""
    if not isinstance(text, str):
        return parse_duration_s(text), 0.0
    parts = _PLUS_MINUS.split(text)
    if len(parts) > 2:
        raise ValueError(f"{text!r} has more than one ±; write it as in 20s ± 2s")
    period_s = parse_duration_s(parts[0])
    jitter_s = parse_duration_s(parts[1]) if len(parts) == 2 else 0.0
    if period_s <= 0:
        raise ValueError(f"{text!r} is not a period; it must be greater than zero, as in 20s ± 2s")
    if jitter_s >= period_s:
        raise ValueError(f"in {text!r} the part after ± must be shorter than the period")
    return period_s, jitter_s


def parse_load_rate(text: str | float) -> str:
    """The rate of an open load, with its stages, as the users read it: `2000`, `0..500 for 30s then 500`.

    Errors: ValueError with a sentence.
    """
    if isinstance(text, bool):
        raise ValueError(f"{text!r} is not a rate; use a value such as 2000/s or 0..5000 in 30s")
    return show_stages(parse_stages(f"{text:.12g}" if isinstance(text, int | float) else text))


def show_s(seconds: float) -> str:
    """A duration for a person: `0.41 s`, `1 min 30 s`."""
    if seconds >= 60:
        minutes, rest = divmod(round(seconds), 60)
        return f"{minutes} min {rest} s" if rest else f"{minutes} min"
    return f"{seconds:.2f} s".replace(".00 s", " s") if seconds < 10 else f"{seconds:.1f} s".replace(".0 s", " s")

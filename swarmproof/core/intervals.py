"""Intervals as pairs of begin and end, in any unit."""

from collections.abc import Iterable


def joined[Time: float](periods: Iterable[tuple[Time, Time]], *, touching: bool = True) -> list[tuple[Time, Time]]:
    """Sort periods, and join those that overlap. With `touching`, also join one that begins where another ends."""
    merged: list[tuple[Time, Time]] = []
    for begin, end in sorted(periods):
        if merged and (begin < merged[-1][1] or (touching and begin == merged[-1][1])):
            merged[-1] = (merged[-1][0], max(merged[-1][1], end))
        else:
            merged.append((begin, end))
    return merged

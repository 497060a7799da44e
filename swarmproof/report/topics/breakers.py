"""The circuit breakers of a run in words: transitions with time and reason, and the refused calls by address."""

from typing import Final

from swarmproof.core.listing import and_more
from swarmproof.records.measurements.breakers import Breakers
from swarmproof.report.numbers import count

#: A server that stays away makes a breaker open and half-open once a minute for as long as the run takes.
MAX_CHANGES: Final = 12


def breaker_lines(found: Breakers, start_ns: int | None) -> list[str]:
    """Sentences in the order of time; seconds since `start_ns`. Nothing when no breaker ever did anything."""
    origin_ns = start_ns if start_ns is not None else found.changes[0].at_ns if found.changes else 0
    lines = [
        f"{(one.at_ns - origin_ns) / 1e9:8.1f} s  {one.address}: {one.old} -> {one.new}: {one.reason} ({one.process})"
        for one in found.changes[:MAX_CHANGES]
    ]
    if (more := len(found.changes) - MAX_CHANGES) > 0:
        lines.append(and_more(more, before="... ", after=" changes", number=count))
    lines += [
        f"{address}: {count(refused)} calls refused (not in the table, but in fail_ratio)"
        for address, refused in sorted(found.refused.items())
        if refused
    ]
    return lines

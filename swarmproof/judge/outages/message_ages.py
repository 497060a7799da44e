"""A script may report the age of a message as its response time. One that reaches back before the load is no wait."""

from collections.abc import Iterator
from typing import Final

from swarmproof.records.measurements.bursts import Burst, Ending
from swarmproof.records.measurements.latency import LatencyStore

#: Workers and their master do not agree exactly on when the load began.
_MARGIN_S: Final = 1.0


def bursts_without_ages(latency: LatencyStore, name: str) -> Iterator[Burst]:
    """Yield the bursts of a name. Those with such a time keep only their ends."""
    begin_s, is_reported = latency.span().begin_s, name in latency.evidence.heard
    for burst in latency.bursts(name):
        if is_reported and burst.first_sent_s < begin_s and _is_age(burst, begin_s):  # avoids a call for most bursts
            yield burst._replace(first_sent_s=burst.first_ended_s, last_sent_s=burst.last_ended_s)
        else:
            yield burst


def names_with_ages(latency: LatencyStore) -> list[str]:
    """Return the names that have such times. These make a real hang look ordinary."""
    begin_s = latency.span().begin_s
    reported = (name for name in latency.operations() if name in latency.evidence.heard)
    return [name for name in reported if any(_is_age(burst, begin_s) for burst in latency.bursts(name))]


def _is_age(burst: Burst, begin_s: float) -> bool:
    return burst.first_sent_s + _MARGIN_S < begin_s <= burst.last_ended_s and burst.ending != Ending.ABANDONED

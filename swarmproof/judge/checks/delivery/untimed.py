"""What events without a response time leave unknown. A send succeeds whether or not the server is alive."""

from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.judge.verdict import grouped
from swarmproof.records.measurements.latency import OK, LatencyStore

#: From this share of the successes on, the result says that it rests on few responses.
_NEARLY_ALL: Final = 0.9
#: Outages are found by the second, so a shorter period without responses means nothing.
_LEAST_PERIOD_S: Final = 2


def unverified_events(store: LatencyStore) -> str:
    """Return a line for `not_checked` if nearly all successes are untimed; otherwise ""."""
    untimed, successes = store.untimed(), store.outcomes()[OK]
    if not untimed or untimed < _NEARLY_ALL * successes:
        return ""
    return (
        f"whether the server handled {name_some(list(filter(store.untimed, store.operations())))}: "
        f"{grouped(untimed)} of {grouped(successes)} successes have no response time"
    )


def longest_unconfirmed_s(store: LatencyStore) -> int:
    """Return the longest period in which untimed events succeeded and no timed request did; 0 if it is too short."""
    if not store.untimed():
        return 0
    longest_s, since_s = 0, None
    for at_s, longest_us, outcomes in list(store.counts_by_second()):
        if outcomes[OK] <= 0:
            continue
        if longest_us and (not any(outcomes[1:]) or store.responses(None, at_s, at_s + 1)):
            since_s = None
        else:
            since_s = at_s if since_s is None else since_s
            longest_s = max(longest_s, at_s + 1 - since_s)
    return longest_s if longest_s >= _LEAST_PERIOD_S else 0


def describe_unconfirmed(period_s: int) -> str:
    return f"for {period_s} s only events without a response time succeeded, which do not show that the server answered"

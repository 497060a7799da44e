"""Decides what `--rate` counts, and which user classes follow it.

--rate-counts   user classes                    counts     on the schedule
auto            at least one of swarmproof's    requests   swarmproof's
auto            none of swarmproof's            tasks      all without `follows_rate = False`
requests        at least one of swarmproof's    requests   swarmproof's
tasks           any                             tasks      all without `follows_rate = False`

Other clients report a request only after it has ended, so their last place to wait is Locust's task loop.
"""

from typing import Any, NamedTuple

from swarmproof.load.own_options import own_option
from swarmproof.records.measurements.offered import REQUESTS, TASKS


class RateScope(NamedTuple):
    """`counts` is "" in a closed load. `unscheduled` names the user classes that keep their own pace."""

    counts: str = ""
    unscheduled: tuple[str, ...] = ()


def schedules_requests(user_class: type) -> bool:
    """Whether its client can wait for an arrival before each request."""
    return getattr(user_class, "_schedules_requests", False)


def rate_scope(environment: Any) -> RateScope:
    """Return the scope of the test that is about to start. Only its master or local runner knows the chosen classes."""
    options, classes = environment.parsed_options, environment.user_classes
    if not own_option(options, "rate"):
        return RateScope()
    counts = own_option(options, "rate_counts")
    if counts not in (REQUESTS, TASKS):
        counts = REQUESTS if any(map(schedules_requests, classes)) else TASKS
    follows = schedules_requests if counts == REQUESTS else lambda one: getattr(one, "follows_rate", True)
    return RateScope(counts, tuple(one.__name__ for one in classes if not follows(one)))

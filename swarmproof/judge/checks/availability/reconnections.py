"""The recovery of users that only hold a connection: they have recovered when they are connected again."""

from collections.abc import Iterator
from typing import NamedTuple

from swarmproof.core.intervals import joined
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.fault_words import end_in_words
from swarmproof.judge.holding import holding_classes, peak_open, reconnected_in
from swarmproof.judge.kinds import UNPROVEN_RECOVERY
from swarmproof.judge.verdict import plural
from swarmproof.records.run.observations import Observation


class Reconnection(NamedTuple):
    """What followed a fault that dropped connections of one user class."""

    class_name: str
    #: An upper bound, which includes the users' waits. None if they were not connected again by the deadline.
    after_s: float | None
    #: The fault's id.
    fault: int


def reconnections(case: Case) -> Iterator[Reconnection]:
    """Yield one for each holding class, and each fault that dropped some of its connections."""
    windows = joined((impact.first, impact.deadline_s) for impact in case.impacts)
    for name, account in holding_classes(case.outages.requests.latency).items():
        dropped = account.connections.dropped
        for impact in (impact for impact in case.impacts if case.reach.reaches_class(impact.fault, name)):
            if seconds := [at_s for at_s in dropped if impact.first <= at_s < min(impact.stop, impact.deadline_s)]:
                back_s = reconnected_in(account, impact.first, max(seconds))
                is_late = back_s is None or not any(begin <= impact.first and back_s <= end for begin, end in windows)
                after_s = None if back_s is None or is_late else back_s + 1 - impact.begin_s
                yield Reconnection(name, after_s, impact.fault.id)


def continued_drops(case: Case) -> dict[str, int]:
    """Count the drops after the last heal, for each holding class that lost more connections then than it had."""
    if not case.impacts:
        return {}
    found: dict[str, int] = {}
    healed_s = case.impacts[-1].healed_s
    for name, account in holding_classes(case.outages.requests.latency).items():
        drops = sum(count for at_s, count in account.connections.dropped.items() if at_s > healed_s)
        if drops > peak_open(account.connections):
            found[name] = drops
    return found


def missing_reconnections(case: Case) -> Iterator[Observation]:
    """The script may not have tried to connect, so this never makes a run invalid."""
    for name in sorted({found.class_name for found in reconnections(case) if found.after_s is None}):
        text = f"not all {name} users were connected again by the recovery deadline or the end of the load"
        step = "let a task call self.client.connect() often, leave out the run time, and see the server's log"
        if drops := continued_drops(case).get(name):
            end = end_in_words(case.impacts[-1])
            text = f"the connections of {name} kept being dropped: {plural(drops, 'time')} after {end}"
            step = "see in the server's log why it ended them"
        yield Observation(UNPROVEN_RECOVERY, name, text, next_step=step)

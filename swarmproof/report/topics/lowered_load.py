"""Says when users without a rate sent less during a fault. They relieve a slow server, which real traffic may not."""

import math
import statistics
from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.limit_language.limits import BEFORE
from swarmproof.judge.limit_language.phases import stretches_of
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord, are_all_spikes
from swarmproof.records.run.load_info import LoadInfo

#: A smaller drop is not mentioned, and neither is one within so many standard deviations of a random count.
_MIN_DROP: Final = 0.25
_DEVIATIONS: Final = 3


def lowered_load_text(faults: Sequence[FaultRecord], load: LoadInfo, latency: LatencyStore) -> str:
    if (share := lowest_share_sent(faults, load, latency)) is None:
        return ""
    return (
        f"the users, who have no fixed rate, sent about {min(round(1 - share, 1), 0.99):.0%} fewer requests during "
        f"{'a' if faults[1:] else 'the'} {noun_for(faults)}"
    )


def noun_for(faults: Sequence[FaultRecord]) -> str:
    return "spike" if are_all_spikes(faults) else "fault"


def lowest_share_sent(faults: Sequence[FaultRecord], load: LoadInfo, latency: LatencyStore) -> float | None:
    """Return the lowest share of their earlier pace that those users kept during a fault; None without a clear drop."""
    classes, span = latency.evidence.load.classes, latency.span()
    with_rate = {
        name for group in load.rate_groups for name in group.classes or classes if name not in group.unscheduled
    }
    paced = {request for name in with_rate & classes.keys() for request in classes[name].requests}
    names = [name for name in latency.rows_in(Role.REQUEST) if name not in paced]
    users = sum((account.running for name, account in classes.items() if name not in with_rate), Counter[int]())

    # In their first second, users log in and begin a task at once.
    stretches = stretches_of(faults, BEFORE, (math.ceil(span.begin_s) + 1, int(span.end_s)))
    before = [second for stretch in stretches for second in range(*stretch) if users[second]]
    if not before:
        return None
    sent, shares = _sent_by_second(latency, names), []
    pace = statistics.median(sent[second] / users[second] for second in before)
    for fault in faults:
        end_s = min((fault.healed_ns or math.inf) / NS_PER_S, span.end_s)
        during = range(math.ceil(fault.requested_ns / NS_PER_S), int(end_s))
        expected, count = pace * sum(users[second] for second in during), sum(sent[second] for second in during)
        if expected - count > max(_MIN_DROP * expected, _DEVIATIONS * math.sqrt(expected)):
            shares.append(count / expected)
    return min(shares, default=None)


def _sent_by_second(latency: LatencyStore, names: Sequence[str]) -> dict[int, float]:
    """Requests are stored by the second of their end, so only their bursts show when they were sent."""
    sent: dict[int, float] = defaultdict(float)
    for burst in interruptible(burst for name in names for burst in latency.bursts(name)):
        first_s, last_s = burst.first_sent_s, burst.last_sent_s
        for second in range(int(first_s), int(last_s) + 1):
            inside_s = min(last_s, second + 1) - max(first_s, second)
            sent[second] += burst.requests * (inside_s / (last_s - first_s) if first_s < last_s else 1)
    return sent

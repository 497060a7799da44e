"""Recognizes a route that leads its users through a series of pages, as an onboarding does.

A new destination of such a route is no sign of a logout, unless users only ever got there across a fault.
"""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate

from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind
from swarmproof.records.service.routes import NEW_PAGES, route_of


def ordinary_steps(requests: Requests, impacts: Sequence[Impact]) -> Iterator[tuple[str, str, str]]:
    """Yield the class, route and destination of each step to which a user advanced without a fault in between."""
    routes: dict[tuple[str, str], list[Interruption]] = defaultdict(list)
    for row in interruptible(requests.interruptions):
        if row.kind is InterruptionKind.REDIRECT:
            routes[row.class_name, route_of(row.name)].append(row)
    for (class_name, route), redirects in routes.items():
        # In a long series, the first arrival at a further page is recorded without its name, and begins no row.
        unnamed = requests.latency.evidence.redirects.seconds.get((route, NEW_PAGES), ())
        left = [row for row in redirects if row.ending is InterruptionEnd.SERVED]
        named = (row for row in left if int(row.end_s) not in unnamed)
        had_advanced = any(row.noticed_s < impacts[0].begin_s for row in redirects)
        if not had_advanced or _has_led_back(named, redirects) or _has_repeated_a_step(redirects):
            continue
        # One reply ends the row of a step, and begins that of the next.
        advanced_s = {row.end_s for row in left if not any(_was_left_across(row, impact) for impact in impacts)}
        yield from ((class_name, route, row.destination) for row in redirects if row.last_noticed_s in advanced_s)


def _was_left_across(row: Interruption, impact: Impact) -> bool:
    return row.last_s < impact.healed_s and impact.begin_s < row.end_s


def _has_repeated_a_step(redirects: Sequence[Interruption]) -> bool:
    """Whether a destination was reached more often than there are users. Their folded times hide a single return."""
    arrivals = Counter[str]()
    for row in redirects:
        arrivals[row.destination] += row.users
    return max(arrivals.values()) > sum(row.users for row in redirects if row.ending is not InterruptionEnd.SERVED)


def _has_led_back(left: Iterable[Interruption], redirects: Iterable[Interruption]) -> bool:
    """Whether a user returned to its first destination, which begins no row. Such a route only varies."""
    begins = sorted((row.noticed_s, row.last_noticed_s) for row in redirects)
    reached_s = list(accumulate((last_s for _, last_s in begins), max))
    return any(reached_s[bisect_right(begins, row.end_s, key=lambda begin: begin[0]) - 1] < row.end_s for row in left)

"""Finds the pages that were never reached, because every request for them was redirected to another page."""

from collections import Counter, defaultdict
from collections.abc import Iterator

from swarmproof.core.message import TRY
from swarmproof.judge.checks.load.routes import REPEATED
from swarmproof.judge.kinds import UNREACHED_PAGE
from swarmproof.judge.verdict import grouped
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.run.observations import Observation, tolerate_options
from swarmproof.records.service.routes import NEW_PAGES, route_of


def unreached_pages(latency: LatencyStore) -> Iterator[Observation]:
    """A form leads to its result and `/` to a start page, so these count only if they lead to a form of `on_start`."""
    destinations: dict[str, Counter[str]] = defaultdict(Counter)
    for (route, destination), seconds in latency.evidence.redirects.seconds.items():
        destinations[route][destination] = seconds.total()
    successes, sessions, at_start = Counter[str](), Counter[str](), set[str]()
    for account in latency.evidence.load.classes.values() if destinations else ():
        for name, outcomes in account.requests.items():
            successes[route_of(name)] += outcomes[OK]
        sessions.update(dict.fromkeys(map(route_of, account.requests), account.visits or account.started))
        at_start.update(route_of(name.partition("?")[0]) for name in account.start_requests)
    found = {}
    for route, counts in sorted(destinations.items()):
        ((destination, count),) = counts.most_common(1)
        is_page = route.startswith("GET ") and route != "GET /" and destination != NEW_PAGES
        # What each user sends only once is typically its login or logout.
        is_repeated = successes[route] >= max(REPEATED, sessions[route] + 1)
        if is_repeated and count >= successes[route] and (is_page or f"POST {destination}" in at_start):
            found[route] = f"{route} was never reached: all {grouped(count)} requests were redirected to {destination}"
    step = f"run {TRY} to see the login and the redirect; if it is intended, add {tolerate_options('redirects', found)}"
    for route, text in found.items():
        yield Observation(UNREACHED_PAGE, route, text, next_step=step)

"""Finds the pages that were never or no longer reached, because their requests were redirected to another page."""

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

from swarmproof.core.message import SERVER_LOG, TRY
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.load.routes import REPEATED
from swarmproof.judge.checks.performance.redirect_signs import sent_to_login
from swarmproof.judge.kinds import LOST_PAGE, SENT_TO_LOGIN, UNREACHED_PAGE
from swarmproof.judge.outages.baseline import BY_CHANCE
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.observations import Observation, tolerate_options
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.service.diverted_samples import RedirectKind
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind
from swarmproof.records.service.routes import NEW_PAGES, route_of


class _Redirects:
    """Where each route was redirected to, and how the users requested it."""

    def __init__(self, latency: LatencyStore, logins: Collection[tuple[str, str]]) -> None:
        #: The routes and destinations of the redirects that led to a login.
        self.logins = logins
        self.destinations: dict[str, Counter[str]] = defaultdict(Counter)
        for (route, destination), seconds in latency.evidence.redirects.seconds.items():
            self.destinations[route][destination] = seconds.total()
        self.successes, self.sessions = Counter[str](), Counter[str]()
        #: The routes that `on_start` requests.
        self.at_start = set[str]()
        for account in latency.evidence.load.classes.values():
            for name, outcomes in account.requests.items():
                self.successes[route_of(name)] += outcomes[OK]
            self.sessions.update(dict.fromkeys(map(route_of, account.requests), account.visits or account.started))
            self.at_start.update(route_of(name.partition("?")[0]) for name in account.start_requests)
        self._kinds: dict[tuple[str, str], set[RedirectKind]] = defaultdict(set)
        for diversion in latency.evidence.diverted_samples.seconds:
            self._kinds[route_of(diversion.operation), diversion.page].add(diversion.kind)

    def is_suspect(self, route: str, destination: str) -> bool:
        """A form leads to its result and `/` to a start page, so these count only if `on_start` posts there."""
        if (known := self._kinds[route, destination]) and all(kind.is_answer for kind in known):
            return False
        is_page = route.startswith("GET ") and route != "GET /" and destination != NEW_PAGES
        # What each user sends only once is typically its login or logout.
        is_repeated = self.successes[route] >= max(REPEATED, self.sessions[route] + 1)
        return is_repeated and (is_page or f"POST {destination}" in self.at_start)

    def is_beyond_chance(self, route: str, destination: str, lasting: Sequence[Interruption]) -> bool:
        """If a page redirects now and then, the last requests of some users are redirected by chance."""
        count, in_a_row = sum(row.failures for row in lasting), max(row.failures / row.users for row in lasting)
        share = min(max(self.destinations[route][destination] - count, 0) / max(self.successes[route] - count, 1), 1)
        return count >= REPEATED and share**in_a_row * self.sessions[route] < BY_CHANCE


def unreached_pages(latency: LatencyStore, info: RunInfo, faults: Sequence[FaultPeriod] = ()) -> Iterator[Observation]:
    """Describe the routes that were never reached, and then those that some users no longer reached."""
    if not latency.evidence.redirects.seconds:
        return
    redirects = _Redirects(latency, sent_to_login(latency, info))
    found = {route: (page, text) for route, page, text in _after_failed_logins(latency, faults, redirects)}
    for route, counts in sorted(redirects.destinations.items()):
        ((destination, count),) = counts.most_common(1)
        if count >= redirects.successes[route] and redirects.is_suspect(route, destination):
            found[route] = destination, f"all {grouped(count)} requests for {route} were redirected to {destination}"
    step = f"run {TRY} to see the redirect; if it is intended, add {tolerate_options('redirects', found)}"
    for route, (destination, text) in found.items():
        kind = SENT_TO_LOGIN if (route, destination) in redirects.logins else UNREACHED_PAGE
        yield Observation(kind, route, text, next_step=step)
    lost = {
        route: rows
        for (route, destination), rows in sorted(_lasting_redirects(latency, faults).items())
        if route not in found
        if redirects.is_beyond_chance(route, destination, rows) and redirects.is_suspect(route, destination)
    }
    yield from _of_lost_pages(lost, redirects.logins)


def _of_lost_pages(
    lost: Mapping[str, Sequence[Interruption]], logins: Collection[tuple[str, str]]
) -> Iterator[Observation]:
    step = f"look up the first redirect in {SERVER_LOG}; if it is intended, add {tolerate_options('redirects', lost)}"
    for route, rows in lost.items():
        users, total = plural(sum(row.users for row in rows), "user"), grouped(sum(row.failures for row in rows))
        text = f"{users} no longer reached {route}: the last {total} requests were redirected to {rows[0].destination}"
        from_s, to_s = min(row.first_s for row in rows), max(row.last_s for row in rows)
        kind = SENT_TO_LOGIN if (route, rows[0].destination) in logins else LOST_PAGE
        yield Observation(kind, route, text, int(from_s * NS_PER_S), int(to_s * NS_PER_S), next_step=step)


def _after_failed_logins(
    latency: LatencyStore, faults: Sequence[FaultPeriod], redirects: _Redirects
) -> Iterator[tuple[str, str, str]]:
    """Describe the routes that led some users back to a login that never accepted them."""
    until_s = min((fault.requested_ns / NS_PER_S for fault in faults), default=math.inf)
    refused = Counter[str]()
    for row in latency.evidence.interruptions.rows(kinds={InterruptionKind.FAILURE}):
        if row.ending is not InterruptionEnd.SERVED and not row.was_regular and row.noticed_s < until_s:
            refused[route_of(row.name.partition("?")[0])] += row.users
    for (route, destination), seconds in sorted(latency.evidence.redirects.seconds.items()):
        login, count, successes = f"POST {destination}", seconds.total(), redirects.successes[route]
        is_refused = (route, destination) in redirects.logins and refused[login]
        if is_refused and min(seconds) < until_s and REPEATED <= count < successes:
            text = f"{route} was redirected to {destination} {grouped(count)} of {grouped(successes)} times"
            yield route, destination, f"{text}, and {login} failed for {plural(refused[login], 'user')}"


def _lasting_redirects(
    latency: LatencyStore, faults: Sequence[FaultPeriod]
) -> dict[tuple[str, str], list[Interruption]]:
    """Group them by route and destination. Those that began after a fault are judged as part of its recovery."""
    groups = defaultdict(list)
    for row in latency.evidence.interruptions.rows(kinds={InterruptionKind.REDIRECT}):
        is_lasting = row.ending is not InterruptionEnd.SERVED
        if is_lasting and all(row.noticed_s * NS_PER_S < fault.requested_ns for fault in faults):
            groups[route_of(row.name), row.destination].append(row)
    return {key: rows for key, rows in groups.items() if any(row.was_regular for row in rows)}
